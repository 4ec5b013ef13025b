// For the plan of a takeover, a node sends digests of a container's variables and files. So the client can compare them
// with its own, and their values never leave the node.
import { createHash } from 'node:crypto';

import { compareTexts } from '../../../base/index.js';

/** Limits on the files of a mount that get a digest. They are low, because the node reads them synchronously. */
const ENTRIES_MAX = 2_000;
const BYTES_MAX = 32 * 2 ** 20;

interface Entry {
  readonly path: string;
  readonly kind: string;
  readonly size: number;
  read(): Uint8Array;
}

/**
 * Lists a mount's files. It must skip each path for which `isLeftOut` returns true: `.git`, and everything after
 * `ENTRIES_MAX` entries.
 */
type Listing = (isLeftOut: (path: string) => boolean) => readonly Entry[];

/** The SHA-256 digest of a value, in hexadecimal. */
export function digestOfValue(value: string): string {
  return createHash('sha256').update(value).digest('hex');
}

/**
 * One digest of the paths and contents of a mount's files. Undefined if they are missing, unreadable, too many or too
 * large.
 */
export function digestOfFiles(list: Listing): string | undefined {
  const entries = readableEntries(list);
  if (entries === undefined || entries.length === 0) return undefined;
  const hash = createHash('sha256');
  for (const file of entries.toSorted((a, b) => compareTexts(a.path, b.path))) {
    if (file.kind === 'folder') continue;
    hash.update(`${file.path}\0${file.kind}\0${file.size}\0`);
    if (file.size > 0) hash.update(file.read());
  }
  return hash.digest('hex');
}

/** The id that git gives each file that has content, by its path. Undefined if they are unreadable, too many or too large. */
export function hashesOfFiles(list: Listing): ReadonlyMap<string, string> | undefined {
  const files = readableEntries(list)?.filter(({ size }) => size > 0);
  return files && new Map(files.map((file) => [file.path, blobId(file.read())]));
}

/** Source: Pro Git, "Git Objects". */
function blobId(content: Uint8Array): string {
  return createHash('sha1').update(`blob ${content.length}\0`).update(content).digest('hex');
}

function readableEntries(list: Listing): readonly Entry[] | undefined {
  let count = 0;
  const entries = list((path) => /(^|\/)\.git$/.test(path) || ++count > ENTRIES_MAX);
  const isTooLarge = count > ENTRIES_MAX || entries.reduce((sum, { size }) => sum + size, 0) > BYTES_MAX;
  return isTooLarge || entries.some(({ kind }) => kind === 'unreadable') ? undefined : entries;
}
