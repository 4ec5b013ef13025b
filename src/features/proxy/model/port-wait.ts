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
import { by, type ReadTransaction } from '../../../store/index.js';
import { checkOf, checkTimeoutMsOf, START_TIMEOUT_MS } from './check-labels.js';
import { CHECK_TIMEOUT_LABEL, HOST_LABEL, hostsOf } from './labels.js';
import { enabledProxy } from './records.js';
import { routeId, siteStates } from './site-states.js';

/**
 * Has a new task wait for its routed ports if other tasks serve meanwhile. Returns the same object if nothing changes,
 * as for a task of an earlier version, whose ports the label may no longer name.
 */
export function withPortWait(tx: ReadTransaction, task: Task): Task {
  const [service, known] = [tx.get('service', task.serviceId), task.portWait];
  if (service === undefined || (known === undefined && hostsOf(service.spec).length === 0)) return task;
  if (!sameProgram(service.spec?.task, task.spec)) return task;
  const portWait = doOthersServe(tx, task) ? portWaitOf(tx, service) : undefined;
  const isSame = known && portWait ? equals(PortWaitSchema, known, portWait) : known === portWait;
  return isSame ? task : { ...task, portWait };
}

/** @param open the addresses and ports on which the container does listen. */
export function closedPortText(port: number, open: readonly string[]): string {
  return (
    `it does not listen on 0.0.0.0:${port}${open.length === 0 ? '' : `, only on ${listOf(open)}`}: ` +
    `correct the program or the label ${HOST_LABEL}, or allow a longer start with ${CHECK_TIMEOUT_LABEL}`
  );
}

/** A route that has never worked has no requests to lose. That is unknown for a wildcard, which is not checked. */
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

function doOthersServe(tx: ReadTransaction, task: Task): boolean {
  const stoppedId = isStandingBy(task) ? task.standby?.taskId : undefined;
  return tx
    .find('task', by.service(task.serviceId))
    .some((other) => other.id !== stoppedId && isRunnable(other) && taskState(other) === TaskState.RUNNING);
}

/** The port may be that of a sidecar, which joins the new task only when the old one has stopped. */
function hasSidecar(tx: ReadTransaction, owner: Service): boolean {
  return tx.find('service', by.all()).some(({ spec }) => {
    const mode = networkModeOf(spec?.task);
    return mode?.kind === 'sidecar' && mode.owner === nameOf(owner);
  });
}
