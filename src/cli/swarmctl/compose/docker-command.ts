import type { Router } from '../../../engine-api/index.js';
import type { ProjectDisk } from '../../../features/compose/model/project-disk.js';
import type { Connection } from '../../../features/connection.js';
import type { Environment } from '../docker-relay.js';
import type { ImageSource } from '../../../features/images/client/image-source.js';

/** The docker command of this machine, and the files that it reads. `process-docker.ts` has the real one. */
export interface DockerCommand extends Disposable, ProjectDisk {
  run(args: readonly string[], options: RunOptions, signal: AbortSignal): Promise<DockerResult>;
  /** The same command with other variables, and the engine that it then uses. */
  reach(environment: Environment): Reach;
  /** The same command with the engine of a context, which it reaches through this connection. Absent without a machine. */
  carry?(connection: Connection, environment: Environment, context: string): Reach;
  /** Returns a path at which the command can read the text until this is disposed. On Linux no folder has the file. */
  lend(text: string | Uint8Array): string;
  makeDirectory(path: string): void;
}

export interface Reach extends Disposable {
  readonly docker: DockerCommand;
  readonly engine: ImageSource;
}

export interface RunOptions {
  readonly input?: string | undefined;
  /** They are added to the command's environment. */
  readonly variables?: Environment;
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
