import type { ConflictChoice, FileConflict, HandbackOrder, NodeVolume, VolumeContent } from '../../api/index.js';
import type { OneAtATime } from '../../base/index.js';
import type { MountedFiles } from './mounted-files.js';
import type { NodeContainers } from './node-containers.js';
import type { StandbyFiles } from './standby-files.js';
import type { VolumeStamps, VolumeUser } from './volume-stamps.js';

/** The named volumes of this node's engine, as far as moves need them. One caller at a time works on a volume. */
export interface LocalVolumes {
  readonly stamps: VolumeStamps;
  readonly files: MountedFiles;
  /** Absent if the node lacks the program that copies files. */
  readonly standbys?: StandbyFiles | undefined;
  /** Absent if the node runs nothing but tasks. */
  readonly containers?: NodeContainers;
  /**
   * A lock. A move holds it to create or remove a volume, and a prune for its whole run. Otherwise the prune could
   * remove a volume that was created after it had chosen what to keep, or protect one that the move must remove.
   */
  readonly turns: OneAtATime;
  /** Lists the volumes, or only those with these names. Anonymous ones are left out, unless they have a stamp. */
  list(signal: AbortSignal, names?: readonly string[]): Promise<Omit<NodeVolume, '$typeName' | '$unknown'>[]>;
  /** Only while the volume is not open. Undefined if it does not exist. */
  inspect(name: string, signal: AbortSignal): Promise<LocalVolume | undefined>;
  /** Measures the volume by looking at every file. It only reads, so it may be called at any time. */
  measure(name: string, signal: AbortSignal): Promise<Measurement>;
  /** Tells what kind of data the volume holds. It only reads, and looks at a limited number of files. */
  classify(name: string, signal: AbortSignal): Promise<VolumeContent>;
  /** A text that changes whenever one of its files does. Undefined if they cannot all be listed. */
  fingerprint(name: string, signal: AbortSignal): Promise<string | undefined>;
  /** Whether a file was written or added after that time. Undefined if they cannot all be listed. */
  hasChangedSince(name: string, sinceMs: number, signal: AbortSignal): Promise<boolean | undefined>;
  /** Creates the volume. An existing one is left as it is. */
  create(name: string, labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<void>;
  /** Fails while any container mounts it, also a stopped one. */
  remove(name: string, signal: AbortSignal): Promise<void>;
  /** Fails if it runs. */
  removeContainer(name: string, signal: AbortSignal): Promise<void>;
  /**
   * Gives `to` the files of `from`, and the metadata of its root, and resolves when that is on the disk. Within one
   * file system the files are renamed, and otherwise copied. After a crash, a repetition brings the rest. Returns
   * whether `to` has any files.
   */
  transfer(from: string, to: string, signal: AbortSignal): Promise<boolean>;
  /** Removes its files. */
  clear(name: string, signal: AbortSignal): Promise<void>;
  /** The conflicts in the volume of a project's folder, after the chosen one is resolved. */
  conflicts?(name: string, choice: ConflictChoice, signal: AbortSignal): Promise<FileConflict[]>;
  /** Prepares the node for `docker compose up`. Returns the volumes in which it has put files aside. */
  handBack?(request: HandbackOrder, signal: AbortSignal): Promise<string[]>;
  /** A project's file of variables on this node. Empty if there is none. */
  readEnvFile?(path: string): Promise<Uint8Array>;
  /** Fails if the engine remaps users. */
  open(name: string, signal: AbortSignal): Promise<OpenVolume>;
}

export interface LocalVolume {
  readonly labels: Readonly<Record<string, string>>;
  /** Whether it has the local driver, and no options. */
  readonly isPlain: boolean;
  /** As in `NodeVolume`. */
  readonly directory?: string;
  /** The containers that mount it. */
  readonly users: VolumeUser[];
}

/** What the node cannot tell is absent. `VolumeReport` in data.proto explains the numbers. */
export interface Measurement {
  readonly volume: LocalVolume | undefined;
  readonly sizes?: VolumeSizes;
  /** The error for a file or directory that could not be read. There are no sizes then. */
  readonly unreadable?: string;
  readonly freeBytes?: number;
  readonly freeInodes?: number;
  readonly remapsUsers: boolean;
  /** Whether the volume can take part in the round of a move. */
  readonly canCopyLive: boolean;
}

export type VolumeSizes = Readonly<Record<'sizeBytes' | 'usedBytes' | 'copyBytes' | 'holeBytes' | 'inodes', number>>;

export interface OpenVolume extends AsyncDisposable {
  /**
   * Yields an archive, and returns a digest of its content that is the same with every engine. Throws DataLoss, with the
   * path, if the archive lacks a file. After `write`, it throws so at the first difference from what was written, and
   * returns the digest of that.
   */
  read(): AsyncGenerator<Uint8Array, string, undefined>;
  /** Resolves when the files are on the disk. */
  write(archive: AsyncIterable<Uint8Array>): Promise<void>;
  /** Makes `otherUser` ignore the containers that have stopped by now. */
  forgetUsers(): Promise<void>;
  /** A container that has had the volume mounted at any time since it was opened. */
  otherUser(): Promise<string | undefined>;
}
