import type { ComponentChildren, JSX, TargetedKeyboardEvent, TargetedMouseEvent } from 'preact';

import type { ChartData } from '../model/history.js';
import { pathsOf, percentAt, stepText, ticksOf, xOf, type Measure, type periodAround } from '../model/usage-chart.js';

/** In percent of the width, so that a short problem shows in a long period. */
const MARK_WIDTH_MIN = 0.8;

const KEY_STEPS: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowDown: -1,
  ArrowRight: 1,
  ArrowUp: 1,
  Home: -Infinity,
  End: Infinity,
};

interface ChartProps {
  readonly data: ChartData;
  readonly measure: Measure;
  /** Index of the step that the viewer points at. */
  readonly chosen: number | undefined;
  readonly choose: (index: number | undefined) => void;
  /** The time whose events are shown. */
  readonly opened: ReturnType<typeof periodAround> | undefined;
  readonly open: (index: number) => void;
}

export function Chart(props: ChartProps): JSX.Element {
  const { data, measure, chosen } = props;
  const { field, title, text, detail } = measure;
  const values = data.steps.map((step) => step[field]);
  const peaks = data.steps.map((step) => step.peaks?.[field]);
  const peak = Math.max(...[...values, ...peaks].map((value) => value ?? 0));
  const capacity = data.capacity[field] ?? 0;
  const top = capacity > 0 ? Math.max(capacity, peak) : measure.top(peak);
  const index = chosen ?? values.findLastIndex((value) => value !== undefined);
  const value = values[index];
  const amount = value === undefined ? 'not measured' : text(value);
  const when = [stepText(data, index), detail?.(data.steps[index] ?? {})].filter(Boolean).join(', ');
  const x = `${xOf(index, values.length)}%`;
  const yOf = (some: number) => `${100 - (100 * some) / top}%`;
  return (
    <figure class={`chart chart-${field}`}>
      <figcaption>
        <span>{title}</span>
        <span class="quiet">
          peak {text(peak)}
          {capacity > 0 && ` of ${text(capacity)}`}
        </span>
        <span class="chart-value">
          <b>{amount}</b> <span class="quiet">{when}</span>
        </span>
      </figcaption>
      <TimeSlider {...props} label={`${title} over time`} text={`${amount} ${when}`} index={index}>
        <Axes data={data} labels={[text(top), text(top / 2), '0']} />
        {capacity > 0 && <line class="chart-capacity" x2="100%" y1={yOf(capacity)} y2={yOf(capacity)} />}
        <svg viewBox="0 0 100 100" preserveAspectRatio="none">
          <path class="chart-curve chart-peaks" d={pathsOf(peaks, top).line} />
          <Curve {...pathsOf(values, top)} />
        </svg>
        <Marks {...props} />
        {chosen !== undefined && <line class="chart-cursor" x1={x} x2={x} y2="100%" />}
        {value !== undefined && <circle cx={x} cy={yOf(value)} r="4" />}
      </TimeSlider>
    </figure>
  );
}

function Marks({ data, opened }: ChartProps): JSX.Element {
  const spanOf = (sinceMs: number, untilMs = Infinity) => {
    const x = percentAt(data, sinceMs);
    return { x: `${x}%`, width: `${Math.max(MARK_WIDTH_MIN, percentAt(data, untilMs) - x)}%` };
  };
  return (
    <g class="chart-marks">
      {opened && <rect class="chart-opened" height="100%" {...spanOf(opened.sinceMs, opened.untilMs)} />}
      {data.marks
        .toReversed()
        .map(({ id, kind, tone, startMs, endMs }) =>
          kind === 'deployment' ? (
            <circle key={id} data-tone={tone} cx={spanOf(startMs).x} cy="-14" r="3.5" />
          ) : (
            <rect key={id} data-tone={tone} y="-8" height="6" {...spanOf(startMs, endMs)} />
          ),
        )}
    </g>
  );
}

function Curve({ line, area }: ReturnType<typeof pathsOf>): JSX.Element {
  return (
    <>
      <path class="chart-area" d={area} />
      <path class="chart-curve" d={line} />
    </>
  );
}

/** The drawing, in which pointer, finger and keys choose a time. Screen readers say its value. */
function TimeSlider(
  props: ChartProps & {
    readonly label: string;
    readonly text: string;
    readonly index: number;
    readonly children: ComponentChildren;
  },
): JSX.Element {
  const { data, label, text, index, choose, open, children } = props;
  const { length } = data.steps;
  const within = (to: number): number => Math.max(0, Math.min(length - 1, to));
  const indexAt = ({ currentTarget, clientX }: TargetedMouseEvent<HTMLElement>): number => {
    const { left, width } = currentTarget.getBoundingClientRect();
    return within(Math.floor((length * (clientX - left)) / width));
  };
  const point = (event: TargetedMouseEvent<HTMLElement>): void => choose(indexAt(event));
  const press = (event: TargetedKeyboardEvent<HTMLElement>): void => {
    if (event.key === 'Enter') open(index);
    const step = KEY_STEPS[event.key];
    if (step === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    event.stopPropagation();
    choose(within(index + step));
  };
  return (
    <div
      class="chart-plot"
      role="slider"
      tabIndex={0}
      aria-label={label}
      aria-valuemin={0}
      aria-valuemax={length - 1}
      aria-valuenow={index}
      aria-valuetext={text}
      onPointerDown={point}
      onPointerMove={point}
      onPointerLeave={({ pointerType }) => pointerType === 'mouse' && choose(undefined)}
      onClick={(event) => open(indexAt(event))}
      onKeyDown={press}
    >
      <svg width="100%" height="100%" aria-hidden="true">
        {children}
      </svg>
    </div>
  );
}

/** @param labels of the top, the middle and the bottom */
function Axes({ data, labels }: { readonly data: ChartData; readonly labels: readonly string[] }): JSX.Element {
  return (
    <g class="chart-axes">
      {['0%', '50%', '100%'].map((y, at) => (
        <g key={y}>
          <line x2="100%" y1={y} y2={y} />
          <text x="-8" y={y} dy="4" text-anchor="end">
            {labels[at]}
          </text>
        </g>
      ))}
      {ticksOf(data).map(({ x, text }) => (
        <g key={text}>
          <line x1={`${x}%`} x2={`${x}%`} y1="100%" y2="104%" />
          <text x={`${x}%`} y="100%" dy="18" text-anchor="middle">
            {text}
          </text>
        </g>
      ))}
    </g>
  );
}
