import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';

import { extract, pack, type Header, type Pack } from 'tar-stream';

import { Code, errorText, invalid, isSwarmError, SwarmError } from '../../../base/index.js';

/** Size limit for a file that is read into memory. Manifests are far smaller. */
const FILE_BYTES_MAX = 4 * 2 ** 20;

type Bytes = AsyncIterable<Uint8Array>;

/** Its content must be read to the end before the next entry comes. */
export type Entry = Bytes & { readonly header: Header };

/**
 * An archive of `docker save` without the files that only its lowest layers need.
 * @param read is called twice, because the manifest comes last.
 * @param layers the digests of all layers, lowest first.
 */
export async function withoutLowestLayers(read: () => Bytes, layers: readonly string[], count: number): Promise<Bytes> {
  const manifest = await fileIn(read(), 'manifest.json');
  const images = JSON.parse(manifest?.toString() ?? '[]') as readonly { readonly Layers?: readonly string[] | null }[];
  const files = images[0]?.Layers ?? [];
  if (images.length !== 1 || files.length !== layers.length) return read();
  // Equal layers share one file: by its name, or up to Engine 24 by symbolic links.
  const needed = new Set(layers.slice(count));
  return without(read(), new Set(files.filter((_, at) => !needed.has(layers[at] ?? ''))));
}

/** The content of a small file in a tar archive; undefined if it is missing. Reads no further than this file. */
export async function fileIn(archive: Bytes, name: string): Promise<Buffer | undefined> {
  try {
    for await (const entry of entriesOf(archive)) {
      const { name: found, size } = entry.header;
      if (found !== name) for await (const _ of entry);
      else if (size <= FILE_BYTES_MAX) return await buffer(entry);
      else throw invalid(`${name} has ${size} bytes, which is too much`);
    }
    return undefined;
  } catch (error) {
    throw unreadable(error);
  }
}

/** Copies a tar archive, but leaves out the named files. */
export async function* without(
  archive: Bytes,
  names: ReadonlySet<string>,
): AsyncGenerator<Uint8Array, void, undefined> {
  const copy = pack();
  fill(copy, archive, names).catch((error: Error) => copy.destroy(error));
  try {
    yield* copy as Bytes;
  } catch (error) {
    throw unreadable(error);
  }
}

async function fill(copy: Pack, archive: Bytes, names: ReadonlySet<string>): Promise<void> {
  for await (const entry of entriesOf(archive)) {
    if (names.has(entry.header.name)) for await (const _ of entry);
    else await pipeInto(entry, copy.entry(entry.header));
  }
  copy.finalize();
}

export function entriesOf(archive: Bytes): AsyncIterable<Entry> {
  const entries = extract();
  pipeInto(archive, entries).catch((error: Error) => entries.destroy(error));
  return entries as AsyncIterable<Entry>;
}

/** Pipes bytes into a stream of `tar-stream`, which works with Node's streams but has types of its own. */
export function pipeInto(from: Bytes, to: object): Promise<void> {
  return pipeline(from, to as NodeJS.WritableStream);
}

function unreadable(error: unknown): SwarmError {
  if (isSwarmError(error)) return error;
  const text = `the engine sent no complete tar archive (${errorText(error)}): try again`;
  return new SwarmError(Code.UNAVAILABLE, text, { cause: error });
}
