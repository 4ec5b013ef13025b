import { TimestampSchema, type Timestamp } from '@bufbuild/protobuf/wkt';

import { LogThrottle } from '../../agent/exec/index.js';
import type { ControllerLogMessage, LogSelection } from '../../agent/exec/index.js';
import { create, LogAttrSchema, LogStream } from '../../api/index.js';
import { sleep, type Clock } from '../../base/index.js';
import { logFrames, parseLogLine, rawLines, type Frame, type Query } from '../../platform/docker-client/index.js';
import { containerPath, type Engine } from './engine.js';

/** The output of a container. A second read continues where the first one broke off. */
export class ContainerLog {
  readonly #engine: Engine;
  readonly #name: string;
  readonly #selection: LogSelection;
  /** Time of the last line, and the number of lines read with that time. */
  #time: string | undefined;
  #lines = 0;

  constructor(engine: Engine, name: string, selection: LogSelection) {
    this.#engine = engine;
    this.#name = name;
    this.#selection = selection;
  }

  /** The existing lines. With `follow`, continues until the container ends. */
  async *read(tty: boolean, signal: AbortSignal): AsyncGenerator<ControllerLogMessage, void, undefined> {
    const throttle = new LogThrottle(this.#engine.clock);
    const { stdout, stderr, follow } = this.#selection;
    const query = { stdout, stderr, follow, timestamps: true, details: true, ...this.#part() };
    const path = `${containerPath(this.#name)}/logs`;
    const answer = this.#engine.client.stream({ method: 'GET', path, query }, signal);
    const chunks = inTurns(answer, this.#engine.clock, signal);
    const known = { time: this.#time, lines: this.#lines };
    for await (const frame of tty ? rawLines(chunks) : logFrames(chunks)) {
      const message = messageOf(frame);
      const time = engineTime(message.timestamp);
      if (time === known.time && known.lines-- > 0) continue;
      this.#lines = time === this.#time ? this.#lines + 1 : 1;
      this.#time = time;
      yield message;
      await throttle.passed(frame.data.length, signal);
    }
  }

  #part(): Query {
    if (this.#time !== undefined) return { since: this.#time, tail: 'all' };
    const { tail = 'all', sinceMs } = this.#selection;
    return { tail, since: sinceMs === 0 ? undefined : (sinceMs / 1000).toFixed(9) };
  }
}

/**
 * Handles each chunk in its own turn of the event loop. A line arrives for all followers at once, and other work must not
 * wait until each of them has it.
 */
async function* inTurns(
  chunks: AsyncIterable<Buffer>,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<Buffer, void, undefined> {
  for await (const chunk of chunks) {
    await sleep(clock, 0, signal);
    yield chunk;
  }
}

/** Formats a time for the engine: seconds with nine decimals. */
function engineTime(time: Timestamp | undefined): string {
  return `${time?.seconds ?? 0n}.${String(time?.nanos ?? 0).padStart(9, '0')}`;
}

function messageOf({ stream, data: line }: Frame): ControllerLogMessage {
  const { seconds, nanos, attributes, data } = parseLogLine(line);
  return {
    timestamp: create(TimestampSchema, { seconds, nanos }),
    stream: stream === 'stderr' ? LogStream.STDERR : LogStream.STDOUT,
    attrs: attributes.map(([key, value]) => create(LogAttrSchema, { key, value })),
    data,
  };
}
