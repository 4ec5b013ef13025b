/**
 * How far a task's log was read. For each stream, it has the time of the last line, and how many lines have that time.
 * An engine stamps the two streams separately, so only the times within one are in order.
 */
export type Cursor = Record<number, readonly [atMs: number, count: number]>;

export function advance(cursor: Cursor, stream: number, atMs: number): void {
  const last = cursor[stream];
  cursor[stream] = [atMs, last?.[0] === atMs ? last[1] + 1 : 1];
}

/** The time of the newest line; 0 if there is none. */
export function endOf(cursor: Cursor): number {
  return Math.max(0, ...Object.values(cursor).map(([atMs]) => atMs));
}

/** Returns a test for each line of a second reading, in its order. */
export function newAfter(cursor: Cursor): (stream: number, atMs: number) => boolean {
  const left: Partial<Cursor> = { ...cursor };
  return (stream, atMs) => {
    const last = left[stream];
    if (last === undefined) return true;
    if (atMs < last[0]) return false;
    left[stream] = atMs === last[0] && last[1] > 1 ? [atMs, last[1] - 1] : undefined;
    return atMs > last[0];
  };
}
