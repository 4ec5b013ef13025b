import { expect, it } from 'vitest';

import { checkPeriods } from './check-periods.js';
import { testFacts, testPlan } from './facts.test-helper.js';
import { placeKey } from './machine.js';
import { wantedState } from './wanted.js';

it.each([
  [1, 60_000],
  [4, 60_000],
  [40, 600_000],
])('%i networks are read every %i ms, and the ways of published ports every minute', (count, periodMs) => {
  const others = Array.from({ length: count }, (_, at) => testPlan(`n${at}`, at + 1));
  const { places } = wantedState(testFacts([testPlan('ingress', 0), ...others]));
  const periodOf = checkPeriods(places);
  const periods = Object.fromEntries(places.map((wanted) => [placeKey(wanted.place), periodOf(wanted)]));
  expect(periods).toMatchObject({ host: 60_000, 'network ingress': 60_000, 'network n0': periodMs });
});
