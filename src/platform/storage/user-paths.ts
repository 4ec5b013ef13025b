import { createReadStream } from 'node:fs';
import { connect } from 'node:net';

import { errorText } from '../../base/index.js';
import { ArgumentError } from '../../features/connection.js';

/** Plain words for error codes of the operating system. */
const CAUSES: Readonly<Record<string, string>> = {
  ENOENT: 'no such file',
  ECONNREFUSED: 'nothing is listening on it',
  EACCES: 'permission denied',
  EISDIR: 'it is a directory',
  ENOSPC: 'no space left on device',
  ENOTDIR: 'no such file',
  ENOTSOCK: 'it is not a socket',
};

/** Why a connection to a socket fails. */
export interface SocketProblem {
  /** In plain words for the user. */
  readonly cause: string;
  /** Whether the user lacks the permission to connect. */
  readonly isDenied: boolean;
}

export function readFileUpTo(path: string, bytesMax: number): Promise<Uint8Array> {
  return readUpTo(createReadStream(path), path, bytesMax);
}

/** Why a connection to a socket fails; undefined if it succeeds. */
export function socketProblem(path: string): Promise<SocketProblem | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ path });
    socket.once('connect', () => {
      socket.destroy();
      resolve(undefined);
    });
    socket.once('error', (error: NodeJS.ErrnoException) => {
      resolve({ cause: causeOf(error), isDenied: error.code === 'EACCES' || error.code === 'EPERM' });
    });
  });
}

export async function readUpTo(stream: AsyncIterable<Uint8Array>, name: string, bytesMax: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of stream) {
      bytes += chunk.length;
      if (bytes > bytesMax) break;
      chunks.push(chunk);
    }
  } catch (error) {
    throw new ArgumentError(`cannot read ${name}: ${causeOf(error)}`);
  }
  if (bytes > bytesMax) throw new ArgumentError(`${name} is longer than ${bytesMax} bytes`);
  return Buffer.concat(chunks);
}

export function causeOf(error: unknown): string {
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  return CAUSES[code] ?? errorText(error);
}
