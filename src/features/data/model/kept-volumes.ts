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
import { programOf } from './programs.js';
import { servedFiles } from './servers.js';

/** Up to version 17, the image of PostgreSQL declares a `VOLUME` below this path, which hides a volume that is mounted here. */
const ABOVE_POSTGRES_DATA = '/var/lib/postgresql';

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
  const isUnlabelled = spec.annotations?.labels[DATA_KEEP_LABEL] === undefined;
  return (
    asksToKeepFiles(spec.annotations) || (isUnlabelled && (keptMountsOf(spec.task).length > 0 || missesItsVolume(spec)))
  );
}

/**
 * Whether a stack's database has a volume, but at a path where its files may not be. Its user wants to keep them, and
 * they are in the volume of the image. Redis and etcd do not count, because their images are often used without files.
 */
function missesItsVolume(spec: ServiceSpec): boolean {
  const container = containerOfSpec(spec.task);
  if (container === undefined || stackOf(spec) === undefined || spec.annotations?.labels[CRON_LABEL] !== undefined)
    return false;
  if (programOf(container).serves?.firstStartVariables === undefined) return false;
  const hasVolume = container.mounts.some(({ source, readonly }) => source !== '' && !readonly);
  return hasVolume && (servedFiles(spec)?.target ?? ABOVE_POSTGRES_DATA) === ABOVE_POSTGRES_DATA;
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
