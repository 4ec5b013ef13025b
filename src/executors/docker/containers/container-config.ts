import { posix } from 'node:path';

import {
  containerLabels,
  containerSpec,
  genericResourceEnv,
  hostPorts,
  type VolumeMount,
} from '../../../agent/exec/index.js';
import {
  ContainerSpec_Isolation,
  Mount_Type,
  nsFromDuration,
  stopGraceMs,
  parseImageReference,
  PortConfig_Protocol,
  type ContainerSpec,
  type HealthConfig,
  type Mount,
  type PortConfig,
  type Task,
} from '../../../api/index.js';
import type { HealthSettings } from '../../../platform/docker-client/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { containerOptions } from './container-options.js';
import { withEarlyProbes } from './first-start.js';
import type { PortBinding } from '../../../platform/docker-client/index.js';
import { rightsConfig } from './grants.js';
import { labelledBinds, NO_LABELLED_BINDS } from './labelled-binds.js';
import { engineMount } from './mounts.js';
import { endpointsConfig, networkMode, type NetworkUse } from '../networks/networks.js';
import { previewLimits } from './preview-limits.js';
import { securityOptions } from './privileges.js';

const DEFAULT_REGISTRY = 'docker.io';

/** The engine's names for isolation modes. */
const ISOLATIONS: Readonly<Record<ContainerSpec_Isolation, string>> = {
  [ContainerSpec_Isolation.DEFAULT]: 'default',
  [ContainerSpec_Isolation.PROCESS]: 'process',
  [ContainerSpec_Isolation.HYPERV]: 'hyperv',
};

/** A host file that a container sees read-only: a secret or config. */
export interface BoundFile {
  readonly source: string;
  readonly target: string;
  /** Whether the container can read it only with its SELinux label. */
  readonly needsLabel?: boolean;
}

/** A cluster volume for a container: a directory, or a device if the plugin has published a block device. */
export interface ClusterVolume extends VolumeMount {
  readonly isDevice?: boolean;
}

/** The inputs of a container besides its task. */
export interface ContainerSurroundings {
  readonly boundFiles: readonly BoundFile[];
  /** Cluster volumes with their paths on the host. Absent: none. */
  readonly volumes?: readonly ClusterVolume[];
  /** Absent: only those that every engine has. */
  readonly networks?: readonly NetworkUse[];
  /** With addresses of the engine's machine. Absent: none. */
  readonly privatePorts?: readonly NodePort[];
  /** Whether the sources of bind mounts get the SELinux labels that the task asks for. */
  readonly relabels?: boolean;
  /** Set for a task without networks of its own. */
  readonly sharedMode?: string | undefined;
}

/** The body of the engine's create request for a task's container. */
export function createRequest(task: Task, surroundings: ContainerSurroundings): object {
  const container = containerSpec(task);
  return {
    ...configOf(task, container, surroundings),
    HostConfig: hostConfig(task, container, surroundings),
    NetworkingConfig: { EndpointsConfig: endpointsConfig(task, surroundings.networks ?? []) },
  };
}

function configOf(task: Task, container: ContainerSpec, surroundings: ContainerSurroundings): object {
  const ports = nodePorts(task, surroundings);
  const written = container.healthcheck && healthcheckOf(container.healthcheck);
  const options = containerOptions(task);
  const check = options.waitsForFirstHealth ? withEarlyProbes(written ?? {}, task) : written;
  return {
    Image: imageName(container.image),
    Labels: containerLabels(task),
    StopSignal: container.stopSignal,
    // The engine uses this when it shuts down, for example at a reboot.
    StopTimeout: stopSeconds(task),
    Tty: container.tty,
    OpenStdin: container.openStdin,
    // A one-off command's standard input closes when its client's does.
    ...(oneOffOf(task.serviceAnnotations) === undefined ? {} : { OpenStdin: true, StdinOnce: true }),
    User: container.user,
    Env: [...options.env, ...genericResourceEnv(task)],
    Hostname: container.hostname,
    WorkingDir: container.dir,
    ExposedPorts: Object.fromEntries([...options.exposedPorts(), ...ports.map(portKey)].map((key) => [key, {}])),
    ...(check && { Healthcheck: check }),
    ...invocation(container),
  };
}

/** The task's grace period as the engine takes it: in whole seconds, and -1 for no limit. */
export function stopSeconds(task: Task): number {
  const graceMs = stopGraceMs(task);
  return graceMs < 0 ? -1 : Math.ceil(graceMs / 1000);
}

/** A list under its key. Empty lists are omitted, as in containers created by the engine's own agent. */
function filled(key: string, list: readonly unknown[]): object {
  return list.length === 0 ? {} : { [key]: list };
}

/** A command replaces the image's entrypoint. Arguments alone are passed to the image's entrypoint. */
function invocation({ command, args }: ContainerSpec): object {
  return { ...(command.length > 0 ? { Entrypoint: command } : {}), ...filled('Cmd', args) };
}

function healthcheckOf(config: HealthConfig): HealthSettings {
  const { test, interval, timeout, startPeriod, startInterval, retries } = config;
  const ns = (duration: typeof interval) => (duration === undefined ? 0 : Number(nsFromDuration(duration)));
  return {
    Test: test,
    Interval: ns(interval),
    Timeout: ns(timeout),
    StartPeriod: ns(startPeriod),
    Retries: retries,
    // Older engines ignore this field.
    ...(startInterval === undefined ? {} : { StartInterval: ns(startInterval) }),
  };
}

function hostConfig(task: Task, container: ContainerSpec, surroundings: ContainerSurroundings): object {
  const { volumes = [], networks = [] } = surroundings;
  const boundFiles = visibleFiles(surroundings.boundFiles, container.mounts);
  const labelled = boundFiles.filter(canBeLabelled);
  const files = boundFiles
    .filter((file) => !canBeLabelled(file))
    .map(({ source, target }) => ({
      Type: 'bind',
      Source: source,
      Target: target,
      ReadOnly: true,
    }));
  const clusterVolumes = volumes
    .filter(({ isDevice }) => isDevice !== true)
    .map(({ mount, path }) => ({ Type: 'bind', Source: path, Target: mount.target, ReadOnly: mount.readonly }));
  const { binds, securityOptions: labelOptions } = surroundings.relabels ? labelledBinds(task) : NO_LABELLED_BINDS;
  const mounts = container.mounts.filter((mount) => isOfEngine(mount) && !binds.has(mount));
  const mode = surroundings.sharedMode ?? networkMode(task, networks);
  return {
    ...resourcesOf(task, container),
    ...filled('Mounts', [...mounts.map(engineMount), ...files, ...clusterVolumes]),
    ...filled('Binds', [...binds.values(), ...labelled.map(({ source, target }) => `${source}:${target}:ro,Z`)]),
    ...rightsConfig(task, volumes.filter(({ isDevice }) => isDevice === true).map(deviceOf)),
    ...filled('GroupAdd', container.groups),
    PortBindings: portBindings(nodePorts(task, surroundings)),
    ReadonlyRootfs: container.readOnly,
    Isolation: ISOLATIONS[container.isolation],
    Sysctls: container.sysctls,
    ...filled('CapAdd', container.capabilityAdd),
    // With forged ARP packets, a preview could attract the traffic of others on the gateway bridge.
    ...filled('CapDrop', [...container.capabilityDrop, ...(isPreviewTask(task.spec) ? ['CAP_NET_RAW'] : [])]),
    OomScoreAdj: Number(container.oomScoreAdj),
    ...filled('SecurityOpt', [...securityOptions(container.privileges), ...labelOptions]),
    ...filled('ExtraHosts', container.hosts.flatMap(extraHost)),
    ...filled('Dns', container.dnsConfig?.nameservers ?? []),
    ...filled('DnsSearch', container.dnsConfig?.search ?? []),
    ...filled('DnsOptions', container.dnsConfig?.options ?? []),
    ...(container.init === undefined ? {} : { Init: container.init }),
    ...(mode === undefined ? {} : { NetworkMode: mode }),
    ...logConfig(task),
    ...(isPreviewTask(task.spec) && previewLimits(task)),
  };
}

/** The engine refuses two mounts at one target. On stock Docker, a mount hides the secret or config at its target. */
function visibleFiles(files: readonly BoundFile[], mounts: readonly Mount[]): readonly BoundFile[] {
  const byTarget = new Map(files.map((file) => [file.target, file]));
  for (const { target } of mounts) byTarget.delete(posix.resolve('/', target));
  return [...byTarget.values()];
}

/** A one-off command has no log. Its output may be a dump of a database, and every user may read logs. */
function logConfig({ logDriver, serviceAnnotations }: Task): object {
  if (oneOffOf(serviceAnnotations) !== undefined) return { LogConfig: { Type: 'none' } };
  return logDriver === undefined ? {} : { LogConfig: { Type: logDriver.name, Config: logDriver.options } };
}

/** The engine sets SELinux labels only for entries of `Binds`, and those cannot have a colon in a path. */
function canBeLabelled({ source, target, needsLabel }: BoundFile): boolean {
  return needsLabel === true && !`${source}${target}`.includes(':');
}

/** The engine does not handle cluster volumes. They are bound from the path where their plugin published them. */
function isOfEngine({ type }: Mount): boolean {
  return type !== Mount_Type.CLUSTER;
}

/** The container needs access rights to the device, which a bind mount would not give. */
function deviceOf({ mount, path }: ClusterVolume): object {
  return { PathOnHost: path, PathInContainer: mount.target, CgroupPermissions: mount.readonly ? 'r' : 'rwm' };
}

function resourcesOf(task: Task, container: ContainerSpec): object {
  const { limits, swapBytes, memorySwappiness } = task.spec?.resources ?? {};
  const memory = Number(limits?.memoryBytes ?? 0n);
  const nanoCpus = Number(limits?.nanoCpus ?? 0n);
  const pids = Number(container.pidsLimit);
  return {
    Ulimits: container.ulimits.map(({ name, soft, hard }) => ({ Name: name, Soft: Number(soft), Hard: Number(hard) })),
    ...(pids > 0 ? { PidsLimit: pids } : {}),
    ...(memory > 0 ? { Memory: memory, ...memorySwap(memory, swapBytes) } : {}),
    ...(memorySwappiness === undefined ? {} : { MemorySwappiness: Number(memorySwappiness) }),
    ...(nanoCpus > 0 ? { NanoCpus: nanoCpus } : {}),
  };
}

/** The engine's limit covers memory and swap together; -1 means unlimited swap. */
function memorySwap(memory: number, swapBytes: bigint | undefined): object {
  if (swapBytes === undefined) return {};
  return { MemorySwap: swapBytes < 0n ? -1 : memory + Number(swapBytes) };
}

/**
 * Converts `address name alias...` of the hosts file to the engine's `name:address`. The engine's own agent drops
 * aliases too.
 */
function extraHost(entry: string): string[] {
  const [address, name] = entry.trim().split(/\s+/);
  return address === undefined || name === undefined ? [] : [`${name}:${address}`];
}

/** A port on the node. Without an address, it is published on all addresses of the node. */
export type NodePort = Pick<PortConfig, 'protocol' | 'targetPort' | 'publishedPort'> & { readonly address?: string };

function nodePorts(task: Task, { privatePorts = [] }: ContainerSurroundings): readonly NodePort[] {
  const address = containerOptions(task).hostPortAddress;
  return [...hostPorts(task).map((port) => (address === undefined ? port : { ...port, address })), ...privatePorts];
}

/** A container port may be published more than once. */
function portBindings(ports: readonly NodePort[]): Record<string, PortBinding[]> {
  const bindings: Record<string, PortBinding[]> = {};
  for (const port of ports) {
    (bindings[portKey(port)] ??= []).push({
      ...('address' in port ? { HostIp: port.address } : {}),
      HostPort: port.publishedPort === 0 ? '' : String(port.publishedPort),
    });
  }
  return bindings;
}

function portKey({ targetPort, protocol }: NodePort): string {
  return `${targetPort}/${PortConfig_Protocol[protocol].toLowerCase()}`;
}

/** The image name for the engine: in Docker's short form, with `latest` if it has neither tag nor digest. */
export function imageName(image: string): string {
  if (isImageId(image)) return image;
  try {
    const { domain, path, tag, digest } = parseImageReference(image);
    const name = domain === DEFAULT_REGISTRY ? path.replace(/^library\/(?=[^/]+$)/, '') : `${domain}/${path}`;
    if (tag === undefined && digest === undefined) return `${name}:latest`;
    return `${name}${tag === undefined ? '' : `:${tag}`}${digest === undefined ? '' : `@${digest}`}`;
  } catch {
    return image;
  }
}

/** Whether the image is given by its id, so that it cannot be pulled. */
export function isImageId(image: string): boolean {
  return /^sha256:[0-9a-f]{64}$/.test(image);
}
