import type { StoredContainer, StoredImage } from '../../../agent/exec/index.js';
import { hasEnded, isSwarmImage, statusMs, taskName, type Task } from '../../../api/index.js';
import { HOUR_MS } from '../../../base/index.js';
import { stackOfImage } from '../../images/model/stack-image.js';
import type { ImageRecord } from './ledger.js';

/** What is known about a node at one moment. */
export interface Survey {
  readonly images: readonly StoredImage[];
  readonly containers: readonly StoredContainer[];
  readonly tasks: readonly Task[];
  readonly records: ReadonlyMap<string, ImageRecord>;
  readonly recordsSinceMs: number;
  /** Ids of the images that the leader wants kept. */
  readonly kept: ReadonlySet<string>;
  /** 0: forever. */
  readonly keepMs: number;
  readonly nowMs: number;
  /** The same, unless the clock has jumped ahead. */
  readonly steadyMs: number;
}

/** An image with the containers that hold it, or containers alone. */
export interface Removal {
  readonly image?: StoredImage;
  readonly containers: readonly StoredContainer[];
  /** Whether its time is up. The others go only for space, or by order. */
  readonly isDue: boolean;
}

export interface CleanupPlan {
  /** Ids of all images that nothing needs. */
  readonly idle: ReadonlySet<string>;
  /** What may go, the least missed first. */
  readonly removals: readonly Removal[];
  /** Numbers of idle images that stay, by reason. */
  readonly recent: number;
  readonly foreign: number;
}

/** The time between two rounds, and the time after its arrival in which no image goes. */
export function graceMs(keepMs: number): number {
  return keepMs === 0 ? HOUR_MS : Math.min(HOUR_MS, keepMs);
}

/** @param takesForeign whether a person has asked for what swarmd did not bring, too. */
export function planCleanup(survey: Survey, takesForeign: boolean): CleanupPlan {
  const { images, containers, records, kept, keepMs, nowMs, steadyMs } = survey;
  const spare = new Set(spareContainers(survey, takesForeign));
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

/** The images that were built for a preview, unless another stack or a name of somebody else holds them. */
export function previewRemovals({ images, kept }: Survey, stack: string): readonly Removal[] {
  const isBuilt = (name: string): boolean => stackOfImage(name) === stack;
  // The engine that has built it also has it under Compose's name, and some engines list a digest for each name.
  const isOwn = (name: string): boolean => isBuilt(name) || name.startsWith(`${stack}-`) || name.includes('@');
  return images
    .filter(({ id, names }) => !kept.has(id) && names.some(isBuilt) && names.every(isOwn))
    .map((image) => ({ image, containers: [], isDue: true }));
}

/** An image can often be pulled again. The log of a container is lost. */
function cost({ isDue, containers }: Removal): number {
  return isDue ? 0 : 1 + Math.sign(containers.length);
}

/** The containers of ended tasks but each slot's newest, oldest first. */
function spareContainers(
  { containers, tasks, recordsSinceMs }: Survey,
  takesForeign: boolean,
): readonly StoredContainer[] {
  const byName = new Map(containers.map((container) => [container.name, container]));
  // The agent does not store when a task was created.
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

/** A name that swarmd did not give makes it a person's. */
function isOurs({ names }: StoredImage, record: ImageRecord | undefined): boolean {
  return record !== undefined && names.every((name) => record.names.includes(name) || isSwarmImage(name));
}

/** Only the old builder records parents, so layers tell. A build that adds none is no older than its base. */
function isBuiltOn(image: StoredImage, base: StoredImage): boolean {
  if (base.layers.length === 0 || !base.layers.every((layer, at) => image.layers[at] === layer)) return false;
  return image.layers.length > base.layers.length || image.createdMs >= base.createdMs;
}
