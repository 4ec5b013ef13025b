/** A file system that holds images or the tasks' data. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
  readonly freeInodes: number;
  /** 0 if the file system has no limit. */
  readonly totalInodes: number;
}

/** The share in use of the bytes, or of the inodes if that is higher. */
export function usedShare(space: DiskSpace | undefined): number {
  if (space === undefined) return 0;
  const used = (free: number, total: number): number => (total === 0 ? 0 : 1 - free / total);
  return Math.max(used(space.freeBytes, space.totalBytes), used(space.freeInodes, space.totalInodes));
}

export interface NamedImage {
  readonly id: string;
  /** With tag or digest. */
  readonly names: readonly string[];
}

export interface StoredImage extends NamedImage {
  readonly sizeBytes: number;
  /** Lowest first. */
  readonly layers: readonly string[];
  readonly createdMs: number;
  /** When it last got a tag on this node; 0 if unknown. */
  readonly taggedMs: number;
}

export interface StoredContainer {
  readonly id: string;
  readonly imageId: string;
  readonly name: string;
  readonly createdMs: number;
  readonly isStopped: boolean;
}

/** Runs `fetch`, which may bring the image of this name. */
export type FetchWatcher = (name: string, fetch: () => Promise<void>, signal: AbortSignal) => Promise<void>;

/** All images and containers of this node, including those that the swarm has not created. */
export interface EngineStorage {
  /** Every pull goes through the watcher from now on. */
  watchPulls(watcher: FetchWatcher): void;
  listImages(signal: AbortSignal): Promise<readonly NamedImage[]>;
  findImage(nameOrId: string, signal: AbortSignal): Promise<StoredImage | undefined>;
  listContainers(signal: AbortSignal): Promise<readonly StoredContainer[]>;
  /** The space that removing the build cache would free. The call is costly for the engine. */
  buildCacheBytes?(signal: AbortSignal): Promise<number>;
  /** `removeImage` and `removeContainer` throw if the object is in use. */
  removeImage(image: NamedImage, signal: AbortSignal): Promise<void>;
  removeContainer(id: string, signal: AbortSignal): Promise<void>;
}
