import { containerOfSpec, RestartPolicy_RestartCondition, type ServiceSpec } from '../../../../api/index.js';
import { readJson } from '../../../../base/index.js';
import { UNLESS_COMPLETED } from '../../../../specs/completion.js';
import { RESTART_LABEL } from '../../../../specs/labels.js';
import { rightsOf } from '../../../devices/model/index.js';
import { digestOfValue } from '../digests.js';
import type { Comparison, ContainerSettings, Settings } from './engine-settings.js';
import { mountDifferences, sharedMemoryOf } from './mount-differences.js';
import { networkDifferences } from './network-differences.js';
import { settingDifferences, withoutKeys, type ComparisonRules } from './setting-differences.js';

/** The keys of `Config` and `HostConfig` whose differences do not affect an application, and so are not reported. */
const HARMLESS = [
  // These keys only describe how the client that has created the container was attached to it.
  ['AttachStdin', 'AttachStdout', 'AttachStderr', 'StdinOnce', 'ConsoleSize'],
  // These keys have an effect only on Windows.
  ['ArgsEscaped', 'Isolation'],
  // Exposing a port does not publish it. Where a proxy reads the exposed ports, the swarm sets them itself.
  ['ExposedPorts'],
].flat();

const COMPARED_ELSEWHERE = [
  // The client compares these keys, because it knows the stack's images, variables and ports.
  ['Image', 'Env', 'PortBindings'],
  // These keys are compared by the functions below, and by `mountDifferences` and `networkDifferences`.
  ['Labels', 'RestartPolicy'],
  ['Binds', 'Mounts', 'Tmpfs', 'Volumes'],
  ['NetworkMode', 'Links'],
].flat();

const RULES: ComparisonRules = {
  ignored: [...HARMLESS, ...COMPARED_ELSEWHERE],
  shown: {
    CapAdd: 'cap_add',
    CapDrop: 'cap_drop',
    CgroupnsMode: 'cgroup',
    CgroupParent: 'cgroup_parent',
    CpusetCpus: 'cpuset',
    DeviceRequests: 'gpus',
    Devices: 'devices',
    Dns: 'dns',
    DnsOptions: 'dns_opt',
    DnsSearch: 'dns_search',
    Domainname: 'domainname',
    ExtraHosts: 'extra_hosts',
    GroupAdd: 'group_add',
    Hostname: 'hostname',
    Init: 'init',
    IpcMode: 'ipc',
    LogDriver: 'logging.driver',
    MacAddress: 'mac_address',
    Memory: 'mem_limit',
    MemoryReservation: 'mem_reservation',
    MemorySwap: 'memswap_limit',
    NanoCpus: 'cpus',
    OomScoreAdj: 'oom_score_adj',
    OpenStdin: 'stdin_open',
    PidMode: 'pid',
    PidsLimit: 'pids_limit',
    Privileged: 'privileged',
    ReadonlyRootfs: 'read_only',
    Runtime: 'runtime',
    SecurityOpt: 'security_opt',
    ShmSize: 'shm_size',
    StopSignal: 'stop_signal',
    StopTimeout: 'stop_grace_period',
    Sysctls: 'sysctls',
    Tty: 'tty',
    Ulimits: 'ulimits',
    User: 'user',
    UsernsMode: 'userns_mode',
    UTSMode: 'uts',
    WorkingDir: 'working_dir',
  },
  hidden: {
    Annotations: 'annotations',
    Cmd: 'command',
    Entrypoint: 'entrypoint',
    Healthcheck: 'healthcheck',
    LogConfig: 'logging.options',
    VolumesFrom: 'volumes_from',
  },
};

/** Labels that Compose, Docker Desktop and the swarm keep for themselves. */
const OWN_LABEL = /^(com\.docker\.(compose|stack|swarm)\.|com\.swarmkit\.|desktop\.docker\.io\/)/;

/** The stack sets this label to its own name for the network, so a different value is expected. */
const TRAEFIK_NETWORK_LABEL = 'traefik.docker.network';

/** The security options that every container has, whether or not they are written out. */
const DEFAULT_SECURITY_OPTIONS = ['seccomp=builtin', 'apparmor=docker-default', 'no-new-privileges=false'];

/** The default of Docker Engine for `stop_grace_period`. */
const DEFAULT_STOP_SECONDS = 10;

/**
 * Lists how a task's container would differ from the Compose container that it replaces. The image, the variables and
 * the ports are left out, because the client compares them.
 */
export function containerDifferences(comparison: Comparison): readonly string[] {
  return [
    ...settingDifferences(runningSettings(comparison), taskSettings(comparison), RULES),
    ...restartDifferences(comparison),
    ...labelDifferences(comparison),
    ...mountDifferences(comparison),
    ...networkDifferences(comparison),
  ];
}

function runningSettings({ running, task }: Comparison): Settings {
  const { Hostname = '' } = running.Config;
  const { NetworkMode = '', UTSMode } = running.HostConfig;
  const sharesHostname = NetworkMode === 'host' || NetworkMode.startsWith('container:') || UTSMode === 'host';
  const isEnginesChoice = Hostname === running.Id.slice(0, 12) || (sharesHostname && !task.Config.Hostname);
  return { ...normalized(running), Hostname: isEnginesChoice ? '' : Hostname };
}

/**
 * The options of the task's container, including those that the swarm provides in another way, such as `shm_size` by a
 * tmpfs mount.
 */
function taskSettings(comparison: Comparison): Settings {
  const { task, spec } = comparison;
  const { Hostname = '' } = task.Config;
  const { gpus } = rightsOf(spec.task);
  return {
    ...normalized(task),
    Hostname: Hostname.endsWith('.task-{{.Task.Slot}}') ? '' : Hostname,
    MemoryReservation: sizeText(Number(spec.task?.resources?.reservations?.memoryBytes ?? 0n)),
    ShmSize: sizeText(sharedMemoryOf(comparison) ?? task.HostConfig['ShmSize']),
    DeviceRequests: gpus === 0 ? [] : [String(gpus)],
  };
}

/**
 * Brings a container's options into one spelling that a plan can show. Clients write the same option in several ways.
 */
function normalized({ Config, HostConfig }: ContainerSettings): Settings {
  const given: Settings = { ...Config, ...HostConfig };
  const texts = (key: string, textOf: (entry: never) => string): readonly string[] =>
    [...new Set(((given[key] ?? []) as readonly never[]).map(textOf))].filter(Boolean).sort();
  const { Memory, MemorySwap } = HostConfig;
  return {
    ...given,
    CapAdd: texts('CapAdd', capabilityText),
    CapDrop: texts('CapDrop', capabilityText),
    DeviceRequests: texts('DeviceRequests', gpuText),
    Devices: texts('Devices', deviceText),
    ExtraHosts: texts('ExtraHosts', (entry: string) => entry.replace('=', ':').replaceAll(/[[\]]/g, '')),
    GroupAdd: texts('GroupAdd', String),
    SecurityOpt: texts('SecurityOpt', securityText),
    Ulimits: texts('Ulimits', ({ Name, Soft, Hard }: Record<string, string>) => `${Name}=${Soft}:${Hard}`),
    LogDriver: HostConfig.LogConfig?.Type,
    LogConfig: HostConfig.LogConfig?.Config,
    Memory: sizeText(Memory),
    MemoryReservation: sizeText(HostConfig['MemoryReservation']),
    // By default the engine sets `MemorySwap` to twice the memory limit, so that value counts as unset.
    MemorySwap: MemorySwap === 2 * Number(Memory) ? '' : sizeText(MemorySwap),
    ShmSize: sizeText(HostConfig['ShmSize']),
    // The value is rounded, because Compose computes it with single precision.
    NanoCpus: Math.round(Number(HostConfig['NanoCpus'] ?? 0) / 1e6) / 1e3,
    StopTimeout: `${Number(Config['StopTimeout'] ?? DEFAULT_STOP_SECONDS)}s`,
    // Each version of the engine has its own lists of these paths, and users can only turn them off. So only their
    // presence is compared.
    MaskedPaths: texts('MaskedPaths', String).length > 0,
    ReadonlyPaths: texts('ReadonlyPaths', String).length > 0,
  };
}

function sizeText(bytes: unknown): string {
  if (typeof bytes !== 'number' || bytes === 0) return '';
  return bytes % 2 ** 20 === 0 ? `${bytes / 2 ** 20}M` : String(bytes);
}

function capabilityText(name: string): string {
  return name.toUpperCase().replace(/^CAP_/, '');
}

function gpuText({ Count, DeviceIDs }: { readonly Count?: number; readonly DeviceIDs?: string[] | null }): string {
  return Count === -1 ? 'all' : DeviceIDs?.join('+') || String(Count);
}

function deviceText({ PathOnHost, PathInContainer, CgroupPermissions }: Record<string, string>): string {
  return `${PathOnHost}:${PathInContainer || PathOnHost}:${CgroupPermissions || 'rwm'}`;
}

/** A security option in one spelling. It is empty for a default option, and a seccomp profile appears as its digest. */
function securityText(written: string): string {
  const [, name = '', value = 'true'] = /^([^:=]*)(?:[:=](.*))?$/s.exec(written) ?? [];
  const isProfile = name === 'seccomp' && value.trimStart().startsWith('{');
  if (isProfile) return `seccomp=profile-${digestOfValue(JSON.stringify(readJson(value) ?? value)).slice(0, 8)}`;
  const option = `${name}=${value}`;
  return DEFAULT_SECURITY_OPTIONS.includes(option) ? '' : option;
}

function restartDifferences({ running, spec }: Comparison): readonly string[] {
  const { Name, MaximumRetryCount = 0 } = running.HostConfig.RestartPolicy ?? {};
  const before = Name === 'unless-stopped' ? 'always' : policyText(Name || 'no', MaximumRetryCount);
  const after = restartPolicyOf(spec);
  const isJob = spec.mode.case === 'replicatedJob' || spec.mode.case === 'globalJob';
  // Two differences are expected, and are not reported. A swarm restarts a failed task even if the Compose file sets no
  // restart policy, and it limits the attempts of every job.
  const isHarmless =
    (before === 'no' && after === 'unset') || (isJob && before === 'on-failure' && after.startsWith(before));
  return before === after || isHarmless ? [] : [`restart: ${before} -> ${after}`];
}

/** The service's restart policy, in the words of Compose's key `restart`. */
function restartPolicyOf({ annotations, task }: ServiceSpec): string {
  const { NONE, ON_FAILURE } = RestartPolicy_RestartCondition;
  if (task?.restart?.condition === NONE) return 'no';
  if (task?.restart?.condition === ON_FAILURE) return policyText('on-failure', Number(task.restart.maxAttempts));
  return annotations?.labels[RESTART_LABEL] === UNLESS_COMPLETED ? 'unset' : 'always';
}

function policyText(name: string, attempts: number): string {
  return name === 'on-failure' && attempts > 0 ? `${name}:${attempts}` : name;
}

/** Names the labels that differ. Their values are not shown, because labels for proxies may hold passwords. */
function labelDifferences({ running, task, spec }: Comparison): readonly string[] {
  const setsNetwork = containerOfSpec(spec.task)?.labels[TRAEFIK_NETWORK_LABEL] !== undefined;
  const isHarmless = (name: string): boolean => OWN_LABEL.test(name) || (setsNetwork && name === TRAEFIK_NETWORK_LABEL);
  const before = withoutKeys(running.Config.Labels, isHarmless);
  const after = withoutKeys(task.Config.Labels, isHarmless);
  const changeOf = (name: string): string => {
    if (!Object.hasOwn(before, name)) return 'added';
    return Object.hasOwn(after, name) ? 'changed' : 'removed';
  };
  const differing = Object.keys({ ...before, ...after }).filter((name) => before[name] !== after[name]);
  return [...Map.groupBy(differing.sort(), changeOf)].map(([change, names]) => `${change} labels: ${names.join(', ')}`);
}
