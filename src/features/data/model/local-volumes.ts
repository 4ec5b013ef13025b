import {
  Mount_Type,
  type Annotations,
  type Service,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { cachedIfFrozen } from '../../../base/index.js';
import { isDefaultBackup } from '../../../specs/job-kinds.js';
import { COPY_LABEL, DATA_LABEL } from './labels.js';

type Declared = Pick<Service, 'id' | 'spec'>;

/** The template for the task's slot, which is the only template that a volume pattern keeps. */
const SLOT = '{{.Task.Slot}}';

const ACTION = /\{\{-?\s*(.*?)\s*-?\}\}/g;
const SERVICE_LABEL = /^(?:index\s+\.Service\.Labels\s+"([^"\\]*)"|\.Service\.Labels\.(\w+))$/;
const NONE: readonly string[] = [];
const ANY_SERVICE = { name: 'service', labels: {} };

/** Types of file systems that several machines mount at once, as `mount -t` names them. */
const NETWORK_TYPE =
  /^(nfs4?|cifs|smb3|smbfs|ceph|glusterfs|lustre|beegfs|gpfs|gfs2|ocfs2|afs|9p|virtiofs|davfs|fuse\..+)$/;

/** Whether the service has the label `com.swarmkit.data=stay`, which keeps its tasks on the node of their volumes. */
export function staysWithData(spec: ServiceSpec | undefined): boolean {
  return spec?.annotations?.labels[DATA_LABEL]?.trim().toLowerCase() === 'stay';
}

/** Whether the local driver of Docker Engine accepts this name. */
export function isVolumeName(name: string): boolean {
  return /^[a-zA-Z0-9][\w.-]*$/.test(name);
}

/**
 * Where the files of a volume are.
 * - `plain`: in the engine's directory, without driver options. Only these can be copied to another node.
 * - `memory`: in a tmpfs of the node, for as long as a container mounts it.
 * - `fixed`: on a device of the node, or under a quota.
 * - `bound`: in a directory of the node, where every node may have mounted the same network file system.
 * - `shared`: on a network file system, or with a driver that decides for itself.
 */
export type VolumeStorage = 'plain' | 'memory' | 'fixed' | 'bound' | 'shared';

/** The kind of storage of a volume with this driver and these driver options. */
export function volumeStorage(driver = '', options: Readonly<Record<string, string>> = {}): VolumeStorage {
  if (driver !== '' && driver !== 'local') return 'shared';
  if (Object.keys(options).length === 0) return 'plain';
  const { type = '', o = '' } = options;
  if (NETWORK_TYPE.test(type) || /(^|,)addr=/.test(o)) return 'shared';
  if (/(^|,)r?bind(,|$)/.test(o)) return 'bound';
  return type === 'tmpfs' || type === 'ramfs' ? 'memory' : 'fixed';
}

/** The `source` of each mounted volume whose files are on the task's node. Templates in it are not expanded. */
export function localVolumeSources(spec: TaskSpec | undefined): readonly string[] {
  return spec?.runtime.case === 'container' && spec.runtime.value.mounts.length > 0 ? localSourcesIn(spec) : NONE;
}

const localSourcesIn = cachedIfFrozen((spec: TaskSpec): readonly string[] => {
  const plain = sourcesWith(spec, 'plain');
  // If each replica has its own volume, the replicas are meant to run on several nodes. A volume with driver options
  // that they all mount under one name then exists on each node, so it is left out.
  const isSpread = plain.some(isPerSlot);
  const others = sourcesWithOptions(spec).filter(
    (source) => volumePattern(source, 'id', ANY_SERVICE) !== undefined && (isPerSlot(source) || !isSpread),
  );
  return [...plain, ...others];
});

/** The unexpanded `source` of each mounted volume that has driver options and whose files are on the task's node. */
export function sourcesWithOptions(spec: TaskSpec | undefined): readonly string[] {
  return (['memory', 'fixed', 'bound'] as const).flatMap((storage) => sourcesWith(spec, storage));
}

/** The unexpanded `source` of each mounted volume that has this kind of storage. */
export function sourcesWith(spec: TaskSpec | undefined, storage: VolumeStorage): readonly string[] {
  if (spec?.runtime.case !== 'container') return NONE;
  return spec.runtime.value.mounts.flatMap(({ type, source, volumeOptions }) => {
    if (volumeOptions?.labels[COPY_LABEL] !== undefined) return [];
    const { name, options } = volumeOptions?.driverConfig ?? {};
    return type === Mount_Type.VOLUME && source !== '' && volumeStorage(name, options) === storage ? source : [];
  });
}

/**
 * The kind of storage that the service's mount declares for the volume. Undefined if the service does not mount the
 * volume, or mounts it as `shared` storage.
 */
export function storageIn(service: Declared, volume: string): VolumeStorage | undefined {
  return storagesIn(service)(volume)[0];
}

const storagesIn = cachedForSpec(({ id, spec }) =>
  lookUpByVolume(
    (['plain', 'fixed', 'bound', 'memory'] as const).flatMap((storage) =>
      sourcesWith(spec?.task, storage).map(
        (source) => [volumePattern(source, id, spec?.annotations), storage] as const,
      ),
    ),
  ),
);

/**
 * Computes once for a service whose spec is frozen, as that of a stored service or a draft is.
 * @__NO_SIDE_EFFECTS__
 */
export function cachedForSpec<V extends object>(compute: (service: Declared) => V): (service: Declared) => V {
  const lastOf = cachedIfFrozen((_spec: ServiceSpec): { id?: string; value?: V } => ({}));
  return (service) => {
    const last = service.spec === undefined ? {} : lastOf(service.spec);
    if (last.value === undefined || last.id !== service.id) [last.id, last.value] = [service.id, compute(service)];
    return last.value;
  };
}

/** Finds the values whose pattern includes a volume, in their order. It reads no pattern that names another volume. */
export function lookUpByVolume<T>(
  entries: readonly (readonly [pattern: string | undefined, value: T])[],
): (volume: string) => readonly T[] {
  const listed = entries.flatMap(([pattern, value], at) => (pattern === undefined ? [] : { pattern, value, at }));
  const byName = Map.groupBy(listed, ({ pattern }) => (isPerSlot(pattern) ? SLOT : pattern));
  const perSlot = byName.get(SLOT) ?? [];
  byName.delete(SLOT);
  return (volume) => {
    const ofSlots = perSlot.filter(({ pattern }) => slotOfVolume(pattern, volume) !== undefined);
    return [...(byName.get(volume) ?? []), ...ofSlots].sort((a, b) => a.at - b.at).map(({ value }) => value);
  };
}

/**
 * The pattern of a mount's source: the name with every template expanded except the slot, such as
 * `shop_pg-{{.Task.Slot}}`. Undefined if the name depends on more than the service and the slot.
 */
export function volumePattern(
  source: string,
  serviceId: string,
  service: Pick<Annotations, 'name' | 'labels'> | undefined,
): string | undefined {
  const pattern = withServiceValues(source, serviceId, service);
  return isVolumeName(volumeInSlot(pattern, 1n)) ? pattern : undefined;
}

/**
 * Expands the templates in a text that depend only on the service. The slot's template stays, in its standard spelling.
 */
export function withServiceValues(
  text: string,
  serviceId: string,
  service: Pick<Annotations, 'name' | 'labels'> | undefined,
): string {
  return text.replace(ACTION, (whole, action: string) => {
    if (action === '.Task.Slot') return SLOT;
    if (action === '.Service.ID') return serviceId;
    if (action === '.Service.Name') return service?.name ?? '';
    const label = SERVICE_LABEL.exec(action);
    return (label && service?.labels[label[1] ?? label[2] ?? '']) ?? whole;
  });
}

export function mountsLocalVolumes({ spec }: Pick<Service, 'spec'>): boolean {
  return localVolumeSources(spec?.task).length > 0;
}

/** The {@link volumePattern} of each local volume of the service. */
export const volumePatterns = cachedForSpec(({ id, spec }): readonly string[] => {
  // A default backup only follows its volume. It must not make the volume count as used.
  if (isDefaultBackup({ spec })) return NONE;
  return localVolumeSources(spec?.task).flatMap((source) => volumePattern(source, id, spec?.annotations) ?? []);
});

/** Whether the name contains the template for the task's slot, so that each replica gets a volume of its own. */
export function isPerSlot(sourceOrPattern: string): boolean {
  return sourceOrPattern.includes('.Task.Slot');
}

/** The name of the volume that the replica in this slot gets from the pattern. */
export function volumeInSlot(pattern: string, slot: bigint): string {
  return pattern.replaceAll(SLOT, `${slot}`);
}

/**
 * The slot whose replica gets this volume from the pattern. The result is `all` if the pattern has no template and
 * equals the volume's name, and undefined if the pattern does not match the name.
 */
export function slotOfVolume(pattern: string, volume: string): bigint | 'all' | undefined {
  if (!isPerSlot(pattern)) return pattern === volume ? 'all' : undefined;
  const [start = '', ...rest] = pattern.split(SLOT);
  const digits = (volume.length - start.length - rest.join('').length) / rest.length;
  const slot = volume.slice(start.length, start.length + digits);
  return /^[1-9]\d*$/.test(slot) && volumeInSlot(pattern, BigInt(slot)) === volume ? BigInt(slot) : undefined;
}

export function mountsVolume(service: Declared, volume: string): boolean {
  return patternsIn(service)(volume).length > 0;
}

/** Whether all replicas of the service mount the volume under this name. */
export function mountsFixedName(service: Declared, volume: string): boolean {
  return patternsIn(service)(volume).includes(volume);
}

const patternsIn = cachedForSpec((service) =>
  lookUpByVolume(volumePatterns(service).map((pattern) => [pattern, pattern] as const)),
);

/** The task's local volumes whose names are the same on every node. */
export function localVolumesOf(task: Task): readonly string[] {
  return localVolumeSources(task.spec).length === 0 ? NONE : volumesOfTask(task);
}

const volumesOfTask = cachedIfFrozen(({ spec, serviceId, serviceAnnotations, slot }: Task): readonly string[] => {
  const names = localVolumeSources(spec).flatMap((source) => {
    const pattern = volumePattern(source, serviceId, serviceAnnotations);
    // A task of a global service has slot 0, which its agent expands to the node's id. Such a name is left out.
    return pattern === undefined || (slot === 0n && isPerSlot(pattern)) ? [] : volumeInSlot(pattern, slot);
  });
  return [...new Set(names)];
});

export function hasLocalVolume(task: Task, volume: string): boolean {
  return localVolumeSources(task.spec).length > 0 && volumeSetOfTask(task).has(volume);
}

const volumeSetOfTask = cachedIfFrozen((task: Task) => new Set(volumesOfTask(task)));
