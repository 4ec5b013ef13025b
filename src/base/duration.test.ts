import { expect, test } from 'vitest';

import { pruneUntilMs } from '../engine-api/routes/index.js';
import { parseDeadline } from '../features/jobs/manager/cron-settings.js';
import { parseKeepImages } from '../features/disks/model/disks.js';
import { readDurationMs } from './duration.js';

const DAY_MS = 86_400_000;

test.each([
  ['7d', 7 * DAY_MS],
  ['1d1h30m', 91_800_000],
  ['999999d', 999_999 * DAY_MS],
  ['1.5h', 5_400_000],
  ['30s1m', 90_000],
  ['1 d 12 h', 1.5 * DAY_MS],
  ['1500ms', 1_500],
  ['1 0s', undefined],
  ['-1h', undefined],
  ['7', undefined],
  ['', undefined],
])('%j is the same as a duration, as the time to keep images, and as the deadline of a run', (text, ms) => {
  expect([readDurationMs(text), parseKeepImages(text), parseDeadline(text)]).toEqual([ms, ms, ms]);
});

test.each(['0s', '500ms'])('%s is too short to keep images, and for a run', (text) => {
  expect([parseKeepImages(text), parseDeadline(text)]).toEqual([undefined, undefined]);
});

test('1M is no duration, because it may mean a month', () => {
  expect(readDurationMs('1M')).toBeUndefined();
});

test('the time to keep images may be in capitals, as its word forever', () => {
  expect(parseKeepImages(' 1 D 12 h')).toBe(1.5 * DAY_MS);
});

test('the until filter takes what a stock engine takes, and so no days', () => {
  expect(pruneUntilMs(['1h30m'], DAY_MS)).toBe(DAY_MS - 5_400_000);
  for (const text of ['7d', '1h 30m']) {
    expect(() => pruneUntilMs([text], DAY_MS)).toThrow('failed to parse value as time or duration');
  }
});
