import { createHash } from 'node:crypto';
import { posix } from 'node:path';

/** A file or folder of a project that has a volume. */
export interface FolderName {
  readonly kind: 'file' | 'folder' | 'copy';
  /** The same on every machine: `data/db`, `.`, `../shared` or `~/app`. */
  readonly path: string;
}

/** Matches files that only make git keep an empty folder. A database would refuse a folder that has them. */
export const PLACEHOLDER = /(^|\/)\.(gitkeep|gitignore|keep)$/;

/** Matches characters that a volume's name cannot have, or that would be mistaken for a separator or an escape. */
const ESCAPED = /[^\w.-]|^-|-$|-(?=-)|_(?=x)/gu;

/** A config's name has up to 64 characters, and its old versions get a suffix such as `.v123`. */
const NAME_LENGTH_MAX = 58;

/** Begins the key of a config that stands for a file of the project. */
export const KEY_PREFIX = 'file.';

/** The key of the config that holds a file. It is the same on every machine that has the project. */
export function keyOfFile(stack: string, path: string): string {
  const hash = createHash('sha256').update(path).digest('hex').slice(0, 8);
  const lengthMax = NAME_LENGTH_MAX - `${stack}_${KEY_PREFIX}.${hash}`.length;
  const name = posix.basename(path).replaceAll(/[^\w.-]+/g, '-');
  return `${KEY_PREFIX}${name.slice(0, Math.max(lengthMax, 0))}.${hash}`;
}

/**
 * The key of a folder's volume, such as `folder.data--db`. It encodes the whole path, because the record of a volume
 * outlasts its stack.
 */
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

/** Like {@link folderOfVolume}, for a volume whose stack is unknown. */
export function folderOfAnyStack(volume: string): FolderName | undefined {
  return folderOfVolume(/^(.+?)_(file|folder|copy)\./.exec(volume)?.[1] ?? '', volume);
}

/** A relative path as a Compose file writes it, such as `./conf`. */
export function writtenPath(path: string): string {
  return /^(\.\.?|~)(\/|$)/.test(path) ? path : `./${path}`;
}

/** An absolute path of this machine, as the project's Compose file would write it. */
export function projectPath(source: string, { directory }: { readonly directory: string }): string {
  return writtenPath(posix.relative(directory, source) || '.');
}

/**
 * A path in a volume, as the Compose file would write it. For a volume with its own `name`, the folder is unknown.
 * @param isFile whether the volume is the copy of a single file.
 */
export function pathOfSent(stack: string, volume: string, path: string, isFile = false): string {
  const folder = folderOfVolume(stack, volume);
  if (folder === undefined) return `${volume}:${path}`;
  const isWhole = folder.kind === 'file' || (folder.kind === 'copy' && isFile);
  return writtenPath(isWhole ? folder.path : posix.join(folder.path, path));
}
