import { refusal } from '../../base/index.js';
import type { Pause } from './pause.js';
import type { RoundCalls, RoundNotice } from './rounds/protocol.js';

export interface ChangedFilesOptions {
  readonly source: string;
  /** An empty directory. */
  readonly scratch: string;
  /** Entries whose names end with it are left out. */
  readonly skippedSuffix: string;
  /** The longest pause. */
  readonly limitMs: number;
}

export type { Pause };

export interface CopyResult {
  /** Of all files that have changed since the start. */
  readonly files: number;
  readonly bytes: number;
  /** The time that the same work would have taken in a pause. */
  readonly durationMs: number;
}

/** What swarmd asks of the copy process. */
export interface CopyCalls extends RoundCalls {
  /** Returns the inode of the source. */
  start(options: ChangedFilesOptions): string;
  update(pause: Pause | undefined): CopyResult;
  listUnchanged(name: string): void;
  /** The process resumes these containers if swarmd ends or exceeds the limit, unless a later call names none. */
  guard(paused: {
    readonly engineAddr: string;
    readonly ids: readonly string[];
    readonly freezers: readonly string[];
    readonly limitMs: number;
  }): void;
}

export interface CopyRequest {
  readonly id: number;
  readonly method: keyof CopyCalls;
  readonly argument: unknown;
}

export interface CopyResponse {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: string;
}

export type CopyMessage = CopyResponse | { readonly notice: RoundNotice };

export function tooSlow(limitMs: number): Error {
  return refusal(`the changing files could not be copied within a pause of ${limitMs / 1_000} s`);
}
