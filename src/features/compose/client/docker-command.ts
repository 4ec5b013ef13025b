import type { Connection } from '../../connection.js';
import type { ImageSource } from '../../images/client/image-source.js';
import type { ProjectDisk } from '../model/project-disk.js';

/** The docker command of this machine, and the files that it reads. `platform/docker-command` has the real one. */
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

/** Settings that would lead the docker command to another engine. */
const OTHER_ENGINE = /^DOCKER_(HOST|CONTEXT|TLS|TLS_VERIFY|CERT_PATH)$/;

export type Environment = Readonly<Record<string, string | undefined>>;

/** Variables with which the docker command and its plugins use this context. Only `default` heeds `DOCKER_HOST`. */
export function withContext(environment: Environment, context: string): Environment {
  return { ...(context === 'default' ? environment : withoutEngine(environment)), DOCKER_CONTEXT: context };
}

/** Variables with which the docker command uses the usual socket of this machine. */
export function withoutEngine(environment: Environment): Environment {
  const others = Object.entries(environment).filter(([name]) => !OTHER_ENGINE.test(name));
  return { ...Object.fromEntries(others), DOCKER_CONTEXT: 'default' };
}
