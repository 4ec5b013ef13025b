import { epochMs, markVariable } from './agent-messages.js';
import { EngineClient } from '../harness/engine-client.js';
import { ManagerGroup } from './manager-group.js';
import { pause, type Manager, type ManagerKind } from './manager.js';
import type { Surroundings } from './surroundings.js';

/** Number of runs. A Docker swarm needs 11 to 37 seconds for each. */
const RUNS: Readonly<Record<ManagerKind, number>> = { ours: 10, stock: 3 };
const AGENTS = 20;
/** Timeout of an attempt to write. Afterwards, the write is repeated. */
const ATTEMPT_MS = 1_000;
const POLL_MS = 5;
const FAILOVER_MS_MAX = 120_000;

/** Times for each run, measured from the kill of the leader. */
export interface Failovers {
  /** Time until another manager acknowledged a write. */
  readonly writeMs: readonly number[];
  /** Time until every agent ran a task of a service that was created afterwards. */
  readonly agentsMs: readonly number[];
}

/** Kills the leader of three managers repeatedly. */
export async function measureFailovers(surroundings: Surroundings, kind: ManagerKind): Promise<Failovers> {
  await using group = await ManagerGroup.start(surroundings, kind, 3, `${kind}-failover`);
  for (const manager of group.managers) await drainAll(manager);
  await using fleet = await surroundings.fleet(group.first, AGENTS);
  const writeMs: number[] = [];
  const agentsMs: number[] = [];
  for (let run = 0; run < RUNS[kind]; run++) {
    const killed = await group.leader();
    const others = group.managers.filter((_, at) => at !== killed);
    const startedMs = epochMs();
    await group.managers[killed]?.kill();
    const first = await firstWrite(others, `failover-${run}`);
    writeMs.push(epochMs() - startedMs);
    const mark = `failover-${run}`;
    await first.api.post('/services/create', globalService(mark));
    const { lastMs } = await fleet.ask({ kind: 'untilRunning', mark, tasks: AGENTS });
    agentsMs.push(lastMs - startedMs);
    await first.api.delete(`/services/${mark}`);
    await fleet.ask({ kind: 'untilGone' });
    await group.restart(killed);
    await group.untilAgreed();
  }
  return { writeMs, agentsMs };
}

/** Tries to write through all managers until one acknowledges it. Returns that manager. */
export async function firstWrite(managers: readonly Manager[], prefix: string): Promise<Manager> {
  const done = new AbortController();
  const deadlineMs = performance.now() + FAILOVER_MS_MAX;
  const tryOne = async (manager: Manager, at: number): Promise<Manager> => {
    using api = new EngineClient(manager.api.socketPath, { timeoutMs: ATTEMPT_MS });
    for (let attempt = 0; !done.signal.aborted && performance.now() < deadlineMs; attempt++) {
      try {
        await api.post('/configs/create', { Name: `${prefix}-${at}-${attempt}`, Data: 'eA==' });
        return manager;
      } catch {
        await pause(POLL_MS);
      }
    }
    throw new Error('no write was acknowledged after the leader was killed');
  };
  try {
    return await Promise.any(managers.map(tryOne));
  } finally {
    done.abort();
  }
}

interface ListedNode {
  readonly ID: string;
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Role: string; readonly Availability: string };
}

/** Drains the managers, so that only the agents run tasks. */
async function drainAll({ api }: Manager): Promise<void> {
  for (const { ID, Version, Spec } of await api.get<readonly ListedNode[]>('/nodes')) {
    if (Spec.Role !== 'manager' || Spec.Availability === 'drain') continue;
    await api.post(`/nodes/${ID}/update?version=${Version.Index}`, { ...Spec, Availability: 'drain' });
  }
}

function globalService(mark: string): object {
  return {
    Name: mark,
    TaskTemplate: { ContainerSpec: { Image: 'none', Command: ['true'], Env: [markVariable(mark)] } },
    Mode: { Global: {} },
  };
}
