import { AFTER_LABEL } from '../labels.js';
import type { ServiceSpec } from '../messages.js';

const NAME = /^[a-z0-9][\w.-]{0,62}$/i;

/** The names in a value of {@link AFTER_LABEL}, between commas or spaces; undefined if it is invalid. */
export function parseAfter(value: string): readonly string[] | undefined {
  const names = value.split(/[\s,]+/).filter((name) => name !== '');
  return names.length > 0 && names.every((name) => NAME.test(name)) ? [...new Set(names)] : undefined;
}

/** What the service starts after, as its label spells it. An invalid label has no effect. */
export function afterNames(spec: ServiceSpec | undefined): readonly string[] {
  const value = spec?.annotations?.labels[AFTER_LABEL];
  return value === undefined ? [] : (parseAfter(value) ?? []);
}
