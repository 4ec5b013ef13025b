import { bytes, dateText } from './text.js';
import { MINUTE_MS, MINUTES } from './usage-hour.js';

const TICK_MS = 15 * MINUTE_MS;

/** How a chart writes and scales its amounts. */
export interface Measure<Field = 'cpus' | 'memory'> {
  readonly field: Field;
  readonly title: string;
  readonly text: (amount: number) => string;
  /** A round end of the axis above this amount; not so low that noise looks like load. */
  readonly top: (amount: number) => number;
}

export const MEASURES: readonly Measure[] = [
  {
    field: 'cpus',
    title: 'Processor',
    text: (amount) => {
      const rounded = Number(amount.toFixed(amount < 0.1 ? 3 : amount < 10 ? 2 : 1));
      return `${rounded} ${rounded === 1 ? 'CPU' : 'CPUs'}`;
    },
    top: roundTop,
  },
  { field: 'memory', title: 'Memory', text: bytes, top: (amount) => 2 ** Math.max(20, Math.ceil(Math.log2(amount))) },
];

export function roundTop(amount: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(0.1, amount)));
  return power * ([1, 2, 4, 6].find((step) => step * power >= amount) ?? 10);
}

/** SVG paths in a box of 100 by 100. They break at gaps; a lone value is a short dash. */
export function pathsOf(values: readonly (number | undefined)[], top: number): { line: string; area: string } {
  let [line, area, run] = ['', '', ''];
  let startX = 0;
  for (const [index, value] of values.entries()) {
    if (value === undefined) continue;
    const y = (100 - (100 * value) / top).toFixed(1);
    if (run === '') {
      startX = xOf(index - 0.5);
      run = `M${startX} ${y}`;
    }
    run += `L${xOf(index)} ${y}`;
    if (values[index + 1] !== undefined) continue;
    run += `H${xOf(index + 0.5)}`;
    line += run;
    area += `${run}V100H${startX}Z`;
    run = '';
  }
  return { line, area };
}

/** The middle of a minute, in percent of the width. */
export function xOf(index: number): number {
  return Number(((100 * (index + 0.5)) / MINUTES).toFixed(2));
}

/** The quarters of the hour, with their places in percent of the width. */
export function ticksOf(endMs: number): readonly { readonly x: number; readonly text: string }[] {
  return [3, 2, 1, 0].map((back) => {
    const ageMs = (endMs % TICK_MS) + back * TICK_MS;
    return { x: 100 - (100 * ageMs) / (MINUTES * MINUTE_MS), text: timeText(endMs - ageMs) };
  });
}

/** `17:04` in the viewer's time zone. */
export function timeText(atMs: number): string {
  return dateText(atMs).slice(11, 16);
}
