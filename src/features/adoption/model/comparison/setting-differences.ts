import { isDeepStrictEqual } from 'node:util';

import { isObject } from '../../../../base/index.js';
import type { Settings } from './engine-settings.js';

/** How the keys of an object of the Engine API are compared. Any key without a rule is compared too. */
export interface ComparisonRules {
  /** Keys whose differences are not named. */
  readonly ignored: readonly string[];
  /** Compose's names for keys whose values are no secrets. */
  readonly shown?: Readonly<Record<string, string>>;
  /** Compose's names for other keys. */
  readonly hidden?: Readonly<Record<string, string>>;
}

/** One text for each key that differs. Numbers and switches are shown, and other values only if the rules say so. */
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

/** The engine is written in Go, where null, false, 0 and anything empty mean that a key is not set. */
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
