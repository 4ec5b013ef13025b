import { MINUTE_MS } from '../../base/duration.js';
import type { Amounts, ChartData } from './history.js';
import { bytes, count, dateText, number } from './text.js';

const DAY_MINUTES = 24 * 60;

/** The distances of the labels on the axis of time, in minutes. A chart takes the first that gives few enough. */
const TICK_MINUTES = [15, 6 * 60, 2 * DAY_MINUTES, 8 * DAY_MINUTES];
const TICKS_MAX = 4;

/** A finger hits a chart to about this share of its width. */
const AIM_SHARE = 0.01;

type TimeAxis = Pick<ChartData, 'startMs' | 'stepMs' | 'steps'>;

/** How a chart writes and scales its amounts. */
export interface Measure {
  readonly field: keyof Amounts;
  readonly title: string;
  readonly text: (amount: number) => string;
  /** A round end of the axis above this amount; not so low that noise looks like load. */
  readonly top: (amount: number) => number;
  readonly detail?: (step: Amounts) => string;
}

const tasksText = ({ tasks = 0 }: Amounts): string => (tasks < 0.5 ? '' : count(Math.round(tasks), 'task'));
const bytesTop = (amount: number): number => 2 ** Math.max(20, Math.ceil(Math.log2(amount)));
const countTop = (amount: number): number => roundTop(Math.max(10, amount));
const rateText = (amount: number): string =>
  amount < 10 ? `${Number(amount.toPrecision(2))}` : number(Math.round(amount));
const msText = (ms: number): string =>
  ms < 1_000 ? `${Number(ms.toFixed(ms < 10 ? 1 : 0))} ms` : `${Number((ms / 1_000).toFixed(1))} s`;

export const MEASURES: readonly Measure[] = [
  {
    field: 'cpus',
    title: 'Processor',
    text: (amount) => {
      const rounded = Number(amount.toFixed(amount < 0.1 ? 3 : amount < 10 ? 2 : 1));
      return `${rounded} ${rounded === 1 ? 'CPU' : 'CPUs'}`;
    },
    top: roundTop,
    detail: tasksText,
  },
  { field: 'memory', title: 'Memory', text: bytes, top: bytesTop, detail: tasksText },
  { field: 'disk', title: 'Disk', text: bytes, top: bytesTop },
  { field: 'requests', title: 'Requests per minute', text: rateText, top: countTop },
  { field: 'errors', title: '5xx answers per minute', text: rateText, top: countTop },
  { field: 'duration', title: 'Average response time', text: msText, top: countTop },
];

function roundTop(amount: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(0.1, amount)));
  return power * ([1, 2, 4, 6].find((step) => step * power >= amount) ?? 10);
}

/** SVG paths in a box of 100 by 100. They break at gaps; a lone value is a short dash. */
export function pathsOf(values: readonly (number | undefined)[], top: number): { line: string; area: string } {
  let line = '';
  let area = '';
  let run = '';
  let startX = 0;
  for (const [index, value] of values.entries()) {
    if (value === undefined) continue;
    const y = (100 - (100 * value) / top).toFixed(1);
    if (run === '') {
      startX = xOf(index - 0.5, values.length);
      run = `M${startX} ${y}`;
    }
    run += `L${xOf(index, values.length)} ${y}`;
    if (values[index + 1] !== undefined) continue;
    run += `H${xOf(index + 0.5, values.length)}`;
    line += run;
    area += `${run}V100H${startX}Z`;
    run = '';
  }
  return { line, area };
}

/** The middle of a step, in percent of the width. */
export function xOf(index: number, steps: number): number {
  return Number(((100 * (index + 0.5)) / steps).toFixed(2));
}

export function percentAt({ startMs, stepMs, steps }: TimeAxis, atMs: number): number {
  return Math.max(0, Math.min(100, (100 * (atMs - startMs)) / (stepMs * steps.length)));
}

/** A step with its neighbours. */
export function periodAround({ startMs, stepMs, steps }: TimeAxis, index: number) {
  const reach = Math.round(AIM_SHARE * steps.length);
  return { sinceMs: startMs + (index - reach) * stepMs, untilMs: startMs + (index + 1 + reach) * stepMs };
}

/** Round times in the viewer's time zone, with their places in percent of the width. */
export function ticksOf(axis: TimeAxis): readonly { readonly x: number; readonly text: string }[] {
  const spanMs = axis.stepMs * axis.steps.length;
  const minutes = TICK_MINUTES.find((one) => one * MINUTE_MS * TICKS_MAX >= spanMs) ?? DAY_MINUTES;
  const end = new Date(axis.startMs + spanMs - 1);
  const last = minutes * Math.floor((60 * end.getHours() + end.getMinutes()) / minutes);
  return Array.from({ length: TICKS_MAX }, (_, back) => new Date(end).setHours(0, last - back * minutes, 0, 0))
    .filter((atMs) => atMs >= axis.startMs)
    .map((atMs) => ({ x: percentAt(axis, atMs), text: minutes < DAY_MINUTES ? timeText(atMs) : dayText(atMs) }));
}

export function stepText({ startMs, stepMs }: TimeAxis, index: number): string {
  const atMs = startMs + index * stepMs;
  return `${stepMs > MINUTE_MS ? `on ${dayText(atMs)} ` : ''}at ${timeText(atMs)}`;
}

/** `17:04` in the viewer's time zone. */
function timeText(atMs: number): string {
  return dateText(atMs).slice(11, 16);
}

/** `Jan 2`. */
function dayText(atMs: number): string {
  return new Date(atMs).toDateString().slice(4, 10).replace(' 0', ' ');
}
