import type { ImageStore, OfferedImage } from '../../agent/exec/index.js';
import { ContainerSpecSchema, create } from '../../api/index.js';
import { imageFingerprint, type EngineInfo, type ImageInspect } from '../../platform/docker-client/index.js';
import type { Engine } from './engine.js';
import { pullImage } from './image-puller.js';

/** The images of a Docker Engine. */
export class EngineImages implements ImageStore {
  constructor(private readonly engine: Engine) {}

  async has(name: string, signal: AbortSignal): Promise<boolean> {
    return (await this.#inspect(name, signal)) !== undefined;
  }

  save(name: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    return this.engine.client.stream({ method: 'GET', path: `/images/${encodeURIComponent(name)}/get` }, signal);
  }

  async present({ name, imageId, fingerprint, layers }: OfferedImage, signal: AbortSignal): Promise<number | 'all'> {
    const known = await this.#inspect(name, signal);
    if (known !== undefined && (known.Id === imageId || imageFingerprint(known) === fingerprint)) return 'all';
    // The containerd image store accepts only complete archives.
    if (await this.#isContainerdStore(signal)) return 0;
    const images = await this.engine.call<readonly { readonly Id: string }[]>(
      { method: 'GET', path: '/images/json', query: { all: true } },
      signal,
    );
    let most = 0;
    for (const { Id } of images) {
      const own = (await this.#inspect(Id, signal))?.RootFS?.Layers ?? [];
      const differs = layers.findIndex((layer, at) => own[at] !== layer);
      most = Math.max(most, differs < 0 ? layers.length : differs);
    }
    return most;
  }

  async load(archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    await this.engine.progress({ method: 'POST', path: '/images/load', query: { quiet: true }, body: archive }, signal);
  }

  pull(image: string, registryAuth: string, signal: AbortSignal): Promise<void> {
    return pullImage(this.engine, create(ContainerSpecSchema, { image, pullOptions: { registryAuth } }), signal);
  }

  #inspect(image: string, signal: AbortSignal): Promise<ImageInspect | undefined> {
    return this.engine.find(`/images/${encodeURIComponent(image)}/json`, signal);
  }

  async #isContainerdStore(signal: AbortSignal): Promise<boolean> {
    const { DriverStatus } = await this.engine.call<
      EngineInfo & { readonly DriverStatus?: readonly string[][] | null }
    >({ method: 'GET', path: '/info' }, signal);
    return DriverStatus?.some(([, value]) => value?.startsWith('io.containerd.snapshotter') === true) === true;
  }
}
