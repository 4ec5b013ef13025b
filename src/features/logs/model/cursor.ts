/** How much earlier than its predecessor a line of the other stream may be stamped. */
export const OVERLAP_MS = 1_000;

/** The place in a log at which the node's clock was set back. */
export interface StepBack {
  /** The times of the lines on both sides. */
  readonly fromMs: number;
  readonly toMs: number;
  /** No line before this place is newer. */
  readonly peakMs: number;
}

/** The time of a stream's last line, and how many lines have that time. */
type Mark = readonly [atMs: number, count: number];

/**
 * How far a task's log was read, with a mark for each stream. An engine stamps the two streams separately, so only the
 * times within one are in order, and only between two steps of the clock.
 */
export interface Cursor {
  [stream: number]: Mark;
  /** The marks are of the lines after it. It is kept until their times have passed those of all earlier lines. */
  stepBack?: StepBack | undefined;
}

export function advance(cursor: Cursor, stream: number, atMs: number): void {
  const fromMs = endOf(cursor);
  if (atMs < fromMs - OVERLAP_MS) {
    for (const key of streamsOf(cursor)) Reflect.deleteProperty(cursor, key);
    cursor.stepBack = { fromMs, toMs: atMs, peakMs: Math.max(fromMs, cursor.stepBack?.peakMs ?? 0) };
  } else if (cursor.stepBack !== undefined && atMs > cursor.stepBack.peakMs + OVERLAP_MS) cursor.stepBack = undefined;
  const last = cursor[stream];
  cursor[stream] = [atMs, last?.[0] === atMs ? last[1] + 1 : 1];
}

/** The time of the newest line since the last step back; 0 if there is none. */
export function endOf(cursor: Cursor): number {
  let endMs = 0;
  for (const stream of streamsOf(cursor)) endMs = Math.max(endMs, cursor[stream]?.[0] ?? 0);
  return endMs;
}

/** Returns a test for each line of a second reading, in its order: whether the reading has passed this step back. */
export function isPast(step: StepBack): (stream: number, atMs: number) => boolean {
  const read: Cursor = {};
  let hasPassed = false;
  return (stream, atMs) => {
    advance(read, stream, atMs);
    hasPassed ||= read.stepBack?.fromMs === step.fromMs && read.stepBack.toMs === step.toMs;
    return hasPassed;
  };
}

/** Returns a test for each line of a second reading, in its order. It must begin after the cursor's step back. */
export function newAfter(cursor: Cursor): (stream: number, atMs: number) => boolean {
  const left: Record<number, Mark | undefined> = { ...cursor };
  const endMs = endOf(cursor);
  let newestMs = 0;
  let isAfterLaterStep = false;
  return (stream, atMs) => {
    isAfterLaterStep ||= newestMs >= endMs && atMs < newestMs - OVERLAP_MS;
    newestMs = Math.max(newestMs, atMs);
    if (isAfterLaterStep) return true;
    // A stream without a mark may have lines from before a step back.
    if (newestMs < endMs - OVERLAP_MS) return false;
    const last = left[stream];
    if (last === undefined) return true;
    if (atMs < last[0]) return false;
    left[stream] = atMs === last[0] && last[1] > 1 ? [atMs, last[1] - 1] : undefined;
    return atMs > last[0];
  };
}

function streamsOf(cursor: Cursor): readonly number[] {
  return Object.keys(cursor).map(Number).filter(Number.isInteger);
}
