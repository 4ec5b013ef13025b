import { readdir, stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';

import { Code, isSwarmError } from '../../../base/index.js';
import { LARGE_BYTES } from '../../../features/adoption/model/own-files.js';
import { logFrames, type ContainerInspect } from '../../../platform/docker-client/index.js';
import { containerPath, type Engine } from '../engine/engine.js';

/** Lines are passed on in pieces of this size, as a write for each would be slow. */
const PIECE_BYTES = 64 * 1024;

export interface LoggingContainer extends Pick<ContainerInspect, 'Id' | 'Config'> {
  /** Only the driver `json-file` has one. */
  readonly LogPath?: string;
}

/** A container's log, as `docker logs --timestamps` prints it. It is empty if the logging driver keeps none. */
export async function* logText(
  engine: Engine,
  { Id, Config }: LoggingContainer,
  tail: number | 'all',
  signal: AbortSignal,
): AsyncGenerator<Buffer, void, undefined> {
  const query = { stdout: true, stderr: true, timestamps: true, tail };
  const chunks = engine.client.stream({ method: 'GET', path: `${containerPath(Id)}/logs`, query }, signal);
  const lines: Buffer[] = [];
  let bytes = 0;
  try {
    if (Config.Tty) return yield* chunks;
    for await (const { data } of logFrames(chunks)) {
      lines.push(data);
      bytes += data.length;
      if (bytes < PIECE_BYTES) continue;
      yield Buffer.concat(lines.splice(0));
      bytes = 0;
    }
  } catch (error) {
    if (isSwarmError(error, Code.UNIMPLEMENTED)) return;
    // A power cut can damage a log for good. The engine then breaks off with a message, and so does the copy.
    const isToldInStream = isSwarmError(error, Code.UNKNOWN) && error.details['status'] === undefined;
    if (!isToldInStream) throw error;
    lines.push(Buffer.from(`${error.message}\n`));
  }
  if (lines.length > 0) yield Buffer.concat(lines);
}

/** Counts the bytes of a stream. Stops early once they exceed `bytesMax`. */
export async function lengthOf(text: AsyncIterable<Buffer>, bytesMax = Infinity): Promise<number> {
  let bytes = 0;
  for await (const { length } of text) {
    bytes += length;
    if (bytes > bytesMax) break;
  }
  return bytes;
}

/** The size of a log's files. Where those are out of reach, the log is read until it is known to be large. */
export async function logSize(engine: Engine, container: LoggingContainer, signal: AbortSignal): Promise<number> {
  const path = container.LogPath ? await engine.localPath(container.LogPath) : undefined;
  if (path === undefined) return lengthOf(logText(engine, container, 'all', signal), LARGE_BYTES);
  let bytes = 0;
  for (const name of await readdir(dirname(path))) {
    // The engine may rotate the files meanwhile.
    const stats = name.startsWith(basename(path)) && (await stat(`${dirname(path)}/${name}`).catch(() => undefined));
    if (stats) bytes += stats.size;
  }
  return bytes;
}
