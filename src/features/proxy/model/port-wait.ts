import { equals } from '@bufbuild/protobuf';

import {
  create,
  isRunnable,
  isStandingBy,
  nameOf,
  PortWaitSchema,
  TaskState,
  taskState,
  type PortWait,
  type Service,
  type Task,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { networkModeOf } from '../../../specs/groups.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import { by, type Index, type ReadTransaction } from '../../../store/index.js';
import { CHECK_TIMEOUT_LABEL, checkOf, checkTimeoutMsOf, HOST_LABEL, hostsOf, START_TIMEOUT_MS } from './labels.js';
import { enabledProxy } from './records.js';
import { routeId, siteStates } from './site-states.js';

/**
 * Sets the task's `portWait`: the routed ports on which it must listen before it counts as running. A task has to wait
 * only while other tasks of its service serve requests. Returns the same object if nothing changes. A task of an
 * earlier version of the service is never changed, because the host label may no longer name its ports.
 */
export function withPortWait(tx: ReadTransaction, task: Task): Task {
  const service = tx.get('service', task.serviceId);
  const stored = task.portWait;
  if (service === undefined || (stored === undefined && hostsOf(service.spec).length === 0)) return task;
  if (!sameProgram(service.spec?.task, task.spec)) return task;
  const portWait = doOthersServe(tx, task) ? portWaitOf(tx, service) : undefined;
  const isSame = stored && portWait ? equals(PortWaitSchema, stored, portWait) : stored === portWait;
  return isSame ? task : { ...task, portWait };
}

/**
 * The error of a task that does not listen on its routed port.
 * @param open the addresses and ports on which the container does listen.
 */
export function closedPortText(port: number, open: readonly string[]): string {
  return (
    `it does not listen on 0.0.0.0:${port}${open.length === 0 ? '' : `, only on ${listOf(open)}`}: ` +
    `correct the program or the label ${HOST_LABEL}, or allow a longer start with ${CHECK_TIMEOUT_LABEL}`
  );
}

/**
 * The ports to wait for: those of routes that have passed a URL check, since only such routes have requests to lose. A
 * wildcard route gets no URL checks, so its port always counts.
 */
function portWaitOf(tx: ReadTransaction, service: Service): PortWait | undefined {
  const { spec } = service;
  if (checkOf(spec) === false || enabledProxy(tx) === undefined) return undefined;
  const { worked } = siteStates(tx);
  const ports = hostsOf(spec)
    .filter((host) => host.redirectTo === undefined && (host.name.startsWith('*') || worked.includes(routeId(host))))
    .map(({ port }) => port);
  if (ports.length === 0 || hasSidecar(tx, service)) return undefined;
  const timeoutMs = Math.ceil(checkTimeoutMsOf(spec) ?? START_TIMEOUT_MS);
  return create(PortWaitSchema, { ports: [...new Set(ports)], timeoutMs });
}

/** Whether the service has a running task, other than one that must stop before this task can start. */
function doOthersServe(tx: ReadTransaction, task: Task): boolean {
  const stoppedId = isStandingBy(task) ? task.standby?.taskId : undefined;
  return tx
    .find('task', by.service(task.serviceId))
    .some((other) => other.id !== stoppedId && isRunnable(other) && taskState(other) === TaskState.RUNNING);
}

/**
 * Whether the service has a sidecar: another service that shares its network namespace. No port is awaited then,
 * because the routed port may be the sidecar's, and the sidecar joins a new task only after the old task has stopped.
 */
function hasSidecar(tx: ReadTransaction, owner: Service): boolean {
  return tx.find('service', by.key(SIDECARS_BY_OWNER, nameOf(owner))).length > 0;
}

const SIDECARS_BY_OWNER: Index<Service> = {
  keys: ({ spec }) => {
    const mode = networkModeOf(spec?.task);
    return mode?.kind === 'sidecar' ? mode.owner : undefined;
  },
  same: (a, b) => a.spec === b.spec,
};
