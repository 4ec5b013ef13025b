import { cached } from '../../../base/index.js';
import type { Engine, Engines, EngineView, ImageRecord } from '../../model/index.js';
import type { At } from '../types.js';

/** An image as clients write it: `registry:5000/name:tag` or `name@sha256:…`. */
export interface ImageName {
  readonly repository: string;
  /** A tag or a digest; empty if none was given. */
  readonly version: string;
}

/** The registry and repository prefix that may be omitted. */
const DEFAULT_PREFIX = /^(?:(?:index\.)?docker\.io\/)?(?:library\/)?/;

/** Shorter texts are never treated as the prefix of an id. */
const ID_PREFIX = /^(?:sha256:)?[0-9a-f]{3,64}$/;

/** Splits a name into its parts. The port of a registry is not mistaken for a tag. */
export function parseImageName(text: string): ImageName {
  const digestAt = text.indexOf('@');
  if (digestAt >= 0) return { repository: text.slice(0, digestAt), version: text.slice(digestAt + 1) };
  const tagAt = text.lastIndexOf(':');
  if (tagAt < 0 || text.includes('/', tagAt)) return { repository: text, version: '' };
  return { repository: text.slice(0, tagAt), version: text.slice(tagAt + 1) };
}

/** Joins a name and a tag or digest, which the API passes separately. */
export function joinImageName(repository: string, version: string): string {
  if (version === '') return repository;
  return `${repository}${version.includes(':') ? '@' : ':'}${version}`;
}

/** The image on all engines that have it, healthy ones first. */
export function findImages(text: string, engines: Engines): readonly At<ImageRecord>[] {
  const all = byHealth(engines.active).flatMap((engine) => engine.view.images.map((it) => ({ engine, it })));
  const wanted = plain(text);
  const named = all.filter(({ it }) => hasName(it, text, wanted));
  if (named.length > 0 || !ID_PREFIX.test(text)) return named;
  const id = text.startsWith('sha256:') ? text : `sha256:${text}`;
  const found = all.filter(({ it }) => it.Id.startsWith(id));
  return new Set(found.map(({ it }) => it.Id)).size === 1 ? found : [];
}

export function hasImage({ view }: Engine, text: string): boolean {
  return imageIn(view, text) !== undefined;
}

/** The image that the engine would use for this name. */
export function imageIn({ images }: Pick<EngineView, 'images'>, text: string): ImageRecord | undefined {
  const wanted = plain(text);
  return images.find((image) => hasName(image, text, wanted) || (ID_PREFIX.test(text) && isIdOf(image, text)));
}

function isIdOf({ Id }: ImageRecord, text: string): boolean {
  return Id.startsWith(text.startsWith('sha256:') ? text : `sha256:${text}`);
}

function hasName(image: ImageRecord, text: string, wanted: string): boolean {
  return image.Id === text || namesOf(image).has(wanted);
}

/** The canonical names of an image. They are kept, because each creation compares those of all images. */
const namesOf = cached(
  (image: ImageRecord): ReadonlySet<string> =>
    new Set([...(image.RepoTags ?? []), ...(image.RepoDigests ?? [])].map(plain)),
);

/** The canonical form of a name, for comparisons. */
function plain(text: string): string {
  const { repository, version } = parseImageName(text);
  return joinImageName(repository.replace(DEFAULT_PREFIX, ''), version === '' ? 'latest' : version);
}

function byHealth(engines: readonly Engine[]): readonly Engine[] {
  return engines.toSorted((a, b) => Number(b.view.state === 'healthy') - Number(a.view.state === 'healthy'));
}
