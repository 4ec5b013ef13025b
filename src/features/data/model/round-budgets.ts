// When a unit's next round may begin.
import { DAY_MS, HOUR_MS } from '../../../base/index.js';
import { ROUND_GAP_MS_MIN, TIME_SHARES } from './standby-limits.js';

/** How much unused budget a unit can save up, so that one large upload does not delay the rounds after it. */
const CREDIT_MS = HOUR_MS;

export interface RoundCost {
  readonly pausedMs: number;
  /** The source's processor time. */
  readonly usedMs: number;
  readonly bytes: number;
}

/** For each budget, the time until which earlier rounds have used it up. */
export type Spending = Readonly<Record<'pauses' | 'processor' | 'traffic', number>>;

export const NOTHING_SPENT: Spending = { pauses: -Infinity, processor: -Infinity, traffic: -Infinity };

/** @param busyUnits how many units share the budgets of the source node. */
export function spendingAfter(
  before: Spending,
  { pausedMs, usedMs, bytes }: RoundCost,
  { startMs, busyUnits, trafficBytes }: Readonly<Record<'startMs' | 'busyUnits' | 'trafficBytes', number>>,
): Spending {
  const spent = (untilMs: number, ms: number): number => Math.max(untilMs, startMs - CREDIT_MS) + ms * busyUnits;
  return {
    pauses: startMs + pausedMs / TIME_SHARES.pauses,
    processor: spent(before.processor, usedMs / TIME_SHARES.processor),
    traffic: spent(before.traffic, (bytes / trafficBytes) * DAY_MS),
  };
}

/** The time of the round after one that began at `startMs`, and the budget that delays it, if any. */
export function nextRound(
  spending: Spending,
  startMs: number,
): { readonly dueMs: number; readonly budget?: keyof Spending } {
  const dueMs = Math.max(startMs + ROUND_GAP_MS_MIN, ...Object.values(spending));
  const budget = (['pauses', 'processor', 'traffic'] as const).find((one) => spending[one] === dueMs);
  return { dueMs, ...(budget && { budget }) };
}
