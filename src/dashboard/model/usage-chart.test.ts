import { expect, it } from 'vitest';

import { MEASURES, pathsOf, ticksOf } from './usage-chart.js';

it('a chart breaks its line at a gap, but not at zero, and shows a lone value', () => {
  expect(pathsOf([1, 0, undefined, 2], 2).line).toBe('M0 50.0L12.5 50.0L37.5 100.0H50M75 0.0L87.5 0.0H100');
});

it('an axis ends at a round amount', () => {
  const tops = (amounts: readonly number[]) =>
    MEASURES.slice(0, 2).map(({ text, top }, at) => text(top(amounts[at] ?? 0)));
  expect(tops([0, 0])).toEqual(['0.1 CPUs', '1 MB']);
  expect(tops([0.7, 300e6])).toEqual(['1 CPU', '512 MB']);
  expect(tops([23, 5e9])).toEqual(['40 CPUs', '8 GB']);
});

it('the axis of time has round labels in every period', () => {
  const labels = (minutes: number, length: number) => {
    const [stepMs, steps] = [minutes * 60_000, Array.from({ length }, () => ({}))];
    const startMs = new Date(2027, 0, 2, 10, 20).getTime() - stepMs * length;
    return ticksOf({ startMs, stepMs, steps }).map(({ text }) => text);
  };
  expect(labels(1, 60)).toEqual(['10:15', '10:00', '09:45', '09:30']);
  expect(labels(5, 288)).toEqual(['06:00', '00:00', '18:00', '12:00']);
  expect(labels(240, 186)).toEqual(['Jan 2', 'Dec 25', 'Dec 17', 'Dec 9']);
});
