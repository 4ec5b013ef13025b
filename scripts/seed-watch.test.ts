import { describe, expect, it } from 'vitest';

import { SeedWatch } from './seed-watch.mjs';

/** The minute in which a seed is ended, and why. */
function endOf(usedSecondsAt: (minute: number) => number | undefined): string {
  const watch = new SeedWatch(usedSecondsAt(0));
  for (let minute = 1; minute <= 30; minute++) {
    const hang: string | undefined = watch.look(usedSecondsAt(minute), 60);
    if (hang !== undefined) return `${minute}: ${hang}`;
  }
  return 'never';
}

describe('a seed of npm run sim', () => {
  it('is ended if it uses no processor', () => {
    expect(endOf((minute) => (minute === 0 ? 7 : 8 + minute / 100))).toBe(
      '3: it hangs, and has used no processor for 120 s',
    );
  });

  it('is ended if it computes without end', () => {
    expect(endOf((minute) => 1_000 + 60 * minute)).toBe('5: no end after 300 s of processor time');
  });

  it('continues on a machine that gives it little time', () => {
    expect(endOf((minute) => minute / 2)).toBe('never');
  });

  it('is ended by the clock where the processor time is unknown', () => {
    expect(endOf(() => undefined)).toBe('16: no end after 900 s');
  });
});
