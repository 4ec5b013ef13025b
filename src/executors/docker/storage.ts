import type { EngineStorage, FetchWatcher, NamedImage, StoredContainer, StoredImage } from '../../agent/exec/index.js';
import { Code, isSwarmError } from '../../base/index.js';
import type { ImageInspect } from '../../platform/docker-client/index.js';
import { removeTaskContainer } from './volumes/container-files.js';
import type { Engine } from './engine/engine.js';

interface ListedImage extends Pick<ImageInspect, 'Id' | 'RepoTags'> {
  readonly RepoDigests?: readonly string[] | null;
}

interface InspectedImage extends ImageInspect, ListedImage {
  readonly Size?: number;
  readonly Metadata?: { readonly LastTagTime?: string };
}

interface ListedContainer {
  readonly Id: string;
  readonly ImageID: string;
  readonly Names: readonly string[] | null;
  /** In seconds. */
  readonly Created: number;
  readonly State: string;
}

interface CacheRecord {
  readonly Size: number;
  readonly Shared: boolean;
  readonly InUse: boolean;
}

export class DockerStorage implements EngineStorage {
  constructor(private readonly engine: Engine) {}

  watchPulls(watcher: FetchWatcher): void {
    this.engine.aroundPull = watcher;
  }

  async listImages(signal: AbortSignal): Promise<readonly NamedImage[]> {
    return (await this.engine.call<readonly ListedImage[]>({ method: 'GET', path: '/images/json' }, signal)).map(named);
  }

  async findImage(nameOrId: string, signal: AbortSignal): Promise<StoredImage | undefined> {
    const image = await this.engine.find<InspectedImage>(`${imagePath(nameOrId)}/json`, signal);
    if (image === undefined) return undefined;
    const ms = (time = ''): number => Math.max(0, Date.parse(time) || 0);
    return {
      ...named(image),
      sizeBytes: Math.max(0, image.Size ?? 0),
      layers: image.RootFS?.Layers ?? [],
      createdMs: ms(image.Created),
      taggedMs: ms(image.Metadata?.LastTagTime),
    };
  }

  async listContainers(signal: AbortSignal): Promise<readonly StoredContainer[]> {
    const request = { method: 'GET', path: '/containers/json', query: { all: true } } as const;
    const containers = await this.engine.call<readonly ListedContainer[]>(request, signal);
    return containers.map(({ Id, ImageID, Names, Created, State }) => ({
      id: Id,
      imageId: ImageID,
      name: Names?.[0]?.slice(1) ?? '',
      createdMs: Created * 1_000,
      isStopped: ['created', 'exited', 'dead'].includes(State),
    }));
  }

  /** The space that removing the build cache would free. Layers that images share with it do not count. */
  async buildCacheBytes(signal: AbortSignal): Promise<number> {
    const request = { method: 'GET', path: '/system/df', query: { type: 'build-cache' } } as const;
    const { BuildCache } = await this.engine.call<{ readonly BuildCache?: readonly CacheRecord[] | null }>(
      request,
      signal,
    );
    return (BuildCache ?? []).reduce((sum, { Size, Shared, InUse }) => sum + (Shared || InUse ? 0 : Size), 0);
  }

  async removeImage({ id, names }: NamedImage, signal: AbortSignal): Promise<void> {
    const remove = (name: string): Promise<boolean> =>
      this.engine.callIfPresent({ method: 'DELETE', path: imagePath(name) }, signal);
    try {
      await remove(id);
    } catch (error) {
      // An image with several names is removed name by name. The engine removes a name even while the image is in use.
      if (!isSwarmError(error, Code.ALREADY_EXISTS) || names.length === 0) throw error;
      if ((await this.listContainers(signal)).some(({ imageId }) => imageId === id)) throw error;
      for (const name of names) if ((await this.findImage(name, signal))?.id === id) await remove(name);
    }
  }

  /** With its anonymous volumes, as when its task is deleted. */
  async removeContainer(id: string, signal: AbortSignal): Promise<void> {
    await removeTaskContainer(this.engine, { name: id }, signal);
  }
}

function imagePath(name: string): string {
  return `/images/${encodeURIComponent(name)}`;
}

/** An image's names, tags first, without the placeholders that the engine lists for an image that has none. */
function named({ Id, RepoTags, RepoDigests }: ListedImage): NamedImage {
  const names = new Set([RepoTags, RepoDigests].flatMap((list) => list?.toSorted() ?? []));
  return { id: Id, names: [...names].filter((name) => !/^(<none>|moby-dangling@)/.test(name)) };
}
