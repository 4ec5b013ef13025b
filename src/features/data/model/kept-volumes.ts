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

/** Whether a service of a stack expects its files to outlast a task, as those of Compose projects do by default. */
export function asksToKeepFiles(annotations: Annotations | undefined): boolean {
  const labels = annotations?.labels ?? {};
  if (labels[NAMESPACE_LABEL] === undefined || labels[CRON_LABEL] !== undefined) return false;
  const value = labels[DATA_KEEP_LABEL];
  if (value === undefined) return labels[DEFAULTS_LABEL] !== undefined;
  return unlessWrong(() => parseSwitch(DATA_KEEP_LABEL, value)) !== false;
}

/** Whether each task of the service gets the anonymous volumes of the one before. */
export function keepsImageVolumes(spec: ServiceSpec | undefined): boolean {
  if (spec?.mode.case !== 'replicated' || spec.mode.value.replicas > 1n) return false;
  // A rollback may lead to a spec from before the service asked for it.
  const hasBegun = spec.annotations?.labels[DATA_KEEP_LABEL] === undefined && keptMountsOf(spec.task).length > 0;
  return hasBegun || asksToKeepFiles(spec.annotations);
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

/** The spec with the kept mounts that the records ask for, whichever it came with. The same object if it has them. */
export function withKeptVolumes(tx: ReadTransaction, spec: ServiceSpec, current: ServiceSpec | undefined): ServiceSpec {
  // A job has such a mount only as a copy, to work on the files of a service.
  if (spec.task === undefined || spec.mode.case !== 'replicated') return spec;
  const continued = { ...spec, task: withKeptMounts(spec.task, keptMountsOf(current?.task)) };
  const task = mounting(spec.task, keptRecords(tx, continued));
  return task === spec.task ? spec : { ...spec, task };
}

/** What the user mounts at a path comes first. */
export function mounting(spec: TaskSpec, records: readonly DataRecord[]): TaskSpec {
  const mounts = records.flatMap(({ volume, keptFor }) => {
    if (keptFor === undefined || declaresMountAt(spec, keptFor.target)) return [];
    const volumeOptions = { labels: { [NAMESPACE_LABEL]: keptFor.stack, [DATA_KEEP_LABEL]: 'true' } };
    return create(MountSchema, { type: Mount_Type.VOLUME, source: volume, target: keptFor.target, volumeOptions });
  });
  return withKeptMounts(spec, mounts);
}

export function declaresMountAt(spec: TaskSpec | undefined, path: string): boolean {
  const mounts = containerOfSpec(spec)?.mounts ?? [];
  return mounts.some((mount) => !isKeptMount(mount) && posix.resolve('/', mount.target) === path);
}
