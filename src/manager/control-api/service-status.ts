import { Pace } from '../../base/index.js';
import { isDown, TaskState, taskState, type Service, type Task } from '../../api/index.js';
import { isStopped } from '../../specs/stops.js';
import { by, type ReadTransaction } from '../../store/index.js';
import type { ControlContext, Handlers } from './deps.js';

/** Other work may run after this many tasks of one service. */
const COUNTED_TOGETHER = 1_000;

interface ServiceStatus {
  readonly serviceId: string;
  desiredTasks: bigint;
  runningTasks: bigint;
  completedTasks: bigint;
}

/** Handler for the task counts that a list of services shows. */
export function serviceStatusHandlers(control: ControlContext): Handlers<'listServiceStatuses'> {
  return {
    listServiceStatuses: async ({ services }, { signal }) => {
      const statuses: ServiceStatus[] = [];
      const pace = new Pace(control.clock, signal);
      for (const serviceId of services) {
        const [service, tasks] = control.store.view((tx) => [
          tx.get('service', serviceId),
          tx.find('task', by.service(serviceId)),
        ]);
        const status = { serviceId, desiredTasks: declaredTasks(service), runningTasks: 0n, completedTasks: 0n };
        for (let at = 0; at <= tasks.length; at += COUNTED_TOGETHER) {
          const part = tasks.slice(at, at + COUNTED_TOGETHER);
          control.store.view((tx) => addTasks(tx, status, service, part));
          if (pace.isDue(part.length + 1)) await pace.rest();
        }
        statuses.push(status);
      }
      return { statuses };
    },
  };
}

/**
 * Counts desired, running and completed tasks. A removed service desires none, even while its tasks still stop. For a
 * job, only the current iteration counts. Tasks on a node that is down do not count as running.
 */
function addTasks(
  tx: ReadTransaction,
  status: ServiceStatus,
  service: Service | undefined,
  tasks: readonly Task[],
): void {
  const mode = service?.spec?.mode.case;
  const onEveryNode = mode === 'global' || mode === 'globalJob';
  const iteration = service?.jobStatus === undefined ? undefined : (service.jobStatus.jobIteration?.index ?? 0n);
  for (const task of tasks) {
    if (iteration !== undefined && task.jobIteration?.index !== iteration) continue;
    const state = taskState(task);
    if (iteration !== undefined && state === TaskState.COMPLETE) status.completedTasks++;
    if (state === TaskState.RUNNING && !isDown(tx.get('node', task.nodeId))) status.runningTasks++;
    if (onEveryNode && isDesired(task, state)) status.desiredTasks++;
  }
}

function declaredTasks(service: Service | undefined): bigint {
  if (service === undefined || isStopped(service)) return 0n;
  const mode = service.spec?.mode;
  if (mode?.case === 'replicated') return mode.value.replicas;
  return mode?.case === 'replicatedJob' ? mode.value.maxConcurrent : 0n;
}

function isDesired(task: Task, state: TaskState): boolean {
  if (task.desiredState === TaskState.RUNNING) return true;
  return task.desiredState === TaskState.COMPLETE && state !== TaskState.COMPLETE;
}
