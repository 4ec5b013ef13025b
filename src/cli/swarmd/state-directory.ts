import { getSystemErrorMessage } from 'node:util';

import { Code, isSwarmError, SwarmError } from '../../base/index.js';

/** Errors that say that a path cannot lead through a directory. Source: errno(3). */
const NO_DIRECTORY: ReadonlySet<string> = new Set(['ENOTDIR', 'ENAMETOOLONG', 'ELOOP']);

/** Adds the remedy to a disk error if the state directory cannot be created or written. */
export function withDirectoryRemedy(error: unknown, stateDir: string, isRoot = process.getuid?.() === 0): unknown {
  if (!isSwarmError(error)) return error;
  const { path, reason } = error.details;
  if (typeof path !== 'string' || typeof reason !== 'string') return error;
  const isInside = `${path}/`.startsWith(`${stateDir}/`);
  const isAbove = `${stateDir}/`.startsWith(`${path}/`);
  const another = 'choose another directory with --state-dir';
  if (error.code === Code.PERMISSION_DENIED && (isInside || isAbove)) {
    const remedy = isRoot ? `${whyOf(error)}: ${another}` : `run swarmd as root, or ${another}`;
    return new SwarmError(error.code, `no permission to write to ${stateDir}: ${remedy}`, { cause: error });
  }
  if (!isAbove && !(isInside && NO_DIRECTORY.has(reason))) return error;
  const text = `${stateDir} cannot be the state directory: ${whyOf(error)}: ${another}`;
  return new SwarmError(error.code, text, { cause: error });
}

/** The system's reason, without the path. */
function whyOf(error: SwarmError): string {
  const { errno } = (error.cause ?? {}) as NodeJS.ErrnoException;
  return errno === undefined ? error.message : getSystemErrorMessage(errno);
}
