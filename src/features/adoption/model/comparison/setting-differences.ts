import { isDeepStrictEqual } from 'node:util';

import { isObject } from '../../../../base/index.js';
import type { Settings } from './engine-settings.js';

/** How the keys of an object of the Engine API are compared. Any key without a rule is compared too. */
export interface ComparisonRules {
  /** The keys whose differences are not reported. */
  readonly ignored: readonly string[];
  /** The keys whose values may be shown, because they are not secret. Each maps to its name in a Compose file. */
  readonly shown?: Readonly<Record<string, string>>;
  /**
   * The keys whose values may be secret, so that only the change is reported. Each maps to its name in a Compose file.
   */
  readonly hidden?: Readonly<Record<string, string>>;
}

/**
 * Returns a text for each key whose value differs, such as `user: unset -> root`. Numbers and booleans are always
 * shown. Other values are shown only for the keys in `rules.shown`.
 */
export function settingDifferences(before: Settings, after: Settings, rules: ComparisonRules): readonly string[] {
  const { ignored, shown = {}, hidden = {} } = rules;
  return differingKeys(before, after)
    .filter((key) => !ignored.includes(key))
    .map((key) => {
      const name = shown[key] ?? hidden[key] ?? key;
      const old = withoutEmpty(before[key]);
      const next = withoutEmpty(after[key]);
      const isShown = key in shown || [old, next].every(isNumberOrSwitch);
      if (isShown) return `${name}: ${valueText(old)} -> ${valueText(next)}`;
      if (old === undefined) return `${name} is added`;
      if (next === undefined) return `${name} is removed`;
      if (isObject(old) && isObject(next)) return `${name} changes: ${differingKeys(old, next).join(', ')}`;
      return `${name} changes`;
    });
}

/** The object without the keys for which the function returns true. */
export function withoutKeys<T>(
  object: Readonly<Record<string, T>> | null | undefined,
  isLeftOut: (key: string) => boolean,
): Record<string, T> {
  return Object.fromEntries(Object.entries(object ?? {}).filter(([key]) => !isLeftOut(key)));
}

function differingKeys(before: Settings, after: Settings): readonly string[] {
  return Object.keys({ ...before, ...after })
    .filter((key) => !isDeepStrictEqual(withoutEmpty(before[key]), withoutEmpty(after[key])))
    .sort();
}

/**
 * Turns null, false, 0 and empty values into undefined, also inside objects. The engine is written in Go, where all of
 * these mean that a key is not set.
 */
function withoutEmpty(value: unknown): unknown {
  if (Array.isArray(value)) return value.length === 0 ? undefined : value;
  if (!isObject(value)) return value || undefined;
  const entries = Object.entries(value)
    .map(([key, inner]) => [key, withoutEmpty(inner)] as const)
    .filter(([, inner]) => inner !== undefined);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

function isNumberOrSwitch(value: unknown): boolean {
  return value === undefined || typeof value === 'number' || typeof value === 'boolean';
}

function valueText(value: unknown): string {
  if (value === undefined) return 'unset';
  if (Array.isArray(value)) return value.map(valueText).join(', ');
  if (isObject(value)) return valueText(Object.entries(value).map(([key, inner]) => `${key}=${valueText(inner)}`));
  return typeof value === 'string' ? value : JSON.stringify(value);
}
