// Single reads of a log that may be damaged.
//
// The engine counts the bytes that it has written to a running container's log, and reads the file by that count. After
// somebody has emptied the file, or a full disk has torn a line, the count is wrong until the engine rotates the file or
// the container stops. Engine 28 then reports no error, and answers like this:
//
//   file                | follow          | from the start      | last lines
//   json-file, emptied  | stays silent    | works               | never answers, and takes a core meanwhile
//   local, emptied      | stays silent    | works               | none
//   json-file, torn     | ends at a write | stops at the damage | work after the damage, but the newest are late
//   local, torn         | ends at a write | stops at the damage | none until the container stops
//
// NUL bytes act like a torn line.
import { withIdleTimeout, type ControllerLogMessage as Line } from '../../../agent/exec/index.js';
import { backOffMs, Code, isSwarmError, type Clock } from '../../../base/index.js';
import { timeOf, type LogPosition } from './log-position.js';

/** An engine finds the last lines without reading the others, so it answers at once unless it hangs. */
const TAIL_TIMEOUT_MS = 3_000;

/** To find a time, an engine reads the whole log, which may have gigabytes. */
const READ_TIMEOUT_MS = 600_000;

/** How long the engine is not asked for the last lines after it has hung. */
const HANG_BACK_OFF = { factorMs: 15_000, maxMs: 3_600_000 };

/** Memory for the last lines. A line costs its length and the objects around it. */
const TAIL_BYTES_MAX = 16 * 2 ** 20;
const BYTES_PER_LINE = 300;

const TAIL_GROWTH = 4;

/** The search for the damage ends within this share of the lines after it, because each step reads them all. */
const TAIL_PRECISION = 0.001;

export type ContainerState = 'running' | 'stopped' | 'removed';

export interface LogRequest {
  readonly follow?: boolean;
  /** Number of last lines; undefined for all. */
  readonly tail?: number | undefined;
  readonly sinceMs?: number;
}

/** Both streams of a container's log, as the engine gives them. */
export interface EngineLog {
  readonly isCostlyToFollow: boolean;
  state(signal: AbortSignal): Promise<ContainerState>;
  /** A text that changes whenever the log's file does. Undefined if this process cannot see the file. */
  fileState?(): Promise<string | undefined>;
  read(request: LogRequest, signal: AbortSignal): AsyncIterable<Line>;
}

/** Unread lines that end with the newest one, and have no hole. */
interface UnreadTail {
  readonly lines: readonly Line[];
  /** Whether they begin right after the position. */
  readonly isComplete: boolean;
}

/** Remembers that the engine hangs when it is asked for the last lines. All readers of a container share it. */
export class TailHangs {
  #count = 0;
  #avoidUntilMs = -Infinity;

  constructor(private readonly clock: Clock) {}

  get isExpected(): boolean {
    return this.clock.monotonicMs() < this.#avoidUntilMs;
  }

  note(): void {
    if (!this.isExpected) this.#avoidUntilMs = this.clock.monotonicMs() + backOffMs(++this.#count, HANG_BACK_OFF);
  }

  reset(): void {
    this.#count = 0;
    this.#avoidUntilMs = -Infinity;
  }
}

/** The reads of one reader. None of them follows the log, and each has a deadline. */
export class LogReads {
  state: ContainerState;
  /** The last error with which the engine has broken off a read. Old engines report damage like that. */
  engineError: Error | undefined;

  constructor(
    private readonly log: EngineLog,
    state: ContainerState,
    private readonly hangs: TailHangs,
    private readonly clock: Clock,
  ) {
    this.state = state;
  }

  get tailHangs(): boolean {
    return this.state === 'running' && this.hangs.isExpected;
  }

  /** A read of the last lines gives none if the engine hangs. */
  async *read(request: LogRequest, signal: AbortSignal): AsyncGenerator<Line, void, undefined> {
    const mayHang = request.tail !== undefined && this.state === 'running';
    if (mayHang && this.tailHangs) return;
    const timeoutMs = mayHang ? TAIL_TIMEOUT_MS : READ_TIMEOUT_MS;
    try {
      for await (const line of withIdleTimeout(this.clock, timeoutMs, signal, (limited) =>
        this.log.read(request, limited),
      )) {
        if (!isPadding(line)) yield line;
      }
      if (mayHang) this.hangs.reset();
    } catch (error) {
      signal.throwIfAborted();
      if (mayHang && isSwarmError(error, Code.DEADLINE_EXCEEDED)) this.hangs.note();
      else if (isErrorInStream(error)) this.engineError = error as Error;
      else throw error;
    }
  }

  async firstLine(request: LogRequest, signal: AbortSignal): Promise<Line | undefined> {
    for await (const line of this.read(request, signal)) return line;
    return undefined;
  }

  /**
   * Asks for more and more last lines, until they reach back to the position. An answer with fewer lines than were asked
   * for has met the damage or the start of the log. A bisection then finds the longest answer that has not.
   */
  async unreadTail(position: LogPosition, signal: AbortSignal): Promise<UnreadTail> {
    let longest: readonly Line[] = [];
    let tooMany = Infinity;
    for (let count = 1; tooMany - longest.length > Math.max(1, longest.length * TAIL_PRECISION); ) {
      const lines = await this.#lastLines(count, signal);
      if (lines === undefined) break;
      if (lines.length < count) tooMany = count;
      else {
        const unread = position.unreadIn(lines);
        if (unread !== undefined) return { lines: unread, isComplete: true };
        longest = lines;
      }
      count = tooMany === Infinity ? count * TAIL_GROWTH : Math.floor((longest.length + tooMany) / 2);
    }
    return { lines: position.fromFirstNewer(longest), isComplete: false };
  }

  /** Undefined if they take too much memory. */
  async #lastLines(count: number, signal: AbortSignal): Promise<readonly Line[] | undefined> {
    const lines: Line[] = [];
    let bytes = 0;
    for await (const line of this.read({ tail: count }, signal)) {
      lines.push(line);
      bytes += line.data.length + BYTES_PER_LINE;
      if (bytes > TAIL_BYTES_MAX) return undefined;
    }
    return lines;
  }
}

/** The driver `local` reads NUL bytes as empty lines from 1970. */
export function isPadding(line: Line): boolean {
  return line.data.length <= 1 && timeOf(line) <= 0;
}

/** Whether the engine has accepted the request, and then sent an error in place of a line. */
export function isErrorInStream(error: unknown): boolean {
  return isSwarmError(error, Code.UNKNOWN) && error.details['status'] === undefined;
}
