import {
  create,
  VolumeAccessMode_Scope,
  VolumeAccessMode_Sharing,
  VolumeAttachmentSchema,
  VolumeSpec_VolumeAvailability,
  csiDriverName,
  type Mount,
  type Node,
  type Task,
  type Topology,
  type Volume,
  type VolumeAttachment,
} from '../../api/index.js';
import { counted } from '../../base/index.js';

/** Prefix of a mount source that names a group of volumes instead of one. */
const GROUP = 'group:';

/** The name of the group, if the source of a mount names one. */
export function groupOfSource(source: string): string | undefined {
  return source.startsWith(GROUP) ? source.slice(GROUP.length) : undefined;
}

/** Whether a mount may get this volume of its group. */
export type VolumeChoice = (mount: Mount, volume: Volume) => boolean;

/** How one task uses a volume. */
interface Usage {
  readonly nodeId: string;
  readonly readOnly: boolean;
}

interface VolumeInfo {
  volume: Volume;
  readonly usages: Map<string, Usage>;
}

/** The cluster volumes that their drivers have created, and the tasks that use them on each node. */
export class VolumeSet {
  readonly #volumes = new Map<string, VolumeInfo>();
  /** Volumes that may be published on a node where no task uses them any more. */
  readonly #maybeIdle = new Set<string>();

  get size(): number {
    return this.#volumes.size;
  }

  get(volumeId: string): Volume | undefined {
    return this.#volumes.get(volumeId)?.volume;
  }

  /** Updates the volume. Ignores one that its driver has not created yet. */
  update(volume: Volume): void {
    if ((volume.volumeInfo?.volumeId ?? '') === '') return;
    const known = this.#volumes.get(volume.id);
    if (known === undefined) this.#volumes.set(volume.id, { volume, usages: new Map() });
    else known.volume = volume;
    if (volume.publishStatus.length > 0) this.#maybeIdle.add(volume.id);
  }

  remove(volumeId: string): void {
    this.#volumes.delete(volumeId);
    this.#maybeIdle.delete(volumeId);
  }

  /** Marks all volumes to be checked again. */
  doubtAll(): void {
    for (const id of this.#volumes.keys()) this.#maybeIdle.add(id);
  }

  /** Whether {@link takeMaybeIdle} has something. */
  get hasMaybeIdle(): boolean {
    return this.#maybeIdle.size > 0;
  }

  /** Takes the volumes that may be published on a node where no task uses them. */
  takeMaybeIdle(): readonly string[] {
    const ids = [...this.#maybeIdle];
    this.#maybeIdle.clear();
    return ids;
  }

  /** Whether a task uses the volume on the node, even if its assignment is not committed yet. */
  isUsedOn(volumeId: string, nodeId: string): boolean {
    for (const usage of this.#volumes.get(volumeId)?.usages.values() ?? []) if (usage.nodeId === nodeId) return true;
    return false;
  }

  /** Records the volumes that the task uses on its node. */
  reserve(task: Task): void {
    if (task.volumes.length === 0) return;
    const mounts = task.spec?.runtime.case === 'container' ? task.spec.runtime.value.mounts : [];
    for (const { id, source, target } of task.volumes) {
      const mount = mounts.find((each) => each.source === source && each.target === target);
      const usages = this.#volumes.get(id)?.usages;
      // A volume that is mounted twice is read-only only if both mounts are.
      const readOnly = (mount?.readonly ?? false) && (usages?.get(task.id)?.readOnly ?? true);
      usages?.set(task.id, { nodeId: task.nodeId, readOnly });
    }
  }

  release(task: Task): void {
    for (const { id } of task.volumes) {
      if (this.#volumes.get(id)?.usages.delete(task.id) === true) this.#maybeIdle.add(id);
    }
  }

  /** Chooses one volume per mount, so that the node can use all of them together; undefined when there are none. */
  choose(mounts: readonly Mount[], node: Node, choice?: VolumeChoice): readonly VolumeAttachment[] | undefined {
    const chosen: VolumeAttachment[] = [];
    for (const mount of mounts) {
      const taken = new Set(chosen.map((attachment) => attachment.id));
      const id = this.#candidates(mount, choice).find((candidate) => this.#isUsable(candidate, mount, node, taken))
        ?.volume.id;
      if (id === undefined) return undefined;
      chosen.push(create(VolumeAttachmentSchema, { id, source: mount.source, target: mount.target }));
    }
    return chosen;
  }

  /** Why the node cannot have all of these mounts; empty when it can. */
  refusalWords(mounts: readonly Mount[], node: Node, choice?: VolumeChoice): string {
    const refused = mounts.find((mount) => this.choose([mount], node, choice) === undefined);
    if (refused === undefined)
      return this.choose(mounts, node, choice) === undefined ? 'the mounts exclude each other' : '';
    const allowed = this.#candidates(refused, choice);
    const candidates = allowed.length > 0 ? allowed : this.#candidates(refused);
    if (candidates.length === 0) return `there is no volume ${refused.source}, or it has not been created yet`;
    const words = candidates.map((each) => this.#unusableWords(each, refused, node));
    return `volume ${refused.source}: ${[...new Set(words)].join('; ')}`;
  }

  #candidates(mount: Mount, choice?: VolumeChoice): readonly VolumeInfo[] {
    const all = [...this.#volumes.values()];
    const group = groupOfSource(mount.source);
    if (group === undefined) return all.filter(({ volume }) => volume.spec?.annotations?.name === mount.source);
    const inGroup = all.filter(({ volume }) => volume.spec?.group === group && (choice?.(mount, volume) ?? true));
    // Tasks are shared out evenly among the volumes of a group.
    return inGroup.sort((a, b) => a.usages.size - b.usages.size || (a.volume.id < b.volume.id ? -1 : 1));
  }

  #isUsable(candidate: VolumeInfo, mount: Mount, node: Node, taken: ReadonlySet<string>): boolean {
    const { volume } = candidate;
    return (
      unreachableWords(volume, node) === undefined &&
      this.#hasCapacity(volume, node, taken) &&
      usageAllows(candidate, mount, node, taken.has(volume.id))
    );
  }

  /** Whether the node's plugin accepts one more volume. Volumes still being unpublished from the node count too. */
  #hasCapacity(volume: Volume, { id: nodeId, description }: Node, taken: ReadonlySet<string>): boolean {
    const driver = driverOf(volume);
    const plugin = description?.csiInfo.find(({ pluginName }) => csiDriverName(pluginName) === driver);
    const volumesMax = plugin?.maxVolumesPerNode ?? 0n;
    if (volumesMax === 0n) return true;
    const isThere = ({ volume: { id, publishStatus }, usages }: VolumeInfo): boolean =>
      taken.has(id) ||
      publishStatus.some((status) => status.nodeId === nodeId) ||
      [...usages.values()].some((usage) => usage.nodeId === nodeId);
    const others = [...this.#volumes.values()].filter(
      (info) => info.volume.id !== volume.id && driverOf(info.volume) === driver && isThere(info),
    );
    return BigInt(others.length) < volumesMax;
  }

  #unusableWords({ volume, usages }: VolumeInfo, mount: Mount, node: Node): string {
    const unreachable = unreachableWords(volume, node);
    if (unreachable !== undefined) return unreachable;
    if (!this.#hasCapacity(volume, node, new Set())) return 'the node has as many volumes as its driver allows';
    const tasks = counted(usages.size, 'task');
    const sharing = VolumeAccessMode_Sharing[volume.spec?.accessMode?.sharing ?? 0]?.toLowerCase().replace('_', ' ');
    return `used by ${tasks}, which its access mode (sharing: ${sharing}) does not let ${mount.readonly ? 'a reader' : 'a writer'} here join`;
  }
}

function driverOf({ spec }: Volume): string {
  return csiDriverName(spec?.driver?.name);
}

/** Why no task can use the volume on the node; undefined when one can. */
function unreachableWords(volume: Volume, node: Node): string | undefined {
  const availability = volume.spec?.availability ?? VolumeSpec_VolumeAvailability.ACTIVE;
  if (availability !== VolumeSpec_VolumeAvailability.ACTIVE) {
    return `its availability is ${VolumeSpec_VolumeAvailability[availability]?.toLowerCase()}`;
  }
  if (volume.pendingDelete) return 'it is being deleted';
  const plugin = node.description?.csiInfo.find(({ pluginName }) => csiDriverName(pluginName) === driverOf(volume));
  if (plugin === undefined) return `the node has no driver ${volume.spec?.driver?.name ?? ''}`;
  const reaches = liesWithin(plugin.accessibleTopology, volume.volumeInfo?.accessibleTopology ?? []);
  return reaches ? undefined : 'the node is outside of its topology';
}

function usageAllows({ volume, usages }: VolumeInfo, mount: Mount, node: Node, takenByTask: boolean): boolean {
  const others = [...usages.values()];
  const mode = volume.spec?.accessMode;
  const singleNode = (mode?.scope ?? VolumeAccessMode_Scope.SINGLE_NODE) === VolumeAccessMode_Scope.SINGLE_NODE;
  if (singleNode && others.some((usage) => usage.nodeId !== node.id)) return false;
  switch (mode?.sharing ?? VolumeAccessMode_Sharing.NONE) {
    case VolumeAccessMode_Sharing.NONE:
      return others.length === 0 && !takenByTask;
    case VolumeAccessMode_Sharing.READ_ONLY:
      return mount.readonly;
    case VolumeAccessMode_Sharing.ONE_WRITER:
      return mount.readonly || !others.some((usage) => !usage.readOnly);
    case VolumeAccessMode_Sharing.ALL:
      return true;
  }
}

/**
 * Whether a node with this topology can reach a volume that is accessible from the given ones. An unknown topology
 * never excludes a node.
 */
export function liesWithin(topology: Topology | undefined, accessible: readonly Topology[]): boolean {
  if (topology === undefined || accessible.length === 0) return true;
  return accessible.some(({ segments }) =>
    Object.entries(segments).every(([domain, segment]) => topology.segments[domain] === segment),
  );
}
