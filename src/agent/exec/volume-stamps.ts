import type { CopyCause } from '../../api/index.js';

/** A record beside a volume that tells it from a later volume of the same name. */
export interface Stamp {
  /** Empty while the volume has no stamp. */
  readonly id: string;
  /** The hostname of the node whose copy has taken the place of this one; empty if none has. */
  readonly movedTo: string;
  /** When it became outdated. Earlier releases did not note that. */
  readonly outdatedMs?: number | undefined;
  /** The fingerprint of its files at the time when a move took them away. */
  readonly fingerprint?: string | undefined;
  /** Why it has stopped being the current copy. `Departure` in copies.proto explains the fields. */
  readonly departure?:
    | {
        readonly cause: CopyCause;
        readonly atMs?: number | undefined;
        readonly backupMs?: number | undefined;
        readonly isDiscontinued: boolean;
        readonly mayBeUnchanged?: boolean | undefined;
      }
    | undefined;
}

export interface StampedVolume {
  readonly exists: boolean;
  /** Undefined if the volume cannot have one, because its directory is out of reach. */
  readonly stamp?: Stamp | undefined;
  /** For a project's folder: the directory of this node to which the volume is bound. */
  readonly directory?: string | undefined;
  /** Whether that directory is known to be missing. */
  readonly isDirectoryGone?: boolean;
  /** Whether a directory without data has taken its place. The stamp then has another id. */
  readonly isDirectoryReplaced?: boolean;
}

/**
 * Reads and writes stamps. A stamp lasts exactly as long as its volume, and is not one of its files. These calls are
 * safe while the volume is being moved.
 */
export interface VolumeStamps {
  read(name: string, signal: AbortSignal): Promise<StampedVolume>;
  /** Resolves when it is on the disk. Does nothing if the volume cannot have a stamp. */
  write(name: string, stamp: Stamp, signal: AbortSignal): Promise<void>;
  /** The containers that mount the volume. */
  usersOf(name: string, signal: AbortSignal): Promise<readonly VolumeUser[]>;
}

export interface VolumeUser {
  readonly name: string;
  readonly isRunning: boolean;
  readonly isTask: boolean;
}
