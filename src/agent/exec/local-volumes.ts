import type { VolumeStamps, VolumeUser } from './volume-stamps.js';

/** The named volumes of this node's engine, as far as moves need them. One caller at a time works on a volume. */
export interface LocalVolumes {
  readonly stamps: VolumeStamps;
  /** Only while the volume is not open. Undefined if it does not exist. */
  inspect(name: string, signal: AbortSignal): Promise<LocalVolume | undefined>;
  /** Leaves an existing volume as it is. */
  create(name: string, labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<void>;
  /** Fails while any container mounts it, also a stopped one. */
  remove(name: string, signal: AbortSignal): Promise<void>;
  /** Fails if it runs. */
  removeContainer(name: string, signal: AbortSignal): Promise<void>;
  open(name: string, signal: AbortSignal): Promise<OpenVolume>;
}

export interface LocalVolume {
  readonly labels: Readonly<Record<string, string>>;
  /** Whether it has the local driver, and no options. */
  readonly isPlain: boolean;
  /** The containers that mount it. */
  readonly users: VolumeUser[];
}

export interface OpenVolume extends AsyncDisposable {
  /** Yields an archive, and returns a digest of its content that is the same with every engine. */
  read(): AsyncGenerator<Uint8Array, string, undefined>;
  /** Resolves when the files are on the disk. */
  write(archive: AsyncIterable<Uint8Array>): Promise<void>;
  /** A container that has had the volume mounted at any time since it was opened. */
  otherUser(): Promise<string | undefined>;
}
