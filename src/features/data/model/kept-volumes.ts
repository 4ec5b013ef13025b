import { posix } from 'node:path';

import {
  containerOfSpec,
  create,
  KeptForSchema,
  Mount_Type,
  MountSchema,
  NAMESPACE_LABEL,
  parseSwitch,
  stackOf,
  unlessWrong,
  type Annotations,
  type DataRecord,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { isKeptMount, keptMountsOf, withKeptMounts, withoutKeptMounts } from '../../../specs/kept-mounts.js';
import { CRON_LABEL, DATA_KEEP_LABEL, DEFAULTS_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { keepsRows } from './databases.js';
import { staysWithData } from './local-volumes.js';
import { programOf } from './programs.js';
import { servedFiles } from './servers.js';
import { recordsKeptFor } from './volume-index.js';

type KeptVolume = Pick<DataRecord, 'volume' | 'keptFor'>;

/**
 * Whether a service of a stack wants the anonymous volumes of its image's `VOLUME` to outlast a task. The label
 * `com.swarmkit.data.keep` decides. Without it, the services of Compose projects do. Other services keep only
 * a database.
 */
export function asksToKeepFiles(annotations: Annotations | undefined): boolean {
  const labels = annotations?.labels ?? {};
  if (labels[NAMESPACE_LABEL] === undefined || labels[CRON_LABEL] !== undefined) return false;
  return (labels[DATA_KEEP_LABEL] ?? labels[DEFAULTS_LABEL]) !== undefined && !declinesToKeep(labels);
}

/** Whether the service is no part of a Compose project, and has not asked by a label to keep its files. */
export function isPlainService(spec: ServiceSpec | undefined): boolean {
  return !staysWithData(spec) && !asksToKeepFiles(spec?.annotations);
}

/** Whether a service's labels say that it does not need the files in its volumes. */
export function declinesToKeep(labels: Readonly<Record<string, string>> | undefined): boolean {
  const value = labels?.[DATA_KEEP_LABEL];
  return value !== undefined && unlessWrong(() => parseSwitch(DATA_KEEP_LABEL, value)) === false;
}

/** Whether the service has one task that keeps running, and no label against keeping the volumes of its image. */
export function mayKeepImageVolumes(spec: ServiceSpec | undefined): boolean {
  if (spec?.mode.case !== 'replicated' || spec.mode.value.replicas > 1n) return false;
  return spec.annotations?.labels[CRON_LABEL] === undefined && !declinesToKeep(spec.annotations?.labels);
}

/** Whether each task of the service gets the anonymous volumes of the task that it replaces. */
export function keepsImageVolumes(spec: ServiceSpec | undefined): boolean {
  return mayKeepImageVolumes(spec) && (asksToKeepFiles(spec?.annotations) || keptMountsOf(spec?.task).length > 0);
}

/**
 * Whether the task has run a database server on a volume of its image, because the service mounts nothing where the files
 * go. Such a service keeps that volume without being asked to.
 */
export function hasDatabaseInImageVolume(spec: ServiceSpec, { files }: Task): boolean {
  const container = containerOfSpec(spec.task);
  if (spec.task === undefined || container === undefined || files === undefined) return false;
  if (!files.runsDatabase && !keepsRows(programOf(container).serves)) return false;
  const volumes = Object.entries(files.imageVolumes).map(([target, volume]) => ({
    volume,
    keptFor: create(KeptForSchema, { target }),
  }));
  const served = servedFiles({ ...spec, task: withRecordedMounts(spec.task, volumes) });
  return volumes.some(({ volume }) => volume === served?.source);
}

/**
 * The records of the anonymous volumes that the service keeps, sorted by volume. A stack's service gets those of a removed
 * one of its name. Any other starts afresh, as on stock.
 */
export function keptRecords(tx: ReadTransaction, spec: ServiceSpec | undefined): readonly DataRecord[] {
  if (!mayKeepImageVolumes(spec)) return [];
  const name = spec?.annotations?.name ?? '';
  const stack = stackOf(spec);
  return recordsKeptFor(tx, name).filter(({ keptFor }) =>
    stack === undefined ? keptFor?.serviceId === tx.find('service', by.name(name))[0]?.id : keptFor?.stack === stack,
  );
}

/** The spec as a client of Docker should read it back: without mounts that nobody has asked for. */
export function withoutUnaskedMounts(spec: ServiceSpec): ServiceSpec {
  return spec.mode.case !== 'replicated' || asksToKeepFiles(spec.annotations) ? spec : withoutKeptMounts(spec);
}

/**
 * Returns the spec with a mount for each anonymous volume that the service keeps from task to task. These replace any
 * such mounts that the spec came with. Returns the same object if nothing changes.
 */
export function withKeptVolumes(tx: ReadTransaction, spec: ServiceSpec): ServiceSpec {
  // A job's spec stays as it is. A job mounts a kept volume only to work on the files of another service.
  if (spec.task === undefined || spec.mode.case !== 'replicated') return spec;
  const task = withRecordedMounts(spec.task, keptRecords(tx, spec));
  return task === spec.task ? spec : { ...spec, task };
}

/**
 * The task spec with mounts for these kept volumes, except at paths where the user mounts something, and except those
 * to which the user has given another path.
 */
export function withRecordedMounts(spec: TaskSpec, records: readonly KeptVolume[]): TaskSpec {
  const given = containerOfSpec(spec)?.mounts ?? [];
  const mounts = records.flatMap(({ volume, keptFor }) => {
    const own = given.filter(({ source }) => source === volume);
    const isElsewhere = own.some((mount) => !isKeptMount(mount) && !mount.readonly);
    if (keptFor === undefined || isElsewhere || declaresMountAt(spec, keptFor.target)) return [];
    // Its label may name an earlier image.
    const present = own.find((mount) => isKeptMount(mount) && mount.target === keptFor.target);
    if (present !== undefined) return present;
    const volumeOptions = {
      labels: { ...(keptFor.stack && { [NAMESPACE_LABEL]: keptFor.stack }), [DATA_KEEP_LABEL]: 'true' },
    };
    return create(MountSchema, { type: Mount_Type.VOLUME, source: volume, target: keptFor.target, volumeOptions });
  });
  return withKeptMounts(spec, mounts);
}

/** Whether the user has a mount at this path. The mounts that the swarm adds for kept volumes do not count. */
export function declaresMountAt(spec: TaskSpec | undefined, path: string): boolean {
  const mounts = containerOfSpec(spec)?.mounts ?? [];
  return mounts.some((mount) => !isKeptMount(mount) && posix.resolve('/', mount.target) === path);
}
