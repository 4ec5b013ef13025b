import { parseImageReference, unlessWrong, type TaskSpec } from '../../../api/index.js';

/** Engines also find an image by the start of its id. */
const ID = /^(?:sha256:)?([0-9a-f]{1,64})$/;

/** The images that specs name, in whichever spelling. */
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

  has({ id, names }: { readonly id: string; readonly names: readonly string[] }): boolean {
    const isNamed = [id, ...names.flatMap(keysOf)].some((key) => this.#keys.has(key));
    return isNamed || this.#idStarts.some((start) => id.startsWith(start));
  }
}

/** The full name with its tag, and the digest. */
function keysOf(name: string): readonly string[] {
  const reference = unlessWrong(() => parseImageReference(name));
  if (reference === undefined) return [name];
  const { domain, path, tag, digest } = reference;
  const tagged = `${domain}/${path}:${tag ?? 'latest'}`;
  if (digest === undefined) return [tagged];
  return tag === undefined ? [digest] : [tagged, digest];
}
