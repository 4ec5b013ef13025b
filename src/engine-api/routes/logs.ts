import type { MessageInitShape } from '@bufbuild/protobuf';
import { timestampMs, TimestampSchema, type Timestamp } from '@bufbuild/protobuf/wkt';

import {
  containerOfSpec,
  create,
  isTime,
  LogSelectorSchema,
  LogStream,
  type LogMessage,
  type LogSelector,
  type SubscribeLogsRequest,
  type SubscribeLogsRequestSchema,
  type Task,
} from '../../api/index.js';
import { concatBytes, errorText, onAbort, sleep, SwarmError } from '../../base/index.js';
import { subscribedLines } from '../../features/logs/client/follow-logs.js';
import {
  ApiError,
  looseBoolean,
  unixNanoseconds,
  type HttpRequest,
  type HttpResponse,
  type Route,
} from '../http/index.js';
import { managerCall, type RouteContext } from './context.js';
import { resolve, resolveService } from './resolve.js';

const CONTEXT_PREFIX = 'com.docker.swarm';

/** First byte of a frame: the stream that the text belongs to. */
const FRAME_TYPE = { stdout: 1, stderr: 2, system: 3 } as const;

const FRAME_HEADER_BYTES = 8;

export function logRoutes(context: RouteContext): readonly Route[] {
  return [
    { method: 'GET', path: '/services/:id/logs', handler: inTurn(context, serviceLogs) },
    { method: 'GET', path: '/tasks/:id/logs', handler: inTurn(context, taskLogs) },
  ];
}

/**
 * Begins and ends each request in its own turn of the event loop. Hundreds of clients may come or go at once, for
 * example after a restart, and the leader's heartbeats must not wait for all of them.
 */
function inTurn(
  context: RouteContext,
  handle: (context: RouteContext, request: HttpRequest) => Promise<HttpResponse>,
): (request: HttpRequest) => Promise<HttpResponse> {
  return async (request) => {
    const { clock } = context;
    await sleep(clock, 0, request.signal);
    const ending = new AbortController();
    onAbort(request.signal, () => clock.setTimer(0, () => ending.abort(request.signal.reason)));
    return handle(context, { ...request, signal: ending.signal });
  };
}

async function serviceLogs(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const given = parseOptions(request);
  const { control, options } = managerCall(context, request);
  const service = await resolveService(control, request.params['id'] ?? '', false, options);
  const runtime = service.spec?.task?.runtime;
  if (runtime?.case !== 'container') throw new ApiError('system', 'logs only supported on container tasks');
  const selector = create(LogSelectorSchema, { serviceIds: [service.id] });
  return logResponse(context, request, selector, given, runtime.value.tty);
}

async function taskLogs(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const given = parseOptions(request);
  const { control, options } = managerCall(context, request);
  const task = await resolve(control, 'task', request.params['id'] ?? '', options);
  const runtime = task.spec?.runtime;
  if (runtime?.case !== 'container') throw new ApiError('system', 'logs only supported on container tasks');
  const selector = create(LogSelectorSchema, { taskIds: [task.id] });
  return logResponse(context, request, selector, given, runtime.value.tty);
}

/** Answers `docker logs` for the container of a task. */
export function containerLogs(context: RouteContext, request: HttpRequest, task: Task): HttpResponse {
  const given = { ...parseOptions(request), until: timeOf(request, 'until') };
  if (given.until !== undefined && given.subscription?.follow === true) {
    throw new ApiError('invalid-parameter', 'until: cannot be combined with follow through the swarm: leave one out');
  }
  const selector = create(LogSelectorSchema, { taskIds: [task.id] });
  return logResponse(context, request, selector, given, containerOfSpec(task.spec)?.tty === true);
}

interface LogOptions {
  readonly until?: Timestamp | undefined;
  readonly subscription: MessageInitShape<typeof SubscribeLogsRequestSchema>['options'];
  readonly timestamps: boolean;
  readonly details: boolean;
}

function parseOptions(request: HttpRequest): LogOptions {
  const { query } = request;
  const streams = [
    ...(looseBoolean(query, 'stdout') ? [LogStream.STDOUT] : []),
    ...(looseBoolean(query, 'stderr') ? [LogStream.STDERR] : []),
  ];
  if (streams.length === 0) throw new ApiError('bad-value', 'Bad parameters: you must choose at least one stream');
  const tail = tailOf(query.get('tail') ?? '');
  const since = timeOf(request, 'since');
  return {
    subscription: {
      streams,
      follow: looseBoolean(query, 'follow'),
      tail,
      ...(since === undefined ? {} : { since }),
    },
    timestamps: looseBoolean(query, 'timestamps'),
    details: looseBoolean(query, 'details'),
  };
}

/** Docker counts lines; SwarmKit uses 0 for all and -(n + 1) for the last n. */
function tailOf(given: string): bigint {
  if (given === '' || given === 'all') return 0n;
  if (!/^[+-]?\d{1,18}$/.test(given)) throw new ApiError('system', 'tail value must be a positive integer or "all"');
  const lines = BigInt(given);
  if (lines < 0n) throw new ApiError('system', 'negative tail values not supported');
  return -(lines + 1n);
}

function timeOf({ query }: HttpRequest, name: string): Timestamp | undefined {
  const given = query.get(name) ?? '';
  if (given === '') return undefined;
  try {
    const nanoseconds = unixNanoseconds(given);
    return nanoseconds <= 0n ? undefined : timestampFromNs(nanoseconds);
  } catch (error) {
    throw new ApiError('bad-value', `could not parse ${name} timestamp: ${errorText(error)}`, error);
  }
}

function timestampFromNs(nanoseconds: bigint): Timestamp {
  return create(TimestampSchema, {
    seconds: nanoseconds / 1_000_000_000n,
    nanos: Number(nanoseconds % 1_000_000_000n),
  });
}

function logResponse(
  context: RouteContext,
  request: HttpRequest,
  selector: LogSelector,
  given: LogOptions,
  tty: boolean,
): HttpResponse {
  const multiplexed = !tty && !request.version.lessThan('1.42');
  const contentType = `application/vnd.docker.${multiplexed ? 'multiplexed' : 'raw'}-stream`;
  return {
    status: 200,
    headers: { 'Content-Type': contentType },
    body: logChunks(context, request, { selector, options: given.subscription }, given, tty),
  };
}

async function* logChunks(
  context: RouteContext,
  request: HttpRequest,
  subscribe: MessageInitShape<typeof SubscribeLogsRequestSchema>,
  given: LogOptions,
  tty: boolean,
): AsyncIterable<Uint8Array> {
  const { signal } = request;
  const open = (next: SubscribeLogsRequest) =>
    managerCall(context, request).manager.logs.subscribeLogs(next, { signal });
  try {
    for await (const messages of subscribedLines(open, subscribe, context.clock, signal)) {
      // A line may arrive for a thousand clients at once. Each gets it in a turn of its own, and what arrives until
      // then in its next one, so that other calls do not wait for all of them.
      await sleep(context.clock, 0, request.signal);
      // Docker's agents publish both streams, whatever the request asks for.
      const wanted = messages.filter(
        (message) => isSelected(message, subscribe.options) && !isAfter(message, given.until),
      );
      const frames = wanted.map((message) => frame(tty, streamType(message), logLine(message, given)));
      if (frames.length > 0) yield concatBytes(frames);
    }
  } catch (error) {
    if (request.signal.aborted) return;
    // The headers are already sent, so an error can only appear inside the stream.
    const reason = error instanceof SwarmError ? error.rpcText : errorText(error);
    yield frame(tty, FRAME_TYPE.system, new TextEncoder().encode(`Error grabbing logs: ${reason}\n`));
  }
}

function isSelected({ stream }: LogMessage, options: LogOptions['subscription']): boolean {
  return options?.streams === undefined || options.streams.includes(stream);
}

function isAfter({ timestamp }: LogMessage, until: Timestamp | undefined): boolean {
  return until !== undefined && timestamp !== undefined && timestampMs(timestamp) > timestampMs(until);
}

function streamType(message: LogMessage): number {
  return message.stream === LogStream.STDERR ? FRAME_TYPE.stderr : FRAME_TYPE.stdout;
}

/** `[timestamp ][details ]message` */
function logLine(message: LogMessage, given: LogOptions): Uint8Array {
  const prefix = `${given.timestamps ? `${fixedTime(message)} ` : ''}${given.details ? `${detailsOf(message)} ` : ''}`;
  if (prefix === '') return message.data;
  const head = new TextEncoder().encode(prefix);
  const line = new Uint8Array(head.length + message.data.length);
  line.set(head);
  line.set(message.data, head.length);
  return line;
}

/** RFC 3339 with exactly nine fractional digits. */
function fixedTime({ timestamp }: LogMessage): string {
  const { seconds, nanos } = isTime(timestamp) ? timestamp : { seconds: 0n, nanos: 0 };
  const whole = new Date(Number(seconds) * 1000).toISOString().slice(0, 19);
  return `${whole}.${nanos.toString().padStart(9, '0')}Z`;
}

/**
 * Node, service and task of a line, and the executor's attributes, sorted by key. The ids override attributes of the
 * same name.
 */
function detailsOf(message: LogMessage): string {
  const details = new Map(message.attrs.map(({ key, value }) => [key, value]));
  details.set(`${CONTEXT_PREFIX}.node.id`, message.context?.nodeId ?? '');
  details.set(`${CONTEXT_PREFIX}.service.id`, message.context?.serviceId ?? '');
  details.set(`${CONTEXT_PREFIX}.task.id`, message.context?.taskId ?? '');
  return [...details.keys()]
    .sort()
    .map((key) => `${encodeURIComponent(key)}=${encodeURIComponent(details.get(key) ?? '')}`)
    .join(',');
}

export function frame(tty: boolean, type: number, data: Uint8Array): Uint8Array {
  if (tty) return data;
  const bytes = new Uint8Array(FRAME_HEADER_BYTES + data.length);
  bytes[0] = type;
  new DataView(bytes.buffer).setUint32(4, data.length);
  bytes.set(data, FRAME_HEADER_BYTES);
  return bytes;
}
