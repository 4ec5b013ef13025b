import { isDeepStrictEqual } from 'node:util';

import type { JsonObject, JsonValue } from '@bufbuild/protobuf';

import { HIDDEN, IMAGE_LABEL, INPUT_PARTS_LABEL, INPUTS_LABEL, type ServiceSpec } from '../../../api/index.js';
import { AUTO_LABEL } from '../../automation/model/index.js';
import { volumeOfPart } from '../../data/model/sent-files.js';
import { textOf, valueText, wordsOf } from './field-words.js';
import { valueKindAt, maskedValue, type Path } from './shown-values.js';
import { diffJson, diffSpecs, isObject, pathOf, valueOf, type FieldChange } from './spec-diff.js';

/** One difference between two specs, in the user's words. */
export interface Change {
  readonly kind: 'added' | 'changed' | 'removed';
  /** Such as `image`, `variable DB_URL` or `port 8080`. */
  readonly title: string;
  /** The name of the environment variable, if the change is about one. */
  readonly variable?: string;
  /** The part of the spec, for summaries: `image`, `variables`, `ports`. */
  readonly topic: string;
  /** Empty if it is not set, or the title says all. `(hidden)` if it may be a password. */
  readonly before: string;
  readonly after: string;
}

export interface ChangeView {
  /** Shows the values that may be passwords too. */
  readonly showValues?: boolean | undefined;
  /** Specs refer to networks by id. */
  readonly networkName?: (id: string) => string | undefined;
}

/** How to compare the items of a list one by one. */
interface Items {
  /** Identifies an item. */
  readonly key: (item: JsonObject) => string;
  /** The field that says most about an item. */
  readonly main?: string;
}

const fileOf = ({ file = null, configName }: JsonObject): string => textOf(isObject(file) ? file['name'] : configName);

const ITEMS = new Map<string, Items>([
  ['mounts', { key: ({ target }) => textOf(target), main: 'source' }],
  ['ports', { key: portOf, main: 'targetPort' }],
  ['secrets', { key: fileOf, main: 'secretName' }],
  ['configs', { key: fileOf, main: 'configName' }],
  ['networks', { key: ({ target }) => textOf(target) }],
  ['ulimits', { key: ({ name }) => textOf(name), main: 'soft' }],
]);

const WITHOUT_VALUES = { kind: 'changed', before: '', after: '' } as const;

/** What changes anyway when a volume takes the place of a bind mount, or the reverse. The sources show that. */
const FOLLOWS_MOUNT_TYPE = /^(type$|bindOptions|volumeOptions\.labels)/;

/** Enough of a digest to tell two images apart, as the docker command shows it. */
const DIGEST = /(@sha256:\w{12})\w+$/;

/**
 * What changes, for people. Every plan and every history prints this list, and never the fields themselves: plans end
 * up in the logs of CI systems.
 */
export function describeChanges(fields: readonly FieldChange[], view: ChangeView = {}): readonly Change[] {
  const hasImage = fields.some(({ field }) => field === 'task.container.image');
  const derivedFields = [AUTO_LABEL, ...(hasImage ? [IMAGE_LABEL, INPUTS_LABEL, INPUT_PARTS_LABEL] : [])].map(
    (label) => `annotations.labels["${label}"]`,
  );
  return fields.flatMap((change) => (derivedFields.includes(change.field) ? [] : describeField(change, view)));
}

export function specChanges(before?: ServiceSpec, after?: ServiceSpec, view: ChangeView = {}): readonly Change[] {
  return before === undefined || after === undefined ? [] : describeChanges(diffSpecs(before, after), view);
}

function describeField(change: FieldChange, view: ChangeView): readonly Change[] {
  const path = pathOf(change.field);
  const before = valueOf(change.before);
  const after = valueOf(change.after);
  const name = valueKindAt(path.slice(0, -1)) === 'map' ? '' : (path.at(-1) ?? '');
  const words = wordsOf(path, 0);
  const items = ITEMS.get(name);
  const title = words.join(' ');
  if (name !== 'env' && items === undefined) {
    const topic = /(label|sysctl)$/.test(words[0] ?? '') ? `${words[0]}s` : (words[0] ?? '');
    return [{ ...valuesOf(path, before, name === 'replicas' ? (after ?? '0') : after, view), title, topic }];
  }
  const old = byKey(before, items);
  const now = byKey(after, items);
  const { parts = [], keys = [] } = Object.groupBy(new Set([...old.keys(), ...now.keys()]), (key) =>
    name === 'secrets' && volumeOfPart(key) !== undefined ? 'parts' : 'keys',
  );
  const volumes = new Set(parts.filter((key) => !isDeepStrictEqual(old.get(key), now.get(key))).map(volumeOfPart));
  const files = [...volumes].map((volume) => ({
    ...WITHOUT_VALUES,
    title: `files of volume ${volume}`,
    topic: 'files',
  }));
  const changes = keys.flatMap((key) => {
    const item = `${title} ${name === 'networks' ? (view.networkName?.(key) ?? key) : key}`;
    const pair = [old.get(key), now.get(key)] as const;
    if (items !== undefined) return describeItem({ path, title: item, main: items.main }, pair, view);
    return pair[0] === pair[1]
      ? []
      : [{ ...valuesOf([...path, key], ...pair, view), title: item, ...(name === 'env' && { variable: key }) }];
  });
  const order = { ...WITHOUT_VALUES, title: `order of the ${title}s` };
  return [
    ...(changes.length + files.length > 0 ? changes : [order]).map((one) => ({ ...one, topic: `${title}s` })),
    ...files,
  ];
}

function describeItem(
  { path, title, main = '' }: { readonly path: Path; readonly title: string; readonly main: string | undefined },
  [before, after]: readonly [JsonValue | undefined, JsonValue | undefined],
  view: ChangeView,
): readonly Omit<Change, 'topic'>[] {
  if (!isObject(before) || !isObject(after)) {
    const old = isObject(before) ? before[main] : undefined;
    const now = isObject(after) ? after[main] : undefined;
    return [{ ...valuesOf([...path, main], old, now, view), kind: kindOf(before, after), title }];
  }
  const isOtherMountType = path.at(-1) === 'mounts' && before['type'] !== after['type'] && before[main] !== after[main];
  return diffJson(before, after).flatMap((change) => {
    if (isOtherMountType && FOLLOWS_MOUNT_TYPE.test(change.field)) return [];
    if (/^(secret|config)Id$/.test(change.field)) {
      return before[main] === after[main] ? [{ ...WITHOUT_VALUES, title: `data of ${title}` }] : [];
    }
    const inner = [...path, ...pathOf(change.field)];
    const words = change.field === main ? [] : wordsOf(inner, path.length);
    const values = valuesOf(inner, valueOf(change.before), valueOf(change.after), view);
    return [{ ...values, title: [title, ...words].join(' ') }];
  });
}

/** The items of a list by their keys. Without `items`, the list holds environment variables. */
function byKey(list: JsonValue | undefined, items: Items | undefined): ReadonlyMap<string, JsonValue> {
  return new Map(
    (Array.isArray(list) ? list : []).map((item): [string, JsonValue] => {
      if (items !== undefined && isObject(item)) return [items.key(item), item];
      const [, name = '', value = null] = /^([^=]*)(?:=(.*))?$/s.exec(textOf(item)) ?? [];
      return [name, value];
    }),
  );
}

function portOf({ publishedPort, targetPort, protocol }: JsonObject): string {
  const number = publishedPort === undefined ? `any:${textOf(targetPort)}` : textOf(publishedPort);
  return protocol === undefined ? number : `${number}/${textOf(protocol).toLowerCase()}`;
}

function kindOf(before: unknown, after: unknown): Change['kind'] {
  if (before === undefined) return 'added';
  return after === undefined ? 'removed' : 'changed';
}

/** The only place where a value becomes part of a change. */
function valuesOf(
  path: Path,
  before: JsonValue | undefined,
  after: JsonValue | undefined,
  { showValues = false }: ChangeView,
): Pick<Change, 'kind' | 'before' | 'after'> {
  const field = path.join('.');
  if (field === 'task.forceUpdate') return WITHOUT_VALUES;
  const texts = [before, after].map((value) => {
    if (value === undefined) return '';
    if (!showValues && valueKindAt(path) === 'text') return HIDDEN;
    return valueText(path, showValues ? value : maskedValue(path, value));
  });
  const [old = '', now = ''] = field === 'task.container.image' ? imageTexts(texts) : texts;
  return { kind: kindOf(before, after), before: old, after: now };
}

/** Two images as a change shows them. Their digests appear only if the names are equal. */
function imageTexts(images: readonly string[]): readonly string[] {
  const names = images.map((image) => image.replace(/@.*/, ''));
  return names[0] === names[1] ? images.map((image) => image.replace(DIGEST, '$1')) : names;
}
