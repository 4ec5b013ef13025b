import { X509Certificate } from 'node:crypto';

import { assert } from 'vitest';

import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { Node } from '../../../src/node/index.js';
import { LocalChannel } from '../../../src/rpc/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import { CONTROL_SOCKET, type SimMachine } from '../../../src/sim/machine.js';

/** swarmctl with one home directory. */
export function admin(cluster: SimCluster) {
  const shell = new TestWorld();
  const run = async (command: string, at = cluster.manager) => {
    shell.channel = cluster.network.host(at.host).dialSocket(CONTROL_SOCKET);
    // Making a key takes real time, so virtual time waits for the first call.
    const [called, unary] = [Promise.withResolvers<void>(), shell.channel.unary.bind(shell.channel)];
    shell.channel.unary = (...call) => {
      called.resolve();
      return unary(...call);
    };
    const outcome = shell.run(command);
    await Promise.race([outcome, called.promise]);
    return cluster.wait(outcome);
  };
  const fingerprint = async () => new X509Certificate(await shell.disk.readFile('/home/ci/cert.pem')).fingerprint256;
  return { run, fingerprint };
}

export function admit({ life }: SimMachine, fingerprint?: string) {
  assert(life?.node instanceof Node);
  return life.node.users()?.passes.admit('ci', fingerprint);
}

/** The control connection of the user ci. */
export function channelOf(machine: SimMachine): LocalChannel {
  const node = machine.life?.node;
  const offer = node?.users()?.controlFor({ pass: admit(machine), address: '192.0.2.9' });
  assert(offer);
  return new LocalChannel(offer.services, () => offer.peer);
}
