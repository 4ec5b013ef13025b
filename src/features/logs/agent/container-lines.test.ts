import { expect, it } from 'vitest';

import { logSelection, type Controller } from '../../../agent/exec/index.js';
import { LogStream, msFromTimestamp, timestampFromMs } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { advance, type Cursor } from '../model/cursor.js';
import { linesAfter } from './container-lines.js';

const START_MS = 1_800_000_000_000;

/** One line in each second of these ranges. Every seventh goes to stderr. */
function logOf(ranges: readonly (readonly [from: number, to: number])[]) {
  const seconds = ranges.flatMap(([from, to]) => Array.from({ length: to - from + 1 }, (_, at) => from + at));
  return seconds.map((second, at) => ({
    timestamp: timestampFromMs(START_MS + second * 1_000),
    stream: at % 7 === 3 ? LogStream.STDERR : LogStream.STDOUT,
    attrs: [],
    data: Buffer.from(`${at}`),
  }));
}

/** Reads the log again after so many lines were stored. Returns the numbers of the new lines, and the gaps. */
async function resume(log: ReturnType<typeof logOf>, stored: number, rotated = 0) {
  const cursor: Cursor = {};
  for (const { stream, timestamp } of log.slice(0, stored)) advance(cursor, stream, msFromTimestamp(timestamp));
  // An engine compares the times only until it has found the first line.
  const logs: Controller['logs'] = async function* (options) {
    const { sinceMs, tail = Infinity } = logSelection(options);
    const lines = log.slice(rotated).slice(-tail);
    const start = lines.findIndex(({ timestamp }) => msFromTimestamp(timestamp) >= sinceMs);
    yield* start < 0 ? [] : lines.slice(start);
  };
  const gaps: unknown[] = [];
  const observer = { addGap: async (gap: unknown) => void gaps.push(gap), setUnreadable: () => undefined };
  const reading = { cursor: JSON.parse(JSON.stringify(cursor)) as Cursor, follow: false, observer };
  const numbers: number[] = [];
  for await (const { data } of linesAfter({ logs } as Controller, reading, NEVER)) numbers.push(Number(String(data)));
  return { numbers, gaps };
}

const numbersFrom = (first: number, end: number) => Array.from({ length: end - first }, (_, at) => first + at);

// prettier-ignore
it.each<[string, [number, number][]]>([
  ['runs on', [[0, 230]]],
  [
    'is set back, and reaches its old time again',
    [
      [0, 40],
      [10, 60],
    ],
  ],
  [
    'is set back twice',
    [
      [50, 70],
      [30, 55],
      [20, 75],
    ],
  ],
  [
    'is set back twice to the same time',
    [
      [0, 30],
      [10, 25],
      [10, 40],
    ],
  ],
  [
    'jumps ahead, and is corrected',
    [
      [0, 10],
      [9_000, 9_010],
      [22, 40],
    ],
  ],
  [
    'is set back before many lines',
    [
      [1_000, 1_010],
      [0, 230],
    ],
  ],
])('finds each line once from any cursor if the clock %s', async (_, ranges) => {
  const log = logOf(ranges);
  for (let stored = 1; stored <= log.length; stored += stored < 100 ? 1 : 13)
    expect(await resume(log, stored), `after ${stored}`).toEqual({
      numbers: numbersFrom(stored, log.length),
      gaps: [],
    });
});

it('does not wait for a step back that was rotated away', async () => {
  const log = logOf([
    [100, 109],
    [0, 19],
  ]);
  expect(await resume(log, 20, 12)).toEqual({ numbers: numbersFrom(20, 30), gaps: [] });
  expect(await resume(log, 20, 25)).toEqual({ numbers: numbersFrom(25, 30), gaps: [expect.anything()] });
});
