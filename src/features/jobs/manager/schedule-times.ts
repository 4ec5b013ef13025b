import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../base/index.js';
import { isOnDay, type Schedule } from './schedule.js';
import type { TimeZone } from './time-zone.js';

/** 29 February may be eight years away: 2096 and 2104 have one, 2100 has none. */
const SEARCHED_DAYS = 8 * 366 + 1;

/** The first time after `afterMs`; undefined if there is none. */
export function nextTime(schedule: Schedule, zone: TimeZone, afterMs: number): number | undefined {
  const first = zone.dayAt(afterMs);
  // A time that a clock change skips moves to the end of the gap, which may be on the next day.
  for (let day = first - 1; day <= first + SEARCHED_DAYS; day++) {
    const found = timesOf(schedule, zone, day).find((time) => time > afterMs);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The last time up to `atMs`; undefined if there was none for years. */
export function latestTime(schedule: Schedule, zone: TimeZone, atMs: number): number | undefined {
  const last = zone.dayAt(atMs);
  for (let day = last + 1; day >= last - SEARCHED_DAYS; day--) {
    const found = timesOf(schedule, zone, day).findLast((time) => time <= atMs);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The scheduled times strictly between two moments, but at most a year back. */
export function timesBetween(schedule: Schedule, zone: TimeZone, afterMs: number, beforeMs: number): readonly number[] {
  const fromMs = Math.max(afterMs, beforeMs - 367 * DAY_MS);
  const times: number[] = [];
  for (let day = zone.dayAt(fromMs) - 1, last = zone.dayAt(beforeMs); day <= last; day++) {
    const knownMs = times.at(-1) ?? fromMs;
    times.push(...timesOf(schedule, zone, day).filter((time) => time > knownMs && time < beforeMs));
  }
  return times;
}

/** The scheduled times on a calendar day, in order. */
function timesOf(schedule: Schedule, zone: TimeZone, day: number): readonly number[] {
  const date = new Date(day * DAY_MS);
  if (!isOnDay(schedule, date.getUTCMonth() + 1, date.getUTCDate(), date.getUTCDay())) return [];
  const change = zone.changeAround(day);
  const times = new Set<number>();
  for (const hour of schedule.hours) {
    for (const minute of schedule.minutes) {
      const shown = day * DAY_MS + hour * HOUR_MS + minute * MINUTE_MS;
      const before = shown - change.beforeMs;
      const after = shown - change.afterMs;
      const isBefore = before < change.atMs;
      const isAfter = after >= change.atMs;
      if (isBefore) times.add(before);
      // If the clocks are set back, this time occurs twice.
      if (isAfter && (!isBefore || schedule.everyHour)) times.add(after);
      // If the clocks are set forward, this time does not occur.
      if (!isBefore && !isAfter && !schedule.everyHour) times.add(change.atMs);
    }
  }
  return [...times].sort((a, b) => a - b);
}
