import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';

import type { Header, Pack } from 'tar-stream';

import { Code, errorText, isSwarmError, SwarmError } from '../../../base/index.js';

/** Layers and configurations, as engines from version 25 on name them, and as earlier ones do. */
const CONTENT = /^(blobs\/sha256\/[0-9a-f]{64}|[0-9a-f]{64}(\.json|\/layer\.tar))$/;

/** Earlier engines link a layer that occurs twice. */
const LAYER_LINK = /^\.\.\/[0-9a-f]{64}\/layer\.tar$/;

const MANIFEST = 'manifest.json';
const MANIFEST_BYTES_MAX = 2 ** 20;

type Bytes = AsyncIterable<Uint8Array>;

/**
 * Packs an archive of `docker save` anew, so that it holds one image and sets no tag but `image`. Archives name their
 * tags in three files, which engines read in different ways. So only content passes, and the manifest is written here.
 * @param image a name with a tag, or an id.
 * @param sender names the node in errors.
 */
export async function* withOnlyTag(archive: Bytes, image: string, sender: string): AsyncGenerator<Uint8Array, void> {
  const { extract, pack } = await import('tar-stream');
  const [entries, copy] = [extract(), pack()];
  pour(archive, entries).catch((error: Error) => entries.destroy(error));
  repack(entries as AsyncIterable<Entry>, copy, image).catch((error: Error) => copy.destroy(error));
  try {
    yield* copy as Bytes;
  } catch (cause) {
    if (isSwarmError(cause)) throw cause;
    const text = `node ${sender} sent no valid archive of image ${image} (${errorText(cause)}): use swarmctl image push`;
    throw new SwarmError(Code.FAILED_PRECONDITION, text, { cause, details: { node: sender } });
  } finally {
    entries.destroy();
  }
}

type Entry = Bytes & { readonly header: Header };

async function repack(entries: AsyncIterable<Entry>, copy: Pack, image: string): Promise<void> {
  let manifest = '[]';
  for await (const entry of entries) {
    const { name, type, size, linkname } = entry.header;
    if (type === 'file' && CONTENT.test(name)) await pour(entry, copy.entry({ name, size }));
    else if (name === MANIFEST && size <= MANIFEST_BYTES_MAX) manifest = (await buffer(entry)).toString();
    else for await (const _ of entry);
    if (type === 'symlink' && CONTENT.test(name) && LAYER_LINK.test(linkname ?? '')) {
      await new Promise((resolve) => copy.entry({ name, type, linkname }, resolve));
    }
  }
  const RepoTags = image.startsWith('sha256:') ? [] : [image];
  copy.entry({ name: MANIFEST }, JSON.stringify([{ ...filesOf(manifest), RepoTags }]));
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

/** The library's streams work with those of Node.js, but have types of their own. */
function pour(from: Bytes, to: object): Promise<void> {
  return pipeline(from, to as NodeJS.WritableStream);
}
