import type { LogMessage } from '../../../api/index.js';

export type Lines<Line = LogMessage> = readonly Line[];

const NO_DATA = new Uint8Array();

export function taskIdOf({ context }: LogMessage): string {
  return context?.taskId ?? '';
}

export function compareTimes({ timestamp: a }: LogMessage, { timestamp: b }: LogMessage): number {
  return Number((a?.seconds ?? 0n) - (b?.seconds ?? 0n)) || (a?.nanos ?? 0) - (b?.nanos ?? 0);
}

/** Sorts lines by their time. Those of one task keep their order, also if its clock was set back. */
export function inTimeOrder(lines: Lines): Lines {
  const newest = new Map<string, LogMessage>();
  const placed = lines.map((line) => {
    const before = newest.get(taskIdOf(line));
    const at = before !== undefined && compareTimes(before, line) > 0 ? before : line;
    newest.set(taskIdOf(line), at);
    return { line, at };
  });
  return placed.sort((a, b) => compareTimes(a.at, b.at)).map(({ line }) => line);
}

interface Lane<Line = LogMessage> {
  readonly rest: AsyncIterator<Lines<Line>>;
  lines: Lines<Line>;
  at: number;
}

/** Merges streams that are each in order of time. It holds one batch of each, and the others wait meanwhile. */
export async function* merged<Line extends LogMessage>(
  streams: readonly AsyncIterable<Lines<Line>>[],
): AsyncGenerator<Lines<Line>, void, undefined> {
  const all = streams.map((stream): Lane<Line> => ({ rest: stream[Symbol.asyncIterator](), lines: [], at: 0 }));
  const head = ({ lines, at }: Lane<Line>): Line => lines[at] as Line;
  const hasLines = await Promise.all(all.map(refill));
  const lanes = all.filter((_, at) => hasLines[at]);
  let batch: Line[] = [];
  while (lanes.length > 0) {
    const first = lanes.reduce((a, b) => (compareTimes(head(b), head(a)) < 0 ? b : a));
    batch.push(head(first));
    if (++first.at < first.lines.length) continue;
    yield batch;
    batch = [];
    if (!(await refill(first))) lanes.splice(lanes.indexOf(first), 1);
  }
}

/** Returns false at the end of the stream. */
async function refill(lane: Lane): Promise<boolean> {
  for (;;) {
    const next = await lane.rest.next();
    if (next.done === true) return false;
    [lane.lines, lane.at] = [next.value, 0];
    if (lane.lines.length > 0) return true;
  }
}

/** Remembers how far the log of each task was read, so that a second reading can continue from there. */
export class LogMarks {
  /** By task: its newest line, and how many lines have that time. */
  readonly #marks = new Map<string, { line: LogMessage; count: number }>();

  /** The newest line of all. */
  get newest(): LogMessage | undefined {
    return [...this.#marks.values()]
      .map(({ line }) => line)
      .sort(compareTimes)
      .at(-1);
  }

  note(line: LogMessage): void {
    const mark = this.#marks.get(taskIdOf(line));
    const order = mark === undefined ? 1 : compareTimes(line, mark.line);
    // The data would keep the whole message in memory in which they came.
    if (order > 0) this.#marks.set(taskIdOf(line), { line: { ...line, data: NO_DATA }, count: 1 });
    else if (order === 0 && mark !== undefined) mark.count++;
  }

  /** For each line of the second reading, in its order. */
  isNew(line: LogMessage): boolean {
    const mark = this.#marks.get(taskIdOf(line));
    if (mark === undefined) return true;
    const order = compareTimes(line, mark.line);
    if (order < 0 || (order === 0 && mark.count-- > 0)) return false;
    this.#marks.delete(taskIdOf(line));
    return true;
  }
}
