import { invalid } from '../../base/index.js';
import { looseBoolean, Filters } from '../../engine-api/index.js';
import type { At, Cluster } from '../cluster/types.js';
import type { EngineView, ImageRecord } from '../model/index.js';
import { globPattern, matchesLabels } from './pattern.js';

const KEYS = ['before', 'dangling', 'label', 'node', 'reference', 'since', 'until'];
const NO_TAG = '<none>:<none>';
const NO_DIGEST = '<none>@<none>';

/**
 * The images of all engines that match the query, without duplicates, newest first. @throws SwarmError InvalidArgument.
 */
export function selectImages(
  query: URLSearchParams,
  cluster: Pick<Cluster, 'engines' | 'images'>,
): readonly ImageRecord[] {
  const filters = readFilters(query);
  const isAll = looseBoolean(query, 'all');
  const [before = Infinity, since = -Infinity] = ['before', 'since'].map((key) => createdOf(key, filters, cluster));
  const until = untilOf(filters) ?? Infinity;
  const nodes = filters.get('node');
  const references = filters.get('reference').map(globPattern);
  const byId = new Map<string, ImageRecord>();
  for (const { view } of cluster.engines.active) {
    if (nodes.length > 0 && !nodes.includes(view.name) && !nodes.includes(view.id)) continue;
    const parents = new Set(view.images.map(({ ParentId }) => ParentId));
    for (const image of view.images) {
      const isDangling = tagsOf(image).length === 0 && !parents.has(image.Id);
      const isFitting =
        image.Created < before &&
        image.Created > since &&
        image.Created < until &&
        matchesLabels(filters.get('label'), image.Labels) &&
        (filters.boolean('dangling') ?? isDangling) === isDangling;
      if (!isFitting || (!isAll && isIntermediate(image, isDangling))) continue;
      const named = withReferences(image, references);
      if (named !== undefined) byId.set(image.Id, united(byId.get(image.Id), named));
    }
  }
  return [...byId.values()].sort((left, right) => right.Created - left.Created || (left.Id < right.Id ? -1 : 1));
}

function readFilters(query: URLSearchParams): Filters {
  const name = query.get('filter') ?? '';
  const filters = Filters.parse(query, KEYS);
  if (name === '' || filters.has('reference')) return filters;
  // Clients before API 1.28 filter by name in this way.
  const all = Object.fromEntries(KEYS.map((key) => [key, filters.get(key)]));
  return Filters.parse(new URLSearchParams({ filters: JSON.stringify({ ...all, reference: [name] }) }));
}

function createdOf(key: string, filters: Filters, cluster: Pick<Cluster, 'images'>): number | undefined {
  const [name] = filters.get(key);
  if (name === undefined) return undefined;
  const [found] = cluster.images(name);
  if (found === undefined) throw invalid(`Invalid filter: 'type'='${key}': no such image found: '${name}'`);
  return found.it.Created;
}

/** In seconds, from a Unix time or a date. */
function untilOf(filters: Filters): number | undefined {
  const [text] = filters.get('until');
  if (text === undefined) return undefined;
  const seconds = /^\d+(\.\d+)?$/.test(text) ? Number(text) : Date.parse(text) / 1_000;
  if (Number.isNaN(seconds))
    throw invalid(`Invalid filter 'until=${text}': must be a Unix time or a date as in RFC 3339`);
  return seconds;
}

function tagsOf({ RepoTags }: ImageRecord): readonly string[] {
  return (RepoTags ?? []).filter((tag) => tag !== NO_TAG);
}

function digestsOf({ RepoDigests }: ImageRecord): readonly string[] {
  return (RepoDigests ?? []).filter((digest) => digest !== NO_DIGEST);
}

/** An intermediate step of a build, which only `--all` shows. */
function isIntermediate(image: ImageRecord, isDangling: boolean): boolean {
  return !isDangling && !hasName(image);
}

/** Whether it has a tag or a digest. */
export function hasName(image: ImageRecord): boolean {
  return tagsOf(image).length + digestsOf(image).length > 0;
}

/** The image with only those of its names that match; undefined if none does. */
function withReferences(image: ImageRecord, references: readonly RegExp[]): ImageRecord | undefined {
  const isFitting = (name: string): boolean =>
    references.length === 0 || references.some((pattern) => pattern.test(name) || pattern.test(repositoryOf(name)));
  const RepoTags = tagsOf(image).filter(isFitting);
  const RepoDigests = digestsOf(image).filter(isFitting);
  if (references.length > 0 && RepoTags.length + RepoDigests.length === 0) return undefined;
  return { ...image, RepoTags, RepoDigests };
}

/** The name of an image without its tag or digest. */
export function repositoryOf(name: string): string {
  const [repository = ''] = name.split('@');
  return repository.replace(/:[^/:]*$/, '');
}

function united(known: ImageRecord | undefined, image: ImageRecord): ImageRecord {
  if (known === undefined) return image;
  const all = (key: 'RepoTags' | 'RepoDigests'): readonly string[] => [
    ...new Set([...(known[key] ?? []), ...(image[key] ?? [])]),
  ];
  return { ...known, RepoTags: all('RepoTags'), RepoDigests: all('RepoDigests') };
}

/** Whether the engine has an image with exactly this name; `latest` if it has no tag. */
export function isNamed({ it }: At<ImageRecord>, name: string): boolean {
  const full = repositoryOf(name) === name ? `${name}:latest` : name;
  return [...tagsOf(it), ...digestsOf(it)].includes(full);
}

/**
 * The first engine that has all of these images; undefined if none has. For a name without a tag, engines save and push
 * all its tags, so engines with the tag `latest` come first, then those with the most tags.
 */
export function holderOf<T extends { readonly view: EngineView }>(
  names: readonly string[],
  engines: readonly T[],
  images: (name: string) => readonly { readonly engine: T }[],
): T | undefined {
  const holders = names.map((name) => {
    const exact = new Set(images(name).map(({ engine }) => engine));
    const scoreOf = (engine: T): number => (exact.has(engine) ? EXACT_SCORE : 0) + countTags(engine.view, name);
    return new Map(engines.map((engine) => [engine, scoreOf(engine)]));
  });
  const total = (engine: T): number => holders.reduce((sum, scores) => sum + (scores.get(engine) ?? 0), 0);
  return engines
    .filter((engine) => holders.every((scores) => scores.get(engine) !== 0))
    .toSorted((left, right) => total(right) - total(left))[0];
}

/** Higher than any number of tags. */
const EXACT_SCORE = 1_000_000;

/** Number of tags that an engine has for a name; 0 if the text has a tag itself or is an id. */
function countTags({ images }: EngineView, name: string): number {
  const repository = name.replace(/^(?:(?:index\.)?docker\.io\/)?(?:library\/)?/, '');
  return images.flatMap((image) => tagsOf(image)).filter((tag) => repositoryOf(tag) === repository).length;
}
