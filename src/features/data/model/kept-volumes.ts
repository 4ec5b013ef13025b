import { posix } from 'node:path';

import {
  containerOfSpec,
  create,
  Mount_Type,
  MountSchema,
  NAMESPACE_LABEL,
  parseSwitch,
  stackOf,
  unlessWrong,
  type Annotations,
  type DataRecord,
  type ServiceSpec,
  type TaskSpec,
} from '../../../api/index.js';
import { isAnonymousName, isKeptMount, keptMountsOf, withKeptMounts } from '../../../specs/kept-mounts.js';
import { CRON_LABEL, DATA_KEEP_LABEL, DEFAULTS_LABEL } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { DATA_KIND, dataRecordIn } from './data-record.js';
import { staysWithData } from './local-volumes.js';

/**
 * Whether a service of a stack wants the anonymous volumes of its image's `VOLUME` to outlast a task. The label
 * `com.swarmkit.data.keep` decides. Without it, the services of Compose projects do, and other services do not.
 */
export function asksToKeepFiles(annotations: Annotations | undefined): boolean {
  const labels = annotations?.labels ?? {};
  if (labels[NAMESPACE_LABEL] === undefined || labels[CRON_LABEL] !== undefined) return false;
  return (labels[DATA_KEEP_LABEL] ?? labels[DEFAULTS_LABEL]) !== undefined && !declinesToKeep(labels);
}

/** Whether the service is no part of a Compose project, and has not asked by a label to keep its files. */
export function isPlainService(spec: ServiceSpec | undefined): boolean {
  return !staysWithData(spec) && !asksToKeepFiles(spec?.annotations) && keptMountsOf(spec?.task).length === 0;
}

/** Whether a service's labels say that it does not need the files in its volumes. */
export function declinesToKeep(labels: Readonly<Record<string, string>> | undefined): boolean {
  const value = labels?.[DATA_KEEP_LABEL];
  return value !== undefined && unlessWrong(() => parseSwitch(DATA_KEEP_LABEL, value)) === false;
}

/** Whether each task of the service gets the anonymous volumes of the task that it replaces. */
export function keepsImageVolumes(spec: ServiceSpec | undefined): boolean {
  if (spec?.mode.case !== 'replicated' || spec.mode.value.replicas > 1n) return false;
  // A spec that already mounts kept volumes keeps them, unless a label says otherwise. A rollback may restore a spec
  // from a time when the service did not yet ask to keep its files.
  const keepsAlready = spec.annotations?.labels[DATA_KEEP_LABEL] === undefined && keptMountsOf(spec.task).length > 0;
  return keepsAlready || asksToKeepFiles(spec.annotations);
}

/** The records of the anonymous volumes that the service keeps, sorted by volume. */
export function keptRecords(tx: ReadTransaction, spec: ServiceSpec | undefined): readonly DataRecord[] {
  if (!keepsImageVolumes(spec)) return [];
  return tx
    .find('resource', by.resourceKind(DATA_KIND))
    .filter(({ annotations }) => isAnonymousName(annotations?.name.slice(DATA_KIND.length + 1) ?? ''))
    .map(dataRecordIn)
    .filter(({ keptFor }) => keptFor?.service === spec?.annotations?.name && keptFor?.stack === stackOf(spec))
    .sort((a, b) => (a.volume < b.volume ? -1 : 1));
}

/**
 * Returns the spec with a mount for each anonymous volume that the service keeps from task to task. These replace any
 * such mounts that the spec came with. Returns the same object if nothing changes.
 */
export function withKeptVolumes(tx: ReadTransaction, spec: ServiceSpec, current: ServiceSpec | undefined): ServiceSpec {
  // A job's spec stays as it is. A job mounts a kept volume only to work on the files of another service.
  if (spec.task === undefined || spec.mode.case !== 'replicated') return spec;
  const continued = { ...spec, task: withKeptMounts(spec.task, keptMountsOf(current?.task)) };
  const task = withRecordedMounts(spec.task, keptRecords(tx, continued));
  return task === spec.task ? spec : { ...spec, task };
}

/**
 * The task spec with mounts for these kept volumes, except at paths where the user mounts something, and except those
 * to which the user has given another path.
 */
export function withRecordedMounts(spec: TaskSpec, records: readonly DataRecord[]): TaskSpec {
  const given = containerOfSpec(spec)?.mounts ?? [];
  const mounts = records.flatMap(({ volume, keptFor }) => {
    const own = given.filter(({ source }) => source === volume);
    const isElsewhere = own.some((mount) => !isKeptMount(mount) && !mount.readonly);
    if (keptFor === undefined || isElsewhere || declaresMountAt(spec, keptFor.target)) return [];
    // Its label may name an earlier image.
    const present = own.find((mount) => isKeptMount(mount) && mount.target === keptFor.target);
    if (present !== undefined) return present;
    const volumeOptions = { labels: { [NAMESPACE_LABEL]: keptFor.stack, [DATA_KEEP_LABEL]: 'true' } };
    return create(MountSchema, { type: Mount_Type.VOLUME, source: volume, target: keptFor.target, volumeOptions });
  });
  return withKeptMounts(spec, mounts);
}

/** Whether the user has a mount at this path. The mounts that the swarm adds for kept volumes do not count. */
export function declaresMountAt(spec: TaskSpec | undefined, path: string): boolean {
  const mounts = containerOfSpec(spec)?.mounts ?? [];
  return mounts.some((mount) => !isKeptMount(mount) && posix.resolve('/', mount.target) === path);
}
