import { once, type EventEmitter } from 'node:events';

import type { Header } from 'tar-stream';

import { Code, SwarmError } from '../../../base/index.js';

/** A header, and the unit to which contents are padded. Source: POSIX, pax. */
const BLOCK_BYTES = 512;

export interface TarEntry {
  /** Such as `/srv/db.sqlite3`. */
  readonly path: string;
  readonly size: number;
  /** For a hard link: the earlier entry that has the content. */
  readonly linkedPath: string | undefined;
}

/**
 * Passes on the chosen entries of a tar archive, byte for byte. The library only says where they are: if it wrote them
 * anew, it would change names and attributes that are not UTF-8. Throws if the archive is damaged or ends early.
 */
export async function* filterTar(
  archive: AsyncIterable<Buffer>,
  isKept: (entry: TarEntry) => Promise<boolean>,
): AsyncGenerator<Buffer, void, undefined> {
  const parser = (await import('tar-stream')).extract();
  const events = parser as unknown as EventEmitter;
  const found: { readonly entry: TarEntry; readonly end: number }[] = [];
  parser.on('entry', (header, content, next) => {
    // The offset is that of the entry's last header.
    const blocks = 1 + Math.ceil(header.size / BLOCK_BYTES);
    found.push({ entry: entryOf(header), end: content.offset + blocks * BLOCK_BYTES });
    content.on('error', (error) => parser.destroy(error));
    content.on('end', () => next()).resume();
  });
  const isWhole = once(events, 'finish').then(
    () => true,
    () => false,
  );
  /** The bytes from `offset` on, which wait until the parser has said whose they are. */
  let waiting: Buffer = Buffer.alloc(0);
  let offset = 0;
  let current = { end: 0, isKept: false };
  async function* passOn(): AsyncGenerator<Buffer, void, undefined> {
    for (;;) {
      const piece = waiting.subarray(0, current.end - offset);
      waiting = waiting.subarray(piece.length);
      offset += piece.length;
      if (current.isKept && piece.length > 0) yield piece;
      const next = offset < current.end ? undefined : found.shift();
      if (next === undefined) return;
      current = { end: next.end, isKept: await isKept(next.entry) };
    }
  }
  for await (const data of archive) {
    if (parser.destroyed) break;
    if (!parser.write(data)) await once(events, 'drain').catch(() => undefined);
    waiting = waiting.length === 0 ? data : Buffer.concat([waiting, data]);
    yield* passOn();
  }
  parser.end(undefined);
  if (!(await isWhole)) throw damaged();
  yield* passOn();
  // The library also takes an archive that breaks off between two entries, without the empty block of its end.
  if (waiting.length < BLOCK_BYTES || waiting.some((byte) => byte !== 0)) throw damaged();
  yield Buffer.alloc(2 * BLOCK_BYTES);
}

function entryOf({ name, size, type, linkname }: Header): TarEntry {
  return { path: absolute(name), size, linkedPath: type === 'link' ? absolute(linkname ?? '') : undefined };
}

function absolute(name: string): string {
  const steps = name.split('/').filter((step) => step !== '' && step !== '.');
  return `/${steps.join('/')}`;
}

function damaged(): SwarmError {
  return new SwarmError(Code.DATA_LOSS, "the engine's archive is damaged or incomplete");
}
