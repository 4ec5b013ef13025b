import {
  containerOfSpec,
  createdMs,
  isRunnable,
  Mount_Type,
  VolumeAccessMode_Sharing,
  VolumeSpec_VolumeAvailability,
  type Mount,
  type Task,
  type Volume,
  type VolumeAttachment,
} from '../../api/index.js';
import { groupOfSource, type VolumeChoice } from './volume-set.js';

interface Slot {
  /** When its newest task was created, and whether that should run. */
  newestMs: number;
  isWanted: boolean;
  /** The volumes of its newest task that has had any, and when that task was created. */
  volumes: readonly VolumeAttachment[];
  attachedMs: number;
}

/** The cluster volume that each slot has got from a group. Its next task gets the same one, which has its files. */
export class SlotVolumes {
  /** By service, then by slot. It outlasts the tasks, which a short history deletes before they are replaced. */
  readonly #slots = new Map<string, Map<string, Slot>>();

  constructor(private readonly volumeOf: (id: string) => Volume | undefined) {}

  /** Call this for tasks in every state. Returns whether the slot has just given up its claim to its volumes. */
  note(task: Task): boolean {
    if (!mountsVolumeGroup(task)) return false;
    const slots = this.#slots.get(task.serviceId) ?? new Map<string, Slot>();
    const slot = slots.get(keyOf(task)) ?? { newestMs: 0, isWanted: false, volumes: [], attachedMs: 0 };
    this.#slots.set(task.serviceId, slots.set(keyOf(task), slot));
    const [sinceMs, wasWanted] = [createdMs(task), slot.isWanted];
    if (sinceMs >= slot.newestMs) [slot.newestMs, slot.isWanted] = [sinceMs, isRunnable(task)];
    if (task.volumes.length > 0 && sinceMs >= slot.attachedMs)
      [slot.attachedMs, slot.volumes] = [sinceMs, task.volumes];
    return wasWanted && !slot.isWanted;
  }

  /** Returns whether the service had any slots here. */
  forget(serviceId: string): boolean {
    return this.#slots.delete(serviceId);
  }

  /**
   * Which volumes of its groups the task may get: that of its slot, unless a user has drained it. A slot without one gets
   * none that only one task may use, and to which another slot will return.
   */
  choiceFor(task: Task): VolumeChoice | undefined {
    if (!mountsVolumeGroup(task)) return undefined;
    const own = this.#slots.get(task.serviceId)?.get(keyOf(task));
    const others = [...this.#slots.values()].flatMap((slots) => [...slots.values()]).filter((slot) => slot !== own);
    const claimsOn = ({ id, spec }: Volume): readonly Slot[] =>
      (spec?.accessMode?.sharing ?? VolumeAccessMode_Sharing.NONE) === VolumeAccessMode_Sharing.NONE
        ? others.filter(({ isWanted, volumes }) => isWanted && volumes.some((one) => one.id === id))
        : [];
    return (mount, volume) => {
      const last = this.#lastVolume(own, mount);
      // Another slot may have got it while this one was scaled away.
      const isOwn = last !== undefined && claimsOn(last).every(({ attachedMs }) => attachedMs < (own?.attachedMs ?? 0));
      return isOwn ? volume.id === last.id : claimsOn(volume).length === 0;
    };
  }

  #lastVolume(slot: Slot | undefined, { source, target }: Mount): Volume | undefined {
    const attachment = slot?.volumes.find((one) => one.source === source && one.target === target);
    const volume = attachment && this.volumeOf(attachment.id);
    const isGivenUp = volume?.pendingDelete || volume?.spec?.availability === VolumeSpec_VolumeAvailability.DRAIN;
    return isGivenUp ? undefined : volume;
  }
}

/** Whether the task is a replica that takes a cluster volume from a group. Jobs take any free one. */
export function mountsVolumeGroup({ spec, jobIteration }: Task): boolean {
  const mounts = containerOfSpec(spec)?.mounts;
  if (mounts === undefined || mounts.length === 0 || jobIteration !== undefined) return false;
  return mounts.some(({ type, source }) => type === Mount_Type.CLUSTER && groupOfSource(source) !== undefined);
}

/** Tasks of global services have no slot, and are created with their node. */
function keyOf({ slot, nodeId }: Task): string {
  return slot === 0n ? nodeId : `${slot}`;
}
