import {
  containerOfSpec,
  imageOfSpec,
  isJob,
  Mount_Type,
  nameOf,
  stackOf,
  type Service,
  type VolumeUse,
} from '../../../../api/index.js';
import { isDeclared } from '../../../../specs/job-kinds.js';
import { isAnonymousName } from '../../../../specs/kept-mounts.js';
import { CRON_LABEL } from '../../../../specs/labels.js';
import { memberOf } from '../../../../specs/members.js';
import {
  byLastUse,
  cleanPath,
  dataRecord,
  recordsKeptFor,
  recordsUsedBy,
  declaresMountAt,
  keepsImageVolumes,
  localVolumesOf,
  mountsVolume,
  outdatedFolder,
  plainMounts,
  slotOfVolume,
  volumesOfPattern,
  volumeSwitches,
  VolumeUsers,
  wasRemoved,
  withoutTag,
  writtenDirectories,
  type LossAdvice,
} from '../../../data/model/index.js';
import { folderVolumesOf } from '../../../data/model/sent-files.js';
import { folderOfAnyStack } from '../../../folders/model/folder-names.js';
import { isRollback, writtenServices, type Change, type Problem } from './change.js';
import { leftCopy } from './left-copy.js';

/** A service, and the service that does its work after the change. The two differ if it is renamed. */
export interface Succession {
  readonly old: Service;
  readonly next: Service;
}

/**
 * Finds the volumes that a service has written to, and without which it continues: it gets another volume, or it gets none
 * and no other service mounts them. A service that is removed, or that loses replicas, starts no task on other files.
 */
export function leftVolumes(change: Change): readonly Problem[] {
  const changed = successions(change).filter(({ old, next }) => old !== next && plainMounts(old).length > 0);
  if (changed.length === 0) return [];
  const users = new VolumeUsers(change.after.filter(keepsRunning));
  const losses = changed.flatMap((succession) =>
    writtenVolumes(change, succession)
      .filter((volume) => users.of(volume).length === 0 || isReplaced(change, succession, volume))
      .flatMap((volume) => lossesOf(change, succession, volume)),
  );
  return [...new Map(losses.map((one) => [`${one.loss?.name} ${one.loss?.hostname}`, one])).values()];
}

/** Whether the service gets other files in place of the volume. It is no help then that a second service mounts it. */
function isReplaced({ tx, facts }: Change, { old, next }: Succession, volume: string): boolean {
  const owner = dataRecord(tx, volume)?.stack ?? '';
  // The service was only a guest on the volume of another stack.
  if (owner !== '' && owner !== stackOf(old.spec)) return false;
  if (old.id !== next.id || mountsVolume(next, volume)) return false;
  return volumeSwitches(old, next.spec, facts).some(({ oldVolume }) => slotOfVolume(oldVolume, volume) !== undefined);
}

/**
 * Finds the volumes of an image that a removed service has kept, if that service is created again in a form that keeps
 * none, as with several replicas.
 */
export function unusedKeptVolumes(change: Change): readonly Problem[] {
  const created = writtenServices(change).filter(
    ({ old, next }) => old === undefined && keepsRunning(next) && !keepsImageVolumes(next.spec),
  );
  if (created.length === 0) return [];
  return created
    .flatMap(({ name }) => recordsKeptFor(change.tx, name))
    .flatMap((record) => {
      const { volume, keptFor } = record;
      if (keptFor === undefined) return [];
      const { service, stack, target } = keptFor;
      const next = created.find(({ name }) => name === service)?.next;
      if (next === undefined || stackOf(next.spec) !== stack || declaresMountAt(next.spec?.task, target)) return [];
      if (new VolumeUsers(change.after.filter(keepsRunning)).of(volume).length > 0) return [];
      const advice = { text: `to keep it, deploy one replica, or mount it by its name at ${target}`, command: '' };
      const loss = leftCopy(change, record, `${service} starts without it`, advice);
      return loss === undefined ? [] : { service, text: loss.text, loss };
    });
}

/** Finds the volumes of a removed service, if that service is created again with another volume at the same path. */
export function volumesOfRemovedService(change: Change): readonly Problem[] {
  const created = writtenServices(change).filter(({ old, next }) => old === undefined && keepsRunning(next));
  return created.flatMap(({ name, next }) =>
    plainMounts(next).flatMap(({ volume: pattern, target, isReadOnly }) => {
      // `docker stack deploy --prune` removes a renamed service before it creates the new one. New members start empty.
      const mayBeRenamed = change.kind === 'update' && change.stack !== undefined && memberOf(next) === undefined;
      const image = mayBeRenamed ? withoutTag(imageOfSpec(next.spec?.task)) : undefined;
      const isPredecessor = (use: VolumeUse): boolean =>
        use.service === name || (use.stack === change.stack && use.image === image);
      const earlier = recordsUsedBy(change.tx, name, change.stack, image).filter(({ uses }) =>
        uses.some((use) => isPredecessor(use) && use.target === cleanPath(target)),
      );
      // A takeover mounts Compose's anonymous volumes, and names what it leaves for them with a better remedy.
      if (isReadOnly || isAnonymousName(pattern)) return [];
      if (earlier.some(({ volume }) => slotOfVolume(pattern, volume) !== undefined)) return [];
      const isUsed = (volume: string): boolean =>
        new VolumeUsers(change.after.filter(keepsRunning)).of(volume).length > 0;
      return earlier
        .filter((record) => !record.isNew && !wasRemoved(record) && !isUsed(record.volume))
        .flatMap(
          (record) =>
            leftCopy(change, record, `${name} starts with ${pattern} instead`, adviceFor(change, record.volume)) ?? [],
        )
        .map((loss) => ({ service: name, text: loss.text, loss }));
    }),
  );
}

/** A new service counts as the successor of a removed one if it mounts a volume at the same path, or runs its image. */
export function successions(change: Change): readonly Succession[] {
  const written = writtenServices(change).filter(({ next }) => keepsRunning(next));
  const remaining = new Set(change.after.map(({ id }) => id));
  const removed = change.before.filter((service) => !remaining.has(service.id) && keepsRunning(service));
  const imageOf = ({ spec }: Service) => containerOfSpec(spec?.task)?.image;
  return written.flatMap(({ old, next }) => {
    if (old !== undefined) return { old, next };
    const targets = plainMounts(next).map(({ target }) => target);
    const isAlike = (one: Service): boolean =>
      imageOf(one) === imageOf(next) || plainMounts(one).some(({ target }) => targets.includes(target));
    return removed.filter(isAlike).map((one) => ({ old: one, next }));
  });
}

/** Jobs, such as those of backups, may still mount a volume that the application has left. */
export function keepsRunning(service: Service): boolean {
  return isDeclared(service) && !isJob(service) && service.spec?.annotations?.labels[CRON_LABEL] === undefined;
}

/** The volumes to which the old service writes, except folders whose directory its successor mounts instead. */
function writtenVolumes({ facts }: Change, { old, next }: Succession): readonly string[] {
  const container = containerOfSpec(old.spec?.task);
  const folders = container === undefined ? [] : folderVolumesOf(container);
  const binds = (containerOfSpec(next.spec?.task)?.mounts ?? []).filter(({ type }) => type === Mount_Type.BIND);
  const keepsDirectory = (volume: string, target: string): boolean =>
    folders.includes(volume) &&
    binds.some((bind) => bind.target === target) &&
    outdatedFolder(old, next.spec, facts) === undefined;
  const tasks = facts.tasks.filter(({ serviceId }) => serviceId === old.id);
  return plainMounts(old)
    .filter(({ volume, target, isReadOnly }) => !isReadOnly && !keepsDirectory(volume, target))
    .flatMap(({ volume }) => volumesOfPattern(volume, old, tasks));
}

function lossesOf(change: Change, { old, next }: Succession, volume: string): readonly Problem[] {
  const { tx, facts } = change;
  const service = nameOf(next);
  const tasks = byLastUse(
    facts.tasks.filter((task) => task.serviceId === old.id && localVolumesOf(task).includes(volume)),
  );
  const record = dataRecord(tx, volume);
  const isWritten = tasks.length > 0 || record?.isNew === false;
  const nodeIds = record === undefined ? new Set(tasks.map(({ nodeId }) => nodeId)) : [record.nodeId];
  if (record?.keptFor !== undefined && old.id === next.id && !keepsImageVolumes(next.spec)) {
    const outcome = `${service} keeps it only until the task that has it is replaced`;
    const remedy = {
      text: `to keep it, stay with one replica, or mount it by its name at ${record.keptFor.target}`,
      command: '',
    };
    const loss = leftCopy(change, record, outcome, remedy);
    return loss === undefined ? [] : [{ service, text: loss.text, loss: { ...loss, isUncertain: true } }];
  }
  const { volume: pattern, target = '' } =
    plainMounts(old).find((mount) => slotOfVolume(mount.volume, volume) !== undefined) ?? {};
  const advice = adviceFor(change, pattern ?? volume);
  const switches = old.id === next.id ? volumeSwitches(old, next.spec, facts) : [];
  const { directory } = writtenDirectories(next.spec).find((one) => one.target === cleanPath(target)) ?? {};
  const instead = directory === undefined ? 'continues without it' : `changes to ${directory} of its node`;
  const outcome = switches.find(({ oldVolume }) => oldVolume === pattern)?.text ?? `${service} ${instead}`;
  return [...(isWritten ? nodeIds : [])]
    .flatMap((nodeId) => leftCopy(change, { volume, nodeId }, outcome, advice) ?? [])
    .map((loss) => ({ service, text: loss.text, loss }));
}

/** How a rollback keeps the current mounts. Undefined for other changes. */
export function rollbackAdvice({ kind }: Change): LossAdvice | undefined {
  if (!isRollback(kind)) return undefined;
  return { text: 'to keep it, deploy the earlier version with the current mounts', command: '' };
}

function adviceFor(change: Change, pattern: string): LossAdvice {
  if (change.kind !== 'deployment')
    return rollbackAdvice(change) ?? { text: 'to keep it, mount it as before', command: '' };
  const place = folderOfAnyStack(pattern) === undefined ? "the volume's key" : 'the folder in x-swarmkit-folders';
  return { text: `to keep it, mount it as before, or write "name: ${pattern}" under ${place}`, command: '' };
}
