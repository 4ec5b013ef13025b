import { timestampFromMs, type LogStream } from '../../api/index.js';
import { orAborted, type Clock } from '../../base/index.js';
import { selects, type ControllerLogMessage, type LogSelection } from '../exec/index.js';

/** How much of a task's newest output stays in memory. The node's stored logs take it from here as it comes. */
const KEPT_BYTES_MAX = 2 ** 20;

/** About what a line takes in memory besides its text. */
const LINE_OVERHEAD_BYTES = 200;

/** Longer lines are split. Source: Docker Engine. */
const LINE_BYTES_MAX = 16 * 1024;

interface Line {
  readonly atMs: number;
  readonly stream: LogStream;
  readonly data: Uint8Array;
}

/** The newest lines of one task. */
export class MemoryLog {
  /** By their number, from `#first` to just before `#next`. */
  readonly #lines = new Map<number, Line>();
  #first = 0;
  #next = 0;
  #bytes = 0;
  #hasEnded = false;
  #changed: PromiseWithResolvers<void> | undefined;

  constructor(private readonly clock: Clock) {}

  add(text: string, stream: LogStream): void {
    const atMs = this.clock.nowMs();
    for (const line of text.replace(/\n$/, '').split('\n')) {
      const data = new TextEncoder().encode(`${line}\n`);
      for (let at = 0; at < data.length; at += LINE_BYTES_MAX) {
        this.#push({ atMs, stream, data: data.slice(at, at + LINE_BYTES_MAX) });
      }
    }
    this.#notify();
  }

  /** Ends the reads that follow the log, once they have all lines. */
  end(): void {
    this.#hasEnded = true;
    this.#notify();
  }

  async *read(selection: LogSelection, signal: AbortSignal): AsyncGenerator<ControllerLogMessage, void, undefined> {
    const end = selection.follow ? Infinity : this.#next;
    let number = this.#next - (selection.tail ?? Infinity);
    for (;;) {
      number = Math.max(number, this.#first);
      const line = this.#lines.get(number);
      if (number >= end || (line === undefined && this.#hasEnded)) return;
      if (line === undefined) {
        await orAborted((this.#changed ??= Promise.withResolvers()).promise, signal);
        continue;
      }
      number++;
      const { atMs, stream, data } = line;
      if (selects(selection, stream, atMs)) yield { timestamp: timestampFromMs(atMs), stream, attrs: [], data };
    }
  }

  #push(line: Line): void {
    this.#lines.set(this.#next++, line);
    this.#bytes += line.data.length + LINE_OVERHEAD_BYTES;
    while (this.#bytes > KEPT_BYTES_MAX) {
      this.#bytes -= (this.#lines.get(this.#first)?.data.length ?? 0) + LINE_OVERHEAD_BYTES;
      this.#lines.delete(this.#first++);
    }
  }

  #notify(): void {
    this.#changed?.resolve();
    this.#changed = undefined;
  }
}
