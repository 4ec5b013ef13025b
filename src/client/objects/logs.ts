import { LogStream, msFromTimestamp, nameOf } from '../../api/index.js';
import type { LogMessage as Published, LogPage, Service, Task } from '../../api/index.js';
import { ignoreMissing, invalid } from '../../base/index.js';
import type { LogAccess, LogEvent, LogQuery } from '../../features/logs/client/query.js';
import { readLogs as readLines } from '../../features/logs/client/read-logs.js';
import { LogSources } from '../../features/logs/client/sources.js';
import { taskIdOf } from '../../features/logs/model/time-order.js';
import { isDeclared } from '../../specs/job-kinds.js';
import { checkOptions } from '../options.js';
import type { LogOptions } from './calls.js';
import { nodeKind, serviceKind, taskKind } from './kinds.js';
import { PATIENCE_MS, type Manager } from './manager.js';
import { findObject } from './reads.js';
import type { LogMessage } from './types.js';

/** Whose output is read. */
interface Selected {
  readonly service: Service | undefined;
  readonly task: Task | undefined;
  readonly nodeId: string | undefined;
  /** All tasks of these that the managers still have, and the services whose stored lines are searched for them. */
  readonly taskIds: ReadonlySet<string>;
  readonly services: readonly Service[];
}

export async function* readLogs(manager: Manager, options: LogOptions): AsyncGenerator<LogMessage> {
  checkOptions('logs', options);
  const selected = await select(manager, options);
  const access = accessTo(manager, selected);
  const sources = new LogSources(access);
  const idsByName = new Map(selected.services.map((service) => [nameOf(service), service.id]));
  const report = (event: LogEvent): void => {
    if (event.kind === 'gap') manager.link.note(event.text);
  };
  for await (const lines of readLines(access, sources, queryOf(selected, options), report)) {
    for (const line of lines) {
      // Stored lines name their service.
      const serviceId = line.context?.serviceId || idsByName.get((await sources.of(line)).name);
      yield plainLogMessage(line, serviceId ?? selected.service?.id ?? '');
    }
  }
}

async function select(manager: Manager, given: LogOptions): Promise<Selected> {
  if ((given.service ?? given.task ?? given.node) === undefined)
    throw invalid('logs: give a service, a task or a node');
  const { control } = manager;
  const [services, tasks] = [serviceKind(control), taskKind(control)];
  const service = given.service === undefined ? undefined : await findObject(manager, services, given.service);
  const task = given.task === undefined ? undefined : await findObject(manager, tasks, given.task);
  const nodeId = given.node === undefined ? undefined : (await findObject(manager, nodeKind(control), given.node)).id;
  const known = [
    ...(service === undefined ? [] : await manager.ask((call) => tasks.list({ serviceIds: [service.id] }, call))),
    ...(nodeId === undefined ? [] : await manager.ask((call) => tasks.list({ nodeIds: [nodeId] }, call))),
    ...(task === undefined ? [] : [task]),
  ];
  const ofTask =
    task?.serviceId && (await manager.ask((call) => services.get(task.serviceId, call)).catch(ignoreMissing));
  const searched =
    nodeId === undefined
      ? [service, ofTask || undefined].flatMap((one) => one ?? [])
      : (await manager.ask((call) => services.list({}, call))).filter(isDeclared);
  return { service, task, nodeId, taskIds: new Set(known.map(({ id }) => id)), services: searched };
}

function isOneService({ task, nodeId }: Selected): boolean {
  return task === undefined && nodeId === undefined;
}

function queryOf(selected: Selected, { follow = false, tail, since }: LogOptions): LogQuery {
  const { service, task, nodeId, taskIds, services } = selected;
  const serviceIds = service === undefined ? [] : [service.id];
  const isStored = services.length > 0 && services.every(isDeclared);
  return {
    selector: isOneService(selected) ? { serviceIds } : { taskIds: [...taskIds] },
    followed: {
      serviceIds,
      taskIds: task === undefined ? [] : [task.id],
      nodeIds: nodeId === undefined ? [] : [nodeId],
    },
    ...(isStored && { stored: { stack: '', services: services.map(nameOf) } }),
    follow,
    tail: tail === undefined ? undefined : BigInt(tail),
    sinceMs: since?.getTime(),
    untilMs: undefined,
    text: '',
  };
}

/** The managers search by the names of services, so this narrows what they find. */
function accessTo({ link, signal }: Manager, selected: Selected): LogAccess {
  const { control, logs, storedLogs, clock } = link;
  return {
    control,
    logs,
    clock,
    signal,
    call: { signal, timeoutMs: PATIENCE_MS },
    storedLogs: {
      async *searchLogs(search, call) {
        // Nodes count a tail by replica, so they would leave out the lines of its earlier tasks.
        const request = isOneService(selected) ? search : { ...search, tail: 0 };
        for await (const page of storedLogs.searchLogs(request, call)) yield narrowed(page, selected);
      },
    },
  };
}

function narrowed(page: LogPage, selected: Selected): LogPage {
  const { service, nodeId, taskIds } = selected;
  const ofService = new Set(
    page.tasks.filter((task) => service && task.service === nameOf(service)).map(({ id }) => id),
  );
  // An earlier service may have had the same name.
  const createdMs = msFromTimestamp(service?.meta?.createdAt);
  const isSelected = (line: Published): boolean =>
    taskIds.has(taskIdOf(line)) ||
    (nodeId !== undefined && line.context?.nodeId === nodeId) ||
    (ofService.has(taskIdOf(line)) && msFromTimestamp(line.timestamp) >= createdMs);
  const liveTaskIds = page.liveTaskIds.filter((id) => isOneService(selected) || taskIds.has(id));
  return { ...page, lines: page.lines.filter(isSelected), liveTaskIds };
}

function plainLogMessage({ context, timestamp, stream, data, attrs }: Published, serviceId: string): LogMessage {
  return {
    serviceId,
    nodeId: context?.nodeId ?? '',
    taskId: context?.taskId ?? '',
    timestamp: new Date(msFromTimestamp(timestamp)),
    stream: stream === LogStream.STDERR ? 'stderr' : 'stdout',
    text: new TextDecoder().decode(data).replace(/\r?\n$/, ''),
    data: new Uint8Array(data),
    attrs: Object.fromEntries(attrs.map(({ key, value }) => [key, value])),
  };
}
