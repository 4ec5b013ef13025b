import type { ImageStore, OfferedImage } from '../../agent/exec/index.js';
import { ContainerSpecSchema, create, runsArchitecture } from '../../api/index.js';
import { Code, isSwarmError, SwarmError } from '../../base/index.js';
import { imageFingerprint, imageInspection, type ImageInspect } from '../../platform/docker-client/index.js';
import type { Engine } from './engine.js';
import { usesContainerdStore } from './engine-traits.js';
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

  async present(offered: OfferedImage, signal: AbortSignal): Promise<number | 'all'> {
    const { name, imageId, fingerprint, layers, classicArchitecture = '' } = offered;
    const known = await this.#inspect(name, signal);
    if (known !== undefined && (known.Id === imageId || imageFingerprint(known) === fingerprint)) return 'all';
    const info = await this.engine.info(signal);
    const { Architecture } = info;
    // The containerd image store accepts only complete archives.
    if (usesContainerdStore(info)) return 0;
    if (!runsArchitecture(Architecture, classicArchitecture)) {
      const text = `its classic image store would take only the part for ${classicArchitecture}, and it is ${Architecture}`;
      throw new SwarmError(Code.FAILED_PRECONDITION, `${text}: use a registry, or the containerd image store`);
    }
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
    return this.engine.call<ImageInspect>(imageInspection(image), signal).catch((error: unknown) => {
      if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
      throw error;
    });
  }
}
