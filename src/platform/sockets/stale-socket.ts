import { lstatSync, rmSync } from 'node:fs';
import { lstat } from 'node:fs/promises';
import { connect } from 'node:net';

import { Code, errorText, SwarmError } from '../../base/index.js';

/**
 * Removes the socket of a dead process. A socket in use stays.
 * @throws SwarmError FailedPrecondition if the path is something else.
 */
export async function removeStaleSocket(path: string): Promise<'free' | 'in use'> {
  // Listening reports why a path cannot be reached.
  const found = await lstat(path).catch(() => undefined);
  if (found === undefined) return 'free';
  if (!found.isSocket()) {
    const text = `listen unix ${path}: the file exists and is not a socket: choose another path, or remove it`;
    throw new SwarmError(Code.FAILED_PRECONDITION, text);
  }
  if (await isAnswered(path)) return 'in use';
  try {
    // Its owner may have started again during the check.
    const { mtimeMs = found.mtimeMs } = lstatSync(path, { throwIfNoEntry: false }) ?? {};
    if (mtimeMs !== found.mtimeMs) return 'in use';
    rmSync(path, { force: true });
  } catch (error) {
    const text = `listen unix ${path}: the stale socket cannot be removed: ${errorText(error)}`;
    throw new SwarmError(Code.FAILED_PRECONDITION, text, { cause: error });
  }
  return 'free';
}

function isAnswered(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path });
    socket.on('connect', () => {
      socket.destroy();
      resolve(true);
    });
    // Any error other than a refusal (a full backlog, missing permissions) means that a process may be listening.
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code !== 'ECONNREFUSED'));
  });
}
