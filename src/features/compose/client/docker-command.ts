import type { Connection } from '../../connection.js';
import type { ImageSource } from '../../images/client/image-source.js';
import type { ProjectDisk } from '../model/project-disk.js';

/** The docker command of this machine, and the files that it reads. `platform/docker-command` has the real one. */
export interface DockerCommand extends Disposable, ProjectDisk {
  run(args: readonly string[], options: RunOptions, signal: AbortSignal): Promise<DockerResult>;
  /** Returns the docker command with this environment, and the engine that it then uses. */
  reach(environment: Environment): EngineAccess;
  /** Like `reach` for a context, but tunnels the Engine API through this connection, which saves further ssh logins. */
  carry?(connection: Connection, environment: Environment, context: string): EngineAccess;
  /**
   * Returns a path at which the command can read the text until this is disposed. On Linux the file is in no folder.
   */
  temporaryFile(text: string | Uint8Array): string;
  makeDirectory(path: string): void;
}

/** The docker command and an API client for one engine. */
export interface EngineAccess extends Disposable {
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

/** The environment in which the docker command and its plugins use this context. Only `default` heeds `DOCKER_HOST`. */
export function withContext(environment: Environment, context: string): Environment {
  return { ...(context === 'default' ? environment : withoutEngine(environment)), DOCKER_CONTEXT: context };
}

/** The environment in which the docker command uses the default socket of this machine. */
export function withoutEngine(environment: Environment): Environment {
  const others = Object.entries(environment).filter(([name]) => !OTHER_ENGINE.test(name));
  return { ...Object.fromEntries(others), DOCKER_CONTEXT: 'default' };
}
