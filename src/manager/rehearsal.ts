import type { PlanServiceResponse, StoreSnapshot, Task, TaskSpec } from '../api/index.js';
import { Code, Pace, SILENT_LOGGER, SwarmError, type Clock, type Random } from '../base/index.js';
import type { BoundService } from '../rpc/index.js';
import { by, MemoryStore } from '../store/index.js';
import { Automation } from './automation/index.js';
import { checkStored, controlService } from './control-api/index.js';
import { createPlanning } from './planning.js';

export interface RehearsalDeps {
  readonly clock: Clock;
  readonly random: Random;
  /** Returns what is wrong with the templates of a task, or undefined. */
  readonly checkTemplate: (spec: TaskSpec) => string | undefined;
}

type Explainer = ReturnType<typeof createPlanning>['explain'];
type ServiceWish = Parameters<Explainer['plan']>[0];
type Trial = Awaited<ReturnType<Explainer['trial']>>;

/** A copy of a swarm, in which several changes can be tried one after the other, by the rules of real ones. */
export interface Rehearsal {
  /** The Control service of the copy. */
  readonly control: BoundService;
  /** Plans a change. The tasks find the nodes as the changes planned before leave them. */
  plan(wish: ServiceWish, signal: AbortSignal): Promise<PlanServiceResponse>;
  /** Places the planned tasks that found no node, now that later changes may have made room. Returns those that fit. */
  placeWaiting(signal: AbortSignal): Promise<readonly Task[]>;
}

/** Begins a rehearsal. The swarm itself never learns of it. */
export async function rehearse(
  swarm: StoreSnapshot,
  { clock, random, checkTemplate }: RehearsalDeps,
  signal: AbortSignal,
): Promise<Rehearsal> {
  const store = new MemoryStore({}, { clock });
  store.restore(swarm, newestVersion(swarm));
  const base = { store, clock, random, log: SILENT_LOGGER, checkTemplate };
  const automation = new Automation({ ...base, check: checkStored });
  const { explain } = createPlanning({ ...base, automation });
  const refuse = (): never => {
    throw new SwarmError(Code.UNIMPLEMENTED, 'a rehearsal has no certificates');
  };
  const security = { newJoinToken: refuse, newUnlockKey: refuse, desiredRootCa: refuse };
  const secretDrivers = { exists: async () => true };
  const control = controlService({ ...base, automation, security, secretDrivers });
  const trial = await explain.trial(signal);
  const waiting: Task[] = [];
  const removeOrphans = (): void => {
    const orphans = store.view((tx) =>
      tx.find('task', by.all()).filter(({ serviceId }) => serviceId !== '' && !tx.get('service', serviceId)),
    );
    for (const { id } of orphans) trial.remove(id);
  };
  return {
    control,
    plan: (wish, inner) => {
      removeOrphans();
      return explain.plan(wish, inner, noting(trial, waiting));
    },
    placeWaiting: async (inner) => {
      removeOrphans();
      const placed = await trial.place(waiting.splice(0), new Pace(clock, inner));
      return placed.flatMap(({ task, nodeId }) => (nodeId === undefined ? [] : task));
    },
  };
}

/** The same trial, which adds the tasks that find no node to `waiting`. */
function noting(trial: Trial, waiting: Task[]): Trial {
  return {
    remove: (taskId) => trial.remove(taskId),
    verdicts: (task) => trial.verdicts(task),
    place: async (tasks, pace) => {
      const placed = await trial.place(tasks, pace);
      for (const { task, nodeId } of placed) if (nodeId === undefined) waiting.push(task);
      return placed;
    },
  };
}

/** New versions follow the copied ones. */
function newestVersion({ services, tasks, nodes, networks, secrets, configs }: StoreSnapshot): bigint {
  let newest = 0n;
  for (const { meta } of [services, tasks, nodes, networks, secrets, configs].flat()) {
    const index = meta?.version?.index ?? 0n;
    if (index > newest) newest = index;
  }
  return newest;
}
