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

/** The most that an archive may hold, because a node unpacks it in memory. */
export const SENT_BYTES_MAX = 256 * 2 ** 20;

/** An archive up to this size is unpacked on the main thread, which takes less than a millisecond. */
const SMALL_BYTES_MAX = 2 ** 16;

const DIGEST_BYTES = 32;

/** How much more than the limit is read before the first attempt to compress it. */
const PROBE_FACTOR = 1.25;

const PART_TARGET = /^\/\.swarmkit\/([^/]+)\/(once|always)\.(\d+)$/;

/** When files are written: `once` fills a new volume, and the files of `always` are renewed whenever they change. */
export type Sending = 'once' | 'always';

/** A file, folder or link of a project's folder that a deployment sends to a volume. */
export interface SentFile {
  /** From the root of the volume, such as `conf/app.ini`. Empty for the root. */
  readonly path: string;
  readonly kind: 'file' | 'folder' | 'link';
  readonly mode: number;
  /** For a link, what it points to. */
  readonly content: Uint8Array;
  /** Without them, a file gets the owner of its folder and the current time. */
  readonly uid?: number;
  readonly gid?: number;
  readonly changedMs?: number;
  /** Whether git tracks it. Release 0.11.0 did not say. */
  readonly isTracked?: boolean;
  /** Whether `send: always` covers it. */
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
  /** Makes the archive differ from an earlier one with the same files, so that tasks take it for a change. */
  readonly revision?: number;
  /** Files and folders that are in the project, but are no settings any more. */
  readonly spared?: readonly string[];
  /** Deleted files of which a node does not know that they may be removed. */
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
 * The target of the secret that carries one part of an archive. The node unpacks such secrets, and does not mount them.
 */
export function partTarget(volume: string, sending: Sending, at: number): string {
  return `/.swarmkit/${volume}/${sending}.${at}`;
}

export function isPartTarget(container: ContainerSpec, target: string): boolean {
  return folderVolumesOf(container).includes(volumeOfPart(target) ?? '');
}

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
 * Packs an archive. The result is a SHA-256 digest, followed by the Brotli compression of what it covers: a line of
 * JSON that lists the files, their contents, and the archive's other fields as JSON, if it has any. Returns undefined
 * as soon as it exceeds `bytesMax`.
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
    // A folder of photos is refused before most of them are read.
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

export function digestOfContent(content: string | Uint8Array): string {
  return hash('sha256', content, 'base64url').slice(0, 22);
}

export function isText(content: Uint8Array): boolean {
  return !Buffer.from(content.buffer, content.byteOffset, content.length).includes(0);
}

export function listedFile({ content, ...facts }: SentFile): ListedFile {
  return create(ListedFileSchema, { ...facts, digest: digestOfContent(content), size: content.length });
}

/**
 * The id under which an archive is shown; empty without a digest. It is hashed again, because any secret may be given
 * as an archive, and the id must not reveal its first bytes.
 */
export function archiveIdOf(digest: string | undefined): string {
  return digest === undefined ? '' : digestOfContent(digest);
}

/** Whether the path is relative, and has no empty, `.` or `..` component. */
export function isBelowRoot(path: string): boolean {
  return path.split('/').every((step) => !['', '.', '..'].includes(step));
}

export function digestOfPacked(archive: Uint8Array): string {
  return Buffer.from(archive.subarray(0, DIGEST_BYTES)).toString('hex');
}

/** @throws InvalidArgument unless the archive is whole, and all its paths stay below the root. */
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
 * Only a large archive is decompressed on another thread. So the simulator, whose clock does not wait for threads, can
 * read small ones.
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
