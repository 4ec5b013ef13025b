import { expect, it } from 'vitest';

import { DAY_MS, MINUTE_MS } from '../../../base/index.js';
import { nextRound, NOTHING_SPENT, spendingAfter, type RoundCost } from './round-budgets.js';
import { TRAFFIC_BYTES_DEFAULT } from './standby-limits.js';

const FREE = { pausedMs: 0, usedMs: 0, bytes: 0 };
const GIB = 2 ** 30;

/** How many rounds of this cost a unit makes in a day, and what delays the last. */
function dayOf(cost: Partial<RoundCost>, busyUnits = 1) {
  let spending = NOTHING_SPENT;
  for (let rounds = 1, startMs = 0; ; rounds++) {
    spending = spendingAfter(
      spending,
      { ...FREE, ...cost },
      { startMs, busyUnits, trafficBytes: TRAFFIC_BYTES_DEFAULT },
    );
    const { dueMs, budget } = nextRound(spending, startMs);
    if (dueMs >= DAY_MS) return [rounds, budget];
    startMs = dueMs;
  }
}

it.each([
  ['cheap rounds come each minute', { pausedMs: 100, usedMs: 1_000, bytes: 30e6 }, 1, [1_440, undefined]],
  ['pauses take 0.2 % of the time', { pausedMs: 720 }, 1, [240, 'pauses']],
  ['rounds take 2 % of a core', { usedMs: 12_000 }, 1, [150, 'processor']],
  ['a busy database gets about a round an hour', { bytes: 2 * GIB }, 1, [27, 'traffic']],
  ['the units of a node share its traffic', { bytes: 2 * GIB }, 2, [14, 'traffic']],
])('%s', (_, cost, busyUnits, expected) => {
  expect(dayOf(cost, busyUnits)).toEqual(expected);
});

it('one large upload does not delay the next round', () => {
  const shares = { startMs: 0, busyUnits: 1, trafficBytes: TRAFFIC_BYTES_DEFAULT };
  expect(nextRound(spendingAfter(NOTHING_SPENT, { ...FREE, bytes: GIB }, shares), 0)).toEqual({ dueMs: MINUTE_MS });
});
