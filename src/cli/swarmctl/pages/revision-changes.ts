import { imageOfSpec, nameOf, type ServiceSpec } from '../../../api/index.js';
import { servicesIn, type StackRevision } from '../../../features/automation/manager/index.js';
import { AUTO_LABEL } from '../../../features/automation/model/index.js';
import { diffSpecs } from '../../../features/explain/manager/index.js';

/** Items that each list in a summary names. It only counts the rest. */
const NAMED_MAX = 3;

/** Labels that change along with something else, and so tell nothing new. */
const ECHOES = ['com.docker.stack.image', AUTO_LABEL].map((label) => `annotations.labels["${label}"]`);

/** For the fields whose own names would not do. */
const WORDS: Readonly<Record<string, string>> = {
  env: 'variables',
  args: 'command',
  annotations: 'labels',
  replicated: 'replicas',
  endpoint: 'ports',
  update: 'update settings',
  rollback: 'update settings',
  forceUpdate: 'restarted',
};

interface ServiceChange {
  readonly name: string;
  readonly spec?: ServiceSpec | undefined;
  /** Paths of the changed fields; else just `new` or `removed`. */
  readonly fields: readonly string[];
}

/** Every field that a revision changed, in one line: `shop_web: task.container.image; shop_cache: new`. */
export function historyText(before: StackRevision | undefined, revision: StackRevision): string {
  if (before === undefined) return withOrigin(revision, [servicesIn(revision).map(nameOf).join(', ')]);
  const changes = changesOf(before, revision).map(({ name, fields }) => `${name}: ${fields.join(', ')}`);
  return withOrigin(revision, changes);
}

/** The same in a few words, for a table: `migrate, web: image shop:2, variables; cache: new`. */
export function historySummary(stack: string, before: StackRevision | undefined, revision: StackRevision): string {
  const short = (name: string): string => (name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name);
  if (before === undefined) return withOrigin(revision, [few(servicesIn(revision).map(nameOf).map(short))]);
  const alike = [...Map.groupBy(changesOf(before, revision), wordsOf)];
  const parts = alike.map(([words, changes]) => `${few(changes.map(({ name }) => short(name)))}: ${words}`);
  const others = alike.slice(NAMED_MAX).flatMap(([, changes]) => changes).length;
  return withOrigin(revision, [...parts.slice(0, NAMED_MAX), ...(others > 0 ? [`and ${others} more`] : [])]);
}

function withOrigin({ from }: StackRevision, parts: readonly string[]): string {
  return [...(from === undefined ? [] : [`back to ${from}`]), ...parts].join('; ');
}

function changesOf(before: StackRevision, revision: StackRevision): readonly ServiceChange[] {
  const earlier = new Map(servicesIn(before).map((service) => [nameOf(service), service]));
  const changes = servicesIn(revision).flatMap((service): readonly ServiceChange[] => {
    const [name, old, { spec }] = [nameOf(service), earlier.get(nameOf(service)), service];
    earlier.delete(name);
    if (old === undefined) return [{ name, fields: ['new'] }];
    const fields = spec === undefined ? [] : diffSpecs(old.spec, spec).map(({ field }) => field);
    return fields.length === 0 ? [] : [{ name, spec, fields }];
  });
  return [...changes, ...[...earlier.keys()].map((name) => ({ name, fields: ['removed'] }))];
}

/** The new image comes first, without its registry and digest: it tells versions apart best. */
function wordsOf({ spec, fields }: ServiceChange): string {
  const telling = fields.filter((field) => !ECHOES.includes(field));
  const words = new Set(
    (telling.length > 0 ? telling : fields).map((field) => {
      const key = field.replace(/^task\.(container\.)?|[.[].*/g, '');
      return WORDS[key] ?? key;
    }),
  );
  const image = words.delete('image') ? [`image ${imageOfSpec(spec?.task).replace(/^.*\/|@.*/g, '')}`] : [];
  return few([...image, ...words]);
}

function few(items: readonly string[]): string {
  const more = items.length - NAMED_MAX;
  return more > 1 ? `${items.slice(0, NAMED_MAX).join(', ')} and ${more} more` : items.join(', ');
}
