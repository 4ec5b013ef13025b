import type { StandbyOrder_Volume, StandbyReport, StandbyRound } from '../../api/index.js';

export type Round = Pick<StandbyRound, 'id' | 'atMs' | 'copyId'>;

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

  /**
   * Finishes an interrupted round of a standby, and returns the one that it has.
   * @param verifies whether to look at every file. A standby that another program has changed has no round any more.
   */
  look(name: string, verifies: boolean, signal: AbortSignal): Promise<HeldRound | undefined>;
  /** Notes a later time for the round that a standby has. Without a round, its files no longer count as an instant. */
  note(name: string, round: Round | undefined, signal: AbortSignal): Promise<void>;
  describe(name: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Whatever stops it, `look` then finds all standbys at their `base`, or all at `next`. */
  receive(standbys: readonly RoundVolume[], changes: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>;
}
