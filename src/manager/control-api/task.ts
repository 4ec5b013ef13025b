import {
  type TaskState,
  runtimeName,
  taskName,
  type ListTasksRequest,
  type Service,
  type Task,
} from '../../api/index.js';
import { DirtyCheck } from '../../specs/task-dirty.js';
import { withWaitShown } from '../../specs/waits.js';
import { by, type By } from '../../store/index.js';
import { commit, required, type ControlContext, type Handlers } from './deps.js';
import { missing, notFound } from './errors.js';
import { choice, commonChoices, firstChoice, hasLabels, oneOf, passing, startsWithAny, type Check } from './filters.js';

export function taskHandlers(control: ControlContext): Handlers<'getTask' | 'listTasks' | 'removeTask'> {
  return {
    getTask: async ({ taskId }) => {
      if (taskId === '') throw missing('task_id');
      return { task: control.store.view((tx) => required(tx, 'task', taskId)) };
    },
    listTasks: async ({ filters }, { signal }) => {
      const candidates = control.store.view((tx) => tx.find('task', taskFinder(filters)));
      const tasks = await passing(control, signal, candidates, taskChecks(control, filters));
      return { tasks: isOfServices(filters) ? withWaits(control, tasks) : tasks };
    },
    removeTask: async ({ taskId }, call) => {
      if (taskId === '') throw missing('task_id');
      await commit(control, call, (tx) => {
        if (tx.get('task', taskId) === undefined) throw notFound(`task ${taskId} not found`);
        tx.remove('task', taskId);
      });
      return {};
    },
  };
}

type TaskFilters = ListTasksRequest['filters'];

/** Filters that narrow the search most come first. Nearly all tasks have runtime `container`, so it has no finder. */
function taskFinder(filters: TaskFilters): By {
  return firstChoice([
    ...commonChoices(filters),
    choice(filters?.serviceIds, by.service),
    choice(filters?.nodeIds, by.node),
    choice(filters?.desiredStates, by.desiredState),
    choice(filters?.runtimes.includes('container') === true ? [] : filters?.runtimes, by.runtime),
  ]);
}

function taskChecks(control: ControlContext, filters: TaskFilters): readonly Check<Task>[] {
  return [
    oneOf(filters?.serviceIds, (task: Task) => task.serviceId),
    oneOf(filters?.nodeIds, (task: Task) => task.nodeId),
    oneOf(filters?.desiredStates, (task: Task): TaskState => task.desiredState),
    startsWithAny(filters?.idPrefixes, (task: Task) => task.id),
    oneOf(filters?.runtimes, taskRuntime),
    hasLabels(filters?.labels, (task: Task) => task.serviceAnnotations?.labels),
    oneOf(filters?.names, taskName),
    startsWithAny(filters?.namePrefixes, taskName),
    filters?.upToDate === true ? upToDate(control) : undefined,
  ];
}

function taskRuntime(task: Task): string | undefined {
  return task.spec?.runtime.case === undefined ? undefined : runtimeName(task.spec);
}

/** Whether the list is one like `service ps` or `stack ps`. Whoever mirrors the store gets tasks as they are stored. */
function isOfServices(filters: ListTasksRequest['filters']): boolean {
  return filters !== undefined && filters.serviceIds.length + Object.keys(filters.labels).length > 0;
}

function withWaits({ store }: ControlContext, tasks: readonly Task[]): Task[] {
  return store.view((tx) => tasks.map((task) => withWaitShown(task, tx.get('service', task.serviceId))));
}

/** Passes tasks that match the current spec of their service. Looks each service up once. */
function upToDate(control: ControlContext): Check<Task> {
  const services = new Map<string, Service | undefined>();
  const check = new DirtyCheck();
  return (task) =>
    control.store.view((tx) => {
      if (!services.has(task.serviceId)) services.set(task.serviceId, tx.get('service', task.serviceId));
      const service = services.get(task.serviceId);
      return service !== undefined && !check.isDirty(service, task, tx.get('node', task.nodeId));
    });
}
