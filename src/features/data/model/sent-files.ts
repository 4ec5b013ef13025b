import { createHash } from 'node:crypto';
import { promisify } from 'node:util';
import { brotliCompressSync, brotliDecompress, brotliDecompressSync, constants } from 'node:zlib';

import type { ContainerSpec, SecretReference } from '../../../api/index.js';
import { invalid } from '../../../base/index.js';
import { FOLDERS_LABEL } from './labels.js';

/** A node unpacks an archive in memory. */
export const SENT_BYTES_MAX = 256 * 2 ** 20;

const DIGEST_BYTES = 32;

const PART_TARGET = /^\/\.swarmkit\/([^/]+)\/(once|always)\.(\d+)$/;

/** `once` fills a new volume. The files of `always` are renewed whenever they change. */
export type Sending = 'once' | 'always';

export interface SentFile {
  /** From the root of the volume, such as `conf/app.ini`. Empty for the root. */
  readonly path: string;
  readonly kind: 'file' | 'folder' | 'link';
  readonly mode: number;
  /** For a link, what it points to. */
  readonly content: Uint8Array;
  /** Without them, a file gets the owner of its folder and the present time. */
  readonly uid?: number;
  readonly gid?: number;
  readonly changedMs?: number;
}

export function folderVolumesOf(container: Pick<ContainerSpec, 'labels'> | undefined): readonly string[] {
  return container?.labels[FOLDERS_LABEL]?.split(',') ?? [];
}

/** The size of an archive's files in all. Undefined if it is damaged, or unpacks to more than `bytesMax`. */
export function contentBytesOf(archive: Uint8Array, bytesMax: number): number | undefined {
  try {
    const plain = brotliDecompressSync(archive.subarray(DIGEST_BYTES), { maxOutputLength: bytesMax });
    const index = JSON.parse(plain.toString('utf8', 0, plain.indexOf('\n'))) as readonly { size: number }[];
    return index.reduce((sum, { size }) => sum + size, 0);
  } catch {
    return undefined;
  }
}

/** An archive travels in secrets with such targets, which the node unpacks and does not mount. */
export function partTarget(volume: string, sending: Sending, at: number): string {
  return `/.swarmkit/${volume}/${sending}.${at}`;
}

export function isPartTarget(container: ContainerSpec, target: string): boolean {
  return folderVolumesOf(container).includes(PART_TARGET.exec(target)?.[1] ?? '');
}

/** The secrets that make up an archive, in their order. */
export function partsOf({ secrets }: ContainerSpec, volume: string, sending: Sending): readonly SecretReference[] {
  const byTarget = new Map(secrets.map((one) => [one.target.case === 'file' ? one.target.value.name : '', one]));
  const parts: SecretReference[] = [];
  for (let part; (part = byTarget.get(partTarget(volume, sending, parts.length))) !== undefined; ) parts.push(part);
  return parts;
}

/** A SHA-256 digest, and then what it covers, under Brotli: a line of JSON that lists the files, and their contents. */
export function packed(files: readonly SentFile[]): Uint8Array {
  const index = files.map(({ content, ...facts }) => ({ ...facts, size: content.length }));
  const plain = Buffer.concat([Buffer.from(`${JSON.stringify(index)}\n`), ...files.map(({ content }) => content)]);
  const params = { [constants.BROTLI_PARAM_QUALITY]: 5, [constants.BROTLI_PARAM_LGWIN]: 24 };
  return Buffer.concat([createHash('sha256').update(plain).digest(), brotliCompressSync(plain, { params })]);
}

export function digestOfPacked(archive: Uint8Array): string {
  return Buffer.from(archive.subarray(0, DIGEST_BYTES)).toString('hex');
}

/** @throws InvalidArgument unless the archive is whole, and all its paths stay below the root. */
export async function unpacked(archive: Uint8Array): Promise<readonly SentFile[]> {
  const plain = await promisify(brotliDecompress)(archive.subarray(DIGEST_BYTES), {
    maxOutputLength: SENT_BYTES_MAX * 1.25,
  }).catch(() => Buffer.alloc(0));
  if (createHash('sha256').update(plain).digest('hex') !== digestOfPacked(archive)) {
    throw invalid('the files that were sent are incomplete: deploy the project again');
  }
  let end = plain.indexOf('\n') + 1;
  const index = JSON.parse(plain.toString('utf8', 0, end)) as (Omit<SentFile, 'content'> & { size: number })[];
  return index.map(({ size, ...file }) => {
    if (file.path !== '' && file.path.split('/').some((step) => ['', '.', '..'].includes(step))) {
      throw invalid(`the sent file ${JSON.stringify(file.path)} is not below its folder`);
    }
    return { ...file, mode: file.mode & 0o777, content: plain.subarray(end, (end += size)) };
  });
}
