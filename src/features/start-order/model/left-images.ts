import { create, ResourceSchema, imageOfSpec, type Service, type Task } from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { by, putResource, removeResource, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { currentTasks } from './clearance.js';

const KIND = { name: 'com.swarmkit.order', description: 'Images with which a service has waited' };
const PREFIX = 'start-order-';

/** The most images that are remembered for a service: as many as a stack keeps revisions by default. */
const IMAGES_MAX = 10;

/** The images that the service is moving away from: those of its tasks, and those with which it has waited before. */
export function leftImages(tx: ReadTransaction, service: Service, tasks: readonly Task[]): readonly string[] {
  const specs = currentTasks(tasks).map(({ spec }) => spec);
  const running = [...new Set((specs.length > 0 ? specs : [service.previousSpec?.task]).map(imageOfSpec))];
  const isCurrent = (image: string): boolean => isSameImage(image, imageOfSpec(service.spec?.task));
  if (running.some(isCurrent)) return [];
  return [...running, ...notedImages(tx, service.id)].filter((image) => image !== '' && !isCurrent(image));
}

/**
 * Remembers the image with which the service waits. After a third version or a rollback, no task or spec has it any
 * more.
 */
export function noteImage(tx: WriteTransaction, random: Random, { id, spec }: Service): void {
  const noted = notedImages(tx, id);
  const image = imageOfSpec(spec?.task).replaceAll(' ', '');
  if (image === '' || noted.includes(image)) return;
  const labels = { images: [...noted, image].slice(-IMAGES_MAX).join(' ') };
  putResource(tx, random, KIND, create(ResourceSchema, { annotations: { name: PREFIX + id, labels } }));
}

export function forgetImages(tx: WriteTransaction, serviceId: string): void {
  removeResource(tx, PREFIX + serviceId);
}

/** Ids of the services that have noted images. */
export function servicesWithImages(tx: ReadTransaction): readonly string[] {
  return tx
    .find('resource', by.resourceKind(KIND.name))
    .map(({ annotations }) => annotations?.name.slice(PREFIX.length) ?? '');
}

function notedImages(tx: ReadTransaction, serviceId: string): readonly string[] {
  return tx.find('resource', by.name(PREFIX + serviceId))[0]?.annotations?.labels['images']?.split(' ') ?? [];
}

/**
 * Whether two references mean the same image. One may lack the digest, which the docker CLI adds only if it reaches the
 * registry.
 */
export function isSameImage(one: string, other: string): boolean {
  const [name, digest] = one.split('@');
  const [otherName, otherDigest] = other.split('@');
  return digest === undefined || otherDigest === undefined ? name === otherName : digest === otherDigest;
}
