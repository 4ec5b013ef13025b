import { oneLine } from '../../../base/index.js';
import { roundedTime } from './copy-progress.js';
import { displayWidth, padded } from './text.js';
import { hasCommand } from './wrap.js';

/** A part of a command's work, such as one service of a deployment. */
export interface Step {
  /** Default: the label. */
  readonly key?: string;
  readonly label: string;
  readonly state: 'waiting' | 'running' | 'done' | 'failed';
  /** What it does or waits for, or how it has ended. */
  readonly detail?: string;
  /** What has gone wrong, although the step continues. */
  readonly problem?: string;
  /** It is not worth a line if it ends well and soon. */
  readonly isMinor?: boolean;
}

export interface TimedStep extends Step {
  /** Undefined unless it was seen running. */
  readonly startMs: number | undefined;
  readonly endMs: number | undefined;
  readonly lastProblem: string | undefined;
  /** The detail with which it was last done, unless it has had a problem since. */
  readonly doneDetail?: string | undefined;
}

const MARKS = { failed: '✘', running: '>', waiting: '·', done: '✔' } as const;

/** The states, from the most urgent to the least. */
const STATES = ['failed', 'running', 'waiting', 'done'] as const;

/** A longer label does not widen the column for the others. */
const LABEL_WIDTH_MAX = 28;

export function hasEnded({ state }: Step): boolean {
  return state === 'done' || state === 'failed';
}

export function isWorthLine(step: TimedStep, soonMs: number): boolean {
  return step.isMinor !== true || step.state !== 'done' || (step.endMs ?? 0) - (step.startMs ?? Infinity) >= soonMs;
}

/** Such as `  ✔ web     running on h2 (4s)`. The label is as wide as those of `all`. */
export function stepLine(step: TimedStep, all: readonly Step[], nowMs: number): string {
  const width = Math.min(
    LABEL_WIDTH_MAX,
    Math.max(...all.map(({ label, isMinor }) => (isMinor ? 0 : displayWidth(label)))),
  );
  const elapsedMs = (step.endMs ?? nowMs) - (step.startMs ?? Infinity);
  const time = elapsedMs < 1_000 ? '' : `(${roundedTime(elapsedMs).replace(/\.\ds/, 's')})`;
  const text = oneLine([step.detail, step.problem].filter(Boolean).join(': ')) || step.state;
  // After a command, the time would be copied with it.
  const parts = hasCommand(text) ? [time, text] : [text, time];
  return `  ${MARKS[step.state]} ${padded(oneLine(step.label), width)}  ${parts.filter(Boolean).join(' ')}`;
}

/** A line for each step. If there are too many, those that need attention come first, and the rest is counted. */
export function stepLines(steps: readonly TimedStep[], rowsMax: number, nowMs: number): readonly string[] {
  if (steps.length <= rowsMax) return steps.map((step) => stepLine(step, steps, nowMs));
  const urgency = ({ state, problem }: Step): number => (problem ? 0 : STATES.indexOf(state));
  const open = steps.filter(({ state }) => state !== 'done').toSorted((a, b) => urgency(a) - urgency(b));
  const counts = STATES.flatMap((state) => {
    const count = steps.filter((step) => step.state === state).length;
    return count === 0 ? [] : `${count} ${state === 'running' ? 'in progress' : state}`;
  });
  const lines = open.slice(0, rowsMax - 1).map((step) => stepLine(step, steps, nowMs));
  return [...lines, `  ${steps.length} in all: ${counts.join(', ')}`];
}
