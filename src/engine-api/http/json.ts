import { NEVER, sleep, type Clock } from '../../base/index.js';
import { ApiError } from './api-error.js';
import { decodeBase64 } from './base64.js';
import { checkJsonSyntax, JSON_DEPTH_MAX } from './json-syntax.js';
import type { HttpRequest, HttpResponse } from './message.js';

const INT64_MIN = -(2n ** 63n);
const INT64_MAX = 2n ** 63n - 1n;

/** Any JSON value. Integers beyond 2^53 are bigints, so that none is rounded. */
export type JsonValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | readonly JsonValue[]
  | { readonly [key: string]: JsonValue };

/** Numbers with fewer digits fit a float exactly. Written out, because V8 then skips through a text five times as fast. */
const LARGE_NUMBER = new RegExp('\\d'.repeat(16));

/** Parses JSON and keeps large integers exact. */
export function parseJson(text: string): JsonValue {
  if (!LARGE_NUMBER.test(text)) return JSON.parse(text) as JsonValue;
  return JSON.parse(text, keepIntegers as (this: unknown, key: string, value: unknown) => unknown) as JsonValue;
}

function keepIntegers(_key: string, value: unknown, context: { readonly source?: string }): unknown {
  if (typeof value !== 'number' || Number.isSafeInteger(value)) return value;
  return context.source !== undefined && /^-?\d+$/.test(context.source) ? BigInt(context.source) : value;
}

/** Prints JSON like Go's encoder without HTML escaping. Bigints become integers; undefined values are omitted. */
export function printJson(value: unknown): string {
  if (isFlat(value)) return JSON.stringify(value);
  return JSON.stringify(value, (_key, part: unknown) =>
    typeof part === 'bigint' ? (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON(part.toString()) : part,
  );
}

/** Whether this is an object of strings, as the answers to most changes are. It needs no replacer, which is slow. */
function isFlat(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  const parts = value as Readonly<Record<string, unknown>>;
  for (const name in parts) if (typeof parts[name] !== 'string' && parts[name] !== null) return false;
  return true;
}

/** A JSON response. The body ends with a newline, as in Docker. */
export function jsonResponse(status: number, value: unknown): HttpResponse {
  return { status, headers: { 'Content-Type': 'application/json' }, body: `${printJson(value)}\n` };
}

/**
 * Limits of one slice of a long list. The event loop runs between slices, and a slow client keeps only one slice in
 * memory.
 */
const SLICE_ENTRIES = 200;
const SLICE_CHARACTERS = 256 * 1024;

/** A response with a JSON array. A long list is encoded while the client reads it, with other work between slices. */
export function jsonListResponse<T>(items: readonly T[], convert: (item: T) => unknown, clock: Clock): HttpResponse {
  const slices = listSlices(items, convert);
  const first = slices.next().value ?? '';
  const isAll = first.endsWith(LIST_END);
  return {
    status: 200,
    headers: { 'Content-Type': 'application/json' },
    body: isAll ? first : paced(first, slices, clock),
  };
}

/** Marks the last slice: other slices cannot end with a newline, as JSON strings have none. */
const LIST_END = ']\n';

function* listSlices<T>(items: readonly T[], convert: (item: T) => unknown): Generator<string, undefined> {
  let slice = '[';
  let entries = 0;
  for (const item of items) {
    if (entries >= SLICE_ENTRIES || slice.length >= SLICE_CHARACTERS) {
      yield `${slice},`;
      slice = '';
      entries = 0;
    }
    slice += `${entries === 0 ? '' : ','}${printJson(convert(item))}`;
    entries++;
  }
  yield `${slice}${LIST_END}`;
}

async function* paced(first: string, rest: Iterable<string>, clock: Clock): AsyncGenerator<string, void> {
  yield first;
  for (const slice of rest) {
    await sleep(clock, 0, NEVER);
    yield slice;
  }
}

/** The JSON object in a request's body. An empty body is an empty object. */
export async function readJsonBody(request: Pick<HttpRequest, 'body' | 'headers'>): Promise<JsonObject> {
  const body = await request.body();
  const contentType = request.headers.get('content-type') ?? '';
  if (contentType !== '' || body.length > 0) checkContentType(contentType);
  if (body.length === 0 && !request.headers.has('transfer-encoding')) return new JsonObject({}, '');
  const value = parseFirst(UTF8.decode(body));
  if (value === null) return new JsonObject({}, '');
  if (!isObject(value)) throw wrongType('', value, 'object');
  return new JsonObject(value, '');
}

const UTF8 = new TextDecoder();

/**
 * Parses the text directly if possible. Long texts may be nested too deeply, and invalid ones need Go's error text:
 * both go through the syntax check.
 */
function parseFirst(text: string): JsonValue {
  if (text.length <= JSON_DEPTH_MAX) {
    try {
      return parseJson(text);
    } catch {
      // The check below finds the reason.
    }
  }
  return parseJson(firstValue(text));
}

function firstValue(text: string): string {
  const checked = checkJsonSyntax(text);
  switch (checked.kind) {
    case 'empty':
      throw new ApiError('invalid-parameter', 'invalid JSON: got EOF while reading request body');
    case 'error':
      throw new ApiError('invalid-parameter', `invalid JSON: ${checked.message}`);
    case 'value':
      if (text.slice(checked.end).trim() !== '') {
        throw new ApiError('invalid-parameter', 'unexpected content after JSON');
      }
      return text;
  }
}

function checkContentType(given: string): void {
  if (given === 'application/json') return;
  const type = (given.split(';')[0] as string).trim().toLowerCase();
  if (type === 'application/json') return;
  if (!/^[^\s/;]+(\/[^\s/;]+)?$/.test(type)) {
    const reason = type === '' ? 'mime: no media type' : 'mime: expected token after slash';
    throw new ApiError('invalid-parameter', `malformed Content-Type header (${given}): ${reason}`);
  }
  throw new ApiError('invalid-parameter', `unsupported Content-Type header (${given}): must be 'application/json'`);
}

/**
 * Typed access to a JSON object with Go's rules: keys ignore case, unknown keys are skipped, null counts as absent. A
 * wrong type is an error that names the field.
 */
export class JsonObject {
  readonly #byLowerKey = new Map<string, JsonValue>();

  constructor(
    value: Readonly<Record<string, JsonValue>>,
    readonly path: string,
  ) {
    for (const key of Object.keys(value)) this.#byLowerKey.set(key.toLowerCase(), value[key] as JsonValue);
  }

  has(key: string): boolean {
    return this.hasLower(key.toLowerCase());
  }

  /** As {@link has}, for a key in lower case. */
  hasLower(lowerKey: string): boolean {
    return (this.#byLowerKey.get(lowerKey) ?? null) !== null;
  }

  string(key: string): string {
    return this.#typed(key, 'string', (value) => (typeof value === 'string' ? value : undefined)) ?? '';
  }

  boolean(key: string): boolean {
    return this.optionalBoolean(key) ?? false;
  }

  optionalBoolean(key: string): boolean | undefined {
    return this.#typed(key, 'bool', (value) => (typeof value === 'boolean' ? value : undefined));
  }

  /** A number that may have a fraction. */
  number(key: string): number {
    return this.#typed(key, 'float32', (value) => (typeof value === 'number' ? value : undefined)) ?? 0;
  }

  integer(key: string): bigint {
    return this.optionalInteger(key) ?? 0n;
  }

  optionalInteger(key: string): bigint | undefined {
    return this.#typed(key, 'int64', (value) => integerOf(value, INT64_MIN, INT64_MAX));
  }

  unsigned(key: string): bigint {
    return this.optionalUnsigned(key) ?? 0n;
  }

  optionalUnsigned(key: string): bigint | undefined {
    return this.#typed(key, 'uint64', (value) => integerOf(value, 0n, 2n ** 64n - 1n));
  }

  unsigned32(key: string): number {
    return Number(this.#typed(key, 'uint32', (value) => integerOf(value, 0n, 2n ** 32n - 1n)) ?? 0n);
  }

  unsigned32s(key: string): readonly number[] {
    return this.#list(key).map((item) => new JsonObject({ [key]: item }, this.path).unsigned32(key));
  }

  /** Decodes base64 text. */
  bytes(key: string): Uint8Array {
    return decodeBase64(this.string(key), this.#pathOf(key));
  }

  object(key: string): JsonObject | undefined {
    const value = this.#typed(key, 'object', (given) => (isObject(given) ? given : undefined));
    return value === undefined ? undefined : new JsonObject(value, this.#pathOf(key));
  }

  objects(key: string): readonly JsonObject[] {
    return this.#list(key).map((item, index) => {
      if (item === null) return new JsonObject({}, `${this.#pathOf(key)}[${index}]`);
      if (!isObject(item)) throw wrongType(`${this.#pathOf(key)}[${index}]`, item, 'object');
      return new JsonObject(item, `${this.#pathOf(key)}[${index}]`);
    });
  }

  strings(key: string): readonly string[] {
    return this.#list(key).map((item, index) => {
      if (item === null) return '';
      if (typeof item !== 'string') throw wrongType(`${this.#pathOf(key)}[${index}]`, item, 'string');
      return item;
    });
  }

  stringLists(key: string): readonly (readonly string[])[] {
    return this.#list(key).map((item, index) =>
      new JsonObject({ item }, `${this.#pathOf(key)}[${index}]`).strings('item'),
    );
  }

  stringMap(key: string): Record<string, string> {
    const value = this.#typed(key, 'map[string]string', (given) => (isObject(given) ? given : undefined));
    const entries = Object.entries(value ?? {}).map(([name, item]) => {
      if (item !== null && typeof item !== 'string') throw wrongType(`${this.#pathOf(key)}.${name}`, item, 'string');
      return [name, item ?? ''] as const;
    });
    return Object.fromEntries(entries);
  }

  /** The entries of a map of objects, such as `{"eth0": {}}`. */
  entries(key: string): readonly (readonly [string, JsonValue])[] {
    const value = this.#typed(key, 'map', (given) => (isObject(given) ? given : undefined));
    return Object.entries(value ?? {});
  }

  #list(key: string): readonly JsonValue[] {
    return (
      this.#typed(key, 'array', (value) => (Array.isArray(value) ? (value as readonly JsonValue[]) : undefined)) ?? []
    );
  }

  #typed<T>(key: string, type: string, convert: (value: JsonValue) => T | undefined): T | undefined {
    const value = this.#byLowerKey.get(key.toLowerCase()) ?? null;
    if (value === null) return undefined;
    const converted = convert(value);
    if (converted === undefined) throw wrongType(this.#pathOf(key), value, type);
    return converted;
  }

  #pathOf(key: string): string {
    return this.path === '' ? key : `${this.path}.${key}`;
  }
}

function isObject(value: JsonValue): value is { readonly [key: string]: JsonValue } {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function integerOf(value: JsonValue, min: bigint, max: bigint): bigint | undefined {
  if (typeof value !== 'bigint' && !(typeof value === 'number' && Number.isInteger(value))) return undefined;
  const exact = BigInt(value);
  return exact < min || exact > max ? undefined : exact;
}

/** Names of JSON types in Go. */
const GO_KINDS: Readonly<Record<string, string>> = {
  bigint: 'number',
  number: 'number',
  boolean: 'bool',
  string: 'string',
  object: 'object',
};

function wrongType(path: string, value: JsonValue, type: string): ApiError {
  const kind = Array.isArray(value) ? 'array' : GO_KINDS[typeof value];
  const where = path === '' ? 'value' : `struct field ${path}`;
  return new ApiError(
    'invalid-parameter',
    `invalid JSON: json: cannot unmarshal ${kind} into Go ${where} of type ${type}`,
  );
}
