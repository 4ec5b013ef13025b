// What swarmd and its copy process say to each other about standby copies.
import type { Round } from '../../../agent/exec/index.js';
import type { Pause } from '../pause.js';

export type { Round };

/** A volume of a unit, on either node. */
export interface RoundPlace {
  /** The directory with its files. */
  readonly root: string;
  /** The directory beside them, which no container sees. It is removed with the volume. */
  readonly beside: string;
}

export interface RoundVolume extends RoundPlace {
  /** The id of the round that the standby has. Empty if it has none, whatever files it has. */
  readonly base: string;
}

export interface PassCost {
  /** The processor time. A pause would take as long for the same files. */
  readonly workMs: number;
  /** The index of the volume that has taken most of it. */
  readonly slowest: number;
}

/** How much of the changed files of one volume a pass has read. */
export interface PassProgress {
  readonly index: number;
  readonly bytes: number;
  readonly totalBytes: number;
}

/** What the process tells during a call: a sender its progress, and a receiver that a pass of a move is on its disk. */
export type RoundNotice = PassProgress | 'flushed';

export interface IncomingRound {
  readonly volumes: readonly (RoundVolume & { readonly round: Round })[];
  /** A user has asked for it, so it may take all the space. */
  readonly isMove: boolean;
}

/** The calls that send write to standard output, and `receive` reads standard input. */
export interface RoundCalls {
  beginRound(volumes: readonly RoundVolume[]): void;
  livePass(): PassCost;
  /** Whether the files are as they were sent, so that no pause is needed. */
  isInstant(): boolean;
  /** Only reads. */
  pausedPass(pause: Pause): void;
  /** Sends what the pause has read. Returns whether that completes an instant. */
  afterPause(): boolean;
  endRound(id: string): void;
  movePass(isFinal: boolean): void;
  /** After the final pass, this commits the round. Returns how many bytes the process has written so far. */
  endMovePass(isFinal: boolean): number;
  /** Sends the ledger of a standby's files. */
  describe(root: string): void;
  receive(incoming: IncomingRound): void;
  adopt(standby: RoundPlace & { readonly round: Round }): void;
  /** Finishes or drops an interrupted round. */
  settle(order: { readonly places: readonly RoundPlace[]; readonly verifies: boolean }): void;
  usedMs(): number;
}
