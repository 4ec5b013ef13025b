// Finds the tasks behind a route, and the port and protocol of each. During an update, old and new tasks can differ in
// these. So each task gets them from the labels of the newest spec of its service that would run the same container. If
// an update changes only labels, that is the new spec, also for the tasks that already run.
import {
  NodeStatus_State,
  TaskState,
  taskState,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../api/index.js';
import { isLive } from '../../../specs/replicas.js';
import { isOfCurrentVersion, sameProgram } from '../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { HOST_LABEL, hostsOf, HTTP2_LABEL, REDIRECT_LABEL, routeKey, type Route } from '../model/index.js';

/** The port on which a task serves a route, and whether it speaks HTTP/2 there. */
export interface TaskPort {
  readonly port: number;
  readonly isHttp2: boolean;
}

/** The service's running tasks, without those on nodes that are down. */
export function runningTasks(tx: ReadTransaction, serviceId: string): readonly Task[] {
  return tx
    .find('task', by.service(serviceId))
    .filter((task) => taskState(task) === TaskState.RUNNING)
    .filter(({ nodeId }) => (tx.get('node', nodeId)?.status?.state ?? NodeStatus_State.DOWN) !== NodeStatus_State.DOWN);
}

/**
 * Whether a request may have reached the service's newest version. A node lets requests into a task before the leader
 * hears that it runs, so only a running old task without a starting successor rules that out.
 */
export function mayNewestAnswer(tx: ReadTransaction, { id, spec }: Service): boolean {
  const hasBegun = (task: Task): boolean => isLive(task) && taskState(task) >= TaskState.STARTING;
  const begun = tx.find('task', by.service(id)).filter(hasBegun);
  return runningTasks(tx, id).length === 0 || begun.some((task) => sameProgram(task.spec, spec?.task));
}

/** Whether the task is meant to keep running. False once it has been told to stop. */
export function isStaying({ desiredState }: Task): boolean {
  return desiredState <= TaskState.RUNNING;
}

/**
 * The port on which the task serves the routes. Undefined if the task's version of the service has none of the routes,
 * or has them on different ports.
 * @param routes must all have the same port in the service's current version.
 */
export function portOf(task: Task, service: Service, routes: readonly Route[]): TaskPort | undefined {
  const spec = lastSpecOf(task, service) ?? (service.spec && { ...service.spec, annotations: task.serviceAnnotations });
  const keys = new Set(routes.map(routeKey));
  const [first, ...others] = hostsOf(spec).filter((host) => !host.redirectTo && keys.has(routeKey(host)));
  if (first === undefined || others.some(({ port }) => port !== first.port)) return undefined;
  return { port: first.port, isHttp2: first.isHttp2 === true };
}

/**
 * A copy of the task with the route labels that its service has got while the task ran. Undefined if they are
 * unchanged. The leader stores this copy, so that the task's port is still known after further updates of the service.
 */
export function withNewRouteLabels(task: Task, service: Service): Task | undefined {
  const stored = task.serviceAnnotations;
  const last = lastSpecOf(task, service)?.annotations;
  if (stored === undefined || last === undefined) return undefined;
  const changed = [HOST_LABEL, HTTP2_LABEL, REDIRECT_LABEL].filter(
    (key) => (stored.labels[key] ?? '') !== (last.labels[key] ?? ''),
  );
  if (changed.length === 0) return undefined;
  const labels = { ...stored.labels, ...Object.fromEntries(changed.map((key) => [key, last.labels[key] ?? ''])) };
  return { ...task, serviceAnnotations: { ...stored, labels } };
}

/** The newer of the service's current and previous spec that would run the same container as the task. */
function lastSpecOf(task: Task, service: Service): ServiceSpec | undefined {
  if (isOfCurrentVersion(service, task)) return service.spec;
  return [service.spec, service.previousSpec].find((spec) => sameProgram(spec?.task, task.spec));
}
