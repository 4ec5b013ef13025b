import { describe, expect, it } from 'vitest';

import { isEncryptedNetwork, isIngressNetwork, NodeRole } from '../../../src/api/index.js';
import { errorText, NEVER, refusal } from '../../../src/base/index.js';
import { encryptsByDefault } from '../../../src/features/encryption/model/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { PRESENT, type SimMachine, type StartOptions } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';

const [PUBLIC, OTHER_PUBLIC, PRIVATE] = ['100.128.0.1', '100.128.0.2', '10.9.0.1'];
const CALL = { signal: NEVER };

class Swarm {
  readonly cluster = new SimCluster({ seed: 1 });

  /** Starts a node at this address. Returns the error with which it has ended, if any. */
  async start(host: string, options: StartOptions = {}, hasEsp = true): Promise<string | undefined> {
    const machine = this.cluster.addHost();
    const requireEsp = async (at: string): Promise<void> => {
      if (!hasEsp) throw refusal(`no ESP at ${at}`);
    };
    machine.host = host;
    machine.program = (own, deps) => PRESENT(own, { ...deps, requireEsp });
    return this.resume(machine, options);
  }

  resume(machine: SimMachine, options: StartOptions = {}): Promise<string | undefined> {
    return this.cluster.wait(this.cluster.start(machine, options).node.ready.then(() => undefined, errorText));
  }

  join(host: string, options: StartOptions = {}): Promise<string | undefined> {
    return this.start(host, { joinAddr: this.cluster.manager.addr, joinToken: this.cluster.joinToken(), ...options });
  }

  async changeOptions(networkOptions: { set?: Record<string, string>; remove?: string[] }): Promise<void> {
    await this.cluster.step(5_000);
    const { id: clusterId, meta, spec } = this.cluster.manager.life?.node.cluster() ?? expect.unreachable();
    const request = { clusterId, clusterVersion: meta?.version, spec, networkOptions };
    await this.cluster.wait(this.cluster.control().updateCluster(request, CALL));
  }

  /** Whether new networks are encrypted, and the ingress network as the nodes get it. */
  async encryption(): Promise<readonly boolean[]> {
    await this.cluster.step(5_000);
    const ingress = this.cluster.view((tx) => tx.find('network', by.all())).filter(isIngressNetwork);
    return [
      encryptsByDefault(this.cluster.manager.life?.node.cluster()),
      ...ingress.map((network) => isEncryptedNetwork({ ...network, spec: undefined })),
    ];
  }
}

describe('a new swarm', () => {
  it.each<[string, string, StartOptions, boolean]>([
    ['a public address', PUBLIC, {}, true],
    ['a public address behind NAT', PRIVATE, { advertiseRemoteApi: `${PUBLIC}:2377` }, true],
    ['a public data path', PRIVATE, { dataPathAddr: '2a01::1' }, true],
    ['a private address', PRIVATE, {}, false],
    ['a private address, on request', PRIVATE, { encrypt: true }, true],
    ['a public address, if that is declined', PUBLIC, { encrypt: false }, false],
  ])('at %s (%s, %j) encrypts: %s', async (_, host, options, encrypts) => {
    const swarm = new Swarm();
    expect(await swarm.start(host, options, encrypts)).toBeUndefined();
    expect(await swarm.encryption()).toEqual([encrypts, encrypts]);
  });

  it('is refused at a public address without ESP, and leaves nothing that a later start would resume', async () => {
    const swarm = new Swarm();
    expect(await swarm.start(PUBLIC, {}, false)).toBe(`no ESP at ${PUBLIC}`);
    await swarm.cluster.step(1_000);
    expect(await swarm.resume(swarm.cluster.manager)).toBe(`no ESP at ${PUBLIC}`);
  });
});

describe('a node with a public address', () => {
  const BOTH_WAYS = /address 100\.128\.0\.2 in clear text.*--network-opt encrypted.*--network-opt-rm encrypted/;

  it('is refused by an unencrypted swarm, also through a follower, unless its data path is private', async () => {
    const swarm = new Swarm();
    await swarm.start(PRIVATE);
    expect(await swarm.join('10.9.0.2', { joinToken: swarm.cluster.joinToken('manager') })).toBeUndefined();
    expect(await swarm.join(OTHER_PUBLIC, { joinAddr: swarm.cluster.serving[1]?.addr ?? '' })).toMatch(BOTH_WAYS);
    expect(await swarm.join('10.9.0.3', { dataPathAddr: OTHER_PUBLIC })).toMatch(BOTH_WAYS);
    expect(await swarm.join('10.9.0.4', { advertiseRemoteApi: `${OTHER_PUBLIC}:2377` })).toMatch(BOTH_WAYS);
    expect(swarm.cluster.view((tx) => tx.find('node', by.all()))).toHaveLength(2);
    expect(await swarm.join(PUBLIC, { dataPathAddr: '10.9.0.5' })).toBeUndefined();
  });

  it.each([{ set: { encrypted: '' } }, { remove: ['encrypted'] }])('joins after the change %j', async (change) => {
    const swarm = new Swarm();
    await swarm.start(PRIVATE);
    await swarm.changeOptions(change);
    await swarm.changeOptions({ set: { 'com.docker.network.driver.mtu': '1400' } });
    expect(await swarm.join(OTHER_PUBLIC)).toBeUndefined();
  });

  it.each([{}, { encrypt: false }])('joins a swarm that was created at a public address with %j', async (options) => {
    const swarm = new Swarm();
    await swarm.start(PUBLIC, options);
    expect(await swarm.join(OTHER_PUBLIC)).toBeUndefined();
  });

  it('is refused while a network from before the encryption is left', async () => {
    const swarm = new Swarm();
    await swarm.start(PRIVATE);
    const spec = { annotations: { name: 'early' }, driverConfig: { name: 'overlay' } };
    await swarm.cluster.wait(swarm.cluster.control().createNetwork({ spec }, CALL));
    await swarm.changeOptions({ set: { encrypted: '' } });
    expect(await swarm.join(OTHER_PUBLIC)).toContain('in clear text, in network early');
  });

  it('restarts and renews its certificate if it is a member already', async () => {
    const swarm = new Swarm();
    const { cluster } = swarm;
    await swarm.start(PRIVATE);
    await swarm.join('10.9.0.2');
    const member = [...cluster.machines.values()].at(-1) ?? expect.unreachable();
    await cluster.stop(member);
    member.host = OTHER_PUBLIC;
    expect(await swarm.resume(member)).toBeUndefined();
    await cluster.step(5_000);
    const { id: nodeId, meta, spec } = cluster.view((tx) => tx.get('node', member.nodeId)) ?? expect.unreachable();
    const promoted = spec && { ...spec, desiredRole: NodeRole.MANAGER };
    await cluster.wait(cluster.control().updateNode({ nodeId, nodeVersion: meta?.version, spec: promoted }, CALL));
    await cluster.until(() => member.life?.node.view().role === 'swarm-manager', 60_000, 'its new certificate');
  });
});
