import { imageOfSpec, nameOf } from '../../../api/index.js';
import { servicePairs, type ServicePair } from '../../../features/deployments/manager/index.js';
import { servicesIn, type StackRevision } from '../../../features/stacks/model/index.js';
import { diffSpecs, specChanges } from '../../../features/explain/manager/index.js';
import { shortName } from '../stack/plan-summary.js';

/** Items that each list in a summary names. It only counts the rest. */
const NAMED_MAX = 3;

/** Every field that a revision changed, in one line: `shop_web: task.container.image; shop_cache: new`. */
export function historyText(before: StackRevision | undefined, revision: StackRevision): string {
  if (before === undefined) return withOrigin(revision, [servicesIn(revision).map(nameOf).join(', ')]);
  const changes = changesOf(before, revision, fieldsOf).map(({ name, words }) => `${name}: ${words}`);
  return withOrigin(revision, changes);
}

/** The same in a few words, for a table: `migrate, web: image shop:2, variables; cache: new`. */
export function historySummary(stack: string, before: StackRevision | undefined, revision: StackRevision): string {
  const short = (name: string): string => shortName(stack, name);
  if (before === undefined) return withOrigin(revision, [few(servicesIn(revision).map(nameOf).map(short))]);
  const alike = [...Map.groupBy(changesOf(before, revision, topicsOf), ({ words }) => words)];
  const parts = alike.map(([words, changes]) => `${few(changes.map(({ name }) => short(name)))}: ${words}`);
  const others = alike.slice(NAMED_MAX).flatMap(([, changes]) => changes).length;
  return withOrigin(revision, [...parts.slice(0, NAMED_MAX), ...(others > 0 ? [`and ${others} more`] : [])]);
}

function withOrigin({ from }: StackRevision, parts: readonly string[]): string {
  return [...(from === undefined ? [] : [`back to ${from}`]), ...parts].join('; ');
}

function changesOf(
  before: StackRevision,
  revision: StackRevision,
  wordsOf: (pair: ServicePair) => string,
): readonly { readonly name: string; readonly words: string }[] {
  return servicePairs(before, revision).flatMap((pair) => {
    const words = pair.before === undefined ? 'new' : pair.after === undefined ? 'removed' : wordsOf(pair);
    return words === '' ? [] : [{ name: pair.name, words }];
  });
}

function fieldsOf({ before, after }: ServicePair): string {
  return (after?.spec === undefined ? [] : diffSpecs(before?.spec, after.spec)).map(({ field }) => field).join(', ');
}

/** The new image comes first, without its registry and digest: it tells versions apart best. */
function topicsOf({ before, after }: ServicePair): string {
  const topics = new Set(specChanges(before?.spec, after?.spec).map(({ topic }) => topic));
  const image = topics.delete('image') ? [`image ${imageOfSpec(after?.spec?.task).replace(/^.*\/|@.*/g, '')}`] : [];
  return few([...image, ...topics]);
}

function few(items: readonly string[]): string {
  const more = items.length - NAMED_MAX;
  return more > 1 ? `${items.slice(0, NAMED_MAX).join(', ')} and ${more} more` : items.join(', ');
}
