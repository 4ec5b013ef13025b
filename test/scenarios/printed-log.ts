import { logSelection, type ControllerLogMessage } from '../../src/agent/exec/index.js';
import { LogStream, msFromTimestamp, timestampFromMs, type LogSubscriptionOptions } from '../../src/api/index.js';
import { sleep, type Clock } from '../../src/base/index.js';

/** The log of a simulated container, into which a test prints. */
export class PrintedLog {
  readonly #lines: ControllerLogMessage[] = [];
  #start = 0;

  constructor(private readonly clock: Clock) {}

  print(text: string, stream = LogStream.STDOUT): void {
    this.#lines.push({
      timestamp: timestampFromMs(this.clock.nowMs()),
      stream,
      attrs: [],
      data: Buffer.from(`${text}\n`),
    });
  }

  /** Drops all lines so far, also for a follower. */
  rotate(): void {
    this.#start = this.#lines.length;
  }

  /** @param clock of the reading process. */
  async *read(
    options: LogSubscriptionOptions,
    clock: Clock,
    signal: AbortSignal,
  ): AsyncGenerator<ControllerLogMessage, void, undefined> {
    const { follow, sinceMs, tail = Infinity } = logSelection(options);
    for (let at = this.#lines.length - tail; ; at++) {
      if (follow) while (Math.max(at, this.#start) === this.#lines.length) await sleep(clock, 500, signal);
      at = Math.max(at, this.#start);
      const line = this.#lines[at];
      if (line === undefined) return;
      if (msFromTimestamp(line.timestamp) >= sinceMs) yield line;
    }
  }
}
