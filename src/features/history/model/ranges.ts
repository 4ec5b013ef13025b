import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../base/index.js';

/** How long entries and the hourly points of charts are kept. */
export const KEPT_MS = 35 * DAY_MS;

/** The periods that a chart can show. Each has `steps` points, and each point covers `stepMs`. */
export const RANGES = {
  hour: { stepMs: MINUTE_MS, steps: 60 },
  day: { stepMs: 5 * MINUTE_MS, steps: 288 },
  week: { stepMs: HOUR_MS, steps: 168 },
  month: { stepMs: 4 * HOUR_MS, steps: 186 },
} as const;

export type Range = keyof typeof RANGES;

export const RANGE_NAMES = Object.keys(RANGES) as readonly Range[];

/** The time at which a chart of this range begins, if its last point covers the current time. */
export function startOf(range: Range, nowMs: number): number {
  const { stepMs, steps } = RANGES[range];
  return (Math.floor(nowMs / stepMs) + 1 - steps) * stepMs;
}

/** The period whose log lines may explain an entry of the timeline. */
export function logPeriodOf(entry: { readonly startMs: number; readonly endMs: number; readonly isOngoing: boolean }) {
  return { sinceMs: entry.startMs - MINUTE_MS, untilMs: entry.isOngoing ? undefined : entry.endMs + MINUTE_MS };
}
