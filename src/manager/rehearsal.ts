import type { StoreSnapshot, Task, TaskSpec } from '../api/index.js';
import { LONG_STEP, Pace, SILENT_LOGGER, type Clock, type Random } from '../base/index.js';
import type { Rehearsal } from '../features/deployments/manager/index.js';
import { by, MemoryStore } from '../store/index.js';
import { Automation } from './automation.js';
import { type ChangeContext } from './control-api/index.js';
import { createPlanning } from './planning.js';

export interface RehearsalDeps extends Pick<ChangeContext, 'successorOf'> {
  readonly clock: Clock;
  readonly random: Random;
  /** Returns what is wrong with the templates of a task, or undefined. */
  readonly checkTemplate?: (spec: TaskSpec) => string | undefined;
}

type Trial = Awaited<ReturnType<ReturnType<typeof createPlanning>['explain']['trial']>>;

/** Begins a rehearsal, in which changes follow the rules of real ones. The swarm itself never learns of it. */
export async function rehearse(swarm: StoreSnapshot, deps: RehearsalDeps, signal: AbortSignal): Promise<Rehearsal> {
  const pace = new Pace(deps.clock, signal);
  const store = new MemoryStore({}, { clock: deps.clock });
  const restoring = store.restoring(swarm, newestVersion(swarm));
  let step = restoring.next();
  for (; step.done !== true; step = restoring.next()) if (pace.isDue(LONG_STEP)) await pace.rest();
  step.value();
  const base = { ...deps, store, log: SILENT_LOGGER };
  const context = { ...base, automation: new Automation(base) };
  const { explain } = createPlanning(context);
  const trial = await explain.trial(signal);
  const waiting: Task[] = [];
  const withTasks = new Set(swarm.tasks.flatMap(({ serviceId }) => (serviceId === '' ? [] : serviceId)));
  const removeOrphans = (): void =>
    store.view((tx) => {
      for (const serviceId of withTasks) {
        if (tx.get('service', serviceId) !== undefined) continue;
        withTasks.delete(serviceId);
        for (const { id } of tx.find('task', by.service(serviceId))) trial.remove(id);
      }
    });
  return {
    store,
    context,
    limitTransactions: () =>
      store.setProposer({
        headIndex: () => store.version,
        propose: (_actions, outcome) => outcome.committed(store.version + 1n),
      }),
    plan: (serviceId, spec) => {
      removeOrphans();
      return explain.plan({ serviceId, spec, rollback: false }, signal, noting(trial, waiting));
    },
    groups: trial,
    placeWaiting: async () => {
      removeOrphans();
      const placed = await trial.place(waiting.splice(0), pace);
      return placed.flatMap(({ task, nodeId }) => (nodeId === undefined ? [] : task));
    },
  };
}

/** The same trial, which adds the tasks that find no node to `waiting`. */
function noting(trial: Trial, waiting: Task[]): Trial {
  return {
    remove: (taskId) => trial.remove(taskId),
    keepVolume: (volume, nodeId) => trial.keepVolume(volume, nodeId),
    foresee: (service, isGone) => trial.foresee(service, isGone),
    groupNodeOf: (name) => trial.groupNodeOf(name),
    verdicts: (task) => trial.verdicts(task),
    place: async (tasks, pace) => {
      const placed = await trial.place(tasks, pace);
      // A task on standby does not wait yet: the plan tries it again without the old task.
      for (const { task, nodeId } of placed) if (nodeId === undefined && task.standby === undefined) waiting.push(task);
      return placed;
    },
  };
}

/** The highest version in the snapshot. The rehearsal's own versions continue from it. */
function newestVersion({ services, tasks, nodes, networks, secrets, configs, resources }: StoreSnapshot): bigint {
  let newest = 0n;
  for (const { meta } of [services, tasks, nodes, networks, secrets, configs, resources].flat()) {
    const index = meta?.version?.index ?? 0n;
    if (index > newest) newest = index;
  }
  return newest;
}
