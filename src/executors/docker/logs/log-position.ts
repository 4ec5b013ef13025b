import type { ControllerLogMessage as Line } from '../../../agent/exec/index.js';
import { msFromTimestamp } from '../../../api/index.js';

/**
 * How far a reader has come in a container's log. The engine's API has no offsets, and times are not in order, so a
 * later read finds the position by the last line itself.
 */
export class LogPosition {
  /** The number of lines so far. */
  count = 0;
  #last: Line | undefined;
  /** How many equal lines in a row end with the last one. The pieces of a long line share a timestamp. */
  #repeats = 0;
  readonly #newestMsByStream = new Map<number, number>();

  /** @param startMs the position before the first line: lines from this time on are unread. */
  constructor(private readonly startMs: number) {}

  get timeMs(): number {
    return this.#last === undefined ? this.startMs : timeOf(this.#last);
  }

  advance(line: Line): void {
    this.#repeats = this.#last !== undefined && isSameLine(this.#last, line) ? this.#repeats + 1 : 1;
    this.#last = line;
    this.count++;
    this.#newestMsByStream.set(line.stream, Math.max(timeOf(line), this.#newestMsByStream.get(line.stream) ?? 0));
  }

  isLastLine(line: Line): boolean {
    return this.#last !== undefined && isSameLine(this.#last, line);
  }

  /** Returns a test for each line of another read, in its order: whether the position is right after that line. */
  matcher(): (line: Line) => boolean {
    let missing = this.#repeats;
    return (line) => this.isLastLine(line) && --missing === 0;
  }

  /** Whether the line is unread, judging only by its time. */
  precedes(line: Line): boolean {
    if (this.#last === undefined) return timeOf(line) >= this.startMs;
    return timeOf(line) > (this.#newestMsByStream.get(line.stream) ?? this.timeMs);
  }

  /** The unread part of consecutive lines. Undefined if they do not reach back to the position. */
  unreadIn(lines: readonly Line[]): readonly Line[] | undefined {
    if (this.#last === undefined) {
      const unread = this.fromFirstNewer(lines);
      return unread.length < lines.length ? unread : undefined;
    }
    const index = lines.findIndex(this.matcher());
    return index === -1 ? undefined : lines.slice(index + 1);
  }

  fromFirstNewer(lines: readonly Line[]): readonly Line[] {
    const index = lines.findIndex((line) => this.precedes(line));
    return index === -1 ? [] : lines.slice(index);
  }
}

export function timeOf({ timestamp }: Line): number {
  return msFromTimestamp(timestamp);
}

export function isSameLine(a: Line, b: Line): boolean {
  const hasSameTime = a.timestamp?.nanos === b.timestamp?.nanos && a.timestamp?.seconds === b.timestamp?.seconds;
  return hasSameTime && a.stream === b.stream && Buffer.compare(a.data, b.data) === 0;
}
