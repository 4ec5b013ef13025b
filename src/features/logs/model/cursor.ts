/**
 * How much earlier than the line before it a line's timestamp may be. The engine timestamps standard output and
 * standard error separately, so their lines can be slightly out of order. A larger difference means that the clock was
 * set back.
 */
export const OVERLAP_MS = 1_000;

/** The place in a log at which the node's clock was set back. */
export interface StepBack {
  /** The time of the newest line before the step. */
  readonly fromMs: number;
  /** The time of the first line after it. */
  readonly toMs: number;
  /** The latest time of any line before the step, also of those before earlier steps. */
  readonly peakMs: number;
}

/** A position in one stream: the time of its last read line, and how many read lines have that time. */
type Mark = readonly [atMs: number, count: number];

/**
 * How far a task's log was read. It has a mark, which is the position reached, for each stream (standard output and
 * standard error), because timestamps are in order only within one stream, and only as long as the clock is not set
 * back. It is stored as JSON.
 */
export interface Cursor {
  [stream: number]: Mark;
  /**
   * Where the clock was last set back. The marks then cover only later lines. It is dropped once lines are newer than
   * its `peakMs`.
   */
  stepBack?: StepBack | undefined;
}

/**
 * A predicate with state. It must be called for each line of a read, in order, because it remembers the earlier lines.
 */
type LineTest = (stream: number, atMs: number) => boolean;

/** Moves the cursor past the next line. */
export function advance(cursor: Cursor, stream: number, atMs: number): void {
  const fromMs = endOf(cursor);
  const isStepBack = atMs < fromMs - OVERLAP_MS;
  if (isStepBack) {
    for (const key of streamsOf(cursor)) Reflect.deleteProperty(cursor, key);
    cursor.stepBack = { fromMs, toMs: atMs, peakMs: Math.max(fromMs, cursor.stepBack?.peakMs ?? 0) };
  } else if (cursor.stepBack !== undefined && atMs > cursor.stepBack.peakMs + OVERLAP_MS) {
    cursor.stepBack = undefined;
  }
  const mark = cursor[stream];
  cursor[stream] = [atMs, mark?.[0] === atMs ? mark[1] + 1 : 1];
}

/** The time of the newest line that was read since the clock was last set back; 0 if there is none. */
export function endOf(cursor: Cursor): number {
  let endMs = 0;
  for (const stream of streamsOf(cursor)) endMs = Math.max(endMs, lastTimeOf(cursor, stream));
  return endMs;
}

/** The time of a stream's last read line since the clock was last set back; 0 if there is none. */
export function lastTimeOf(cursor: Cursor, stream: number): number {
  return cursor[stream]?.[0] ?? 0;
}

/** Returns a test of whether a line comes after the place at which the clock was set back. */
export function afterStepTest(step: StepBack): LineTest {
  const replayed: Cursor = {};
  let hasPassed = false;
  return (stream, atMs) => {
    advance(replayed, stream, atMs);
    hasPassed ||= replayed.stepBack?.fromMs === step.fromMs && replayed.stepBack.toMs === step.toMs;
    return hasPassed;
  };
}

/**
 * Returns a test of whether a line comes after the cursor. If the cursor has a step back, the read must begin after
 * that step.
 */
export function afterCursorTest(cursor: Cursor): LineTest {
  const unreachedMarks: Record<number, Mark | undefined> = { ...cursor };
  const endMs = endOf(cursor);
  let newestMs = 0;
  let isAfterLaterStep = false;
  return (stream, atMs) => {
    // The clock may have been set back again after the cursor's position. All lines from there on are new.
    isAfterLaterStep ||= newestMs >= endMs && atMs < newestMs - OVERLAP_MS;
    newestMs = Math.max(newestMs, atMs);
    if (isAfterLaterStep) return true;
    // Lines far before the cursor are old, whatever their stream's mark says. A stream that has been silent since a
    // step back has no mark, so its old lines would otherwise count as new.
    const isFarBeforeCursor = newestMs < endMs - OVERLAP_MS;
    if (isFarBeforeCursor) return false;
    const mark = unreachedMarks[stream];
    if (mark === undefined) return true;
    const [markMs, count] = mark;
    if (atMs < markMs) return false;
    const hasMoreAtMark = atMs === markMs && count > 1;
    unreachedMarks[stream] = hasMoreAtMark ? [markMs, count - 1] : undefined;
    return atMs > markMs;
  };
}

function streamsOf(cursor: Cursor): readonly number[] {
  return Object.keys(cursor).map(Number).filter(Number.isInteger);
}
