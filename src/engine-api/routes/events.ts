import { canceled, LinkedController, sleep, type Clock } from '../../base/index.js';
import {
  ApiError,
  Filters,
  jsonStreamResponse,
  printJson,
  unixNanoseconds,
  type HttpRequest,
  type HttpResponse,
  type Route,
} from '../http/index.js';
import type { RouteContext } from './context.js';
import type { EngineEvent } from './cluster-event.js';
import { eventsOfMachine, type MachineEvent } from './copied-networks.js';
import type { EventLog } from './event-log.js';
import type { MachineEngine } from './machine-engine.js';
import { inOrder, mergedLines } from './merged-lines.js';

/** Kinds of objects that events can be filtered by. */
const KINDS = ['node', 'service', 'secret', 'config', 'network', 'container', 'volume', 'plugin', 'daemon'];

export function eventRoutes(context: RouteContext, log: EventLog): readonly Route[] {
  return [{ method: 'GET', path: '/events', handler: async (request) => streamEvents(context, log, request) }];
}

async function streamEvents(context: RouteContext, log: EventLog, request: HttpRequest): Promise<HttpResponse> {
  const sinceNs = timeOf(request, 'since');
  const untilNs = timeOf(request, 'until');
  if (untilNs !== undefined && untilNs < (sinceNs ?? 0n)) {
    const since = request.query.get('since') ?? '';
    const until = request.query.get('until') ?? '';
    throw new ApiError('invalid-parameter', `\`since\` time (${since}) cannot be after \`until\` time (${until})`);
  }
  const filters = Filters.parse(request.query);
  const wanted = { filters, sinceNs, untilNs, earlier: new Set(log.history()) };
  const lines =
    context.machine === undefined
      ? eventChunks(context, log, wanted, request.signal)
      : await withMachine(context, log, wanted, request, context.machine);
  return jsonStreamResponse(request, lines);
}

/** Nanoseconds since the epoch; undefined if absent. */
function timeOf(request: HttpRequest, name: string): bigint | undefined {
  const given = request.query.get(name) ?? '';
  return given === '' ? undefined : unixNanoseconds(given);
}

/**
 * Adds the events of this machine's engine. It subscribes as early as it can, because clients such as Traefik list the
 * containers first, and never learn of a change between the list and the subscription.
 */
async function withMachine(
  context: RouteContext,
  log: EventLog,
  wanted: Wanted,
  { query, version, signal }: HttpRequest,
  machine: MachineEngine,
): Promise<AsyncIterable<string>> {
  const ending = new LinkedController(signal);
  const others = Filters.replace(query, 'network', []);
  const call = { method: 'GET', path: '/events', query: others, version, isMerged: true } as const;
  const events = eventsOfMachine(machine, await machine.stream(call, ending.signal), ending.signal);
  const lines = mergedLines(
    [eventChunks(context, log, wanted, ending.signal), ofNetworks(events, wanted.filters)],
    ending,
  );
  const isPast = wanted.untilNs !== undefined && wanted.untilNs <= nanoseconds(context.clock);
  return isPast ? inOrder(lines) : lines;
}

/** The engine applies all other filters. It has its own names for the swarm's networks, and may not have them yet. */
async function* ofNetworks(lines: AsyncIterable<string>, filters: Filters): AsyncIterable<string> {
  for await (const text of lines) {
    const actor = filters.has('network') ? (JSON.parse(text) as MachineEvent).Actor : undefined;
    if (matchesActor(filters, 'network', actor?.ID, actor?.Attributes?.['name'])) yield `${text}\n`;
  }
}

function nanoseconds(clock: Clock): bigint {
  return BigInt(Math.floor(clock.nowMs() * 1e6));
}

interface Wanted {
  readonly filters: Filters;
  readonly sinceNs: bigint | undefined;
  readonly untilNs: bigint | undefined;
  /** The swarm's events from before the request. Later ones may come while the engine is being asked. */
  readonly earlier: ReadonlySet<EngineEvent>;
}

async function* eventChunks(
  context: RouteContext,
  log: EventLog,
  { filters, sinceNs, untilNs, earlier }: Wanted,
  signal: AbortSignal,
): AsyncIterable<string> {
  const nowNs = nanoseconds(context.clock);
  using subscription = log.subscribe();
  const inTime = (event: EngineEvent): boolean => untilNs === undefined || event.timeNano <= untilNs;
  const wantsEarlier = sinceNs !== undefined || untilNs !== undefined;
  for (const event of log.history()) {
    const isWanted = wantsEarlier ? event.timeNano >= (sinceNs ?? 0n) && inTime(event) : !earlier.has(event);
    if (isWanted && matches(event, filters)) yield line(event);
  }
  if (untilNs !== undefined && untilNs <= nowNs) return;
  using ending = new LinkedController(signal);
  if (untilNs !== undefined) {
    const remainingMs = Number((untilNs - nowNs) / 1_000_000n);
    sleep(context.clock, remainingMs, ending.signal).then(
      () => ending.abort(canceled('the event stream')),
      () => undefined,
    );
  }
  try {
    for await (const event of subscription.iterate(ending.signal)) if (matches(event, filters)) yield line(event);
  } catch (error) {
    if (!ending.signal.aborted) throw error;
  }
}

function line(event: EngineEvent): string {
  return `${printJson({
    Type: event.type,
    Action: event.action,
    Actor: { ID: event.id, Attributes: event.attributes },
    scope: event.scope,
    time: event.timeNano / 1_000_000_000n,
    timeNano: event.timeNano,
  })}\n`;
}

function matches(event: EngineEvent, filters: Filters): boolean {
  const isOneOf = (key: string, value: string): boolean => !filters.has(key) || filters.get(key).includes(value);
  if (!isOneOf('type', event.type) || !isOneOf('event', event.action) || !isOneOf('scope', event.scope)) return false;
  for (const [key, value] of Object.entries(filters.labels('label'))) {
    if (!Object.hasOwn(event.attributes, key) || (value !== '' && event.attributes[key] !== value)) return false;
  }
  return (
    isOneOf('image', event.id) && KINDS.every((kind) => matchesActor(filters, kind, event.id, event.attributes['name']))
  );
}

/** As Docker: every object filter must match a prefix of the id or name, whatever the kind of the event. */
function matchesActor(filters: Filters, kind: string, id = '', name = ''): boolean {
  return filters.allows(kind, (given) => id.startsWith(given) || name.startsWith(given));
}
