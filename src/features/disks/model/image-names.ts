import { parseImageReference, unlessWrong, type TaskSpec } from '../../../api/index.js';

/** Matches an image id or a prefix of one. Docker Engine accepts both in place of an image's name. */
const ID = /^(?:sha256:)?([0-9a-f]{1,64})$/;

/**
 * The set of images that some task specs use. It recognizes an image however a spec spells it: `nginx`,
 * `docker.io/library/nginx:latest`, by digest, or by id.
 */
export class ImageNames {
  readonly #keys = new Set<string>();
  readonly #idStarts: string[] = [];

  constructor(specs: readonly (TaskSpec | undefined)[]) {
    const names = specs.flatMap((spec) => (spec?.runtime.case === 'container' ? spec.runtime.value.image : []));
    for (const name of new Set(names)) {
      for (const key of keysOf(name)) this.#keys.add(key);
      const start = ID.exec(name)?.[1];
      if (start !== undefined) this.#idStarts.push(`sha256:${start}`);
    }
  }

  /** Whether any of the specs refers to the image that has this id and these names. */
  has({ id, names }: { readonly id: string; readonly names: readonly string[] }): boolean {
    const isNamed = [id, ...names.flatMap(keysOf)].some((key) => this.#keys.has(key));
    return isNamed || this.#idStarts.some((start) => id.startsWith(start));
  }
}

/** The normalized forms by which image names are compared: the full name with its tag, the digest, or both. */
function keysOf(name: string): readonly string[] {
  const reference = unlessWrong(() => parseImageReference(name));
  if (reference === undefined) return [name];
  const { domain, path, tag, digest } = reference;
  const tagged = `${domain}/${path}:${tag ?? 'latest'}`;
  if (digest === undefined) return [tagged];
  return tag === undefined ? [digest] : [tagged, digest];
}
