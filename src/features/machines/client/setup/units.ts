/**
 * Default socket of the Docker API. The swarm's API takes it over, because programs and published stack files expect it
 * here.
 */
export const API_SOCKET = '/run/docker.sock';

/** New socket of the Docker engine. */
export const ENGINE_SOCKET = '/run/engine.sock';

const UNITS = '/etc/systemd/system';

/** Files that `swarmd setup` writes. */
export const UNIT_FILES = {
  engineSocket: `${UNITS}/docker.socket.d/swarmd.conf`,
  socket: `${UNITS}/swarmd.socket`,
  service: `${UNITS}/swarmd.service`,
  tasks: `${UNITS}/swarmd-tasks.service`,
  needrestart: '/etc/needrestart/conf.d/swarmd.conf',
} as const;

/** The texts of those files, where they exist. */
export type Units = { readonly [Name in keyof typeof UNIT_FILES]?: string | undefined };

/** Owner, group and mode of a socket. An empty name means root. */
export interface SocketAccess {
  readonly user: string;
  readonly group: string;
  readonly mode: string;
}

/** Drop-in that moves the engine's socket. */
export function engineSocketUnit(): string {
  return `# Written by "swarmd setup". The swarm's API is at ${API_SOCKET}, the engine below it here.
[Unit]
# The engine starts containers that mount the swarm's socket. If it is missing, the engine makes a directory there.
Wants=swarmd.socket
After=swarmd.socket

[Socket]
ListenStream=
ListenStream=${ENGINE_SOCKET}
`;
}

/** systemd owns the socket, so it stays the same file when swarmd restarts. Containers that mount it keep working. */
export function socketUnit({ user, group, mode }: SocketAccess): string {
  return `# Written by "swarmd setup"; "swarmd setup --undo" removes it.
[Unit]
Description=Docker API of a swarm node

[Socket]
ListenStream=${API_SOCKET}
SocketMode=${mode}
SocketUser=${user || 'root'}
SocketGroup=${group || 'root'}

[Install]
WantedBy=sockets.target
`;
}

/** Lines of the service's unit. */
const CPU_WEIGHT = `# A container has a weight of 100. Many busy ones must not make the swarm think that this node is down.
CPUWeight=1000
`;

const SUBGROUP = `# It leaves the unit's own group free for the groups of tasks with limits. systemd before 254 ignores it.
DelegateSubgroup=swarmd
`;

/**
 * @param command program and arguments.
 * @param isDocker whether the Docker engine runs the tasks, and systemd owns the socket.
 */
export function serviceUnit(command: readonly string[], isDocker: boolean): string {
  const others = isDocker ? ' docker.service swarmd.socket' : '';
  return `# Written by "swarmd setup"; "swarmd setup --undo" removes it.
[Unit]
Description=Node of a swarm
Documentation=man:swarmd(8)
${isDocker ? 'Requires=swarmd.socket\n' : ''}Wants=network-online.target${isDocker ? ' docker.service' : ' swarmd-tasks.service'}
After=network-online.target${others}
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStart=${commandLine(command)}
Restart=always
RestartSec=2
# The network process and the tasks of the process executor outlive swarmd.
KillMode=process
Delegate=yes
# As for Docker: when memory runs out, the kernel kills tasks first.
OOMScoreAdjust=-500
${isDocker ? CPU_WEIGHT : SUBGROUP}LimitNOFILE=1048576
TasksMax=infinity

[Install]
WantedBy=multi-user.target
`;
}

/** Stops the tasks of the process executor at a shutdown: after swarmd, which would replace them, and before the mounts. */
export function tasksUnit(stop: readonly string[]): string {
  return `# Written by "swarmd setup"; "swarmd setup --undo" removes it.
[Unit]
Description=Tasks of a swarm node
Documentation=man:swarmd(8)
After=network-online.target remote-fs.target
Before=swarmd.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStop=${commandLine(stop)}
TimeoutStopSec=15min
`;
}

/** Ubuntu's needrestart restarts every service that uses an updated library, also at night. It exempts Docker itself. */
export const NEEDRESTART_EXEMPTION = `# Written by "swarmd setup". Restarts of all managers at once would stop the swarm, and with autolock lock it.
$nrconf{override_rc}{qr(^swarmd\\.service$)} = 0;
`;

export function commandLine(command: readonly string[]): string {
  return command.map(unitWord).join(' ');
}

/** Quotes a word for a command line in a unit, so that systemd expands no specifiers or variables in it. */
function unitWord(word: string): string {
  const plain = word.replaceAll('%', '%%').replaceAll('$', '$$$$');
  if (/^[\w/.:@%+=,$-]+$/.test(plain)) return plain;
  return `"${plain.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')}"`;
}
