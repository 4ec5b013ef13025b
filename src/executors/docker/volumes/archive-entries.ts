import { createHash } from 'node:crypto';
import { once, type EventEmitter } from 'node:events';
import { crc32 } from 'node:zlib';

import type { Header } from 'tar-stream';

import { errorText, UsedBuffers } from '../../../base/index.js';

/** Extended headers that the digest ignores: they repeat plain ones, depend on the machine, or change on a read. */
const IGNORED = new Set(['path', 'linkpath', 'size', 'uname', 'gname', 'atime', 'ctime']);

/** A file, directory or link in the archive of a volume. */
export interface ArchiveEntry {
  /** From the root of the volume, such as `/base/table`. Empty for the root. */
  readonly path: string;
  readonly type: string;
  readonly size: number;
  /** In octal. */
  readonly mode: string;
  /** `uid:gid`. */
  readonly owner: string;
  /** The modification time. */
  readonly seconds: number;
  /** What a link points to, or the numbers of a device. */
  readonly target: string;
  /** The extended attributes that engines copy, as JSON. */
  readonly attributes: string;
  readonly checksum: number;
}

/** The bytes are not a complete tar archive. */
export class BrokenArchive extends Error {}

export interface EntryReader {
  /** Gets the entries in their order. */
  readonly take: (entry: ArchiveEntry) => Promise<void>;
  /** False skips the digest, which saves time. */
  readonly needsDigest: boolean;
}

/**
 * Passes a tar archive through, and returns a digest of its names, contents, owners, modes, times and links. Versions
 * of the engine write different headers for the same files, so the bytes themselves cannot be compared. Nodes of
 * different releases compare their digests, so these must never change.
 */
export async function* withEntries(
  archive: AsyncIterable<Uint8Array>,
  { take, needsDigest }: EntryReader,
): AsyncGenerator<Uint8Array, string, undefined> {
  const entries = (await import('tar-stream')).extract();
  const events = entries as unknown as EventEmitter;
  const hash = needsDigest ? createHash('sha256') : undefined;
  const ended: ArchiveEntry[] = [];
  entries.on('entry', (header, content, next) => {
    let checksum = 0;
    hash?.update(essenceOf(header));
    content.on('data', (data) => {
      hash?.update(data as Uint8Array);
      checksum = crc32(data as Uint8Array, checksum);
    });
    content.on('error', (error) => entries.destroy(error));
    content.on('end', () => {
      ended.push(entryOf(header, checksum));
      next();
    });
  });
  const finished = once(events, 'finish').then(
    () => undefined,
    (error: unknown) => error,
  );
  const used = new UsedBuffers();
  for await (const data of archive) {
    used.add(data.length);
    if (entries.destroyed) break;
    if (!entries.write(data)) await once(events, 'drain').catch(() => undefined);
    for (const entry of ended.splice(0)) await take(entry);
    yield data;
  }
  entries.end(undefined);
  const failure = await finished;
  for (const entry of ended) await take(entry);
  if (failure !== undefined) throw new BrokenArchive(`the archive is damaged: ${errorText(failure)}`);
  return hash?.digest('hex') ?? '';
}

function essenceOf({ name, type, size, mode, uid, gid, mtime, linkname, devmajor, devminor, pax }: Header): string {
  const extended = extendedOf(pax);
  return JSON.stringify([name, type, size, mode & 0o7777, uid, gid, mtime, linkname, devmajor, devminor, extended]);
}

function extendedOf(pax: Header['pax']): readonly (readonly [string, unknown])[] {
  return Object.entries(pax ?? {}).filter(([key]) => !IGNORED.has(key));
}

function entryOf(header: Header, checksum: number): ArchiveEntry {
  const { name, type, size, mode, linkname, devmajor, devminor } = header;
  // The extended header holds the numbers that do not fit into the plain one.
  const extended: Readonly<Record<string, unknown>> = Object.fromEntries(extendedOf(header.pax));
  const { uid = header.uid, gid = header.gid, mtime = header.mtime.getTime() / 1_000, ...attributes } = extended;
  return {
    path: name.replace(/^[^/]*|\/$/g, ''),
    type,
    size,
    mode: (mode & 0o7777).toString(8),
    owner: `${Number(uid)}:${Number(gid)}`,
    seconds: Math.floor(Number(mtime)),
    target: type.endsWith('device') ? `${devmajor}:${devminor}` : (linkname ?? ''),
    attributes: JSON.stringify(attributes),
    checksum,
  };
}
