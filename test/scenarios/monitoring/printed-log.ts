import { logSelection, type ControllerLogMessage as Line, type LogObserver } from '../../../src/agent/exec/index.js';
import { LogStream, msFromTimestamp, timestampFromMs, type LogSubscriptionOptions } from '../../../src/api/index.js';
import { sleep, type Clock } from '../../../src/base/index.js';
import { LogReader } from '../../../src/executors/docker/logs/log-reader.js';
import { TailHangs, type ContainerState, type LogRequest } from '../../../src/executors/docker/logs/log-reads.js';

export type Driver = 'json-file' | 'local' | 'journald';

type Entry = Line | 'damage';

/**
 * The log of a simulated container, into which a test prints. It answers as Engine 28 does after each kind of damage:
 * see the table in `src/executors/docker/logs/log-reads.ts`.
 */
export class PrintedLog {
  driver: Driver = 'json-file';
  /** Whether the engine takes requests and never answers them. */
  hangs = false;
  /** Whether the node can see the log's file, as it can beside a local engine. */
  isFileVisible = true;
  readonly requests: LogRequest[] = [];
  /** Oldest first. The engine writes to the last one. */
  #files: Entry[][] = [[]];
  /** Why the engine's count of the bytes in the last file is wrong. */
  #fault: 'emptied' | 'torn' | undefined;
  /** What followers are given: each line that was written, or `damage` if it was written to a torn file. */
  readonly #writes: Entry[] = [];
  /** Followers skip the writes before this one. */
  #firstWrite = 0;

  constructor(private readonly clock: Clock) {}

  print(text: string, stream = LogStream.STDOUT): void {
    const line = { timestamp: timestampFromMs(this.clock.nowMs()), stream, attrs: [], data: Buffer.from(`${text}\n`) };
    this.#files.at(-1)?.push(line);
    if (this.#fault !== 'emptied') this.#writes.push(this.#fault === 'torn' ? 'damage' : line);
  }

  /** Drops all lines so far, also for a follower. */
  rotate(): void {
    this.#files = [];
    this.#firstWrite = this.#writes.length;
    this.startNextFile();
  }

  /** A rotation that keeps the earlier files. */
  startNextFile(): void {
    this.#files.push([]);
    this.#fault = undefined;
  }

  /** As logrotate's `copytruncate` does. */
  truncate(): void {
    this.#files.at(-1)?.splice(0);
    this.#fault = 'emptied';
  }

  /** Leaves half a line, or NUL bytes. */
  tear(): void {
    this.#files.at(-1)?.push('damage');
    this.#fault = 'torn';
  }

  /** The engine measures the file again, and the container keeps running. */
  restartEngine(): void {
    this.#fault = undefined;
  }

  /**
   * The docker executor's reader on this log.
   * @param clock of the reading process.
   */
  reader(clock: Clock, state: () => ContainerState) {
    const hangs = new TailHangs(clock);
    return (options: LogSubscriptionOptions, signal: AbortSignal, observer?: LogObserver) => {
      const log = {
        isCostlyToFollow: this.driver === 'journald',
        state: async () => state(),
        fileState: async () => (this.isFileVisible ? this.#fileState() : undefined),
        read: (request: LogRequest, inner: AbortSignal) => this.#read(request, clock, state, inner),
      };
      return new LogReader(logSelection(options), state(), { log, hangs, clock, observer }).lines(signal);
    };
  }

  #fileState(): string {
    return `${this.#files.length} ${this.#files.at(-1)?.length} ${this.#writes.length}`;
  }

  async *#read(request: LogRequest, clock: Clock, state: () => ContainerState, signal: AbortSignal) {
    const { follow = false, tail, sinceMs = 0 } = request;
    this.requests.push(request);
    const fault = state() === 'running' ? this.#fault : undefined;
    const isSpinning = fault === 'emptied' && this.driver === 'json-file' && (tail ?? 0) > 0;
    if (this.hangs || isSpinning) await sleep(clock, 86_400_000, signal);
    let next = this.#writes.length;
    const files = tail === undefined ? this.#files : this.#tails(tail, fault !== undefined);
    let hasBegun = false;
    const isWanted = (line: Line): boolean => (hasBegun ||= msFromTimestamp(line.timestamp) >= sinceMs);
    yield* files.flatMap(upToDamage).filter(isWanted);
    if (!follow) return;
    for (;;) {
      next = Math.max(next, this.#firstWrite);
      const write = this.#writes[next];
      if (write === 'damage' || (write === undefined && state() !== 'running')) return;
      if (write === undefined) await sleep(clock, 500, signal);
      else {
        next++;
        if (isWanted(write)) yield write;
      }
    }
  }

  /** The ends of the files. The driver `local` leaves out a file in which it cannot count back. */
  #tails(count: number, isMiscounted: boolean): Entry[][] {
    const tails: Entry[][] = [];
    let missing = count;
    for (const file of this.#files.toReversed()) {
      if (missing === 0) break;
      const end = file.slice(-missing);
      const isLost = end.includes('damage') || (isMiscounted && file === this.#files.at(-1));
      if (this.driver === 'local' && isLost) continue;
      tails.unshift(end);
      missing -= end.length;
    }
    return tails;
  }
}

function upToDamage(file: readonly Entry[]): Line[] {
  const end = file.indexOf('damage');
  return file.slice(0, end === -1 ? undefined : end) as Line[];
}
