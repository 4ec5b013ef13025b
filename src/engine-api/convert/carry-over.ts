import { isDeepStrictEqual } from 'node:util';

import type { DescMessage, Message } from '@bufbuild/protobuf';

import {
  Mount_BindOptions_Propagation,
  isJob,
  nsFromDuration,
  ServiceSpecSchema,
  sameNetworks,
  serviceNetworks,
  withNetworksMigrated,
  type ContainerSpec,
  type HealthConfig,
  type Mount,
  type ResourceRequirements,
  type ServiceSpec,
  type TaskSpec,
  type NetworkAttachmentConfig,
} from '../../api/index.js';
import type { ApiVersion } from '../http/index.js';
import { isTmpfsOptionList, shownNameServers } from './container.js';

/**
 * Adds to an updated spec what its client could not express: fields that its API version does not know, fields that the
 * API lacks, and fields of newer protocol versions. They keep their value, so an older client changes only what it
 * knows.
 */
export function carryOver(version: ApiVersion, given: ServiceSpec, current: ServiceSpec | undefined): ServiceSpec {
  if (current === undefined) return given;
  const spec: ServiceSpec = {
    ...given,
    ...(given.task === undefined || current.task === undefined
      ? {}
      : { task: carryTask(version, given.task, current.task) }),
    mode: version.lessThan('1.41') && isJob({ spec: current }) ? current.mode : given.mode,
  };
  return withUnknown(ServiceSpecSchema, withNetworksMigrated(carryNetworks(version, spec, current), current), current);
}

/**
 * Keeps addresses, as the API lacks them. From API 1.44 on, the template shows a copy of the list beside it. An unchanged
 * copy is not stored: that would replace the tasks, and hide a change of the list.
 */
function carryNetworks(version: ApiVersion, given: ServiceSpec, current: ServiceSpec): ServiceSpec {
  if (given.task === undefined) return given;
  const present = serviceNetworks(current);
  const beside = withAddresses(given.networks, present);
  const inside = withAddresses(given.task.networks, present);
  const showsCopy = !version.lessThan('1.44') && current.task?.networks.length === 0;
  if (showsCopy && sameNetworks(inside, present)) {
    return { ...given, networks: beside.length > 0 ? beside : inside, task: { ...given.task, networks: [] } };
  }
  return { ...given, networks: beside, task: { ...given.task, networks: inside } };
}

function withAddresses(
  given: readonly NetworkAttachmentConfig[],
  present: readonly NetworkAttachmentConfig[],
): NetworkAttachmentConfig[] {
  return given.map((network) => {
    const before = present.find(({ target }) => target === network.target);
    return before === undefined ? network : { ...network, addresses: before.addresses };
  });
}

function carryTask(version: ApiVersion, given: TaskSpec, current: TaskSpec): TaskSpec {
  const task: TaskSpec = { ...given, resourceReferences: current.resourceReferences };
  const { placement, resources } = current;
  if (version.lessThan('1.40') && task.placement !== undefined && placement !== undefined) {
    task.placement = { ...task.placement, maxReplicas: placement.maxReplicas };
  }
  if (version.lessThan('1.52') && resources !== undefined && task.resources !== undefined) {
    const { swapBytes = resources.swapBytes, memorySwappiness = resources.memorySwappiness } = task.resources;
    task.resources = { ...task.resources, swapBytes, memorySwappiness };
  }
  if (task.resources !== undefined) {
    const { resources: own, ...others } = task;
    const limited = withoutEmptyLimits(own, resources);
    if (limited === undefined) return carryTask(version, others, current);
    task.resources = limited;
  }
  if (given.runtime.case !== 'container' || current.runtime.case !== 'container') return task;
  return {
    ...task,
    runtime: { case: 'container', value: carryContainer(version, given.runtime.value, current.runtime.value) },
  };
}

/**
 * The API lists the limit on processes among the resource limits, the protocol does not. Drop the limits if they hold
 * nothing else and the current spec has none.
 */
function withoutEmptyLimits(
  given: ResourceRequirements,
  current: ResourceRequirements | undefined,
): ResourceRequirements | undefined {
  const { limits, ...others } = given;
  const empty =
    limits !== undefined && limits.nanoCpus === 0n && limits.memoryBytes === 0n && limits.generic.length === 0;
  if (!empty || current?.limits !== undefined) return given;
  const said =
    others.reservations !== undefined || others.swapBytes !== undefined || others.memorySwappiness !== undefined;
  return said || current !== undefined ? others : undefined;
}

function carryContainer(version: ApiVersion, given: ContainerSpec, current: ContainerSpec): ContainerSpec {
  const { oomScoreAdj, capabilityAdd, capabilityDrop, ulimits, pidsLimit, sysctls } = current;
  const carried: ContainerSpec = {
    ...given,
    ...(version.lessThan('1.46') ? { oomScoreAdj } : {}),
    ...(version.lessThan('1.44') ? carry144(given, current) : {}),
    ...(version.lessThan('1.41') ? { capabilityAdd, capabilityDrop, ulimits, pidsLimit } : {}),
    ...(version.lessThan('1.40') ? { sysctls } : {}),
  };
  const { healthcheck } = carried;
  return {
    ...carried,
    ...(healthcheck === undefined || current.healthcheck === undefined
      ? {}
      : { healthcheck: carryHealthcheck(healthcheck, current.healthcheck) }),
    ...carryNameServers(given, current),
    mounts: given.mounts.map((mount) => {
      const before = current.mounts.find(({ target, type }) => target === mount.target && type === mount.type);
      return before === undefined ? mount : carryMount(version, mount, before);
    }),
  };
}

/** Name servers that were shown empty stay while the list is unchanged, so no task is replaced. Any change drops them. */
function carryNameServers({ dnsConfig }: ContainerSpec, current: ContainerSpec): Partial<ContainerSpec> {
  if (dnsConfig === undefined) return {};
  const given = dnsConfig.nameservers;
  const stored = current.dnsConfig?.nameservers ?? [];
  const isUnchanged = isDeepStrictEqual(given, shownNameServers(stored));
  return { dnsConfig: { ...dnsConfig, nameservers: isUnchanged ? stored : given.filter((server) => server !== '') } };
}

const HEALTH_DURATIONS = ['interval', 'timeout', 'startPeriod', 'startInterval'] as const;

/**
 * The API does not distinguish a duration of 0 from an absent one, but a change from one to the other would replace the
 * tasks. So the stored form stays.
 */
function carryHealthcheck(given: HealthConfig, current: HealthConfig): HealthConfig {
  const isNone = (check: HealthConfig, name: (typeof HEALTH_DURATIONS)[number]): boolean =>
    check[name] === undefined || nsFromDuration(check[name]) === 0n;
  const unsaid = HEALTH_DURATIONS.filter((name) => isNone(given, name) && isNone(current, name));
  return kept({ ...given, ...Object.fromEntries(unsaid.map((name) => [name, current[name]])) }) as HealthConfig;
}

function carry144(given: ContainerSpec, current: ContainerSpec): Partial<ContainerSpec> {
  const { healthcheck, privileges } = current;
  const startInterval = healthcheck?.startInterval;
  return {
    ...(given.healthcheck === undefined || startInterval === undefined
      ? {}
      : { healthcheck: { ...given.healthcheck, startInterval } }),
    ...(privileges === undefined || (given.privileges === undefined && !saysNewer(privileges))
      ? {}
      : {
          privileges: {
            ...withoutOlder(privileges),
            ...given.privileges,
            ...kept({ seccomp: privileges.seccomp, apparmor: privileges.apparmor }),
            noNewPrivileges: privileges.noNewPrivileges,
          },
        }),
  };
}

function saysNewer(privileges: NonNullable<ContainerSpec['privileges']>): boolean {
  const { seccomp, apparmor, noNewPrivileges, $unknown: unknown } = privileges;
  return seccomp !== undefined || apparmor !== undefined || noNewPrivileges || unknown !== undefined;
}

/** Omits fields that every API version knows: if they are absent, the client removed them. */
function withoutOlder(privileges: NonNullable<ContainerSpec['privileges']>): NonNullable<ContainerSpec['privileges']> {
  const { credentialSpec: _credentialSpec, selinuxContext: _selinuxContext, ...newer } = privileges;
  return newer;
}

function carryMount(version: ApiVersion, given: Mount, current: Mount): Mount {
  const mount: Mount = { ...given, consistency: current.consistency };
  const { bindOptions: bind, volumeOptions: volume, tmpfsOptions: tmpfs } = current;
  if (version.lessThan('1.44') && bind !== undefined) {
    const options = mount.bindOptions ?? {
      ...bind,
      propagation: Mount_BindOptions_Propagation.RPRIVATE,
      nonrecursive: false,
    };
    mount.bindOptions = {
      ...options,
      createmountpoint: version.lessThan('1.42') ? bind.createmountpoint : options.createmountpoint,
      readonlynonrecursive: bind.readonlynonrecursive,
      readonlyforcerecursive: bind.readonlyforcerecursive,
    };
  }
  if (version.lessThan('1.45') && volume !== undefined && volume.subpath !== '') {
    const options = mount.volumeOptions ?? { ...volume, nocopy: false, labels: {} };
    mount.volumeOptions = { ...options, subpath: volume.subpath };
  }
  if (tmpfs !== undefined && tmpfs.options !== '' && (version.lessThan('1.46') || !isTmpfsOptionList(tmpfs.options))) {
    const options = mount.tmpfsOptions ?? { ...tmpfs, sizeBytes: 0n, mode: 0 };
    mount.tmpfsOptions = { ...options, options: options.options || tmpfs.options };
  }
  return mount;
}

function kept<T extends object>(fields: T): Partial<T> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Partial<T>;
}

/** Copies the unknown fields of `current` to `given`, also in nested messages that both have. */
function withUnknown<T extends Message>(schema: DescMessage, given: T, current: T): T {
  const result: Record<string, unknown> = { ...given };
  const before = current as unknown as Record<string, unknown>;
  if (given.$unknown === undefined && current.$unknown !== undefined) result['$unknown'] = current.$unknown;
  for (const field of schema.fields) {
    if (field.fieldKind !== 'message') continue;
    if (field.oneof === undefined) {
      const own = result[field.localName];
      const other = before[field.localName];
      if (isMessage(own) && isMessage(other)) result[field.localName] = withUnknown(field.message, own, other);
      continue;
    }
    const [own, other] = [result[field.oneof.localName], before[field.oneof.localName]] as readonly [Choice, Choice];
    if (own.case !== field.localName || other.case !== own.case) continue;
    if (isMessage(own.value) && isMessage(other.value)) {
      result[field.oneof.localName] = { case: own.case, value: withUnknown(field.message, own.value, other.value) };
    }
  }
  return result as unknown as T;
}

interface Choice {
  readonly case: string | undefined;
  readonly value: unknown;
}

/** False for wrapped numbers and flags, which are plain values in these messages. */
function isMessage(value: unknown): value is Message {
  return typeof value === 'object' && value !== null && '$typeName' in value;
}
