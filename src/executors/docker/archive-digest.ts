import { createHash } from 'node:crypto';
import { once, type EventEmitter } from 'node:events';

import type { Header } from 'tar-stream';

import { UsedBuffers } from '../../base/index.js';

/** Extended headers that the plain ones repeat, that depend on the machine, or that reading a file changes. */
const IGNORED = new Set(['path', 'linkpath', 'size', 'uname', 'gname', 'atime', 'ctime']);

/**
 * Passes a tar archive through, and returns a digest of its names, contents, owners, modes, times and links. Versions
 * of the engine write different headers for the same files, so the bytes themselves cannot be compared.
 */
export async function* withDigest(archive: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, string, undefined> {
  const entries = (await import('tar-stream')).extract();
  const events = entries as unknown as EventEmitter;
  const hash = createHash('sha256');
  entries.on('entry', (header, content, next) => {
    hash.update(essenceOf(header));
    content.on('data', (data) => void hash.update(data as Uint8Array));
    content.on('error', (error) => entries.destroy(error));
    content.on('end', () => next());
  });
  const finished = once(events, 'finish');
  finished.catch(() => undefined);
  const used = new UsedBuffers();
  for await (const data of archive) {
    used.add(data.length);
    if (entries.destroyed) break;
    if (!entries.write(data)) await once(events, 'drain');
    yield data;
  }
  entries.end(undefined);
  await finished;
  return hash.digest('hex');
}

function essenceOf({ name, type, size, mode, uid, gid, mtime, linkname, devmajor, devminor, pax }: Header): string {
  const extended = Object.entries(pax ?? {}).filter(([key]) => !IGNORED.has(key));
  return JSON.stringify([name, type, size, mode & 0o7777, uid, gid, mtime, linkname, devmajor, devminor, extended]);
}
