import type { StandbyOrder_Volume, StandbyReport, StandbyRound } from '../../api/index.js';

export type Round = Pick<StandbyRound, 'id' | 'atMs' | 'copyId' | 'serverImage'>;

/** A volume of this node: the source of a round, or a standby. */
export interface RoundVolume extends Pick<StandbyOrder_Volume, 'name' | 'base'> {
  readonly next: Round;
}

export interface HeldRound {
  readonly round: Round;
  /** Why the files are only a part of the way to it. */
  readonly error?: string;
}

export type RoundCosts = Pick<StandbyReport, 'usedMs' | 'pausedMs' | 'failure' | 'slowVolume'>;

/** How much of the changed files of a volume a pass has read. */
export interface PassProgress {
  readonly volume: string;
  readonly bytes: number;
  readonly totalBytes: number;
}

/** The round of a move. Containers may write during all its passes but the final one, after which the copy is exact. */
export interface MoveRound extends AsyncDisposable {
  /** The input for `receive`. Passes wait while nobody reads it. */
  readonly changes: AsyncIterable<Uint8Array>;
  pass(isFinal: boolean): Promise<void>;
  /** Has the target put the pass on its disk, or apply the round after the final one. Resolves once that is read. */
  endPass(isFinal: boolean): Promise<void>;
}

/** Copies volumes in rounds, each of which is one instant of all. The volumes must exist, and have one caller at a time. */
export interface StandbyFiles {
  /** The space for volumes. Throws if this node cannot take part in rounds. */
  disk(signal: AbortSignal): Promise<Pick<StandbyReport, 'freeBytes' | 'totalBytes'>>;

  /** Compares a source with the round `base`. It is `unknown` until the node has sent or learned that round. */
  compare(volume: RoundVolume, signal: AbortSignal): Promise<'same' | 'changed' | 'unknown'>;
  /** Stores the result of `describe` for the round `base`. */
  learn(volume: RoundVolume, description: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>;
  /** Yields the changes since `base`. Call `compare` first. Containers that write are paused if that is needed. */
  send(
    volumes: readonly RoundVolume[],
    pauseMsMax: number,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, RoundCosts>;
  /** As `send`, but the caller stops the writers. */
  beginMove(
    volumes: readonly RoundVolume[],
    onProgress: (progress: PassProgress) => void,
    signal: AbortSignal,
  ): Promise<MoveRound>;

  /**
   * Finishes an interrupted round of a standby, and returns the one that it has.
   * @param verifies whether to look at every file. A standby that another program has changed has no round any more.
   */
  look(name: string, verifies: boolean, signal: AbortSignal): Promise<HeldRound | undefined>;
  /** Notes a later time for the round that a standby has. Without a round, its files no longer count as an instant. */
  note(name: string, round: Round | undefined, signal: AbortSignal): Promise<void>;
  /** Notes that the files which the caller has put into a standby are this round. */
  adopt(name: string, round: Round, signal: AbortSignal): Promise<void>;
  describe(name: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /**
   * Whatever stops it, `look` then finds all standbys at their `base`, or all at `next`.
   * @param onPass only for a move, which may also take the last of the disk. Called when a pass is on the disk.
   */
  receive(
    standbys: readonly RoundVolume[],
    changes: AsyncIterable<Uint8Array>,
    onPass: (() => void) | undefined,
    signal: AbortSignal,
  ): Promise<void>;
}
