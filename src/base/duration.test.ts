import { expect, test } from 'vitest';

import { pruneUntilMs } from '../engine-api/routes/index.js';
import { parseDeadline } from '../features/jobs/manager/cron-settings.js';
import { parseKeepImages } from '../features/disks/model/disks.js';
import { readDurationMs } from './duration.js';

const DAY_MS = 86_400_000;

test.each([
  ['7d', 7 * DAY_MS, 7 * DAY_MS, 7 * DAY_MS],
  ['1d1h30m', 91_800_000, 91_800_000, 91_800_000],
  ['999999d', 999_999 * DAY_MS, 999_999 * DAY_MS, 999_999 * DAY_MS],
  ['1.5h', 5_400_000, 5_400_000, undefined],
  ['30s1m', 90_000, 90_000, undefined],
  [' 1 D 12 h', undefined, 1.5 * DAY_MS, undefined],
  ['5000ms', 5_000, undefined, undefined],
  ['0s', 0, undefined, undefined],
  ['7', undefined, undefined, undefined],
  ['', undefined, undefined, undefined],
])('%j as a duration, as the time to keep images, and as the deadline of a run', (text, ...expected) => {
  expect([readDurationMs(text), parseKeepImages(text), parseDeadline(text)]).toEqual(expected);
});

test('the until filter takes what a stock engine takes, and so no days', () => {
  expect(pruneUntilMs(['1h30m'], DAY_MS)).toBe(DAY_MS - 5_400_000);
  expect(() => pruneUntilMs(['7d'], DAY_MS)).toThrow('failed to parse value as time or duration');
});
