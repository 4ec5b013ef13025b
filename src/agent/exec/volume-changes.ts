/** An anonymous volume of a task's container. */
export interface ScratchMount {
  readonly taskName: string;
  readonly target: string;
}

export interface WatchRequest {
  readonly volume: string;
  readonly scratch: ScratchMount;
  /** Entries whose names end with it are left out. */
  readonly skippedSuffix: string;
  /** The longest pause. */
  readonly limitMs: number;
}

/** Copies the files that change in a volume to scratch space. */
export interface VolumeChanges {
  /** Notes the current version of each file. */
  watch(request: WatchRequest, signal: AbortSignal): Promise<WatchedVolume>;
  /** Removes the copies, if the container has ended. */
  clear(scratch: ScratchMount, signal: AbortSignal): Promise<void>;
}

export interface CopiedChanges {
  readonly files: number;
  readonly bytes: number;
  readonly durationMs: number;
}

export interface WatchedVolume extends Disposable {
  /** Lets a container check that it has mounted the same directory. */
  readonly rootInode: string;
  /** Brings the copies up to date while the containers run. */
  copy(signal: AbortSignal): Promise<CopiedChanges>;
  /**
   * Like `copy`, while the containers that may write are paused. The reported duration is that of the pause. The
   * containers are always resumed.
   * @param neededMs their health checks may shorten the longest pause, but not below this.
   * @param others are copied in the same pause, for which the shortest limit applies.
   */
  copyPaused(neededMs: number, signal: AbortSignal, others?: readonly WatchedVolume[]): Promise<CopiedChanges>;
  /** Writes the paths of all other entries into a file of this name in the scratch space. */
  listUnchanged(name: string, signal: AbortSignal): Promise<void>;
}
