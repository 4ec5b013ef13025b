import { MINUTE_MS } from '../../../base/index.js';

const FAST_PERIOD_MS = 5_000;
const FAST_REPORTS_PER_SECOND = 200;
const SLOW_REPORTS_PER_SECOND = 50;
const SLOW_PERIOD_MS_MAX = 5 * MINUTE_MS;

/** Times grow in steps, because each change is a message to every agent. */
const STEP_MS = 5_000;

/** When agents report; see `UsageDemand`. */
export interface ReportPace {
  readonly periodMs: number;
  readonly spreadMs: number;
}

export function paceOf(nodes: number, isWatched: boolean): ReportPace {
  const roundMs = (perSecond: number): number => STEP_MS * Math.ceil((1_000 * nodes) / perSecond / STEP_MS);
  if (isWatched) return { periodMs: Math.max(FAST_PERIOD_MS, roundMs(FAST_REPORTS_PER_SECOND)), spreadMs: 0 };
  const spreadMs = Math.min(SLOW_PERIOD_MS_MAX, Math.max(STEP_MS, roundMs(SLOW_REPORTS_PER_SECOND)));
  return { periodMs: Math.max(MINUTE_MS, spreadMs), spreadMs };
}
