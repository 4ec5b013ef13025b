import { msFromTimestamp, WatchActionKind, type WatchMessage_Event } from '../api/index.js';
import type { Manager } from './manager.js';
import { historyEventsOf } from './model/history.js';
import { KINDS, type HistoryEvent, type Kind, type Rows, type ServiceRow } from './model/rows.js';
import type { Swarm } from './model/swarm.js';
import { kindOf } from './model/task-kind.js';
import { rowOf, type Described } from './rows-of.js';

/** Entries of the log that are read at most, and how long that may take. Stock managers may keep only the last 500. */
const REACHES = [2_000n, 400n];
const TIMEOUT_MS = 2_000;

/** The swarm when the last viewer left. The history has everything up to then. */
export interface Known {
  readonly version: bigint;
  readonly rows: ReadonlyMap<string, Rows[Kind]>;
}

export const NOTHING_KNOWN: Known = { version: 0n, rows: new Map() };

export function knownOf({ nodes, services, tasks }: Swarm, version: bigint): Known {
  const failed = [...tasks].filter(([, task]) => kindOf(task) === 'failed');
  return { version, rows: new Map<string, Rows[Kind]>([...nodes, ...services, ...failed]) };
}

/**
 * What the history lacks until now, as far as the manager's log reaches. An entry says where the log begins.
 *
 * @param span `upTo` is the newest version of any object
 */
export async function readPast(
  { watch }: Manager,
  swarm: Swarm,
  { known, upTo, nowMs }: { readonly known: Known; readonly upTo: bigint; readonly nowMs: number },
  signal: AbortSignal,
): Promise<readonly HistoryEvent[]> {
  const entries = KINDS.map((kind) => ({ kind, action: EVERY_CHANGE }));
  const rows = new Map(known.rows);
  const found: HistoryEvent[] = [];
  // Stays 0 if the log has everything that is not known yet.
  let firstMs = 0;
  let hasRead = false;
  for (const index of startsOf(known.version, upTo)) {
    try {
      const messages = watch.watch({ entries, resumeFrom: { index } }, { signal, timeoutMs: TIMEOUT_MS });
      for await (const { events, version } of messages) {
        for (const event of events) {
          hasRead = true;
          const atMs = takeEvent(event, swarm, { rows, found, knowsAll: index === known.version });
          if (firstMs === 0 && index > 1n && index !== known.version) firstMs = atMs;
        }
        if ((version?.index ?? 0n) >= upTo) break;
      }
      break;
    } catch {
      signal.throwIfAborted();
      // The log no longer has that entry, or it takes too long.
      if (hasRead) break;
    }
  }
  if (firstMs > 0) found.unshift({ atMs: firstMs, tone: 'note', text: 'Earlier changes are no longer available' });
  return [...otherFailures(swarm, rows), ...found, ...lastRemovals(swarm, rows, nowMs)];
}

/** Where to try reading the log; never before what is known, which would count twice. */
function startsOf(known: bigint, upTo: bigint): readonly bigint[] {
  if (known >= upTo) return [];
  const later = REACHES.map((reach) => (upTo > reach ? upTo - reach : 1n)).filter((index) => index > known);
  return known === 0n ? later : [known, ...later];
}

/** Failed tasks that the swarm still has stay in the list for longer than in the log. */
function otherFailures(swarm: Swarm, rows: Known['rows']): readonly HistoryEvent[] {
  return [...swarm.tasks.values()]
    .flatMap((after) =>
      historyEventsOf(swarm, { kind: 'task', before: rows.get(after.id), after, isCreated: false, atMs: after.atMs }),
    )
    .toSorted((a, b) => a.atMs - b.atMs);
}

/** The log is read up to the newest object, and a removal may be newer. */
function lastRemovals(swarm: Swarm, rows: Known['rows'], atMs: number): readonly HistoryEvent[] {
  return [...rows.values()].flatMap((before) => {
    const kind = 'mode' in before ? 'service' : 'availability' in before ? 'node' : undefined;
    if (kind === undefined || swarm[`${kind}s`].has(before.id)) return [];
    return historyEventsOf(swarm, { kind, before, after: undefined, isCreated: false, atMs });
  });
}

interface Replay {
  readonly rows: Map<string, Rows[Kind]>;
  readonly found: HistoryEvent[];
  /** Whether `rows` has every node and service whose removal the history still lacks. */
  readonly knowsAll: boolean;
}

export const EVERY_CHANGE = (WatchActionKind.WATCH_ACTION_CREATE |
  WatchActionKind.WATCH_ACTION_UPDATE |
  WatchActionKind.WATCH_ACTION_REMOVE) as WatchActionKind;

/** Adds what the event says. Returns its time. */
function takeEvent({ action, object }: WatchMessage_Event, swarm: Swarm, { rows, found, knowsAll }: Replay): number {
  const chosen = object?.Object;
  const kind = KINDS.find((known) => known === chosen?.case);
  if (chosen?.value === undefined || kind === undefined) return 0;
  const given = chosen.value as Described;
  const atMs = msFromTimestamp(given.meta?.updatedAt);
  const before = rows.get(given.id);
  const isRemoved = action === WatchActionKind.WATCH_ACTION_REMOVE;
  const after = isRemoved ? undefined : rowOf(given, before);
  if (after === undefined) rows.delete(given.id);
  else rows.set(given.id, after);
  if (after !== undefined || isRemoved) {
    const isCreated = action === WatchActionKind.WATCH_ACTION_CREATE;
    found.push(
      ...historyEventsOf(swarm, {
        kind,
        before: before ?? (isRemoved && !knowsAll ? rowOf(given) : undefined),
        after,
        isCreated,
        service: 'serviceId' in given ? (rows.get(given.serviceId) as ServiceRow | undefined) : undefined,
        atMs,
      }),
    );
  }
  return atMs;
}
