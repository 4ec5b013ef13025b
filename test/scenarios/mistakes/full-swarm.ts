import { Operator } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { readFindings } from '../../../src/features/findings/manager/index.js';
import { createClient, type RpcChannel } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { CONTROL_SOCKET, type SimMachine } from '../../../src/sim/machine.js';
import type { Swarm, SwarmOptions } from './swarm.js';

const MANAGERS = 3;

/** Three whole managers. They take turns at telling their findings. */
export function fullSwarm({ seed, script, watcher }: SwarmOptions): Swarm {
  const cluster = new SimCluster({ seed, script, watchers: () => [watcher] });
  const serve = (count: number): Promise<void> =>
    cluster.until(() => cluster.leader !== undefined && cluster.serving.length === count, 60_000, 'managers serve');
  let turn = 0;
  const channels = new Map<SimMachine, RpcChannel>();
  const dial = (machine: SimMachine): void =>
    void channels.set(machine, cluster.network.host(machine.host).dialSocket(CONTROL_SOCKET));
  return {
    clock: cluster.clock,
    async start() {
      for (let count = 0; count < MANAGERS; count++) {
        const machine = count === 0 ? cluster.addManager() : cluster.addPeerManager();
        await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
        dial(machine);
      }
    },
    async addWorker() {
      const machine = cluster.addWorker();
      await cluster.wait(machine.life?.node.ready ?? Promise.resolve());
      return {
        lose: async () => cluster.crash(machine, 'machine', { kind: 'kept' }),
        start: () => void cluster.start(machine),
      };
    },
    pass: (ms) => cluster.step(ms),
    call: (ask) => cluster.wait(ask(cluster.control())),
    store: () => cluster.store,
    channel: (seat) => [...channels.values()][seat % MANAGERS] as RpcChannel,
    async findings() {
      const { host } = cluster.serving[turn++ % MANAGERS] ?? cluster.manager;
      const channel = cluster.network.host(host).dialSocket(CONTROL_SOCKET);
      const findings = await cluster.wait(readFindings(createClient(Operator, channel), { signal: NEVER }));
      channel.close();
      return findings ?? [];
    },
    async changeLeader(gapMs) {
      const followers = cluster.serving.filter((machine) => machine !== cluster.manager);
      const killed = [cluster.manager, ...followers.slice(0, gapMs > 0 ? 1 : 0)];
      for (const machine of killed) cluster.crash(machine, 'process', { kind: 'kept' });
      await cluster.step(gapMs);
      for (const machine of killed) cluster.start(machine);
      for (const machine of killed) dial(machine);
      await serve(MANAGERS);
    },
  };
}
