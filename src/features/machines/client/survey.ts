import { X509Certificate } from 'node:crypto';

import { NAMESPACE_LABEL } from '../../../api/index.js';
import { readJson } from '../../../base/index.js';
import { MEMBER_OF_LABEL, PREVIEW_LABEL } from '../../../specs/labels.js';
import type { Build, DockerFacts, Facts, MemberSummary, NodeSummary } from './machine.js';
import { GOSSIP_PORT } from './ports.js';
import { API_SOCKET, UNIT_FILES } from './setup/units.js';

export const INSTALLED = '/opt/swarmkit-ts';
/**
 * Where a package is unpacked before it is installed. Only root may write there, and unlike /tmp it is never `noexec`.
 */
export const STAGED = '/opt/.swarmkit-ts-upload';
export const ENGINE_CONFIG = '/etc/docker/daemon.json';
export const STATE_DIRECTORY = '/var/lib/swarmd';

/** How `swarmd setup` begins the line with the reason. */
export const NO_NETWORKS = '# warning: this machine can have no overlay networks: ';

export const DOCKER_WITHOUT_TIMEOUT = `docker --host unix://${API_SOCKET}`;
/**
 * The `docker` command with a timeout, because it hangs while swarmd is down and systemd holds its socket. Without a
 * leader, an answer takes 20 s.
 */
export const DOCKER = `timeout 30 ${DOCKER_WITHOUT_TIMEOUT}`;

/** Prints one line for each fact: its name, and its text in base64. It changes nothing. */
export const SURVEY_SCRIPT = `
tell() { printf 'fact %s ' "$1"; shift; { "$@" 2>/dev/null || true; } | base64 | tr -d '\\n'; echo; }
pid() { systemctl show --property MainPID --value "$1" 2>/dev/null || echo 0; }
missing() { for name; do command -v "$name" >/dev/null || echo "$name"; done; }
listener() { ss -lntp "sport = :$1" 2>/dev/null | sed -n 's/.*pid=\\([0-9]*\\).*/\\1/p' | grep -m 1 . || echo 0; }
tell hostname uname -n
tell processor uname -m
tell missing missing docker ip nft iptables nsenter dpkg
tell paths ls -d /run/systemd/system ${UNIT_FILES.socket} ${STAGED}
tell addresses ip -oneline address show up scope global
tell info ${DOCKER} info --format '{{json .}}'
tell version timeout 10 docker --host unix://${API_SOCKET} version --format '{{json .Server}}'
tell config cat ${ENGINE_CONFIG}
tell engine cat "/proc/$(pid docker)/cmdline"
tell build cat ${INSTALLED}/build.json
tell dpkg dpkg-query --show --showformat '\${db:Status-Status}' swarmkit-ts
tell unit cat ${UNIT_FILES.service}
tell running readlink "/proc/$(pid swarmd)/exe"
tell gossip cat "/proc/$(listener ${GOSSIP_PORT})/cmdline"
tell certificate cat ${STATE_DIRECTORY}/swarm/certificates/swarm-node.crt
tell now date +%s
`;

const OWN_DEVICES = /^(docker|br-|veth|swarm|ov-|virbr)/;

export function parseSurvey(output: string): Facts {
  const told = new Map([...output.matchAll(/^fact (\w+) (.*)$/gm)].map(([, name, text = '']) => [name, text]));
  const text = (name: string): string =>
    Buffer.from(told.get(name) ?? '', 'base64')
      .toString()
      .trim();
  const lines = (name: string): readonly string[] => text(name).split('\n').filter(Boolean);
  const isInDpkg = !['', 'not-installed', 'config-files'].includes(text('dpkg'));
  return {
    hostname: text('hostname'),
    processor: text('processor'),
    nowMs: Number(text('now')) * 1_000,
    hasSystemd: lines('paths').includes('/run/systemd/system'),
    hasDpkg: !lines('missing').includes('dpkg'),
    missingPrograms: lines('missing').filter((name) => name !== 'dpkg'),
    addresses: [...text('addresses').matchAll(/^\d+: (\S+)\s+inet6? ([\da-f.:]+)/gm)]
      .map(([, device = '', address = '']) => ({ device, address }))
      .filter(({ device }) => !OWN_DEVICES.test(device)),
    docker: dockerFacts(text('info'), text('version')),
    engineConfig: text('config'),
    engineCommand: text('engine').replaceAll('\0', ' '),
    installed: isInDpkg && text('dpkg') !== 'installed' ? undefined : parseBuild(text('build')),
    isInDpkg,
    unitProgram: /^ExecStart=(\S+)/m.exec(text('unit'))?.[1],
    hasSocketUnit: lines('paths').includes(UNIT_FILES.socket),
    // Each installation replaces the Node.js binary, and the kernel then shows the running one as deleted.
    runsInstalled: text('running').startsWith(`${INSTALLED}/`) && !text('running').endsWith(' (deleted)'),
    ...savedNode(text('certificate')),
    hasStaged: lines('paths').includes(STAGED),
    hasNetworkProcess: text('gossip').split('\0')[0] === `swarmd-network ${STATE_DIRECTORY}`,
  };
}

interface InspectedNode {
  readonly ID: string;
  readonly Description?: { readonly Hostname?: string };
  readonly Status?: { readonly State?: string };
  readonly ManagerStatus?: { readonly Leader?: boolean; readonly Reachability?: string } | null;
}

/** Reads the output of `docker node inspect`. */
export function parseNodes(output: string): readonly NodeSummary[] | undefined {
  const nodes = jsonOf(output) as readonly InspectedNode[] | undefined;
  return nodes?.map(({ ID, Description, Status, ManagerStatus: managerStatus }) => ({
    id: ID,
    name: Description?.Hostname ?? ID,
    isReady: Status?.State === 'ready',
    manager: managerStatus
      ? { isReachable: managerStatus.Reachability === 'reachable', isLeader: managerStatus.Leader === true }
      : undefined,
  }));
}

interface InspectedService {
  readonly ID: string;
  readonly Spec: {
    readonly Name: string;
    readonly Labels: Readonly<Record<string, string>>;
    readonly TaskTemplate?: { readonly ContainerSpec?: { readonly Labels?: Readonly<Record<string, string>> } };
    readonly Mode: { readonly Replicated?: { readonly Replicas?: number } };
  };
}

interface InspectedTask {
  readonly ServiceID: string;
  readonly NodeID?: string;
  readonly DesiredState: string;
  readonly Status: { readonly State: string };
}

/** Prints a JSON array of two others: the services of replicated groups, and their tasks. */
export const MEMBERS_SCRIPT = `
ids=$(${DOCKER} service ls --quiet --filter label=${MEMBER_OF_LABEL})
if [ -z "$ids" ]; then echo '[[], []]'; exit; fi
tasks=$(${DOCKER} service ps --quiet --no-trunc --filter desired-state=running $ids)
echo '['; ${DOCKER} service inspect $ids; echo ','
if [ -z "$tasks" ]; then echo '[]'; else ${DOCKER} inspect --type task $tasks; fi
echo ']'`;

export function parseMembers(output: string): readonly MemberSummary[] | undefined {
  const objects = jsonOf(output) as [readonly InspectedService[], readonly InspectedTask[]] | undefined;
  if (objects === undefined) return undefined;
  const [services, tasks] = objects;
  const running = tasks.filter(({ DesiredState, Status }) => DesiredState === 'running' && Status.State === 'running');
  return services.flatMap(({ ID, Spec: { Name, Labels, TaskTemplate, Mode } }) => {
    // A preview has no members: see `memberOf`.
    if (TaskTemplate?.ContainerSpec?.Labels?.[PREVIEW_LABEL] !== undefined) return [];
    const group = `${Labels[NAMESPACE_LABEL] ?? ''}/${Labels[MEMBER_OF_LABEL]}`;
    const own = running.filter(({ ServiceID }) => ServiceID === ID);
    // A service that is scaled to 0 is a member that is stopped.
    const length = Mode.Replicated === undefined ? 0 : Math.max(1, Mode.Replicated.Replicas ?? 0);
    return Array.from({ length }, (_, at) => ({ group, name: Name, nodeId: own[at]?.NodeID }));
  });
}

export function parseBuild(text: string): Build | undefined {
  return jsonOf(text) as Build | undefined;
}

/** Undefined if the text is no JSON. */
export function jsonOf(text: string): unknown {
  return readJson(text) ?? undefined;
}

interface Info {
  readonly ServerVersion?: string;
  readonly LoggingDriver?: string;
  readonly Swarm?: { readonly LocalNodeState?: string; readonly NodeID?: string; readonly ControlAvailable?: boolean };
}

function dockerFacts(infoText: string, versionText: string): DockerFacts | undefined {
  type Version = { readonly Components?: readonly { readonly Name: string; readonly Version: string }[] };
  const info = jsonOf(infoText) as Info | undefined;
  const version = jsonOf(versionText) as Version | undefined;
  if (!info?.ServerVersion || version === undefined) return undefined;
  return {
    version: info.ServerVersion,
    logDriver: info.LoggingDriver ?? '',
    swarmdVersion: version.Components?.find(({ Name }) => Name === 'swarmkit-ts')?.Version,
    state: info.Swarm?.LocalNodeState ?? 'inactive',
    nodeId: info.Swarm?.NodeID ?? '',
    isManager: info.Swarm?.ControlAvailable === true,
  };
}

function savedNode(certificate: string): Pick<Facts, 'savedNodeId' | 'isSavedManager'> {
  try {
    const { subject } = new X509Certificate(certificate);
    return { savedNodeId: /^CN=(.*)$/m.exec(subject)?.[1], isSavedManager: /^OU=swarm-manager$/m.test(subject) };
  } catch {
    return { savedNodeId: certificate === '' ? undefined : 'unreadable', isSavedManager: false };
  }
}
