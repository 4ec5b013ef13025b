// Which port and protocol a task has. The labels belong to a version of the service, but a change of them alone
// replaces no task.
import type { Service, ServiceSpec, Task } from '../../../api/index.js';
import { isOfPresentVersion, sameProgram } from '../../../specs/task-dirty.js';
import { HOST_LABEL, hostsOf, HTTP2_LABEL, REDIRECT_LABEL, routeKey, type Route } from '../model/index.js';

export interface TaskPort {
  readonly port: number;
  readonly isHttp2: boolean;
}

/** Where the task serves these routes, which now share one port. Undefined if its own version has no single answer. */
export function portOf(task: Task, service: Service, routes: readonly Route[]): TaskPort | undefined {
  const spec = lastSpecOf(task, service) ?? (service.spec && { ...service.spec, annotations: task.serviceAnnotations });
  const keys = new Set(routes.map(routeKey));
  const [first, ...others] = hostsOf(spec).filter((host) => !host.redirectTo && keys.has(routeKey(host)));
  if (first === undefined || others.some(({ port }) => port !== first.port)) return undefined;
  return { port: first.port, isHttp2: first.isHttp2 === true };
}

/** The task with the labels that were changed while it ran, so that it keeps them through later versions of the service. */
export function relabelled(task: Task, service: Service): Task | undefined {
  const { serviceAnnotations: own } = task;
  const last = lastSpecOf(task, service)?.annotations;
  if (own === undefined || last === undefined) return undefined;
  const changed = [HOST_LABEL, HTTP2_LABEL, REDIRECT_LABEL].filter(
    (key) => (own.labels[key] ?? '') !== (last.labels[key] ?? ''),
  );
  if (changed.length === 0) return undefined;
  const labels = { ...own.labels, ...Object.fromEntries(changed.map((key) => [key, last.labels[key] ?? ''])) };
  return { ...task, serviceAnnotations: { ...own, labels } };
}

function lastSpecOf(task: Task, service: Service): ServiceSpec | undefined {
  if (isOfPresentVersion(service, task)) return service.spec;
  return [service.spec, service.previousSpec].find((spec) => sameProgram(spec?.task, task.spec));
}
