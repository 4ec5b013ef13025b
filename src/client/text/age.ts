import { msFromTimestamp } from '../../api/index.js';
import { counted, SECOND_MS } from '../../base/index.js';

type Timestamp = NonNullable<Parameters<typeof msFromTimestamp>[0]>;

/** Units of time, largest first, in seconds. */
const AGES: readonly (readonly [unit: string, seconds: number])[] = [
  ['year', 31_536_000],
  ['month', 2_592_000],
  ['week', 604_800],
  ['day', 86_400],
  ['hour', 3_600],
  ['minute', 60],
  ['second', 1],
];

/** Minimum count for a unit, so that ages stay precise: 45 days instead of 1 month. */
const AGE_UNITS_MIN: Readonly<Record<string, number>> = { year: 2, month: 2, week: 2, day: 2 };

/** The age of a timestamp, such as `3 minutes ago`. Empty if the time is unknown. */
export function ago(timestamp: Timestamp | undefined, nowMs: number): string {
  if (timestamp === undefined) return '';
  const seconds = Math.floor((nowMs - msFromTimestamp(timestamp)) / SECOND_MS);
  // The clocks of managers and of this machine may differ slightly.
  return seconds < 1 ? 'just now' : `${inLargestUnit(seconds)} ago`;
}

/** The time until a future moment, such as `in 3 minutes`. */
export function until(atMs: number, nowMs: number): string {
  return `in ${inLargestUnit(Math.max(1, Math.floor((atMs - nowMs) / SECOND_MS)))}`;
}

function inLargestUnit(seconds: number): string {
  const [unit, size] = AGES.find(([name, length]) => seconds >= length * (AGE_UNITS_MIN[name] ?? 1)) ?? ['second', 1];
  return counted(Math.floor(seconds / size), unit);
}
