import type { Connection } from '../../connection.js';
import type { ImageSource } from '../../images/client/image-source.js';
import type { ProjectDisk } from '../model/project-disk.js';

/**
 * Runs the docker command of this machine, and reads the project's files. `src/platform/docker-command` implements it.
 */
export interface DockerCommand extends Disposable, ProjectDisk {
  run(args: readonly string[], options: RunOptions, signal: AbortSignal): Promise<DockerResult>;
  /** Returns a docker command that runs with this environment, and an API client for the engine that it then uses. */
  reach(environment: Environment): EngineAccess;
  /**
   * Like `reach` for a docker context, but the Engine API is tunnelled through the existing connection to the manager.
   * That saves further ssh logins.
   */
  carry?(connection: Connection, environment: Environment, context: string): EngineAccess;
  /**
   * Writes the text to a temporary file, and returns a path at which the docker command can read it until this object
   * is disposed. On Linux the file has no entry in any directory, so it cannot be left behind.
   */
  temporaryFile(text: string | Uint8Array): string;
  makeDirectory(path: string): void;
}

/** The docker command and an API client for one engine. */
export interface EngineAccess extends Disposable {
  readonly docker: DockerCommand;
  readonly engine: ImageSource;
}

/** The options for one run of the docker command. `input` goes to its standard input. */
export interface RunOptions {
  readonly input?: string | undefined;
  /** Variables to add to the command's environment. */
  readonly variables?: Environment;
  /** If set, all output goes to the user's standard error, and the result has none. */
  readonly isShown?: boolean;
  /** With `isShown`: what to show in place of each line. */
  readonly mask?: (line: string) => string;
}

/** The exit code, standard output and standard error of one run of the docker command. */
export interface DockerResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** Matches the variables that direct the docker command to an engine other than the default. */
const OTHER_ENGINE = /^DOCKER_(HOST|CONTEXT|TLS|TLS_VERIFY|CERT_PATH)$/;

export type Environment = Readonly<Record<string, string | undefined>>;

/**
 * The environment in which the docker command and its plugins use this context. `DOCKER_HOST` and the like are removed,
 * except for the context `default`, which takes its engine from them.
 */
export function withContext(environment: Environment, context: string): Environment {
  return { ...(context === 'default' ? environment : withoutEngine(environment)), DOCKER_CONTEXT: context };
}

/** The environment in which the docker command uses the default socket of this machine. */
export function withoutEngine(environment: Environment): Environment {
  const others = Object.entries(environment).filter(([name]) => !OTHER_ENGINE.test(name));
  return { ...Object.fromEntries(others), DOCKER_CONTEXT: 'default' };
}
