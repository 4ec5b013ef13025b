/** The parts that need no containers. */
import { Load, serviceSpec, type Convergence } from '../managers/converge.js';
import { firstWrite } from '../managers/failover.js';
import { ManagerGroup } from '../managers/manager-group.js';
import { pause, type ManagerKind } from '../managers/manager.js';
import { IDLE_MS } from '../harness/quick.js';
import { measureStart } from '../managers/start.bench.js';
import { Surroundings, type Swarm } from '../managers/surroundings.js';
import type { RoundsOf } from './cases.js';
import { writtenMib, writtenMibBy } from './disk.js';
import { measureRounds, secondsFor } from './rounds.js';

const AGENTS = 100;

/** The size of Docker's own scale test. */
const LARGE_SWARM = { agents: 1_000, tasks: 30_000 };

/** A person's calls find an idle manager. Stock needs this long to place a task. */
const CALL_PAUSE_MS = 300;

/** Our manager writes its history within a second of an event. */
const LAST_WRITES_MS = 1_500;

export function tasks(): Promise<RoundsOf<'tasks'>> {
  return withAgents(async (swarms) => {
    for (const { load } of swarms) await startAndRemove(load, 100);
    return measureRounds(swarms, { rounds: 3 }, async ({ load }) => {
      const small = await startAndRemove(load, 1_000);
      const large = await startAndRemove(load, 10_000);
      return { thousand: small.shownMs, tenThousand: large.shownMs, memory: large.managerRssMib };
    });
  });
}

/** One round, because stock needs minutes to start and remove so many tasks. */
export function largeSwarm(): Promise<RoundsOf<'large-swarm'>> {
  return withAgents(
    (swarms) =>
      measureRounds(swarms, { rounds: 1 }, async ({ load }) => {
        const { shownMs, managerRssMib } = await startAndRemove(load, LARGE_SWARM.tasks);
        return { running: shownMs / 1_000, memory: managerRssMib };
      }),
    LARGE_SWARM.agents,
  );
}

export function services(): Promise<RoundsOf<'services'>> {
  return withAgents((swarms) =>
    measureRounds(swarms, { rounds: 5, warmUp: true }, async ({ load }) => {
      const before = writtenMib();
      const { shownMs } = await load.create(200, 5);
      const written = writtenMib() - before;
      await load.remove();
      return { running: shownMs, written };
    }),
  );
}

export function servicesInTurn(): Promise<RoundsOf<'services-in-turn'>> {
  return withAgents((swarms) =>
    measureRounds(swarms, { rounds: 5, warmUp: true }, async ({ load, manager }) => {
      const pid = Number(manager.child.process.pid);
      const before = { written: writtenMib(), own: writtenMibBy(pid) };
      const { shownMs } = await load.create(200, 5, 16);
      await pause(LAST_WRITES_MS);
      const figures = { running: shownMs, own: writtenMibBy(pid) - before.own, written: writtenMib() - before.written };
      await load.remove();
      await pause(LAST_WRITES_MS);
      return figures;
    }),
  );
}

export function idle(): Promise<RoundsOf<'idle'>> {
  return withAgents(async (swarms) => {
    await pause(IDLE_MS);
    return measureRounds(swarms, { rounds: 3 }, async ({ manager }) => ({ memory: manager.child.usage().rssMib }));
  });
}

export function calls(): Promise<RoundsOf<'calls'>> {
  return withAgents((swarms) =>
    measureRounds(swarms, { rounds: 11, warmUp: true }, async ({ manager: { api } }, name) => {
      const create = await secondsFor(() => api.post('/services/create', serviceSpec(name, 1, name, 0)));
      await pause(CALL_PAUSE_MS);
      return { create: 1_000 * create, list: 1_000 * (await secondsFor(() => api.get('/nodes'))) };
    }),
  );
}

export async function startup(): Promise<RoundsOf<'startup'>> {
  await using surroundings = await Surroundings.create();
  const kinds = surroundings.kinds.map((kind) => ({ kind }));
  return await measureRounds(kinds, { rounds: 5, warmUp: true }, ({ kind }, name) =>
    measureStart(surroundings, kind, `${kind}-${name}`),
  );
}

export async function failover(): Promise<RoundsOf<'failover'>> {
  await using surroundings = await Surroundings.create();
  await using stack = new AsyncDisposableStack();
  const groups: { readonly kind: ManagerKind; readonly group: ManagerGroup }[] = [];
  for (const kind of surroundings.kinds) {
    groups.push({ kind, group: stack.use(await ManagerGroup.start(surroundings, kind, 3, kind)) });
  }
  return await measureRounds(groups, { rounds: 3 }, async ({ group }, name) => {
    const leader = await group.leader();
    const written = await secondsFor(async () => {
      await group.managers[leader]?.kill();
      await firstWrite(group.managers.toSpliced(leader, 1), name);
    });
    await group.restart(leader);
    await group.untilAgreed();
    return { written };
  });
}

async function withAgents<T>(
  use: (swarms: readonly (Swarm & { readonly load: Load })[]) => Promise<T>,
  agents = AGENTS,
): Promise<T> {
  await using surroundings = await Surroundings.create();
  return await surroundings.swarms(agents, (swarms) =>
    use(swarms.map((swarm) => ({ ...swarm, load: new Load(swarm.manager, swarm.fleet) }))),
  );
}

async function startAndRemove(load: Load, replicas: number): Promise<Convergence> {
  const convergence = await load.create(1, replicas);
  await load.remove();
  return convergence;
}
