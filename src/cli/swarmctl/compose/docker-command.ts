import type { Router } from '../../../engine-api/index.js';

/** The docker command of this machine, and the files that it reads. `process-docker.ts` has the real one. */
export interface DockerCommand extends Disposable {
  run(args: readonly string[], options: RunOptions, signal: AbortSignal): Promise<DockerResult>;
  /** Returns a path at which the command can read the text until this is disposed. No folder has such a file. */
  lend(text: string): string;
  exists(path: string): boolean;
  makeDirectory(path: string): void;
}

export interface RunOptions {
  readonly input?: string | undefined;
  /** Sends all output to the user's standard error instead of the result. */
  readonly isShown?: boolean;
}

export interface DockerResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** Runs the docker command against an Engine API in this process. */
export type RunDocker = (
  engine: Pick<Router, 'handle'>,
  args: readonly string[],
  signal: AbortSignal,
  input?: string,
) => Promise<{ readonly code: number; readonly err: string }>;
