import { containerOfSpec, Mount_Type, nameOf, type Service, type StoreSnapshot } from '../../../api/index.js';
import { FOLDERS_LABEL } from '../../../specs/labels.js';
import { earlierNodesOf } from './copy-list.js';
import { DATA_KIND, dataRecordIn, nodeTrouble } from './data-record.js';
import { byLastUse } from './data-records.js';
import { cachedForSpec, localVolumesOf, slotOfVolume, sourcesWith, volumePattern } from './local-volumes.js';

/** How a message describes the volume to which a service changes. */
const STATES = {
  new: 'which is new to the swarm: it starts EMPTY, unless its node already has a volume of that name',
  used: 'which has different files',
  unrecorded: 'which has different files, or starts EMPTY if it was removed from its node',
  down: 'which has different files, and whose node is down',
  removed: 'whose node was removed',
};

/** A change of a spec by which a service mounts another volume instead of a volume that it has used so far. */
export interface VolumeSwitch {
  /** One sentence for the user. */
  readonly text: string;
  /** The volume that the service mounts before the change. */
  readonly oldVolume: string;
  /** The volume that the service mounts after the change. */
  readonly volume: string;
  /** Whether the node of that volume was removed, so that no task could start. */
  readonly isLost: boolean;
}

type Swarm = Pick<StoreSnapshot, 'resources' | 'tasks' | 'nodes'>;

/**
 * Finds the volumes that a new spec would replace by other volumes. Volumes with driver options are left out, because
 * their options can lead to the same files under any name.
 */
export function volumeSwitches(current: Service, spec: Service['spec'], swarm: Swarm): readonly VolumeSwitch[] {
  const before = plainMounts(current);
  const after = plainMounts({ id: current.id, spec });
  const volumesOf = (mounts: readonly PlainMount[]) => new Set(mounts.map(({ volume }) => volume));
  const [earlier, later] = [volumesOf(before), volumesOf(after)];
  const dropped = before.find(({ volume }) => !later.has(volume));
  const byTarget = Map.groupBy(before, ({ target }) => target);
  return after.flatMap(({ volume, target }) => {
    // The new volume replaces the one at the same path. If the path has changed too, it replaces a dropped volume.
    const old = byTarget.get(target)?.[0] ?? (earlier.has(volume) ? undefined : dropped);
    if (old === undefined || old.volume === volume) return [];
    const state = stateOf(volume, current.id, swarm);
    const text = `${nameOf(current)} changes from volume ${old.volume} to ${volume}, ${STATES[state]}`;
    return { text, oldVolume: old.volume, volume, isLost: state === 'removed' };
  });
}

/**
 * Warns if the new spec binds a host directory where the service now has the volume of a project's folder, and that
 * volume has been moved to another node. The directory then has outdated files.
 */
export function outdatedFolder(current: Service, spec: Service['spec'], { resources }: Swarm): string | undefined {
  const container = containerOfSpec(current.spec?.task);
  const bound = (containerOfSpec(spec?.task)?.mounts ?? []).filter(({ type }) => type === Mount_Type.BIND);
  const records = resources.filter(({ kind }) => kind === DATA_KIND).map(dataRecordIn);
  for (const { source: volume, target } of container?.mounts ?? []) {
    const isFolder = container?.labels[FOLDERS_LABEL]?.split(',').includes(volume);
    const bind = isFolder && bound.find((one) => one.target === target);
    const hasMoved = records.some((record) => record.volume === volume && earlierNodesOf(record).length > 0);
    if (bind && hasMoved)
      return `${nameOf(current)} would use ${bind.source} again, but those files have moved on in volume ${volume}`;
  }
  return undefined;
}

interface PlainMount {
  /** The pattern of the volume's name. */
  readonly volume: string;
  readonly target: string;
  readonly isReadOnly: boolean;
}

/** The service's mounts of volumes without a driver or driver options. */
export const plainMounts = cachedForSpec(({ id, spec }): readonly PlainMount[] => {
  const plain = new Set(sourcesWith(spec?.task, 'plain'));
  return (containerOfSpec(spec?.task)?.mounts ?? [])
    .filter(({ source }) => plain.has(source))
    .map(({ source, target, readonly }) => ({
      volume: volumePattern(source, id, spec?.annotations) ?? source,
      target,
      isReadOnly: readonly,
    }));
});

function stateOf(pattern: string, serviceId: string, { resources, tasks, nodes }: Swarm): keyof typeof STATES {
  const matches = (volume: string): boolean => slotOfVolume(pattern, volume) !== undefined;
  const records = resources.filter(({ kind }) => kind === DATA_KIND).map(dataRecordIn);
  const record = records.find(({ volume }) => matches(volume));
  const [last] = byLastUse(tasks.filter((task) => task.serviceId === serviceId && localVolumesOf(task).some(matches)));
  // A volume without a record gets the node of its last task.
  const nodeId = (record ?? last)?.nodeId;
  if (nodeId === undefined) return 'new';
  const trouble = nodeTrouble(nodes.find(({ id }) => id === nodeId));
  if (trouble === 'removed' || trouble === 'down') return trouble;
  if (record === undefined) return 'unrecorded';
  return record.isNew && last === undefined ? 'new' : 'used';
}
