import { create, masked, TimelineEntrySchema, toBinary, type TimelineEntry } from '../../../api/index.js';
import { LONG_STEP, oneLine, type Clock, type Pace } from '../../../base/index.js';
import { DAY_MS, KEPT_MS, MINUTE_MS } from '../model/ranges.js';
import { keyOf, nextRecord, PAGE, valuesIn, type HistoryFile } from './history-file.js';

const SERIES = 'timeline';

/** About 25 MB. */
const ENTRIES_MAX = 50_000;
const TEXT_LENGTH_MAX = 400;

/** The end of an ongoing entry's record, which therefore never expires. */
const ONGOING_MS = Number.MAX_SAFE_INTEGER;

/** A repetition within this time joins the entry before it. That covers a job that runs every minute. */
const BURST_MS = 90_000;

/** So does a later one, once there are this many entries in a row with less than the time between them. */
const ROW_ENTRIES = 3;
const ROW_GAP_MS = 65 * MINUTE_MS;

export interface Happening extends Partial<Omit<TimelineEntry, '$typeName' | 'id' | 'count'>> {
  /** The same for its repetitions. */
  readonly topic: string;
  readonly kind: 'finding' | 'task' | 'node' | 'outage' | 'deployment' | 'backup' | 'change' | 'command';
  readonly tone: 'ok' | 'note' | 'warning' | 'failed';
  readonly startMs: number;
  readonly what: string;
  /** Replaces `what` once it has happened on several nodes. */
  readonly whatOnSeveral?: string;
}

const REPEATING: readonly Happening['kind'][] = ['finding', 'task', 'backup'];

/** The entries in a manager's file. */
export class Timeline {
  constructor(
    private readonly file: HistoryFile,
    private readonly clock: Clock,
  ) {}

  /** Counts a repetition, or replaces the entry that has the same topic and start. */
  add({ topic, whatOnSeveral, ...fields }: Happening): void {
    const { kind, startMs, endMs = startMs, what, why = '' } = fields;
    const texts = { what: storedText(what), why: storedText(why) };
    const entry = create(TimelineEntrySchema, { ...fields, ...texts, id: keyOf(topic, startMs), endMs, count: 1 });
    const earlier = REPEATING.includes(kind) ? this.latest(topic) : [];
    const [last] = earlier;
    if (last === undefined || !isRepetition(entry, earlier)) return this.put(entry);
    this.put({
      ...entry,
      ...(last.nodeId !== entry.nodeId && { nodeId: '', what: whatOnSeveral ?? entry.what }),
      id: last.id,
      startMs: last.startMs,
      endMs: Math.max(endMs, last.endMs),
      count: last.count + 1,
    });
  }

  put(entry: TimelineEntry): void {
    const { id: key, kind, service, stack, nodeId, isOngoing } = entry;
    const subject = `${kind} ${service || stack || nodeId}`;
    const endMs = isOngoing ? ONGOING_MS : entry.endMs;
    const fields = { series: SERIES, key, subject, endMs, value: toBinary(TimelineEntrySchema, entry) };
    this.file.put([nextRecord(fields, this.file.withPrefix(SERIES, key, 1)[0], this.clock.nowMs())]);
  }

  /** The last few entries of a topic, the newest first. */
  latest(topic: string): readonly TimelineEntry[] {
    return valuesIn(TimelineEntrySchema, this.file.withPrefix(SERIES, keyOf(topic), ROW_ENTRIES));
  }

  ongoing(pace: Pace): Promise<readonly TimelineEntry[]> {
    return this.since(ONGOING_MS, pace);
  }

  /** The entries that had not ended before this time. */
  async since(sinceMs: number, pace: Pace): Promise<readonly TimelineEntry[]> {
    // An entry that changes meanwhile may come twice.
    const entries = new Map<string, TimelineEntry>();
    for (let last: { endMs: number; key: string } | undefined = { endMs: sinceMs, key: '' }; last !== undefined; ) {
      const records = this.file.after(SERIES, last, PAGE);
      for (const entry of valuesIn(TimelineEntrySchema, records)) entries.set(entry.id, entry);
      last = records[PAGE - 1];
      if (pace.isDue(LONG_STEP)) await pace.rest();
    }
    return [...entries.values()];
  }

  async trim(nowMs: number, pace: Pace): Promise<void> {
    this.file.expire(SERIES, nowMs - KEPT_MS, PAGE);
    while (this.file.evict(SERIES, ENTRIES_MAX)) await pace.rest();
  }
}

/** No entry gathers more than a day, so that each day shows what went on in it. */
function isRepetition(next: TimelineEntry, earlier: readonly TimelineEntry[]): boolean {
  const gapsMs = earlier.map(({ endMs }, at) => (earlier[at - 1] ?? next).startMs - endMs);
  if (Math.abs(next.startMs - (earlier[0]?.startMs ?? 0)) >= DAY_MS) return false;
  return (gapsMs[0] ?? 0) < BURST_MS || (gapsMs.length === ROW_ENTRIES && gapsMs.every((ms) => ms < ROW_GAP_MS));
}

/** Masking drops quoted log lines, the output of health checks, and passwords in URLs. */
function storedText(text: string): string {
  return oneLine(masked(text)).slice(0, TEXT_LENGTH_MAX).toWellFormed();
}
