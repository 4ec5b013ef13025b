import type { LogMessage } from '../../../api/index.js';

/** A batch of log lines. */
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
  const newestByTask = new Map<string, LogMessage>();
  // A line is sorted by the newest time that its task has had so far.
  const keyed = lines.map((line) => {
    const newest = newestByTask.get(taskIdOf(line));
    const sortKey = newest !== undefined && compareTimes(newest, line) > 0 ? newest : line;
    newestByTask.set(taskIdOf(line), sortKey);
    return { line, sortKey };
  });
  return keyed.sort((a, b) => compareTimes(a.sortKey, b.sortKey)).map(({ line }) => line);
}

/** One stream of a merge. */
interface Input<Line = LogMessage> {
  readonly batches: AsyncIterator<Lines<Line>>;
  /** The current batch, and the index of its next line. */
  lines: Lines<Line>;
  index: number;
}

/**
 * Merges streams of log lines, each sorted by time, into one stream that is sorted by time. It holds only one batch of
 * each stream, and reads no further ahead.
 */
export async function* merged<Line extends LogMessage>(
  streams: readonly AsyncIterable<Lines<Line>>[],
): AsyncGenerator<Lines<Line>, void, undefined> {
  const all = streams.map((stream): Input<Line> => ({ batches: stream[Symbol.asyncIterator](), lines: [], index: 0 }));
  const nextLine = ({ lines, index }: Input<Line>): Line => lines[index] as Line;
  const hasLines = await Promise.all(all.map(refill));
  const inputs = all.filter((_, index) => hasLines[index]);
  let batch: Line[] = [];
  while (inputs.length > 0) {
    const earliest = inputs.reduce((a, b) => (compareTimes(nextLine(b), nextLine(a)) < 0 ? b : a));
    batch.push(nextLine(earliest));
    earliest.index++;
    if (earliest.index < earliest.lines.length) continue;
    yield batch;
    batch = [];
    if (!(await refill(earliest))) inputs.splice(inputs.indexOf(earliest), 1);
  }
}

/** Reads the next batch that has lines. Returns false at the end of the stream. */
async function refill(input: Input): Promise<boolean> {
  for (;;) {
    const next = await input.batches.next();
    if (next.done === true) return false;
    input.lines = next.value;
    input.index = 0;
    if (input.lines.length > 0) return true;
  }
}

/**
 * Remembers the newest line of each task in the history, which is the output from before a command began. With
 * `--follow`, the live stream overlaps the history, and these remembered lines, the marks, tell which of its lines were
 * already shown.
 */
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

  /** Records a line of the history. */
  note(line: LogMessage): void {
    const mark = this.#marks.get(taskIdOf(line));
    const order = mark === undefined ? 1 : compareTimes(line, mark.line);
    // The mark drops the line's text, because that would keep the buffer of the line's whole batch in memory.
    if (order > 0) this.#marks.set(taskIdOf(line), { line: { ...line, data: NO_DATA }, count: 1 });
    else if (order === 0 && mark !== undefined) mark.count++;
  }

  /** Whether a line of the live stream was not in the history. Call it for each such line, in order. */
  isNew(line: LogMessage): boolean {
    const mark = this.#marks.get(taskIdOf(line));
    if (mark === undefined) return true;
    const order = compareTimes(line, mark.line);
    if (order < 0) return false;
    if (order === 0 && mark.count > 0) {
      mark.count--;
      return false;
    }
    this.#marks.delete(taskIdOf(line));
    return true;
  }
}
