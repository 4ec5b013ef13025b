import { refusal, type Clock, type SwarmError } from '../../../../base/index.js';
import type { Step } from './plan.js';

export type SetupEvent =
  | { readonly kind: 'step'; readonly step: Step }
  /** `step failed` is reported only for a step with `mayFail`. */
  | { readonly kind: 'step failed' | 'taking back' | 'containers unchecked'; readonly error: unknown }
  | { readonly kind: 'container'; readonly verb: 'start' | 'restart'; readonly name: string }
  | { readonly kind: 'container failed'; readonly name: string; readonly error: unknown }
  | { readonly kind: 'container cut off'; readonly name: string; readonly isTask: boolean }
  | { readonly kind: 'late stop'; readonly unit: string }
  | { readonly kind: 'no networks'; readonly reason: string }
  | { readonly kind: 'setting ignored'; readonly warning: string };

export type ApiRequest = { readonly method: 'GET' | 'POST'; readonly path: string };

/** The machine that is set up. */
export interface Host {
  readonly clock: Clock;
  readonly hasSystemd: boolean;
  readonly isRoot: boolean;
  /** Undefined if the file cannot be read. */
  read(path: string): string | undefined;
  kindOf(path: string): 'socket' | 'filled directory' | 'other' | undefined;
  /** Writes the whole file, or nothing. */
  write(path: string, text: string): void;
  remove(path: string): void;
  /** Resolves with the standard output. If the command fails, the error holds its standard error. */
  run(command: readonly string[], signal: AbortSignal): Promise<string>;
  /** Calls the Docker API at a socket. */
  ask<T>(socket: string, request: ApiRequest, signal: AbortSignal): Promise<T>;
  report(event: SetupEvent): void;
}

export function refused(text: string): SwarmError {
  return refusal(`setup: ${text}`);
}
