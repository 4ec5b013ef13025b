import { MINUTE_MS } from '../../../base/index.js';

/**
 * Agents report at the fast pace while somebody watches the current usage, and at the slow pace otherwise. In a large
 * swarm the periods grow, to limit the reports per second that the leader receives.
 */
const FAST_PERIOD_MS = 5_000;
const FAST_REPORTS_PER_SECOND = 200;
const SLOW_REPORTS_PER_SECOND = 50;
const SLOW_PERIOD_MS_MAX = 5 * MINUTE_MS;

/**
 * Periods are rounded up to a multiple of this, so that they seldom change: each change is a message to every agent.
 */
const STEP_MS = 5_000;

/** When agents report their usage. The leader sends it to them as a `UsageDemand`. */
export interface ReportPace {
  /** The interval between two reports of one agent. */
  readonly periodMs: number;
  /** Each agent starts at a random moment within this time, so that the reports do not all arrive together. */
  readonly spreadMs: number;
}

/** The pace for a swarm with this number of nodes. `isWatched` says whether somebody is reading the current usage. */
export function paceOf(nodes: number, isWatched: boolean): ReportPace {
  const roundMs = (perSecond: number): number => STEP_MS * Math.ceil((1_000 * nodes) / perSecond / STEP_MS);
  if (isWatched) return { periodMs: Math.max(FAST_PERIOD_MS, roundMs(FAST_REPORTS_PER_SECOND)), spreadMs: 0 };
  const spreadMs = Math.min(SLOW_PERIOD_MS_MAX, Math.max(STEP_MS, roundMs(SLOW_REPORTS_PER_SECOND)));
  return { periodMs: Math.max(MINUTE_MS, spreadMs), spreadMs };
}
