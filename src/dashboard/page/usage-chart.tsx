import type { ComponentChildren, JSX, TargetedKeyboardEvent, TargetedPointerEvent } from 'preact';

import { count } from '../model/text.js';
import { pathsOf, ticksOf, timeText, xOf, type Measure } from '../model/usage-chart.js';
import { MINUTE_MS, MINUTES, type UsageHour } from '../model/usage-hour.js';

const KEY_STEPS: Readonly<Record<string, number>> = {
  ArrowLeft: -1,
  ArrowDown: -1,
  ArrowRight: 1,
  ArrowUp: 1,
  Home: -MINUTES,
  End: MINUTES,
};

interface ChartProps {
  readonly hour: UsageHour;
  readonly measure: Measure;
  /** Index of the minute that the viewer points at. */
  readonly chosen: number | undefined;
  readonly choose: (index: number | undefined) => void;
}

export function UsageChart({ hour, measure, chosen, choose }: ChartProps): JSX.Element {
  const values = hour.minutes.map((minute) => minute?.[measure.field]);
  const capacity = hour.capacity?.[measure.field] ?? 0;
  const detailAt = (index: number): string => {
    const tasks = Math.round(hour.minutes[index]?.tasks ?? 0);
    return tasks > 0 ? count(tasks, 'task') : '';
  };
  return <HourChart endMs={hour.endMs} {...{ measure, values, capacity, detailAt, chosen, choose }} />;
}

interface HourProps extends Pick<ChartProps, 'chosen' | 'choose'> {
  readonly measure: Measure<string>;
  readonly endMs: number;
  readonly values: readonly (number | undefined)[];
  /** The part of each value that is drawn in red. */
  readonly failures?: readonly (number | undefined)[];
  readonly capacity?: number;
  readonly detailAt?: (index: number) => string;
}

export function HourChart(props: HourProps): JSX.Element {
  const { measure, endMs, values, failures, capacity = 0, detailAt, chosen, choose } = props;
  const { field, title, text } = measure;
  const peak = Math.max(...values.map((value) => value ?? 0));
  const top = capacity > 0 ? Math.max(capacity, peak) : measure.top(peak);
  const index = chosen ?? (values.findLastIndex((value) => value !== undefined) + MINUTES) % MINUTES;
  const value = values[index];
  const amount = value === undefined ? 'not measured' : text(value);
  const detail = detailAt?.(index) ?? '';
  const when = `at ${timeText(endMs - (MINUTES - 1 - index) * MINUTE_MS)}${detail && `, ${detail}`}`;
  const [x, yOf] = [`${xOf(index)}%`, (some: number) => `${100 - (100 * some) / top}%`];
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
      <MinuteSlider label={`${title} by minute`} text={`${amount} ${when}`} {...{ index, choose }}>
        <Axes endMs={endMs} labels={[text(top), text(top / 2), '0']} />
        {capacity > 0 && <line class="chart-capacity" x2="100%" y1={yOf(capacity)} y2={yOf(capacity)} />}
        <svg viewBox="0 0 100 100" preserveAspectRatio="none">
          <Curve {...pathsOf(values, top)} />
          {failures !== undefined && (
            <g class="chart-failures">
              <Curve {...pathsOf(failures, top)} />
            </g>
          )}
        </svg>
        {chosen !== undefined && <line class="chart-cursor" x1={x} x2={x} y2="100%" />}
        {value !== undefined && <circle cx={x} cy={yOf(value)} r="4" />}
      </MinuteSlider>
    </figure>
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

/** The drawing, in which pointer, finger and keys choose a minute. Screen readers say its value. */
function MinuteSlider(props: {
  readonly label: string;
  readonly text: string;
  readonly index: number;
  readonly choose: ChartProps['choose'];
  readonly children: ComponentChildren;
}): JSX.Element {
  const { label, text, index, choose, children } = props;
  const go = (to: number): void => choose(Math.max(0, Math.min(MINUTES - 1, to)));
  const point = ({ currentTarget, clientX }: TargetedPointerEvent<HTMLElement>): void => {
    const { left, width } = currentTarget.getBoundingClientRect();
    go(Math.floor((MINUTES * (clientX - left)) / width));
  };
  const press = (event: TargetedKeyboardEvent<HTMLElement>): void => {
    const step = KEY_STEPS[event.key];
    if (step === undefined || event.altKey || event.metaKey) return;
    event.preventDefault();
    event.stopPropagation();
    go(index + step);
  };
  return (
    <div
      class="chart-plot"
      role="slider"
      tabIndex={0}
      aria-label={label}
      aria-valuemin={0}
      aria-valuemax={MINUTES - 1}
      aria-valuenow={index}
      aria-valuetext={text}
      onPointerDown={point}
      onPointerMove={point}
      onPointerLeave={({ pointerType }) => pointerType === 'mouse' && choose(undefined)}
      onKeyDown={press}
    >
      <svg width="100%" height="100%" aria-hidden="true">
        {children}
      </svg>
    </div>
  );
}

/** @param labels of the top, the middle and the bottom */
function Axes({ endMs, labels }: { readonly endMs: number; readonly labels: readonly string[] }): JSX.Element {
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
      {ticksOf(endMs).map(({ x, text }) => (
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
