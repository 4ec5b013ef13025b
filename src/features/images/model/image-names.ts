import { parseImageReference, type ImageReference } from '../../../api/index.js';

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
