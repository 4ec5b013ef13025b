import { stat } from 'node:fs/promises';

import { TimestampSchema } from '@bufbuild/protobuf/wkt';

import type { ControllerLogMessage } from '../../../agent/exec/index.js';
import { create, LogAttrSchema, LogStream } from '../../../api/index.js';
import { Code, isSwarmError, sleep, type Clock } from '../../../base/index.js';
import {
  logFrames,
  parseLogLine,
  rawLines,
  type ContainerInspect,
  type Frame,
} from '../../../platform/docker-client/index.js';
import { containerPath, type Engine } from '../engine/engine.js';
import type { ContainerState, EngineLog, LogRequest } from './log-reads.js';

/** A container's log in the engine's API. */
export class ContainerLog implements EngineLog {
  readonly isCostlyToFollow: boolean;
  readonly #isTerminal: boolean;
  /** Where this process has found the log's file. */
  #localPath: string | undefined;

  constructor(
    private readonly engine: Engine,
    private readonly container: ContainerInspect,
  ) {
    this.#isTerminal = container.Config.Tty;
    // Each follower takes a thread and an inotify instance of the engine. Linux allows a user 128 by default.
    this.isCostlyToFollow = container.HostConfig?.LogConfig?.Type === 'journald';
  }

  async state(signal: AbortSignal): Promise<ContainerState> {
    const container = await this.engine.find<ContainerInspect>(`${containerPath(this.container.Id)}/json`, signal);
    return stateOf(container);
  }

  async fileState(): Promise<string | undefined> {
    const path = this.#pathOnEngine();
    if (path === undefined) return undefined;
    this.#localPath ??= await this.engine.localPath(path);
    if (this.#localPath === undefined) return undefined;
    const file = await stat(this.#localPath).catch(() => undefined);
    return file && `${file.ino} ${file.size} ${file.ctimeMs}`;
  }

  /** The file that the engine writes to. Other drivers have none. Source: Docker Engine. */
  #pathOnEngine(): string | undefined {
    const { Id, HostConfig } = this.container;
    const directory = `${this.engine.dataDir}/containers/${Id}`;
    if (HostConfig?.LogConfig?.Type === 'json-file') return `${directory}/${Id}-json.log`;
    return HostConfig?.LogConfig?.Type === 'local' ? `${directory}/local-logs/container.log` : undefined;
  }

  async *read(request: LogRequest, signal: AbortSignal): AsyncGenerator<ControllerLogMessage, void, undefined> {
    const { follow = false, tail = 'all', sinceMs = 0 } = request;
    const since = sinceMs > 0 ? (sinceMs / 1000).toFixed(9) : undefined;
    const query = { stdout: true, stderr: true, follow, timestamps: true, details: true, tail, since };
    const path = `${containerPath(this.container.Id)}/logs`;
    const answer = this.engine.client.stream({ method: 'GET', path, query }, signal);
    const chunks = inTurns(answer, this.engine.clock, signal);
    try {
      for await (const frame of this.#isTerminal ? rawLines(chunks) : logFrames(chunks)) yield messageOf(frame);
    } catch (error) {
      // The engine answers with a conflict while it removes the container.
      const isRemoved = isSwarmError(error, Code.NOT_FOUND) || isSwarmError(error, Code.ALREADY_EXISTS);
      if (!isRemoved) throw error;
    }
  }
}

export function stateOf(container: ContainerInspect | undefined): ContainerState {
  const status = container?.State.Status;
  if (status === undefined || status === 'removing' || status === 'dead') return 'removed';
  return status === 'exited' || status === 'created' ? 'stopped' : 'running';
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

function messageOf({ stream, data: line }: Frame): ControllerLogMessage {
  const { seconds, nanos, attributes, data } = parseLogLine(line);
  return {
    timestamp: create(TimestampSchema, { seconds, nanos }),
    stream: stream === 'stderr' ? LogStream.STDERR : LogStream.STDOUT,
    attrs: attributes.map(([key, value]) => create(LogAttrSchema, { key, value })),
    data,
  };
}
