import {
  API_SOCKET,
  ENGINE_SOCKET,
  engineSocketUnit,
  NEEDRESTART_EXEMPTION,
  serviceUnit,
  socketUnit,
  tasksUnit,
  UNIT_FILES,
  type SocketAccess,
  type Units,
} from './units.js';

/** The timeout for `swarmd remove-networks`, which waits for an engine that may never answer. */
const REMOVAL_TIMEOUT_MS = 120_000;

/** The socket comes first, or a request would start the service again. */
export const STOP_ENGINE = systemctl('stop', 'docker.socket', 'docker.service');
const START_ENGINE = systemctl('start', 'docker.socket', 'docker.service');
const RELOAD = systemctl('daemon-reload');

/** A change to this machine. */
export type Step =
  | { readonly kind: 'write'; readonly path: string; readonly text: string }
  | { readonly kind: 'remove'; readonly path: string }
  | {
      readonly kind: 'run';
      readonly command: readonly string[];
      /** Whether the other steps continue if the command fails. */
      readonly mayFail?: boolean;
      readonly timeoutMs?: number;
    };

/** The node to set up. */
export interface NodeSettings {
  /** Absolute path of swarmd. */
  readonly program: string;
  readonly executor: 'docker' | 'process';
  /** Additional flags for swarmd. */
  readonly flags: readonly string[];
  readonly access: SocketAccess;
}

/** The settings that the user chooses. */
export type SetupOptions = Pick<NodeSettings, 'executor' | 'flags'>;

/** The current state of the machine. */
export interface HostState {
  readonly units: Units;
  /** Whether the engine answers at its new socket. */
  readonly isMoved: boolean;
  /** Whether Docker's default socket path holds a socket. It may also be missing, or a directory. */
  readonly hasApiSocket: boolean;
  /** Active units that need Docker. */
  readonly dependents: readonly string[];
}

/**
 * Flags for swarmd in the unit. With the process executor there is no Engine API: swarmd starts a swarm, and swarmctl
 * controls it.
 */
export function serviceFlags({ executor, flags }: SetupOptions): readonly string[] {
  const engine = ['--engine-addr', `unix://${ENGINE_SOCKET}`, '--engine-api', 'fd://'];
  return ['--executor', executor, ...(executor === 'docker' ? engine : []), ...flags];
}

export function wantedUnits(wanted: NodeSettings): Units {
  const isDocker = wanted.executor === 'docker';
  const service = serviceUnit([wanted.program, ...serviceFlags(wanted)], isDocker);
  const common = { service, needrestart: NEEDRESTART_EXEMPTION };
  if (isDocker) return { ...common, socket: socketUnit(wanted.access), engineSocket: engineSocketUnit() };
  return { ...common, tasks: tasksUnit([wanted.program, 'stop-tasks', ...stateFlags(wanted.flags)]) };
}

/** The arguments that set the state directory, in any of their spellings. */
function stateFlags(flags: readonly string[]): readonly string[] {
  const takesValue = (word = ''): boolean => word === '-d' || word === '--state-dir';
  return flags.filter((word, at) => /^(-d|--state-dir(=|$))/.test(word) || takesValue(flags[at - 1]));
}

/**
 * The steps after which exactly these units run. Without units, they undo a setup. The node's state stays, and the
 * engine restarts only if its socket moves.
 *
 * The drop-in decides who owns the default socket. It is written last and removed first, so Docker answers after a
 * reboot at any step.
 */
export function stepsTo(units: Units, current: HostState, program: string): readonly Step[] {
  const files = fileSteps(units, current.units);
  const start =
    units.service === undefined ? [] : ['enable', 'restart'].map((verb) => systemctl(verb, 'swarmd.service'));
  if (units.engineSocket !== undefined) return [...files, RELOAD, ...takeSocket(current), ...start];
  if (files.length + start.length === 0) return [];
  const hasSocket = (current.units.socket ?? current.units.engineSocket) !== undefined;
  return [
    ...(hasSocket ? dependentSteps('stop', current) : []),
    ...retire(units, current, program),
    ...(hasSocket ? returnSocket() : []),
    ...fileSteps(units, { ...current.units, engineSocket: undefined }),
    RELOAD,
    ...start,
  ];
}

/** Writes and removes the files that differ. */
export function fileSteps(units: Units, current: Units): readonly Step[] {
  return (['needrestart', 'tasks', 'socket', 'service', 'engineSocket'] as const).flatMap((name): readonly Step[] => {
    const path = UNIT_FILES[name];
    const text = units[name];
    if (text === current[name]) return [];
    return [text === undefined ? { kind: 'remove', path } : { kind: 'write', path, text }];
  });
}

/**
 * Whether a step is skipped after a failure. A socket may still be in use, and the next run needs the unit files to see
 * what is left to do.
 */
export function isCleanUp(step: Step): boolean {
  return step.kind === 'run'
    ? step.command[0] === 'rm'
    : step.kind === 'remove' && step.path !== UNIT_FILES.engineSocket;
}

/** Starts or stops the units that depend on Docker. They may call `docker` for that, so it must be answering. */
export function dependentSteps(verb: 'start' | 'stop', { dependents }: HostState): readonly Step[] {
  return dependents.length === 0 ? [] : [attempt('systemctl', verb, ...dependents)];
}

/** Gives the default socket to swarmd. It opens before the engine starts the containers that mount it. */
function takeSocket(current: HostState): readonly Step[] {
  const close = systemctl('stop', 'swarmd.socket', 'swarmd.service');
  const open = systemctl('enable', '--now', 'swarmd.socket');
  if (!current.isMoved) return [...dependentSteps('stop', current), close, ...stopEngine(), open, START_ENGINE];
  return current.hasApiSocket ? [open] : [close, clear(API_SOCKET), open];
}

function returnSocket(): readonly Step[] {
  return [...stopEngine(), { kind: 'remove', path: UNIT_FILES.engineSocket }, RELOAD, START_ENGINE];
}

/** Stops the engine. `reset-failed` comes first, because Docker's unit allows only three starts a minute. */
function stopEngine(): readonly Step[] {
  const reset = attempt('systemctl', 'reset-failed', 'docker.socket', 'docker.service');
  return [reset, STOP_ENGINE, clear(API_SOCKET, ENGINE_SOCKET)];
}

/** Removes sockets, which systemd leaves behind, and empty directories, which the engine makes in their place. */
function clear(...paths: readonly string[]): Step {
  return { kind: 'run', command: ['rm', '-df', ...paths] };
}

/** Stops and disables the units that are no longer wanted, with their networks and processes. */
function retire(units: Units, current: HostState, program: string): readonly Step[] {
  const names = (['socket', 'service'] as const)
    .filter((name) => units[name] === undefined && current.units[name] !== undefined)
    .map((name) => `swarmd.${name}`);
  if (names.length === 0) return [];
  const networks = attempt(program, 'remove-networks', '--engine-addr', `unix://${ENGINE_SOCKET}`);
  return [
    systemctl('stop', ...names),
    ...(current.isMoved ? [{ ...networks, timeoutMs: REMOVAL_TIMEOUT_MS }] : []),
    ...(units.tasks === undefined && current.units.tasks !== undefined
      ? [attempt('systemctl', 'stop', 'swarmd-tasks.service')]
      : []),
    // A stop leaves the tasks running. systemd finds them only until the service is disabled.
    ...(names.includes('swarmd.service') ? [attempt('systemctl', 'kill', 'swarmd.service')] : []),
    systemctl('disable', ...names),
  ];
}

/** A step as a line of a shell script. */
export function shellText(step: Step): string {
  switch (step.kind) {
    case 'write': {
      const directory = step.path.slice(0, step.path.lastIndexOf('/'));
      return `mkdir -p ${directory}\ncat >${step.path} <<'END'\n${step.text}END`;
    }
    case 'remove':
      return `rm -f ${step.path}`;
    case 'run':
      return `${step.command.join(' ')}${step.mayFail === true ? ' || true' : ''}`;
  }
}

/** A step in one line. */
export function stepText(step: Step): string {
  return step.kind === 'write' ? `write ${step.path}` : shellText(step);
}

function attempt(...command: readonly string[]): Extract<Step, { kind: 'run' }> {
  return { kind: 'run', command, mayFail: true };
}

function systemctl(...args: readonly string[]): Step {
  return { kind: 'run', command: ['systemctl', ...args] };
}
