import { cutAt, errorText, isObject } from '../../base/index.js';
import { ApiError } from './api-error.js';

const FALSE_VALUES = new Set(['', '0', 'no', 'false', 'none']);
const STRICT_TRUE = new Set(['1', 't', 'T', 'TRUE', 'true', 'True']);
const STRICT_FALSE = new Set(['0', 'f', 'F', 'FALSE', 'false', 'False']);
const UINT64_MAX = 2n ** 64n - 1n;

/** A boolean parameter by Docker's loose rule: any text is true, except for a few words. */
export function looseBoolean(query: URLSearchParams, name: string): boolean {
  return !FALSE_VALUES.has((query.get(name) ?? '').trim().toLowerCase());
}

/** A boolean parameter by the rules of Go's ParseBool. Absent and empty are false; other text is an error. */
export function strictBoolean(query: URLSearchParams, name: string): boolean {
  const text = query.get(name) ?? '';
  if (text === '' || STRICT_FALSE.has(text)) return false;
  if (STRICT_TRUE.has(text)) return true;
  throw new ApiError('invalid-parameter', `strconv.ParseBool: parsing ${JSON.stringify(text)}: invalid syntax`);
}

/** The same with Docker's error, which names the parameter. */
export function booleanParameter(query: URLSearchParams, name: string): boolean {
  try {
    return strictBoolean(query, name);
  } catch (error) {
    throw new ApiError(
      'invalid-parameter',
      `invalid value for ${name}: ${query.get(name)}: ${errorText(error)}`,
      error,
    );
  }
}

/** The object version in an update request. `label` makes the text before the colon in the error. */
export function versionParameter(query: URLSearchParams, label: (text: string) => string): bigint {
  const text = query.get('version') ?? '';
  if (/^\d+$/.test(text)) {
    const value = BigInt(text);
    if (value <= UINT64_MAX) return value;
    throw new ApiError(
      'invalid-parameter',
      `${label(text)}: strconv.ParseUint: parsing ${JSON.stringify(text)}: value out of range`,
    );
  }
  throw new ApiError(
    'invalid-parameter',
    `${label(text)}: strconv.ParseUint: parsing ${JSON.stringify(text)}: invalid syntax`,
  );
}

/** Converts Unix seconds with an optional fraction to nanoseconds. Invalid text is an error as from Go's ParseInt. */
export function unixNanoseconds(text: string): bigint {
  const [seconds = '', fraction] = text.split(/\.(.*)/s);
  for (const part of fraction === undefined ? [seconds] : [seconds, fraction]) {
    if (!/^[+-]?\d{1,18}$/.test(part)) {
      throw new ApiError('system', `strconv.ParseInt: parsing ${JSON.stringify(part)}: invalid syntax`);
    }
  }
  const nanoseconds = BigInt((fraction ?? '').padEnd(9, '0').slice(0, 9));
  return BigInt(seconds) * 1_000_000_000n + nanoseconds;
}

/** Parsed `filters`: values per key, in the order given. */
export class Filters {
  readonly #values: ReadonlyMap<string, readonly string[]>;

  private constructor(values: ReadonlyMap<string, readonly string[]>) {
    this.#values = values;
  }

  /**
   * Reads both forms of the parameter: `{"k":{"v":true}}` and `{"k":["v"]}`.
   * @param allowed the keys that the route supports; others are refused. Without it, all keys are accepted.
   */
  static parse(query: URLSearchParams, allowed?: readonly string[]): Filters {
    const text = query.get('filters') ?? '';
    const values = new Map<string, readonly string[]>();
    if (text !== '') {
      const parsed = parseObject(text);
      for (const [key, given] of Object.entries(parsed)) values.set(key, valuesOf(given));
    }
    for (const key of values.keys()) {
      if (allowed?.includes(key) === false) throw new ApiError('invalid-parameter', `invalid filter '${key}'`);
    }
    return new Filters(values);
  }

  /**
   * The query with other values for one of its filters, or without that filter. They keep the client's form, because an
   * engine refuses a mix of both forms.
   */
  static replace(query: URLSearchParams, key: string, values: readonly string[]): URLSearchParams {
    const { [key]: given, ...filters } = parseObject(query.get('filters') || '{}');
    if (given === undefined) return query;
    if (values.length > 0)
      filters[key] = Array.isArray(given) ? values : Object.fromEntries(values.map((value) => [value, true]));
    const replaced = new URLSearchParams(query);
    replaced.set('filters', JSON.stringify(filters));
    return replaced;
  }

  has(key: string): boolean {
    return (this.#values.get(key)?.length ?? 0) > 0;
  }

  get(key: string): readonly string[] {
    return this.#values.get(key) ?? [];
  }

  /** Whether one of the key's values passes the test. A key without values allows everything. */
  allows(key: string, test: (value: string) => boolean): boolean {
    return !this.has(key) || this.get(key).some(test);
  }

  /** The values of a label key as pairs. `k` without a value becomes an empty one, which matches any value. */
  labels(key: string): Record<string, string> {
    const pairs = this.get(key).map((value) => {
      const [name, text = ''] = cutAt(value, '=');
      return [name, text];
    });
    return Object.fromEntries(pairs) as Record<string, string>;
  }

  /** A boolean value such as `is-task=true`; undefined if absent. Other text is an error. */
  boolean(key: string): boolean | undefined {
    const [text] = this.get(key);
    if (text === undefined) return undefined;
    if (STRICT_TRUE.has(text)) return true;
    if (STRICT_FALSE.has(text)) return false;
    throw new ApiError('invalid-parameter', `invalid filter '${key}=${text}'`);
  }
}

function parseObject(text: string): Record<string, unknown> {
  try {
    const parsed: unknown = JSON.parse(text);
    if (isObject(parsed)) return parsed;
  } catch (error) {
    throw new ApiError('invalid-parameter', 'invalid filter', error);
  }
  throw new ApiError('invalid-parameter', 'invalid filter');
}

function valuesOf(given: unknown): readonly string[] {
  if (Array.isArray(given) && given.every((value) => typeof value === 'string')) return given;
  if (isObject(given)) return Object.keys(given);
  throw new ApiError('invalid-parameter', 'invalid filter');
}
