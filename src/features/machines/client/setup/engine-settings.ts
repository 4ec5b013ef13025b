import { basename, posix } from 'node:path';

import { MTU_OPTION, SERVICE_DEFAULTS } from '../../../../api/index.js';
import { errorText, SECOND_MS } from '../../../../base/index.js';
import { parseProperties, wordsOf, type Properties } from './systemd.js';
import { API_SOCKET, ENGINE_SOCKET, UNIT_FILES } from './units.js';

const CONFIG_FILE = '/etc/docker/daemon.json';
const MOVE = `so that the engine can move from ${API_SOCKET} to ${ENGINE_SOCKET}`;

type Read = (path: string) => string | undefined;

/** The command with which systemd will next start the engine. */
export interface EngineStart {
  readonly program: string;
  readonly configFile: string;
  /** The values of -H. */
  readonly hosts: readonly string[];
  /** The values of --default-network-opt. */
  readonly networkOptions: readonly string[];
  /** The value of --default-stop-timeout. */
  readonly stopSeconds: string | undefined;
  /** The files that the command line comes from. */
  readonly sources: readonly string[];
}

export function engineStart(service: Properties, read: Read): EngineStart {
  const files = service('EnvironmentFiles').map((line) => line.replace(/ \(ignore_errors=\w+\)$/, ''));
  const assigned = parseProperties(service('Environment').flatMap(wordsOf).join('\n'));
  const inFiles = parseProperties(files.map((path) => joinLines(read(path) ?? '')).join('\n'));
  const valueOf = (name: string): string =>
    [...assigned(name), ...inFiles(name).map((value) => wordsOf(value).join(' '))].at(-1) ?? '';
  const [line = ''] = commandsOf(service, 'ExecStart');
  const words = wordsOf(line.replaceAll(/\$+\{?(\w+)\}?/g, (_all, name: string) => valueOf(name)));
  return {
    program: words[0] ?? '',
    configFile: flagValues(words, /^--config-file(?:=(.*))?$/).at(-1) ?? CONFIG_FILE,
    hosts: flagValues(words, /^(?:-H=?|--host=|--host$)(.+)?$/),
    networkOptions: flagValues(words, /^--default-network-opt(?:=(.*))?$/),
    stopSeconds: flagValues(words, /^--default-stop-timeout(?:=(.*))?$/).at(-1),
    sources: [...unitFilesOf(service), ...files.filter((path) => read(path) !== undefined)],
  };
}

/** Why the engine would not answer at its new socket, or would take the swarm's. Undefined if there is no problem. */
export function engineObstacle(service: Properties, read: Read): string | undefined {
  if (service('LoadState')[0] === 'masked') return 'docker.service is masked: run "systemctl unmask docker.service"';
  if (service('ExecStart').length === 0) {
    if (read('/snap/docker/current/meta/snap.yaml') !== undefined) {
      return 'Docker is a snap here, whose socket cannot move: replace it by the package docker.io or docker-ce; "snap remove docker" also removes its containers and volumes';
    }
    return 'there is no Docker Engine (docker.service): install it, or add --executor process, which runs tasks without one';
  }
  if (commandsOf(service, 'ExecStartPost').some((line) => /(^|bin\/|(-c|[;&|]) )docker (?!-H|--host)/.test(line))) {
    return 'an ExecStartPost of docker.service calls docker, and would wait for swarmd, which starts later: move it to a unit of its own';
  }
  const start = engineStart(service, read);
  try {
    return hostsObstacle(start, configuredHosts(read(start.configFile)));
  } catch (error) {
    return `the engine would not start again with ${start.configFile} (${errorText(error)}): correct that file`;
  }
}

/**
 * Warns if the engine has a default MTU for overlay networks. swarmd cannot apply it: the engine's API does not show
 * it.
 */
export function mtuWarning({ configFile, networkOptions }: EngineStart, read: Read): string | undefined {
  type Config = { readonly 'default-network-opts'?: { readonly overlay?: Readonly<Record<string, string>> } } | null;
  const configured = (JSON.parse(read(configFile)?.trim() || '{}') as Config)?.['default-network-opts'];
  const flagged = networkOptions.findLast((option) => option.startsWith(`overlay=${MTU_OPTION}=`));
  const mtu = flagged?.split('=')[2] ?? configured?.overlay?.[MTU_OPTION];
  if (mtu === undefined) return undefined;
  return (
    `swarmd ignores the engine's default MTU for overlay networks, and follows the MTU of the node's interface: ` +
    `if that is above ${mtu}, lower it, or create the networks with --opt ${MTU_OPTION}=${mtu}`
  );
}

/**
 * Warns if the engine gives containers longer to stop than a swarm gives tasks. The engine's API does not show that
 * setting, so the plan of a takeover cannot name the difference.
 */
export function stopTimeoutWarning({ configFile, stopSeconds }: EngineStart, read: Read): string | undefined {
  const config = JSON.parse(read(configFile)?.trim() || '{}') as { readonly 'default-stop-timeout'?: number } | null;
  const seconds = Number(stopSeconds ?? config?.['default-stop-timeout'] ?? 0);
  const tasksSeconds = SERVICE_DEFAULTS.stopGracePeriodMs / SECOND_MS;
  if (!(seconds > tasksSeconds)) return undefined;
  return (
    `tasks get ${tasksSeconds}s to stop, whatever the engine's default-stop-timeout is: ` +
    `write stop_grace_period: ${seconds}s for the services that need it, also before an adoption`
  );
}

/** Why our drop-in would not move the socket, or would close another one. Drop-ins apply in the order of their names. */
export function socketObstacle(socket: Properties, read: Read): string | undefined {
  if (socket('LoadState')[0] !== 'loaded') return `docker.socket is missing or masked: install or unmask it, ${MOVE}`;
  const ours = basename(UNIT_FILES.engineSocket);
  const isSetUp = read(UNIT_FILES.engineSocket) !== undefined;
  for (const path of unitFilesOf(socket).filter((one) => basename(one) !== ours)) {
    const addresses = parseProperties(read(path) ?? '')('ListenStream');
    const other = addresses.find((address) => address !== '' && !isOurSocket(address));
    if (path.endsWith('.conf') && basename(path) > ours) {
      const clash = addresses.find((address) => address === '' || isOurSocket(address));
      if (clash !== undefined) return `${path} has the line "ListenStream=${clash}": remove it, ${MOVE}`;
    } else if (other !== undefined && !isSetUp) {
      const later = UNIT_FILES.engineSocket.replace(ours, 'with-swarmd.conf');
      return `the engine would no longer listen at ${other}: move that ListenStream from ${path} to ${later}`;
    }
  }
  return undefined;
}

/** Whether this is the swarm's socket or the engine's, in any spelling. */
export function isOurSocket(path: string): boolean {
  return [API_SOCKET, ENGINE_SOCKET].includes(posix.normalize(path).replace(/^(\/var\/run|%t)\//, '/run/'));
}

function hostsObstacle({ hosts, sources, configFile }: EngineStart, configured: readonly string[]): string | undefined {
  const commandLine = `the command line of docker.service (from ${sources.join(', ')})`;
  const setting = `"hosts" in ${configFile}`;
  if (hosts.length > 0 && configured.length > 0) {
    return `the engine would not start again with both ${setting} and -H in ${commandLine}: keep one, with fd:// in it`;
  }
  const [all, where, wanted] =
    configured.length > 0 ? [configured, setting, 'fd://'] : [hosts, commandLine, '-H fd://'];
  const hasInherited = all.some((host) => host.startsWith('fd://'));
  // `unix://` without a path means the default socket.
  const taken = all.find((host) => isOurSocket(host.replace(/^unix:\/\//, '') || API_SOCKET));
  if (taken !== undefined) {
    return `${where} names ${taken}: ${hasInherited ? 'remove that' : 'write fd:// in its place'}, ${MOVE}`;
  }
  return hasInherited ? undefined : `${where} has no "${wanted}": put that there, ${MOVE}`;
}

function configuredHosts(text = ''): readonly string[] {
  const hosts = (JSON.parse(text.trim() || '{}') as { readonly hosts?: unknown } | null)?.hosts ?? [];
  if (Array.isArray(hosts)) return hosts.map(String);
  throw new Error('"hosts" must be a list');
}

function commandsOf(service: Properties, name: string): readonly string[] {
  return service(name).flatMap((value) => /argv\[\]=(.*?) ; ignore_errors=/.exec(value)?.[1] ?? []);
}

function unitFilesOf(unit: Properties): readonly string[] {
  return [...unit('FragmentPath'), ...unit('DropInPaths').flatMap(wordsOf)];
}

/** @param flag captures the value if it is in the same word. */
function flagValues(words: readonly string[], flag: RegExp): readonly string[] {
  return words.flatMap((word, at) => (flag.test(word) ? (flag.exec(word)?.[1] ?? words[at + 1] ?? []) : []));
}

/** In an environment file, a value continues after a backslash and within quotes. */
function joinLines(text: string): string {
  return text.replaceAll('\\\n', '').replaceAll(/^\w+=("[^"]*"|'[^']*')/gm, (line) => line.replaceAll('\n', ' '));
}
