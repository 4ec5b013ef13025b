import { expect, it } from 'vitest';

import { NEVER, type Clock } from '../../../base/index.js';
import { copyAtOneInstant } from './one-instant.js';

const AT_ONCE = {
  setTimer: (_ms: number, fire: () => void) => {
    queueMicrotask(fire);
    return { cancel: () => undefined };
  },
} as Clock;

it.each([
  ['pauses at once for little work', [20], 0, 'copy pause done'],
  ['copies first what does not fit a pause', [9_000, 800, 700], 0, 'copy copy copy pause done'],
  [
    'begins no pause that would be too short',
    [9_000, 4_000, 5_000],
    0,
    'copy copy copy the changing files need a pause of about 4.00 s, and the limit is 3 s',
  ],
  ['repeats a pause that has failed', [20, 20], 1, 'copy pause copy pause done'],
  ['gives up after two pauses', [20, 20], 9, 'copy pause copy pause too slow'],
])('%s', async (_what, durations, failures, expected) => {
  const steps: string[] = [];
  const count = (step: string) => steps.push(step) && steps.filter((one) => one === step).length;
  const volume = {
    copy: async () => ({ files: 1, bytes: 1, durationMs: durations[count('copy') - 1] ?? 0 }),
    copyPaused: async () => {
      if (count('pause') <= failures) throw new Error('too slow');
      return { files: 1, bytes: 1, durationMs: 1 };
    },
  };
  const end = await copyAtOneInstant(volume, 3_000, AT_ONCE, NEVER).then(
    () => 'done',
    (error: Error) => error.message,
  );
  expect([...steps, end].join(' ')).toBe(expected);
});
