import { LogStream, msFromTimestamp, timestampFromMs, type LogMessage } from '../api/index.js';
import { Code, errorText, invalid, isSwarmError, toSwarmError } from '../base/index.js';
import type { Manager } from './manager.js';
import type { LogLine } from './model/details.js';

/** Number of lines per task at the start of a log, unless the page asks for fewer. */
const TAIL_MAX = 1_000;

const LINE_LENGTH_MAX = 10_000;

/** The log that a page requests: `service` or `task` by id, `tail` lines per task, `since` a time, `follow`. */
export interface LogQuery {
  readonly selector: { readonly serviceIds: string[]; readonly taskIds: string[] };
  readonly tail: number;
  /** Milliseconds since the epoch; undefined for all. */
  readonly sinceMs: number | undefined;
  readonly follow: boolean;
}

export function parseLogQuery(query: URLSearchParams): LogQuery {
  const serviceIds = query.getAll('service');
  const taskIds = query.getAll('task');
  if (serviceIds.length + taskIds.length === 0) throw invalid('name a service or a task');
  const tail = query.get('tail') ?? String(TAIL_MAX);
  if (!/^\d{1,4}$/.test(tail) || Number(tail) > TAIL_MAX) throw invalid(`tail: must be a number from 0 to ${TAIL_MAX}`);
  const since = query.get('since');
  if (since !== null && !/^\d{1,14}$/.test(since)) throw invalid('since: must be in milliseconds since 1970');
  const sinceMs = since === null ? undefined : Number(since);
  return { selector: { serviceIds, taskIds }, tail: Number(tail), sinceMs, follow: query.get('follow') === '1' };
}

/** Errors that pass, such as a change of the leader. */
const PASSING: readonly Code[] = [Code.UNAVAILABLE, Code.CANCELED, Code.ABORTED];

/**
 * The output of tasks as server-sent events. The last event is `end`, with the reason if it is an error, or `pause` if
 * the page should continue later.
 */
export async function* logEvents({ logs }: Manager, query: LogQuery, signal: AbortSignal): AsyncGenerator<string> {
  const { selector, tail, sinceMs, follow } = query;
  // SwarmKit's encoding of a request for the last `tail` lines.
  const since = sinceMs === undefined ? {} : { since: timestampFromMs(sinceMs) };
  const options = { follow, tail: BigInt(-(tail + 1)), ...since };
  yield ': open\n\n';
  try {
    for await (const { messages } of logs.subscribeLogs({ selector, options }, { signal })) {
      yield `data: ${JSON.stringify(messages.map(lineOf))}\n\n`;
    }
    yield 'event: end\ndata: ""\n\n';
  } catch (error) {
    if (signal.aborted) return;
    const isUnknown = isSwarmError(error, Code.UNIMPLEMENTED);
    const event = PASSING.includes(toSwarmError(error).code) ? 'pause' : 'end';
    const reason = isUnknown ? 'this manager serves no logs' : errorText(error);
    yield `event: ${event}\ndata: ${JSON.stringify(reason)}\n\n`;
  }
}

export function lineOf({ context, timestamp, stream, data }: LogMessage): LogLine {
  const text = new TextDecoder().decode(data.subarray(0, LINE_LENGTH_MAX)).replace(/\r?\n$/, '');
  return {
    task: context?.taskId ?? '',
    node: context?.nodeId ?? '',
    atMs: msFromTimestamp(timestamp),
    ...(stream === LogStream.STDERR ? { isError: true } : {}),
    text,
  };
}
