import { genericResourceEnv } from '../../agent/exec/index.js';
import type { ContainerSpec, PortConfig, Task } from '../../api/index.js';

/** Default search path for programs. Source: Docker Engine. */
const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** The inputs of a task's environment. */
export interface EnvironmentParts {
  readonly home: string;
  readonly hostname: string;
  /** With their assigned published ports. */
  readonly ports: readonly PortConfig[];
  readonly secretsDir: string | undefined;
  readonly configsDir: string | undefined;
  readonly volumesDir: string | undefined;
}

/** The complete environment of a task's process, without any of the agent's variables. Later entries win. */
export function taskEnvironment(task: Task, container: ContainerSpec, parts: EnvironmentParts): Record<string, string> {
  const environment: Record<string, string> = {
    PATH: DEFAULT_PATH,
    HOME: parts.home,
    HOSTNAME: parts.hostname,
    ...portVariables(parts.ports),
  };
  if (parts.secretsDir !== undefined) environment['SWARM_SECRETS_DIR'] = parts.secretsDir;
  if (parts.volumesDir !== undefined) environment['SWARM_VOLUMES_DIR'] = parts.volumesDir;
  if (parts.configsDir !== undefined) environment['SWARM_CONFIGS_DIR'] = parts.configsDir;
  return withVariables(environment, [...container.env, ...genericResourceEnv(task)]);
}

/** @param entries `NAME=value`. */
export function withVariables(
  base: Readonly<Record<string, string>>,
  entries: readonly string[],
): Record<string, string> {
  const environment = { ...base };
  for (const entry of entries) {
    const at = entry.indexOf('=');
    // A name without a value unsets the variable, as in an image.
    if (at === -1) delete environment[entry];
    else if (at > 0) environment[entry.slice(0, at)] = entry.slice(at + 1);
  }
  return environment;
}

function portVariables(ports: readonly PortConfig[]): Record<string, string> {
  const variables: Record<string, string> = {};
  const [first] = ports;
  if (first !== undefined) variables['PORT'] = String(first.publishedPort);
  for (const { targetPort, publishedPort } of ports) variables[`PORT_${targetPort}`] ??= String(publishedPort);
  return variables;
}

/** Whether a POSIX shell passes a variable with this name on to its commands. */
export function isShellName(name: string): boolean {
  return /^[A-Za-z_][A-Za-z0-9_]*$/.test(name);
}
