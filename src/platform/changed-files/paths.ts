import { getSystemErrorMessage } from 'node:util';

import { RAW } from './descriptors.js';

/** Messages show the start and the end of a longer path. */
const SHOWN_LENGTH_MAX = 160;

export function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf('/')));
}

/** The root is its own entry `.`. */
export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1) || '.';
}

/** A path of a volume for a message: in quotes, on one line, and of limited length. */
export function shownPath(path: string): string {
  const half = SHOWN_LENGTH_MAX / 2;
  const short = path.length > SHOWN_LENGTH_MAX ? `${path.slice(0, half)}…${path.slice(-half)}` : path;
  return JSON.stringify(short || '/');
}

export function shownRawPath(path: string): string {
  return shownPath(Buffer.from(path, RAW).toString());
}

/** Gives the error of a system call the path in the volume, instead of that of a descriptor. */
export function errorAt(verb: 'read' | 'write', path: string, cause: unknown): unknown {
  const { errno } = cause as NodeJS.ErrnoException;
  if (errno === undefined) return cause;
  return new Error(`cannot ${verb} ${shownRawPath(path)}: ${getSystemErrorMessage(errno)}`, { cause });
}
