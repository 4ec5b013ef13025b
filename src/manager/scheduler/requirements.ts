import {
  discreteResource,
  isIngressNetwork,
  Mount_Type,
  parseConstraints,
  PortConfig_PublishMode,
  resourceKind,
  type Constraint,
  type ExternalRecord,
  type GenericResource,
  type Mount,
  type Platform,
  type PortConfig,
  type Task,
  type TaskSpec,
} from '../../api/index.js';
import { cachedIfFrozen } from '../../base/index.js';
import { suitsFullDisk } from '../../features/backups/model/disk-use.js';
import type { DataPlace } from '../../features/data/model/data-places.js';
import { localVolumeSources } from '../../features/data/model/index.js';
import { GPU_RESOURCE, rightsOf } from '../../features/devices/model/index.js';
import type { Fellows } from '../../features/groups/model/member-places.js';
import { privatePortsOf } from '../../features/ports/model/index.js';
import { withoutPins } from '../../specs/data-pin.js';
import { isPreviewTask } from '../../specs/labels.js';
import { needsOf, type Need } from '../../specs/needs.js';
import { heldReservations } from '../../specs/preview-tasks.js';
import { spreadsOf, type Spread } from '../../specs/spreads.js';
import { mountsVolumeGroup } from './slot-volumes.js';
import type { VolumeChoice } from './volume-set.js';

/** What a task's spec requires of a node. Computed once for all tasks that share the spec. */
interface SpecRequirements {
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  readonly generic: readonly GenericResource[];
  readonly constraints: readonly Constraint[];
  readonly needs: readonly Need[];
  readonly platforms: readonly Platform[];
  readonly maxReplicas: number;
  readonly spreads: readonly Spread[];
  readonly volumePlugins: readonly string[];
  /** Undefined when any driver will do. */
  readonly logDriver: string | undefined;
  readonly clusterMounts: readonly Mount[];
  /** As `protocol/port`, whatever their address. */
  readonly privatePorts: readonly string[];
  readonly suitsFullDisk: boolean;
  readonly isPreview: boolean;
}

/** What a task requires of a node. */
export interface Requirements extends SpecRequirements {
  readonly serviceId: string;
  /** See {@link isAttachment}. */
  readonly isAttachment?: boolean;
  readonly networkPlugins: readonly string[];
  /** As `protocol/port`. */
  readonly hostPorts: readonly string[];
  readonly data?: DataPlace;
  /** The volumes that must exist on its node. */
  readonly external?: readonly ExternalRecord[];
  /** The node of its group. */
  readonly group?: DataPlace;
  /** Set if the task chooses the node for its group, which must then suit all of these too. */
  readonly mates?: readonly Mate[];
  /** Set for a member of a replicated group. */
  readonly fellows?: Fellows | undefined;
  /** Set for a replica that takes a cluster volume from a group. */
  readonly volumeChoice?: VolumeChoice;
}

export interface Mate {
  readonly who: string;
  readonly required: Requirements;
}

const NOTHING: readonly never[] = [];
const NO_SPEC: SpecRequirements = {
  nanoCpus: 0,
  memoryBytes: 0,
  generic: NOTHING,
  constraints: NOTHING,
  needs: NOTHING,
  platforms: NOTHING,
  maxReplicas: 0,
  spreads: NOTHING,
  volumePlugins: NOTHING,
  logDriver: undefined,
  clusterMounts: NOTHING,
  privatePorts: NOTHING,
  suitsFullDisk: false,
  isPreview: false,
};

const compiled = cachedIfFrozen(compile);

/**
 * What the task requires of a node.
 * @param hasMesh whether any node serves ports published in ingress mode. Only then must the task's node.
 */
export function requirementsOf(task: Task, hasMesh = true): Requirements {
  return {
    ...ofSpec(task.spec),
    serviceId: task.serviceId,
    isAttachment: isAttachment(task),
    networkPlugins: networkPluginsOf(task, hasMesh),
    hostPorts: hostPortsOf(task),
  };
}

/** Whether the task only gives a network to a plain container. A node's availability does not concern those. */
export function isAttachment({ spec }: Task): boolean {
  return spec?.runtime.case === 'attachment';
}

/**
 * A key that is equal for tasks with equal requests: tasks of one service and version that have no node, or the same
 * one. Tasks without a version share a key if their requirements are equal. SwarmKit places each of those separately,
 * at the full cost.
 * @param hasData whether any volume has a record. Tasks with local volumes then differ by their slots.
 */
export function requestKey(task: Task, hasData = true): string {
  const version = task.specVersion === undefined ? signatureOf(task) : task.specVersion.index;
  const key = `${task.nodeId}/${task.serviceId}/${version}`;
  const differsBySlot = (hasData && localVolumeSources(task.spec).length > 0) || mountsVolumeGroup(task);
  return differsBySlot ? `${key}/${task.slot}` : key;
}

function signatureOf(task: Task): string {
  return JSON.stringify(requirementsOf(task), (_name, value: unknown) =>
    typeof value === 'bigint' ? `${value}n` : value,
  );
}

/** CPU, memory and generic resources that the task reserves. */
export function reservationsOf(task: Task): Pick<SpecRequirements, 'nanoCpus' | 'memoryBytes' | 'generic'> {
  return ofSpec(task.spec);
}

export function mountsPluginVolume(task: Task): boolean {
  return ofSpec(task.spec).volumePlugins.length > 0;
}

/** Ports that the task publishes directly on its node, as `protocol/port`. */
export function hostPortsOf(task: Task): readonly string[] {
  const { privatePorts } = ofSpec(task.spec);
  if (task.endpoint === undefined || task.endpoint.ports.length === 0) return privatePorts;
  const ports = task.endpoint.ports.filter((port) => port.publishMode === PortConfig_PublishMode.HOST);
  return [...fixedPorts(ports), ...privatePorts];
}

function fixedPorts(ports: readonly Pick<PortConfig, 'protocol' | 'publishedPort'>[]): readonly string[] {
  return ports.filter((port) => port.publishedPort !== 0).map((port) => `${port.protocol}/${port.publishedPort}`);
}

function networkPluginsOf(task: Task, hasMesh: boolean): readonly string[] {
  if (task.networks.length === 0) return NOTHING;
  return task.networks
    .filter(({ network }) => hasMesh || network === undefined || !isIngressNetwork(network))
    .map(({ network }) => network?.driverState?.name ?? '')
    .filter((name) => name !== '');
}

function ofSpec(spec: TaskSpec | undefined): SpecRequirements {
  return spec === undefined ? NO_SPEC : compiled(spec);
}

function compile(spec: TaskSpec): SpecRequirements {
  const reservations = heldReservations(spec);
  const mounts = spec.runtime.case === 'container' ? spec.runtime.value.mounts : NOTHING;
  return {
    nanoCpus: Number(reservations?.nanoCpus ?? 0n),
    memoryBytes: Number(reservations?.memoryBytes ?? 0n),
    generic: genericOf(spec),
    constraints: constraintsOf(spec),
    needs: needsOf(spec),
    platforms: spec.placement?.platforms ?? NOTHING,
    maxReplicas: Number(spec.placement?.maxReplicas ?? 0n),
    spreads: spreadsOf(spec),
    volumePlugins: mounts.map(volumePluginOf).filter((name) => name !== ''),
    logDriver: logDriverOf(spec),
    clusterMounts: mounts.filter((mount) => mount.type === Mount_Type.CLUSTER),
    privatePorts: [...new Set(fixedPorts(privatePortsOf(spec)))],
    suitsFullDisk: suitsFullDisk(spec),
    isPreview: isPreviewTask(spec),
  };
}

/** A number of GPUs is a reservation. It replaces one of the same kind, which would count the cards twice. */
function genericOf(spec: TaskSpec): readonly GenericResource[] {
  const reserved = heldReservations(spec)?.generic ?? NOTHING;
  const { gpus } = rightsOf(spec);
  if (gpus === 0 || gpus === 'all') return reserved;
  return [
    ...reserved.filter((each) => resourceKind(each) !== GPU_RESOURCE),
    discreteResource(GPU_RESOURCE, BigInt(gpus)),
  ];
}

/** Constraints were checked when the service was created. Invalid ones are ignored, as in SwarmKit. */
export function constraintsOf(spec: TaskSpec): readonly Constraint[] {
  const expressions = spec.placement?.constraints ?? NOTHING;
  try {
    return parseConstraints(withoutPins(expressions));
  } catch {
    return NOTHING;
  }
}

function volumePluginOf(mount: Mount): string {
  const name = mount.type === Mount_Type.VOLUME ? (mount.volumeOptions?.driverConfig?.name ?? '') : '';
  return name === 'local' ? '' : name;
}

function logDriverOf(spec: TaskSpec): string | undefined {
  const name = spec.logDriver?.name ?? '';
  return name === '' || name === 'none' ? undefined : name;
}
