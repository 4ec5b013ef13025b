import {
  AlertEntrySchema,
  create,
  timestampFromMs,
  withoutHealthReport,
  type AlertEntry,
  type Finding,
} from '../../../api/index.js';
import { argv, remedy, type Instant, type RemedyStep } from '../../../base/index.js';
import { SEVERITIES } from './target.js';

/** How long a problem must last before it is sent. Restarts and elections end sooner. */
const FIRE_AFTER_MS = 30_000;

/** How long a problem must be absent before it is cleared. One that returns sooner counts as the same. */
const CLEAR_AFTER_MS = 60_000;

/** How long a message waits for others that are nearly due. */
const GATHER_MS = 10_000;

/** The most entries of each severity, so that warnings never crowd out a critical problem. One more counts the rest. */
const ENTRIES_MAX = 50;

/** The longest text in an entry. With {@link ENTRIES_MAX}, a ledger stays under 200 KiB. */
const TEXT_BYTES_MAX = 500;

/** Since when each id has been in some state, on the monotonic clock. */
export type Times = ReadonlyMap<string, number>;

/** The list of findings at one moment, for one target. */
export interface FindingsSnapshot {
  /** The problems that the target wants to hear of. */
  readonly wanted: readonly Finding[];
  /** Ids of all problems. One that has become less severe, or exempt, has not ended. */
  readonly currentIds: ReadonlySet<string>;
  readonly isMuted: boolean;
  readonly at: Instant;
}

/** Keeps the times of these objects only. New ones begin now. */
export function timesOf(objects: readonly { readonly id: string }[], before: Times, at: Instant): Times {
  return new Map(objects.map(({ id }) => [id, before.get(id) ?? at.monotonicMs]));
}

/** Adds entries for problems that have lasted, and ends those whose problems have stayed away. */
export function decide(
  entries: readonly AlertEntry[],
  snapshot: FindingsSnapshot,
  times: { readonly seen: Times; readonly missed: Times },
): { readonly entries: AlertEntry[]; readonly missed: Times } {
  const { at, currentIds } = snapshot;
  const known = new Set(entries.map(({ id }) => id));
  const unknown = snapshot.wanted.filter(({ id }) => !known.has(id));
  const begun = withinLimit(due(unknown, times.seen, FIRE_AFTER_MS, at), entries);
  const rests = new Set(unknown.map(({ severity }) => restId(severity)));
  const absent = entries.filter(({ id }) => !currentIds.has(id) && !rests.has(id));
  const missed = timesOf(absent, times.missed, at);
  const ending = absent.filter(({ ended }) => ended === undefined);
  const over = new Set(due(ending, missed, CLEAR_AFTER_MS, at));
  const kept = entries.map((entry) => {
    const missedMs = missed.get(entry.id);
    if (missedMs === undefined) return { ...entry, ended: undefined };
    return over.has(entry) ? { ...entry, ended: wholeTime(at.nowMs - (at.monotonicMs - missedMs)) } : entry;
  });
  const added = snapshot.isMuted ? [] : begun.filter(({ id }) => !known.has(id)).map(entryOf);
  return { entries: [...kept, ...added], missed };
}

function due<T extends { readonly id: string }>(all: readonly T[], times: Times, afterMs: number, at: Instant): T[] {
  const lateMs = ({ id }: T): number => at.monotonicMs - (times.get(id) ?? at.monotonicMs) - afterMs;
  const isOneNear = all.some((each) => lateMs(each) < 0 && lateMs(each) >= -GATHER_MS);
  if (isOneNear && all.every((each) => lateMs(each) < GATHER_MS)) return [];
  return all.filter((each) => lateMs(each) >= 0);
}

function withinLimit(findings: readonly Finding[], entries: readonly AlertEntry[]): readonly Finding[] {
  return SEVERITIES.flatMap((severity) => {
    const id = restId(severity);
    const taken = entries.filter((entry) => entry.severity === severity && entry.id !== id).length;
    const capacity = Math.max(0, ENTRIES_MAX - taken);
    const own = findings.filter((finding) => finding.severity === severity);
    const next = own[capacity];
    if (next === undefined) return own;
    const what = `more than ${ENTRIES_MAX} problems of this severity`;
    const why = `there are ${taken + own.length}, and the rest get no messages of their own`;
    return [{ ...next, id, what, why, ...remedy(argv`swarmctl cluster doctor`) }, ...own.slice(0, capacity)];
  });
}

function restId(severity: string): string {
  return `more:${severity}`;
}

function entryOf({ id, severity, what, why, steps, sinceMs }: Finding): AlertEntry {
  const texts = { what: shortLine(what), why: shortLine(withoutHealthReport(why)), action: shortAction(steps) };
  return create(AlertEntrySchema, { id, severity, ...texts, since: wholeTime(sinceMs) });
}

/** A problem that is over, and that the managers could not report while it lasted. */
export interface PastProblem {
  readonly what: string;
  readonly why: string;
  readonly startMs: number;
  readonly endMs: number;
}

/** The entry for a past problem, whose beginning and end are sent in one message. */
export function pastEntry({ what, why, startMs, endMs }: PastProblem): AlertEntry {
  const id = `outage:${Math.round(startMs)}`;
  const since = wholeTime(startMs);
  const ended = wholeTime(endMs);
  const action = 'swarmctl cluster history';
  return create(AlertEntrySchema, { id, severity: 'critical', what, why, action, since, ended });
}

/** Shortens a remedy by whole steps, because a truncated command could do something else. */
function shortAction(steps: readonly RemedyStep[]): string {
  const { action } = remedy({ steps });
  if (Buffer.byteLength(action) <= TEXT_BYTES_MAX) return action;
  return steps.length > 1
    ? shortAction(steps.slice(0, -1))
    : shortLine(steps[0]?.sentence || 'swarmctl cluster doctor');
}

function wholeTime(ms: number): ReturnType<typeof timestampFromMs> {
  return timestampFromMs(Math.round(ms));
}

function shortLine(text: string): string {
  const line = text.replace(/[\s\p{Cc}\p{Cs}]+/gu, ' ').trim();
  const { read } = new TextEncoder().encodeInto(line, new Uint8Array(TEXT_BYTES_MAX));
  return read === line.length ? line : `${line.slice(0, read)}…`;
}
