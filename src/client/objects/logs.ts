import {
  LogStream,
  msFromTimestamp,
  timestampFromMs,
  type LogMessage as Published,
  type SubscribeLogsRequest,
} from '../../api/index.js';
import { invalid } from '../../base/index.js';
import { subscribedLines } from '../../features/logs/client/follow-logs.js';
import { checkOptions } from '../options.js';
import type { LogOptions } from './calls.js';
import { nodeKind, serviceKind, taskKind, type Kind, type Stored } from './kinds.js';
import type { Manager } from './manager.js';
import { findObject } from './reads.js';
import type { LogMessage } from './types.js';

export async function* readLogs(
  manager: Manager,
  options: LogOptions,
  signal: AbortSignal,
): AsyncGenerator<LogMessage> {
  checkOptions('logs', options);
  const { service, task, node, follow = false, tail, since } = options;
  if ((service ?? task ?? node) === undefined) throw invalid('logs: give a service, a task or a node');
  const idsOf = async <M extends Stored>(kind: Kind<M>, given: string | undefined): Promise<string[]> =>
    given === undefined ? [] : [(await findObject(manager, kind, given)).id];
  const request = {
    selector: {
      serviceIds: await idsOf(serviceKind(manager.control), service),
      taskIds: await idsOf(taskKind(manager.control), task),
      nodeIds: await idsOf(nodeKind(manager.control), node),
    },
    options: {
      // A stock agent sends nothing unless the streams are named.
      streams: [LogStream.STDOUT, LogStream.STDERR],
      follow,
      // SwarmKit writes the last n lines as -n - 1, and all of them as 0.
      tail: tail === undefined ? 0n : -BigInt(tail) - 1n,
      since: since && timestampFromMs(since.getTime()),
    },
  };
  const subscribe = (next: SubscribeLogsRequest) => manager.logs.subscribeLogs(next, { signal });
  for await (const lines of subscribedLines(subscribe, request, manager.clock, signal)) {
    yield* lines.map(plainLogMessage);
  }
}

function plainLogMessage({ context, timestamp, stream, data, attrs }: Published): LogMessage {
  return {
    serviceId: context?.serviceId ?? '',
    nodeId: context?.nodeId ?? '',
    taskId: context?.taskId ?? '',
    timestamp: new Date(msFromTimestamp(timestamp)),
    stream: stream === LogStream.STDERR ? 'stderr' : 'stdout',
    text: new TextDecoder().decode(data).replace(/\r?\n$/, ''),
    data: new Uint8Array(data),
    attrs: Object.fromEntries(attrs.map(({ key, value }) => [key, value])),
  };
}
