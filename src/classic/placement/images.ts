import { cached } from '../../base/index.js';
import type { ImageRecord } from '../model/index.js';
import type { Pattern } from './pattern.js';
import { mayMeanIds } from './residents.js';

const namesOf = cached((images: readonly ImageRecord[]) =>
  images.flatMap((image) => [
    ...(image.RepoTags ?? []).flatMap((name) => [name, repositoryOf(name)]),
    ...(image.RepoDigests ?? []),
  ]),
);

/** Whether one of the images has a matching name, with or without its tag, or a matching id. */
export function someImage(images: readonly ImageRecord[], pattern: Pattern): boolean {
  const text = familiarName(pattern.text);
  if (images.some(({ Id }) => isIdOf(text, Id))) return true;
  const names = namesOf(images);
  if (names.includes(text)) return true;
  if (pattern.isPlain) return false;
  const isForIds = mayMeanIds(pattern.text);
  return names.some((name) => pattern.matches(name)) || (isForIds && images.some(({ Id }) => pattern.matches(Id)));
}

/** An id may be shortened to six digits, and `sha256:` may be missing. */
function isIdOf(text: string, id: string): boolean {
  const digits = text.replace(/^sha256:/, '');
  return /^[0-9a-f]{6,64}$/.test(digits) && id.replace(/^sha256:/, '').startsWith(digits);
}

function repositoryOf(name: string): string {
  return name.replace(/:[^/]*$/, '');
}

/** The name as engines list it: without the default registry, and without a tag in front of a digest. */
function familiarName(name: string): string {
  const short = name.replace(/^(?:index\.)?docker\.io\//, '').replace(/^library\//, '');
  return short.replace(/:[^/:@]*@/, '@');
}
