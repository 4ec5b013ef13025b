import { LogThrottle, selects } from '../../agent/exec/index.js';
import type { ControllerLogMessage, LogSelection } from '../../agent/exec/index.js';
import { timestampFromMs } from '../../api/index.js';
import { WakeUp, sleep } from '../../base/index.js';
import type { Clock } from '../../base/index.js';
import type { LogCursor, LogRecord, TaskLog } from './task-log.js';

/** Bytes of a log that are read first for its last lines. */
const FIRST_STEP_BYTES = 64 * 1024;
/** How much more is read each time if that was not enough. */
const STEP_GROWTH = 4;

/** The selected lines of a log, in order. Follows the log until `isComplete` returns true. */
export async function* readLog(
  log: TaskLog,
  selection: LogSelection,
  isComplete: () => boolean,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<ControllerLogMessage, void, undefined> {
  const throttle = new LogThrottle(clock);
  const wakeUp = new WakeUp();
  using _ = log.onChange(() => wakeUp.notify());
  let cursor = log.start;
  if (selection.tail !== undefined) {
    const { records, next } = await lastRecords(log, selection, selection.tail);
    for (const record of records) yield messageOf(record);
    cursor = next;
  }
  for (;;) {
    signal.throwIfAborted();
    // Check before reading, so that lines added in between are read in the next round.
    const last = !selection.follow || isComplete();
    const { records, next } = await log.read(cursor);
    cursor = next;
    for (const record of records) {
      if (!isSelected(record, selection)) continue;
      yield messageOf(record);
      await throttle.passed(record.data.length, signal);
    }
    if (records.length > 0) continue;
    if (last) return;
    await wakeUp.wait(signal);
    // A line wakes all followers at once. Each takes its own turn of the event loop, so that others get theirs.
    await sleep(clock, 0, signal);
  }
}

/** Reads backwards from the end, in steps of growing size, because a log may be long and the wanted lines few. */
async function lastRecords(
  log: TaskLog,
  selection: LogSelection,
  count: number,
): Promise<{ readonly records: readonly LogRecord[]; readonly next: LogCursor }> {
  if (count === 0) return { records: [], next: await log.end() };
  for (let bytes = FIRST_STEP_BYTES; ; bytes *= STEP_GROWTH) {
    const from = await log.beforeEnd(bytes);
    const { records, next } = await lastRecordsFrom(from, log, selection, count);
    if (records.length === count || isSame(from, log.start)) return { records, next };
  }
}

async function lastRecordsFrom(
  from: LogCursor,
  log: TaskLog,
  selection: LogSelection,
  count: number,
): Promise<{ readonly records: readonly LogRecord[]; readonly next: LogCursor }> {
  let kept: LogRecord[] = [];
  for (let cursor = from; ; ) {
    const { records, next } = await log.read(cursor);
    if (records.length === 0) return { records: kept, next };
    cursor = next;
    kept = [...kept, ...records.filter((record) => isSelected(record, selection))].slice(-count);
  }
}

function isSame(one: LogCursor, other: LogCursor): boolean {
  return one.generation === other.generation && one.offset === other.offset;
}

function isSelected(record: LogRecord, selection: LogSelection): boolean {
  return record.data.length > 0 && selects(selection, record.stream, record.timeMs);
}

function messageOf({ timeMs, stream, data }: LogRecord): ControllerLogMessage {
  return { timestamp: timestampFromMs(timeMs), stream, attrs: [], data };
}
