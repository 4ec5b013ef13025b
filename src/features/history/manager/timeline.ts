import {
  create,
  masked,
  TimelineEntrySchema,
  toBinary,
  type HistoryRecord,
  type TimelineEntry,
} from '../../../api/index.js';
import { compareTexts, DAY_MS, LONG_STEP, MINUTE_MS, oneLine, type Clock, type Pace } from '../../../base/index.js';
import { KEPT_MS } from '../model/ranges.js';
import { decodeValues, keyPrefix, newerRecord, PAGE_SIZE, recordKey, type HistoryFile } from './history-file.js';

const SERIES = 'timeline';

/** The limit on the entries in the file. This many take about 25 MB. */
const ENTRIES_MAX = 50_000;
const TEXT_LENGTH_MAX = 400;

/** The end time in the record of an ongoing entry. Records expire by their end times, so this one never does. */
const ONGOING_MS = Number.MAX_SAFE_INTEGER;

/**
 * An event counts as a repetition of the last entry of its topic if it comes within this time after that entry. The
 * time is long enough for a job that runs every minute.
 */
const FAST_REPETITION_MS = 90_000;

/**
 * An event that recurs more slowly, such as hourly, counts as a repetition of the last entry once its topic has three
 * entries. The gaps between those entries and the event must all be shorter than 65 minutes.
 */
const SLOW_REPETITION_ENTRIES = 3;
const SLOW_REPETITION_MS = 65 * MINUTE_MS;

/** The kinds of events whose repetitions are counted in one entry. Each event of another kind gets its own. */
const COUNTED_KINDS: readonly TimelineEvent['kind'][] = ['finding', 'task', 'backup'];

/** Something that has happened once. The timeline stores it as a new entry, or counts it in an earlier one. */
export interface TimelineEvent extends Partial<Omit<TimelineEntry, '$typeName' | 'id' | 'count'>> {
  /**
   * Identifies what has happened, without its time, such as `deployment shop 7`. Repetitions have the same topic. It is
   * the first part of the entry's key, and users do not see it.
   */
  readonly topic: string;
  readonly kind: 'finding' | 'task' | 'node' | 'outage' | 'deployment' | 'backup' | 'change' | 'command';
  readonly tone: 'ok' | 'note' | 'warning' | 'failed';
  readonly startMs: number;
  readonly what: string;
  /** Replaces `what` once the entry counts events of more than one node. */
  readonly whatOnSeveralNodes?: string;
}

/** Reads and writes the entries of the timeline in a manager's history file. */
export class Timeline {
  constructor(
    private readonly file: HistoryFile,
    private readonly clock: Clock,
  ) {}

  /**
   * Adds events, in one write. A repetition only increases the count of the last entry of its topic. Any other event
   * becomes an entry, which replaces an entry with the same topic and start time.
   */
  async add(events: readonly TimelineEvent[]): Promise<void> {
    const counted = events.filter(({ kind }) => COUNTED_KINDS.includes(kind));
    const latest = await this.latest(counted.map(({ topic }) => topic));
    const entries = new Map<string, TimelineEntry>();
    for (const event of events) {
      const earlier = latest.get(event.topic);
      const entry = countedEntry(event, earlier ?? []);
      entries.set(entry.id, entry);
      if (earlier !== undefined) latest.set(event.topic, latestWith(entry, earlier));
    }
    await this.put([...entries.values()]);
  }

  /** Stores the entries under their ids, in one write. */
  async put(entries: readonly TimelineEntry[]): Promise<void> {
    if (entries.length === 0) return;
    const ids = entries.map(({ id }) => id);
    const stored = await this.file.withPrefixes(SERIES, ids, 1);
    const nowMs = this.clock.nowMs();
    await this.file.put(entries.map((entry, at) => newerRecord(recordFieldsOf(entry), stored[at]?.[0], nowMs)));
  }

  /** The last few entries of each topic, the newest first. */
  async latest(topics: readonly string[]): Promise<Map<string, readonly TimelineEntry[]>> {
    const distinct = [...new Set(topics)];
    if (distinct.length === 0) return new Map();
    const stored = await this.file.withPrefixes(SERIES, distinct.map(keyPrefix), SLOW_REPETITION_ENTRIES);
    return new Map(distinct.map((topic, at) => [topic, decodeValues(TimelineEntrySchema, stored[at] ?? [])]));
  }

  ongoing(pace: Pace): Promise<readonly TimelineEntry[]> {
    return this.since(ONGOING_MS, pace);
  }

  /** The entries that ended at or after this time, and those that are ongoing. */
  async since(sinceMs: number, pace: Pace): Promise<readonly TimelineEntry[]> {
    // The entries are collected by id, because an entry whose end time changes between two pages is read twice.
    const entries = new Map<string, TimelineEntry>();
    let cursor: Pick<HistoryRecord, 'endMs' | 'key'> | undefined = { endMs: sinceMs, key: '' };
    while (cursor !== undefined) {
      const page: readonly HistoryRecord[] = await this.file.after(SERIES, cursor, PAGE_SIZE);
      for (const entry of decodeValues(TimelineEntrySchema, page)) entries.set(entry.id, entry);
      cursor = page.length === PAGE_SIZE ? page.at(-1) : undefined;
      if (pace.isDue(LONG_STEP)) await pace.rest();
    }
    return [...entries.values()];
  }

  /** Removes a page of expired entries, and all entries beyond the limit on their number. */
  async trim(nowMs: number, pace: Pace): Promise<void> {
    await this.file.expire(SERIES, nowMs - KEPT_MS, PAGE_SIZE);
    while (await this.file.evict(SERIES, ENTRIES_MAX)) await pace.rest();
  }
}

/** The entry with these texts. It is the same object if it has them already. */
export function withTexts(entry: TimelineEntry, texts: Pick<TimelineEntry, 'what' | 'why'>): TimelineEntry {
  const [what, why] = [storedText(texts.what), storedText(texts.why)];
  return what === entry.what && why === entry.why ? entry : { ...entry, what, why };
}

function recordFieldsOf(entry: TimelineEntry): Omit<HistoryRecord, '$typeName' | 'version'> {
  return {
    series: SERIES,
    key: entry.id,
    subject: `${entry.kind} ${entry.service || entry.stack || entry.nodeId}`,
    endMs: entry.isOngoing ? ONGOING_MS : entry.endMs,
    value: toBinary(TimelineEntrySchema, entry),
  };
}

/**
 * The entry that stands for an event: a new one, or the last one of its topic with a higher count.
 * @param earlier the last entries of that topic, the newest first.
 */
function countedEntry(event: TimelineEvent, earlier: readonly TimelineEntry[]): TimelineEntry {
  const entry = entryOf(event);
  const [last] = earlier;
  if (last === undefined || !isRepetition(entry, earlier)) return entry;

  const isOnAnotherNode = last.nodeId !== entry.nodeId;
  return {
    ...entry,
    ...(isOnAnotherNode && { nodeId: '', what: event.whatOnSeveralNodes ?? entry.what }),
    id: last.id,
    startMs: last.startMs,
    endMs: Math.max(entry.endMs, last.endMs),
    count: last.count + 1,
  };
}

/** The last entries of a topic, as the file will have them once it has this entry. */
function latestWith(entry: TimelineEntry, earlier: readonly TimelineEntry[]): readonly TimelineEntry[] {
  const entries = [entry, ...earlier.filter(({ id }) => id !== entry.id)];
  return entries.sort((a, b) => compareTexts(b.id, a.id)).slice(0, SLOW_REPETITION_ENTRIES);
}

function entryOf(event: TimelineEvent): TimelineEntry {
  const { topic, whatOnSeveralNodes: _, ...fields } = event;
  return create(TimelineEntrySchema, {
    ...fields,
    id: recordKey(topic, fields.startMs),
    endMs: fields.endMs ?? fields.startMs,
    what: storedText(fields.what),
    why: storedText(fields.why ?? ''),
    count: 1,
  });
}

/**
 * Whether `next` is counted in the last entry of its topic, instead of getting its own.
 * @param earlier the last entries of that topic, the newest first.
 */
function isRepetition(next: TimelineEntry, earlier: readonly TimelineEntry[]): boolean {
  // An entry covers at most a day, so that the timeline of each day shows what happened on it.
  const [last] = earlier;
  if (last === undefined || Math.abs(next.startMs - last.startMs) >= DAY_MS) return false;
  if (next.startMs - last.endMs < FAST_REPETITION_MS) return true;

  const gapsMs = earlier.map((entry, at) => {
    const following = earlier[at - 1] ?? next;
    return following.startMs - entry.endMs;
  });
  return gapsMs.length === SLOW_REPETITION_ENTRIES && gapsMs.every((gapMs) => gapMs < SLOW_REPETITION_MS);
}

/**
 * Makes a text safe to store. The result is one short line, without log lines, the output of health checks, or
 * passwords in URLs.
 */
function storedText(text: string): string {
  return oneLine(masked(text)).slice(0, TEXT_LENGTH_MAX).toWellFormed();
}
