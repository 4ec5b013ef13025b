import type { StoredContainer, StoredImage } from '../../../agent/exec/index.js';
import { hasEnded, isSwarmImage, statusMs, taskName, type Task } from '../../../api/index.js';
import { HOUR_MS } from '../../../base/index.js';
import { stackOfImage } from '../../images/model/stack-image.js';
import type { ImageRecord } from './ledger.js';

/** What a node's cleanup decides from: its images, containers and tasks at one moment, and the leader's answer. */
export interface Survey {
  readonly images: readonly StoredImage[];
  readonly containers: readonly StoredContainer[];
  readonly tasks: readonly Task[];
  /** The images that swarmd has brought to this node, by id. An image without a record is "foreign". */
  readonly records: ReadonlyMap<string, ImageRecord>;
  /** When this node began to keep those records. Containers from before that time are foreign too. */
  readonly recordsSinceMs: number;
  /** The ids of the images that the swarm still needs, according to the leader. */
  readonly kept: ReadonlySet<string>;
  /** The retention period: how long an image is kept after it has become unneeded. 0 means forever. */
  readonly keepMs: number;
  readonly nowMs: number;
  /**
   * The time against which the retention period is measured. It equals `nowMs`, except that it follows a large forward
   * jump of the clock only after a day, so that a wrong clock does not get images removed early.
   */
  readonly steadyMs: number;
}

/**
 * One step of a cleanup: an image with the stopped containers that use it and must be removed first, or containers
 * alone.
 */
export interface Removal {
  readonly image?: StoredImage;
  readonly containers: readonly StoredContainer[];
  /**
   * Whether the image's retention period is over. Other removals happen only on a nearly full disk, or on `node prune`.
   */
  readonly isDue: boolean;
}

export interface CleanupPlan {
  /** The ids of all idle images: those that the swarm does not need, and that only removable containers use. */
  readonly idle: ReadonlySet<string>;
  /** What may be removed, sorted so that the smallest loss comes first. */
  readonly removals: readonly Removal[];
  /** The number of idle images that stay because they have arrived or been used within the grace period. */
  readonly recent: number;
  /** The number of idle images that stay because they are foreign, or because a foreign image is built on them. */
  readonly foreign: number;
}

/**
 * The grace period: how long an image is safe from removal after it has arrived or been used. It is also the interval
 * between two periodic cleanups.
 */
export function graceMs(keepMs: number): number {
  return keepMs === 0 ? HOUR_MS : Math.min(HOUR_MS, keepMs);
}

/**
 * Decides which images and containers of a node may be removed.
 * @param takesForeign whether to include those that swarmd did not bring to the node (`node prune --foreign`).
 */
export function planCleanup(survey: Survey, takesForeign: boolean): CleanupPlan {
  const { images, containers, records, kept, keepMs, nowMs, steadyMs } = survey;
  const spare = new Set(removableContainers(survey, takesForeign));
  const users = Map.groupBy(containers, ({ imageId }) => imageId);
  const idle = images.filter(({ id }) => !kept.has(id) && (users.get(id) ?? []).every((each) => spare.has(each)));
  const others = new Set(takesForeign ? [] : images.filter((image) => !isOurs(image, records.get(image.id))));
  const ours = idle.filter((image) => !others.has(image) && ![...others].some((other) => isBuiltOn(other, image)));
  const wantedMs = ({ id, taggedMs }: StoredImage): number => Math.max(records.get(id)?.wantedMs ?? 0, taggedMs);
  const idleMs = ({ id }: StoredImage): number => steadyMs - (records.get(id)?.idleSinceMs ?? steadyMs);
  const ofImages = ours
    .filter((image) => nowMs - wantedMs(image) >= graceMs(keepMs))
    .sort((a, b) => idleMs(b) - idleMs(a) || wantedMs(a) - wantedMs(b))
    .map((image) => ({ image, containers: users.get(image.id) ?? [], isDue: keepMs > 0 && idleMs(image) >= keepMs }))
    .sort((a, b) => cost(a) - cost(b));
  for (const container of ofImages.flatMap((removal) => removal.containers)) spare.delete(container);
  return {
    idle: new Set(idle.map(({ id }) => id)),
    removals: [...ofImages, ...[...spare].map((container) => ({ containers: [container], isDue: false }))],
    recent: ours.length - ofImages.length,
    foreign: idle.length - ours.length,
  };
}

/**
 * The images to remove with a preview, which is a stack that expires: those that were built for this stack. An image
 * stays if the swarm still needs it, or if it also has a name that does not belong to the stack.
 */
export function previewRemovals({ images, kept }: Survey, stack: string): readonly Removal[] {
  const isBuilt = (name: string): boolean => stackOfImage(name) === stack;
  // Two more kinds of names belong to the stack: Compose's own name for the image, on the node that has built it, and
  // the name with a digest that some engines list beside each tag.
  const isOwn = (name: string): boolean => isBuilt(name) || name.startsWith(`${stack}-`) || name.includes('@');
  return images
    .filter(({ id, names }) => !kept.has(id) && names.some(isBuilt) && names.every(isOwn))
    .map((image) => ({ image, containers: [], isDue: true }));
}

/**
 * Ranks a removal by what is lost. Expired images come first. Images without containers come next, because they can
 * often be pulled again. Those with containers come last, because a container's log is lost with it.
 */
function cost({ isDue, containers }: Removal): number {
  return isDue ? 0 : 1 + Math.sign(containers.length);
}

/** The containers that may be removed, oldest first: those of ended tasks, except the newest one of each slot. */
function removableContainers(
  { containers, tasks, recordsSinceMs }: Survey,
  takesForeign: boolean,
): readonly StoredContainer[] {
  const byName = new Map(containers.map((container) => [container.name, container]));
  // Use the container's creation time, because the agent does not store when a task was created.
  const createdMs = (task: Task): number => byName.get(taskName(task))?.createdMs ?? 0;
  const ended = tasks
    .filter((task) => hasEnded(task) && byName.has(taskName(task)))
    .sort((a, b) => createdMs(a) - createdMs(b) || statusMs(a) - statusMs(b));
  const newest = new Set(new Map(ended.map((task) => [`${task.serviceId}/${task.slot}`, task])).values());
  return ended
    .filter((task) => !newest.has(task))
    .flatMap((task) => byName.get(taskName(task)) ?? [])
    .filter((container) => container.isStopped && (takesForeign || container.createdMs >= recordsSinceMs));
}

/**
 * Whether swarmd has brought the image and given it all its names. A further tag means that a user wants to keep it.
 */
function isOurs({ names }: StoredImage, record: ImageRecord | undefined): boolean {
  return record !== undefined && names.every((name) => record.names.includes(name) || isSwarmImage(name));
}

/**
 * Whether `image` is built on `base`. It compares layers, because only Docker's legacy builder records an image's
 * parent. If both have the same layers, `image` counts as built on `base` unless it is older.
 */
function isBuiltOn(image: StoredImage, base: StoredImage): boolean {
  if (base.layers.length === 0 || !base.layers.every((layer, at) => image.layers[at] === layer)) return false;
  return image.layers.length > base.layers.length || image.createdMs >= base.createdMs;
}
