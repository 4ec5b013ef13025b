import type { ImageStore, OfferedImage } from '../../../agent/exec/index.js';
import { ContainerSpecSchema, create, runsArchitecture } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { brokenImage, imageFingerprint, isWholeImage } from '../../../platform/docker-client/index.js';
import type { Engine } from '../engine/engine.js';
import { usesContainerdStore } from '../engine/engine-traits.js';
import { inspectImage, isUsable } from './image-fitness.js';
import { pullImage } from './image-puller.js';

/** The images of a Docker Engine. */
export class EngineImages implements ImageStore {
  constructor(private readonly engine: Engine) {}

  async has(name: string, signal: AbortSignal): Promise<boolean> {
    const image = await inspectImage(this.engine, name, signal);
    return image !== undefined && isUsable(this.engine, image, signal);
  }

  async canSave(name: string, signal: AbortSignal): Promise<boolean> {
    const image = await inspectImage(this.engine, name, signal);
    return image !== undefined && isWholeImage(image);
  }

  async *save(name: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const image = await inspectImage(this.engine, name, signal);
    if (image !== undefined && !isWholeImage(image)) throw brokenImage(name);
    yield* this.engine.client.stream({ method: 'GET', path: `/images/${encodeURIComponent(name)}/get` }, signal);
  }

  async present(offered: OfferedImage, signal: AbortSignal): Promise<number | 'all'> {
    const { name, imageId, fingerprint, layers, classicArchitecture = '' } = offered;
    const known = await inspectImage(this.engine, name, signal);
    const isSame = known !== undefined && (known.Id === imageId || imageFingerprint(known) === fingerprint);
    if (isSame && (await isUsable(this.engine, known, signal))) return 'all';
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
      const own = (await inspectImage(this.engine, Id, signal))?.RootFS?.Layers ?? [];
      const differs = layers.findIndex((layer, at) => own[at] !== layer);
      most = Math.max(most, differs < 0 ? layers.length : differs);
    }
    return most;
  }

  async load(archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    const request = { method: 'POST', path: '/images/load', query: { quiet: true }, body: archive } as const;
    const lines = await this.engine.progress(request, signal);
    // The containerd store keeps the name of an image that it cannot unpack, and reports that as ordinary output.
    const failure = lines.find((line) => line.startsWith('Error unpacking image'));
    if (failure !== undefined) throw new SwarmError(Code.DATA_LOSS, failure);
    for (const line of lines) {
      const name = /^Loaded image(?: ID)?: (\S+)$/.exec(line)?.[1];
      if (name !== undefined && !(await this.has(name, signal))) throw brokenImage(name);
    }
  }

  pull(image: string, registryAuth: string, signal: AbortSignal): Promise<void> {
    return pullImage(this.engine, create(ContainerSpecSchema, { image, pullOptions: { registryAuth } }), signal);
  }
}
