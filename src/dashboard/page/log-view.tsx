import type { JSX } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';

import type { LogLine } from '../model/details.js';
import { dateText } from '../model/text.js';
import { hueOf, plainLine } from '../model/log-text.js';
import { LineStream } from './line-stream.js';
import { CopyButton } from './parts.js';

/** Older lines are dropped, and the view says so. */
const LINES_MAX = 5_000;

interface Line extends LogLine {
  readonly key: number;
}

/** The output of tasks, followed live. */
export function LogView(props: {
  readonly services?: readonly string[];
  readonly tasks?: readonly string[];
  readonly tail: number;
  /** Returns the name of a line's task; omitted if there is only one task. */
  readonly nameOf?: (line: LogLine) => string;
  readonly filter?: string;
  readonly isPaused?: boolean;
  readonly isWrapped?: boolean;
  readonly isShort?: boolean;
}): JSX.Element {
  const {
    services = [],
    tasks = [],
    tail,
    nameOf,
    filter = '',
    isPaused = false,
    isWrapped = true,
    isShort = false,
  } = props;
  const selector = [...services.map((id) => `service=${id}`), ...tasks.map((id) => `task=${id}`)].join('&');
  const { lines, dropped, end } = useLines(`${selector}&tail=${tail}&follow=1`, isPaused);
  const shown = containing(lines, filter);
  // The views render several times a second, but these lines only when there are new ones.
  const rows = useMemo(
    () => shown.map((line) => <Row key={line.key} line={line} name={nameOf?.(line)} />),
    [lines, filter],
  );
  return (
    <div class="log-frame">
      <div
        class={`log${isShort ? ' short' : ''}${isWrapped ? ' wrapped' : ''}`}
        tabIndex={0}
        role="log"
        aria-live="off"
        aria-label="Log"
      >
        <div>
          {dropped && <p class="quiet">Only the last {LINES_MAX} lines are kept here.</p>}
          {rows}
          {lines.length === 0 && end === undefined && <NoLines key={selector} selector={selector} />}
          {lines.length > 0 && shown.length === 0 && <p class="quiet">No line contains “{filter}”.</p>}
          {end !== undefined && end !== '' && <p class="problem">{end}</p>}
        </div>
      </div>
      {!isShort && shown.length > 0 && (
        <CopyButton textOf={() => shown.map((line) => plainLine(line.text)).join('\n')} />
      )}
    </div>
  );
}

/** A followed log does not say when its old lines have all come, but one that is not followed ends. */
function NoLines({ selector }: { readonly selector: string }): JSX.Element {
  const [hasLines, setHasLines] = useState(false);
  const [end, setEnd] = useState<string>();
  useEffect(() => {
    const stream = new LineStream(`${selector}&tail=1`, () => setHasLines(true), setEnd);
    return () => stream.close();
  }, []);
  return <p class="quiet">{hasLines || end === undefined ? 'Loading the log' : `No lines yet. ${end}`}</p>;
}

export function containing<T extends LogLine>(lines: readonly T[], filter: string): readonly T[] {
  const wanted = filter.toLowerCase();
  return wanted === '' ? lines : lines.filter(({ text }) => text.toLowerCase().includes(wanted));
}

export function Row(props: {
  readonly line: LogLine;
  readonly name: string | undefined;
  readonly hasDay?: boolean;
}): JSX.Element {
  const { line, name, hasDay = false } = props;
  const day = hasDay ? new Date(line.atMs).toDateString().slice(4, 11) : '';
  return (
    <div class={line.isError === true ? 'line stderr' : 'line'}>
      <time title={dateText(line.atMs)}>{day + timeOf(line.atMs)}</time>
      {name !== undefined && <b class={`hue${hueOf(line.task)}`}>{name}</b>}
      <span>{plainLine(line.text)}</span>
    </div>
  );
}

function timeOf(atMs: number): string {
  return atMs === 0 ? '' : new Date(atMs).toTimeString().slice(0, 8);
}

function useLines(
  query: string,
  isPaused: boolean,
): { lines: readonly Line[]; dropped: boolean; end: string | undefined } {
  const [lines, setLines] = useState<readonly Line[]>([]);
  const [end, setEnd] = useState<string>();
  const kept = useRef<Line[]>([]);
  const next = useRef(0);
  const paused = useRef(isPaused);
  paused.current = isPaused;
  useEffect(() => {
    kept.current = [];
    setLines([]);
    setEnd(undefined);
    let frame: number | undefined;
    const draw = (): void => {
      frame ??= requestAnimationFrame(() => {
        frame = undefined;
        if (!paused.current) setLines([...kept.current]);
      });
    };
    const take = (come: readonly LogLine[]): void => {
      const all = [...kept.current, ...come.map((line) => ({ ...line, key: next.current++ }))];
      // Each task sends its last lines separately.
      kept.current = all.toSorted((a, b) => a.atMs - b.atMs).slice(-LINES_MAX);
      draw();
    };
    const stream = new LineStream(query, take, setEnd);
    return () => {
      stream.close();
      if (frame !== undefined) cancelAnimationFrame(frame);
    };
  }, [query]);
  useEffect(() => {
    if (!isPaused) setLines([...kept.current]);
  }, [isPaused]);
  return { lines, dropped: next.current > LINES_MAX, end };
}
