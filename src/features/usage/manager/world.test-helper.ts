import { onTestFinished } from 'vitest';

import { answerRequests } from '../../../agent/manager-requests.js';
import { create, NodeSchema, ServiceSchema, TaskSchema, Usage } from '../../../api/index.js';
import { canceled, NEVER, SILENT_LOGGER, sleep, type Clock } from '../../../base/index.js';
import { AgentRequests } from '../../../manager/agent-requests/index.js';
import { createClient, LocalChannel } from '../../../rpc/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { UsageReports } from '../agent/usage-reports.js';
import { UsageServer } from './usage-server.js';

const MACHINE = { processors: 2, memoryBytesTotal: 1_000, diskBytes: 10, diskBytesTotal: 100 };

/** A leader, and the nodes `n1` and `n2` with a task of `web` each. Initially, each uses half of one processor. */
export async function measuredSwarm() {
  const clock = new SimClock();
  const store = await filledStore(clock);
  const deps = { clock, store, random: new SeededRandom(1), log: SILENT_LOGGER };
  let leading: { readonly server: UsageServer; readonly agents: AgentRequests };
  const channel = (nodeId: string): LocalChannel => {
    const services = [leading.agents.service(), leading.server.service()];
    return new LocalChannel(services, () => ({ nodeId, role: 'swarm-worker', clusterId: 'cluster' }), { clock });
  };
  const addManager = () => {
    const agents = new AgentRequests();
    const find = async () =>
      leading.agents === agents ? { kind: 'self' as const } : { kind: 'other' as const, channel: channel('manager') };
    const server = new UsageServer({ ...deps, agents, leader: { find } });
    running((signal) => server.run(signal));
    return { server, lead: () => void (leading = { server, agents }) };
  };
  let load = { cpus: 0.5, sinceMs: 0, beforeMs: 0 };
  const cpuMs = (): number => load.beforeMs + load.cpus * (clock.monotonicMs() - load.sinceMs);
  const use = (cpus: number): void => void (load = { cpus, sinceMs: clock.monotonicMs(), beforeMs: cpuMs() });
  const measured: number[] = [];
  const start = (nodeId: string, measuringMs = 0): Disposable => {
    const usage = async () => {
      if (measuringMs > 0) await sleep(clock, measuringMs, NEVER);
      measured.push(clock.monotonicMs());
      const sample = { cpuMs: cpuMs(), memoryBytes: 100 };
      return { machine: { ...sample, ...MACHINE }, tasks: new Map([[`on-${nodeId}`, sample]]) };
    };
    return running((signal) =>
      answerRequests(channel(nodeId), [['usage', new UsageReports({ ...deps, executor: { usage } })]], signal),
    );
  };
  /** The processors of each minute. */
  const history = async (of: { nodeId?: string; serviceId?: string }) => {
    const { minutes } = await createClient(Usage, channel('manager')).readUsageHistory(of, { signal: NEVER });
    return minutes.map(({ averages }) => averages[0]?.cpus);
  };
  const { server, lead } = addManager();
  lead();
  return { clock, store, server, measured, start, use, addManager, history, reader: createClient(Usage, channel('m')) };
}

async function filledStore(clock: Clock): Promise<MemoryStore> {
  const store = new MemoryStore({}, { clock });
  await store.update((tx) => {
    tx.create('service', create(ServiceSchema, { id: 'web', spec: { annotations: { name: 'web' } } }));
    for (const id of ['n1', 'n2']) {
      tx.create('node', create(NodeSchema, { id }));
      tx.create('task', create(TaskSchema, { id: `on-${id}`, nodeId: id, serviceId: 'web' }));
    }
  });
  return store;
}

function running(run: (signal: AbortSignal) => Promise<void>): Disposable {
  const life = new AbortController();
  run(life.signal).catch(() => undefined);
  const stop = (): void => life.abort(canceled('the test'));
  onTestFinished(stop);
  return { [Symbol.dispose]: stop };
}
