import { createHash } from 'node:crypto';
import { posix } from 'node:path';

/** A file or folder of a project that has a volume. */
export interface FolderName {
  readonly kind: 'file' | 'folder' | 'copy';
  /** The same on every machine: `data/db`, `.`, `../shared` or `~/app`. */
  readonly path: string;
}

/** Such files only make git keep an empty folder, and a database would refuse one that has them. */
export const PLACEHOLDER = /(^|\/)\.(gitkeep|gitignore|keep)$/;

/** What a volume's name cannot have, and what would be taken for a separator or an escape. */
const ESCAPED = /[^\w.-]|^-|-$|-(?=-)|_(?=x)/gu;

/** A config's name has up to 64 characters, and its old versions get a suffix such as `.v123`. */
const NAME_LENGTH_MAX = 58;

/** Begins the key of a config that stands for a file of the project. */
export const KEY_PREFIX = 'file.';

/** Of the config for a file. It is the same on every machine that has the project. */
export function keyOfFile(stack: string, path: string): string {
  const hash = createHash('sha256').update(path).digest('hex').slice(0, 8);
  const lengthMax = NAME_LENGTH_MAX - `${stack}_${KEY_PREFIX}.${hash}`.length;
  const name = posix.basename(path).replaceAll(/[^\w.-]+/g, '-');
  return `${KEY_PREFIX}${name.slice(0, Math.max(lengthMax, 0))}.${hash}`;
}

/** Such as `folder.data--db`. The record of a volume outlasts its stack, so the name must tell the whole path. */
export function keyOfFolder({ kind, path }: FolderName): string {
  const escape = (text: string): string => Buffer.from(text).toString('hex').replaceAll(/../g, '_x$&');
  return `${kind}.${path
    .split('/')
    .map((step) => step.replaceAll(ESCAPED, escape))
    .join('--')}`;
}

export function folderOfVolume(stack: string, volume: string): FolderName | undefined {
  const [, kind, rest = ''] = /^(file|folder|copy)\.(.+)$/.exec(volume.slice(stack.length + 1)) ?? [];
  if (kind === undefined || !volume.startsWith(`${stack}_`)) return undefined;
  const unescape = (text: string): string => Buffer.from(text.replaceAll('_x', ''), 'hex').toString();
  return { kind, path: rest.replaceAll('--', '/').replaceAll(/(_x[\da-f]{2})+/g, unescape) } as FolderName;
}

/** As a Compose file writes it. */
export function writtenPath(path: string): string {
  return /^(\.\.?|~)(\/|$)/.test(path) ? path : `./${path}`;
}

/** The same for a path of this machine. */
export function projectPath(source: string, { directory }: { readonly directory: string }): string {
  return writtenPath(posix.relative(directory, source) || '.');
}

/**
 * The same for a path in a volume. Only the Compose file knows the folder of a volume with a `name` of its own.
 * @param isFile whether a copy is that of a single file.
 */
export function pathOfSent(stack: string, volume: string, path: string, isFile = false): string {
  const folder = folderOfVolume(stack, volume);
  if (folder === undefined) return `${volume}:${path}`;
  const isWhole = folder.kind === 'file' || (folder.kind === 'copy' && isFile);
  return writtenPath(isWhole ? folder.path : posix.join(folder.path, path));
}
