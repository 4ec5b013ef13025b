import { parseImageReference, type ImageReference } from '../../../api/index.js';

/**
 * A header for the look-up of a digest, with the image that a stack keeps whatever the answer is. The manager may then
 * repeat a recent answer.
 */
export const KEPT_IMAGE_HEADER = 'x-swarm-kept-image';

/** One spelling for each name, which is the docker command's: `redis:latest` for `docker.io/library/redis`. */
export function plainName(image: string): string {
  const reference = referenceIn(image);
  if (reference === undefined) return image;
  const { domain, path, digest, tag = digest === undefined ? 'latest' : undefined } = reference;
  const repository = domain === 'docker.io' ? path.replace(/^library\/(?=[^/]+$)/, '') : `${domain}/${path}`;
  return `${repository}${tag === undefined ? '' : `:${tag}`}${digest === undefined ? '' : `@${digest}`}`;
}

/** Whether an image is the named one, with or without a digest. */
export function isImageOf(image: string, name: string): boolean {
  const plain = plainName(image);
  return plain === name || plain.startsWith(`${name}@`);
}

/** Whether it is one of Docker Hub's official images, which are public, and which no user of the swarm can push. */
export function isOfficialImage(image: string): boolean {
  const reference = referenceIn(image);
  return reference?.domain === 'docker.io' && reference.path.startsWith('library/');
}

export function digestOf(image: string): string | undefined {
  return image.split('@')[1];
}

/** Undefined for an id, and for a wrong name, which the leader refuses. */
export function referenceIn(image: string): ImageReference | undefined {
  try {
    return parseImageReference(image);
  } catch {
    return undefined;
  }
}
