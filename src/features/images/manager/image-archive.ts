import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';

import type { Header, Pack } from 'tar-stream';

import { errorText, isSwarmError, type SwarmError } from '../../../base/index.js';

/** Layers and configurations, as engines from version 25 on name them, and as earlier ones do. */
const CONTENT = /^(blobs\/sha256\/[0-9a-f]{64}|[0-9a-f]{64}(\.json|\/layer\.tar))$/;

/** Earlier engines link a layer that occurs twice. */
const LAYER_LINK = /^\.\.\/[0-9a-f]{64}\/layer\.tar$/;

const MANIFEST = 'manifest.json';
const INDEX = 'index.json';
const MANIFEST_BYTES_MAX = 2 ** 20;

type Bytes = AsyncIterable<Uint8Array>;

interface Repacking {
  /** Makes the error for an archive that is not valid. */
  readonly wrong: (reason: string) => SwarmError;
  /** Without its index, an image has only the one platform that the manifest lists. */
  readonly keepsPlatforms?: boolean;
}

/**
 * Packs an archive of `docker save` again, so that it holds one image and sets no tag but `image`. Archives name their
 * tags in three files, which engines read in different ways. So only content passes, and the files with names
 * are written here.
 * @param image a name with a tag, or an id.
 */
export async function* withOnlyTag(archive: Bytes, image: string, how: Repacking): AsyncGenerator<Uint8Array, void> {
  const { extract, pack } = await import('tar-stream');
  const entries = extract();
  const copy = pack();
  pipe(archive, entries).catch((error: Error) => entries.destroy(error));
  repack(entries as AsyncIterable<Entry>, copy, image, how).catch((error: Error) => copy.destroy(error));
  try {
    yield* copy as Bytes;
  } catch (cause) {
    throw isSwarmError(cause) ? cause : how.wrong(errorText(cause));
  } finally {
    entries.destroy();
  }
}

type Entry = Bytes & { readonly header: Header };

async function repack(entries: AsyncIterable<Entry>, copy: Pack, image: string, how: Repacking): Promise<void> {
  const lists = new Map<string, string>();
  for await (const entry of entries) {
    const { name, type, size, linkname } = entry.header;
    if (type === 'file' && CONTENT.test(name)) await pipe(entry, copy.entry({ name, size }));
    else if ([MANIFEST, INDEX].includes(name) && size <= MANIFEST_BYTES_MAX)
      lists.set(name, String(await buffer(entry)));
    else for await (const _ of entry);
    if (type === 'symlink' && CONTENT.test(name) && LAYER_LINK.test(linkname ?? '')) {
      await new Promise((resolve) => copy.entry({ name, type, linkname }, resolve));
    }
  }
  const RepoTags = image.startsWith('sha256:') ? [] : [image];
  copy.entry({ name: MANIFEST }, JSON.stringify([{ ...filesOf(lists.get(MANIFEST) ?? '[]'), RepoTags }]));
  const index = how.keepsPlatforms === true ? lists.get(INDEX) : undefined;
  if (index !== undefined) {
    copy.entry({ name: INDEX }, indexFor(index, image));
    copy.entry({ name: 'oci-layout' }, JSON.stringify({ imageLayoutVersion: '1.0.0' }));
  }
  copy.finalize();
}

function filesOf(manifest: string): { readonly Config: unknown; readonly Layers: readonly unknown[] } {
  const images: unknown = JSON.parse(manifest);
  if (!Array.isArray(images) || images.length !== 1) throw new Error('it must hold exactly one image');
  const { Config, Layers } = { ...(images[0] as object) } as Record<string, unknown>;
  const layers: readonly unknown[] = Array.isArray(Layers) ? Layers : [];
  if ([Config, ...layers].every((file) => typeof file === 'string' && CONTENT.test(file)))
    return { Config, Layers: layers };
  throw new Error('its manifest names other files than layers and a configuration');
}

/** The containerd store takes names from the annotations in this file alone, and not from the indexes that it leads to. */
function indexFor(index: string, image: string): string {
  const { manifests } = { ...(JSON.parse(index) as object) } as Record<string, unknown>;
  const { mediaType, digest, size } = { ...(Array.isArray(manifests) ? manifests[0] : {}) } as Record<string, unknown>;
  if (typeof mediaType !== 'string' || typeof digest !== 'string' || typeof size !== 'number') {
    throw new Error('its index lists no image');
  }
  const annotations = { 'io.containerd.image.name': image };
  return JSON.stringify({ schemaVersion: 2, manifests: [{ mediaType, digest, size, annotations }] });
}

/** Pipes bytes into a stream of `tar-stream`, which works with Node's streams but has types of its own. */
function pipe(from: Bytes, to: object): Promise<void> {
  return pipeline(from, to as NodeJS.WritableStream);
}
