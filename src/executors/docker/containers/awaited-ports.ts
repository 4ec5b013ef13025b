import type { ReportHealthWait } from '../../../agent/exec/index.js';
import { HealthWait, type Task } from '../../../api/index.js';
import type { Clock } from '../../../base/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { socketsOf } from '../../../platform/sockets/listening-sockets.js';
import { containerOptions } from './container-options.js';
import { checkProcess } from './kill-exec.js';
import { PLAIN_RUNTIME } from './status.js';

const ENGINE_RESOLVER = '127.0.0.11';

/**
 * How long after its start an invisible process may simply have exited. The engine reports an exit sooner than this.
 */
const UNSEEN_MS = 10_000;

/** Whether the container listens on the ports that its task waits for, or this machine cannot tell. */
export type PortCheck = (task: Task, container: ContainerInspect) => Promise<boolean>;

/**
 * Builds the check for one start. A task that takes too long is reported but not stopped, as it may be migrating data.
 */
export function portCheck(clock: Clock, report: ReportHealthWait | undefined): PortCheck {
  let wasSeen = false;
  return async (task, { Id, State, HostConfig }) => {
    if (task.portWait === undefined || !PLAIN_RUNTIME.test(HostConfig?.Runtime ?? 'runc')) return true;
    const sockets = await checkProcess(State.Pid, Id)
      .then(() => socketsOf(State.Pid, 'tcp'))
      .catch(() => undefined);
    const ageMs = clock.nowMs() - Date.parse(State.StartedAt ?? '');
    if (sockets === undefined) return !wasSeen && ageMs >= UNSEEN_MS;
    wasSeen = true;
    const open = [...sockets.values()].filter(({ address }) => address !== ENGINE_RESOLVER);
    const reachable = open.filter(({ address }) => !/^127\.|:/.test(address)).map(({ port }) => port);
    const closed = task.portWait.ports.find((port) => !reachable.includes(port));
    if (closed === undefined) return true;
    const names = open.map(
      ({ address, port }) => `${address.includes(':') ? `[${address}]` : address || '0.0.0.0'}:${port}`,
    );
    if (ageMs < task.portWait.timeoutMs) report?.(HealthWait.NONE, '');
    else report?.(HealthWait.PORT_CLOSED, containerOptions(task).closedPortText(closed, [...new Set(names)].sort()));
    return false;
  };
}
