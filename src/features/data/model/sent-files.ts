import { createHash, hash } from 'node:crypto';
import { promisify } from 'node:util';
import { brotliCompressSync, brotliDecompress, brotliDecompressSync, constants } from 'node:zlib';

import {
  create,
  ListedFileSchema,
  type ContainerSpec,
  type ListedFile,
  type SecretReference,
} from '../../../api/index.js';
import { invalid } from '../../../base/index.js';
import { FOLDERS_LABEL } from '../../../specs/labels.js';

/**
 * The limit on the size of the files that a deployment sends from a project's folder to one volume. They travel as one
 * archive, which the node unpacks in memory.
 */
export const SENT_BYTES_MAX = 256 * 2 ** 20;

/** An archive up to this size is unpacked on the main thread, which takes less than a millisecond. */
const SMALL_BYTES_MAX = 2 ** 16;

const DIGEST_BYTES = 32;

/**
 * When the files that were read exceed the archive's limit by this factor, `packed` compresses them as a test, and
 * gives up early if they do not fit.
 */
const PROBE_FACTOR = 1.25;

const PART_TARGET = /^\/\.swarmkit\/([^/]+)\/(once|always)\.(\d+)$/;

/**
 * When a node writes an archive into its volume. It writes a `once` archive only into a new volume, and an `always`
 * archive again whenever the archive has changed.
 */
export type Sending = 'once' | 'always';

/** A file, folder or link of a project's folder that a deployment sends to a volume. */
export interface SentFile {
  /** From the root of the volume, such as `conf/app.ini`. Empty for the root. */
  readonly path: string;
  readonly kind: 'file' | 'folder' | 'link';
  readonly mode: number;
  /** The bytes of a file, or the path to which a link points. */
  readonly content: Uint8Array;
  /** The owner. Without `uid` and `gid`, a file gets the owner of its folder. */
  readonly uid?: number;
  readonly gid?: number;
  /** The modification time. Without it, a file gets the current time. */
  readonly changedMs?: number;
  /** Whether git tracks the file. Unknown if a stored archive lacks this field. */
  readonly isTracked?: boolean;
  /** Whether the user has asked with `send: always` that every deployment sends this file. */
  readonly isForced?: boolean;
}

/** A file whose content is read only when it is needed. */
export interface UnreadFile extends Omit<SentFile, 'content'> {
  readonly size: number;
  readonly read: () => Uint8Array;
}

/** The files that a deployment sends to one volume. */
export interface Archive {
  readonly files: readonly SentFile[];
  /** A number that makes the archive differ from an earlier one with the same files, so that it counts as a change. */
  readonly revision?: number;
  /** Paths that the archive lacks, but that still exist in the project. A node must not take them for deleted. */
  readonly spared?: readonly string[];
  /**
   * Paths that were deleted from the project, and that git did not track. A node takes a tracked file for deleted when
   * the archive lacks it, but has to be told about the others.
   */
  readonly removed?: readonly string[];
}

/** The container's volumes that are filled from folders of the project. */
export function folderVolumesOf(container: Pick<ContainerSpec, 'labels'> | undefined): readonly string[] {
  return container?.labels[FOLDERS_LABEL]?.split(',') ?? [];
}

/** An archive's list of files. Undefined if it is damaged, or unpacks to more than `bytesMax`. */
export function indexOfPacked(archive: Uint8Array, bytesMax: number): ReturnType<typeof indexIn> | undefined {
  try {
    return [...indexIn(brotliDecompressSync(archive.subarray(DIGEST_BYTES), { maxOutputLength: bytesMax }))];
  } catch {
    return undefined;
  }
}

/**
 * The target path of the secret that carries part number `at` of an archive. An archive travels to the node in secrets,
 * which the node unpacks into the volume instead of mounting them.
 */
export function partTarget(volume: string, sending: Sending, at: number): string {
  return `/.swarmkit/${volume}/${sending}.${at}`;
}

/** Whether the target path of a secret is a {@link partTarget} for one of the container's volumes. */
export function isPartTarget(container: ContainerSpec, target: string): boolean {
  return folderVolumesOf(container).includes(volumeOfPart(target) ?? '');
}

/** The volume in a path from {@link partTarget}. Undefined for any other path. */
export function volumeOfPart(target: string): string | undefined {
  return PART_TARGET.exec(target)?.[1];
}

/** The secrets that make up an archive, in their order. */
export function partsOf({ secrets }: ContainerSpec, volume: string, sending: Sending): readonly SecretReference[] {
  const byTarget = new Map(secrets.map((one) => [one.target.case === 'file' ? one.target.value.name : '', one]));
  const parts: SecretReference[] = [];
  for (;;) {
    const part = byTarget.get(partTarget(volume, sending, parts.length));
    if (part === undefined) return parts;
    parts.push(part);
  }
}

/**
 * Packs files into an archive. Returns undefined as soon as the archive would exceed `bytesMax`.
 *
 * The archive is a SHA-256 digest of the uncompressed data, followed by the data in Brotli compression. The data are a
 * line of JSON that lists the files, then the files' contents, and last the fields of `more` as JSON, if given.
 */
export function packed(
  files: readonly UnreadFile[],
  bytesMax: number,
  more?: Omit<Archive, 'files'>,
): Uint8Array | undefined {
  const index = `${JSON.stringify(files.map(({ size, ...facts }) => ({ ...facts, size })))}\n`;
  const rest = more === undefined ? '' : JSON.stringify(more);
  const plain = Buffer.alloc(files.reduce((sum, { size }) => sum + size, Buffer.byteLength(index + rest)));
  let end = plain.write(index);
  for (const { path, size, read } of files) {
    const content = read();
    if (content.length !== size) throw invalid(`${path} has changed while it was read: stop what writes to it`);
    plain.set(content, end);
    end += size;
    // One early test compression refuses a folder that is far too large, such as one of photos, before most of its
    // files are read.
    const isProbed = end > bytesMax * PROBE_FACTOR && end - size <= bytesMax * PROBE_FACTOR;
    if (isProbed && compressed(plain.subarray(0, end), bytesMax) === undefined) return undefined;
  }
  plain.write(rest, end);
  const body = compressed(plain, bytesMax);
  return body && Buffer.concat([createHash('sha256').update(plain).digest(), body]);
}

function compressed(plain: Uint8Array, bytesMax: number): Uint8Array | undefined {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 5, [constants.BROTLI_PARAM_LGWIN]: 24 };
  try {
    return brotliCompressSync(plain, { params, maxOutputLength: Math.max(1, bytesMax - DIGEST_BYTES) });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') return undefined;
    throw error;
  }
}

/** A short digest of a file's content, by which two versions of the file are compared. */
export function digestOfContent(content: string | Uint8Array): string {
  return hash('sha256', content, 'base64url').slice(0, 22);
}

/** Whether a file counts as text, which it does if it has no zero byte. */
export function isText(content: Uint8Array): boolean {
  return !Buffer.from(content.buffer, content.byteOffset, content.length).includes(0);
}

/** Describes a sent file by its size and digest, without its content. */
export function listedFile({ content, ...facts }: SentFile): ListedFile {
  return create(ListedFileSchema, { ...facts, digest: digestOfContent(content), size: content.length });
}

/**
 * The id under which an archive is shown to users; empty if there is no digest. The digest is hashed again, because it
 * is simply the first bytes of a secret. A spec may name any secret as an archive, and the id must not reveal its
 * bytes.
 */
export function archiveIdOf(digest: string | undefined): string {
  return digest === undefined ? '' : digestOfContent(digest);
}

/** Whether the path is relative, and has no empty, `.` or `..` component. */
export function isBelowRoot(path: string): boolean {
  return path.split('/').every((step) => !['', '.', '..'].includes(step));
}

/** The digest at the start of a packed archive, in hexadecimal. */
export function digestOfPacked(archive: Uint8Array): string {
  return Buffer.from(archive.subarray(0, DIGEST_BYTES)).toString('hex');
}

/**
 * Unpacks an archive that {@link packed} has made.
 * @throws InvalidArgument if the archive is incomplete, or if one of its paths leads out of the volume.
 */
export async function unpacked(archive: Uint8Array): Promise<Archive> {
  const plain = await decompressed(archive.subarray(DIGEST_BYTES)).catch(() => Buffer.alloc(0));
  if (createHash('sha256').update(plain).digest('hex') !== digestOfPacked(archive)) {
    throw invalid('the files that were sent are incomplete: deploy the project again');
  }
  let end = plain.indexOf('\n') + 1;
  const files = indexIn(plain).map(({ size, ...file }) => {
    if (file.path !== '' && !isBelowRoot(file.path)) {
      throw invalid(`the sent file ${JSON.stringify(file.path)} is not below its folder`);
    }
    const start = end;
    end += size;
    return { ...file, mode: file.mode & 0o777, content: plain.subarray(start, end) };
  });
  return { ...(JSON.parse(plain.toString('utf8', end) || '{}') as Omit<Archive, 'files'>), files };
}

/**
 * Decompresses a small archive synchronously, and a large one on another thread. The simulator's clock does not wait
 * for threads, so simulations depend on the synchronous path.
 */
async function decompressed(body: Uint8Array): Promise<Buffer> {
  try {
    return brotliDecompressSync(body, { maxOutputLength: SMALL_BYTES_MAX });
  } catch {
    return promisify(brotliDecompress)(body, { maxOutputLength: SENT_BYTES_MAX * 1.25 });
  }
}

function indexIn(plain: Buffer): readonly Omit<UnreadFile, 'read'>[] {
  return JSON.parse(plain.toString('utf8', 0, plain.indexOf('\n'))) as Omit<UnreadFile, 'read'>[];
}
