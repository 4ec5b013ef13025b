import { isDeepStrictEqual } from 'node:util';

import {
  ScalarType,
  type DescEnum,
  type DescField,
  type DescMessage,
  type EnumShape,
  type MessageShape,
} from '@bufbuild/protobuf';
import { AnySchema, isWrapperDesc, type Any } from '@bufbuild/protobuf/wkt';

import { create, durationFromMs } from '../../api/index.js';
import { invalid, isObject, type SwarmError } from '../../base/index.js';
import {
  ANY,
  DURATION,
  enumName,
  flattened,
  JSON_TYPE_URL,
  keyOf,
  mapValues,
  plainName,
  plainNames,
  publicFields,
  valueIn,
  type Fields,
} from './fields.js';
import { plainValue, toPlain } from './to-plain.js';

/** Docker's defaults, where protobuf's zero would surprise: a restart policy with only a delay would never restart. */
const DEFAULTS: Readonly<Record<string, unknown>> = {
  'RestartPolicy.condition': 'any',
  'UpdateConfig.parallelism': 1,
  'ReplicatedJob.maxConcurrent': 1,
  'ReplicatedJob.totalCompletions': 1,
  'FileTarget.uid': '0',
  'FileTarget.gid': '0',
  'FileTarget.mode': 0o444,
};

/** Fields whose zero the manager would accept, and that would do harm: a node's would demote it. */
const REQUIRED = new Set([
  'NodeSpec.desiredRole',
  'NodeSpec.membership',
  'NodeSpec.availability',
  'ReplicatedService.replicas',
  'Mount.type',
]);

/** The smallest and the largest value of each type of whole numbers. */
const RANGES: Partial<Record<ScalarType, readonly [number, number]>> = {
  [ScalarType.INT32]: [-(2 ** 31), 2 ** 31 - 1],
  [ScalarType.UINT32]: [0, 2 ** 32 - 1],
  [ScalarType.INT64]: [Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER],
  [ScalarType.UINT64]: [0, Number.MAX_SAFE_INTEGER],
};

/** Go holds a duration as 64 bits of nanoseconds. */
const DURATION_MS_MAX = 2 ** 63 / 1e6;

/** Deeper JSON is taken for an object that contains itself. */
const JSON_DEPTH_MAX = 100;

/**
 * The message for a plain object.
 * @param path how errors call the object, such as `spec`.
 * @param base the message that the object was made from. What the object leaves as it was stays exactly so, and so do
 * the fields that it cannot show: deprecated ones, and those of newer managers.
 * @throws SwarmError InvalidArgument, with the path of a wrong or unknown field.
 */
export function fromPlain<Schema extends DescMessage>(
  schema: Schema,
  given: unknown,
  path: string,
  base?: object,
): MessageShape<Schema> {
  checkNames(schema, given, path);
  const unset = create(schema) as Fields;
  const message: Fields = { ...(base ?? unset) };
  const before = base === undefined ? {} : toPlain(schema, base);
  for (const field of publicFields(schema)) {
    const old = valueIn(message, field);
    const inner = flattened(field);
    if (inner !== undefined) {
      const own = Object.fromEntries(plainNames(inner).map((name) => [name, given[name]]));
      message[field.localName] = fromPlain(inner, own, path, old as Fields | undefined);
      continue;
    }
    const name = plainName(field);
    const value = given[name] === undefined ? DEFAULTS[keyOf(field)] : given[name];
    if (value === undefined && REQUIRED.has(keyOf(field))) throw wrong(`${path}.${name}`, 'given');
    if (isDeepStrictEqual(value, before[name])) continue;
    const converted = value === undefined ? undefined : fieldOf(field, value, `${path}.${name}`, old);
    if (field.oneof === undefined) message[field.localName] = converted ?? unset[field.localName];
    else if (converted !== undefined) message[field.oneof.localName] = { case: field.localName, value: converted };
    else if (old !== undefined) message[field.oneof.localName] = { case: undefined };
  }
  return message as MessageShape<Schema>;
}

function checkNames(schema: DescMessage, given: unknown, path: string): asserts given is Fields {
  const names = plainNames(schema);
  if (!isPlainObject(given)) {
    throw wrong(path, names.length === 0 ? '{}' : `an object with some of ${names.join(', ')}`);
  }
  const unknown = Object.keys(given).find((name) => !names.includes(name));
  if (unknown !== undefined) {
    throw invalid(
      `${path}: there is no field ${unknown}, ${names.length === 0 ? 'write {}' : `only ${names.join(', ')}`}`,
    );
  }
  for (const { fields } of schema.oneofs) {
    const chosen = fields.map(plainName).filter((name) => given[name] !== undefined);
    if (chosen.length > 1) throw invalid(`${path}: ${chosen.join(' and ')} exclude each other: give one`);
  }
}

function fieldOf(field: DescField, given: unknown, path: string, old: unknown): unknown {
  if (field.fieldKind === 'map') {
    if (!isPlainObject(given)) throw wrong(path, "an object, such as { key: 'value' }");
    return mapValues(given, (item, key) => valueOf(field, item, `${path}[${JSON.stringify(key)}]`));
  }
  if (field.fieldKind !== 'list') return valueOf(field, given, path, old);
  if (!Array.isArray(given)) throw wrong(path, field.name === 'env' ? 'a list of NAME=value' : 'a list');
  const oldItems = (old as unknown[]).map((item) => ({ item, plain: plainValue(field, item) }));
  return Array.from(given, (item: unknown, at) => {
    const kept = oldItems.find(({ plain }) => isDeepStrictEqual(plain, item));
    return kept === undefined ? valueOf(field, item, `${path}[${at}]`) : kept.item;
  });
}

function valueOf(field: DescField, given: unknown, path: string, old?: unknown): unknown {
  const { message } = field;
  if (field.enum !== undefined) return enumOf(field.enum, given, path);
  if (message === undefined) return scalarOf(field.scalar, given, path);
  if (isWrapperDesc(message)) return scalarOf(message.fields[0].scalar, given, path);
  if (message.typeName === ANY) return payloadOf(given, path);
  if (message.typeName !== DURATION) return fromPlain(message, given, path, old as Fields | undefined);
  if (typeof given === 'number' && given >= 0 && given < DURATION_MS_MAX) return durationFromMs(given);
  throw wrong(path, 'a number of milliseconds, 0 or more');
}

export function enumOf<Schema extends DescEnum>({ values }: Schema, given: unknown, path: string): EnumShape<Schema> {
  const found = values.find((value) => enumName(value) === given);
  if (found === undefined) throw wrong(path, `one of ${values.map(enumName).join(', ')}`);
  return found.number as EnumShape<Schema>;
}

function scalarOf(type: ScalarType | undefined, given: unknown, path: string): unknown {
  switch (type) {
    case ScalarType.STRING:
      if (typeof given !== 'string') throw wrong(path, 'a string');
      return given;
    case ScalarType.BOOL:
      if (typeof given !== 'boolean') throw wrong(path, 'true or false');
      return given;
    case ScalarType.BYTES:
      if (typeof given === 'string') return new TextEncoder().encode(given);
      if (!(given instanceof Uint8Array)) throw wrong(path, 'a string or a Uint8Array');
      return new Uint8Array(given);
    case ScalarType.FLOAT:
      if (!Number.isFinite(given)) throw wrong(path, 'a number');
      // As it will be stored, so that the same spec compares as equal later.
      return Math.fround(given as number);
    default:
      return wholeNumberOf(type, given, path);
  }
}

function wholeNumberOf(type: ScalarType | undefined, given: unknown, path: string): number | bigint {
  const range = type === undefined ? undefined : RANGES[type];
  if (range === undefined) throw new Error(`${path} has a type without a plain form`);
  const [min, max] = range;
  if (typeof given !== 'number' || !Number.isInteger(given) || given < min || given > max) {
    throw wrong(path, `a whole number from ${min} to ${max}`);
  }
  return type === ScalarType.INT64 || type === ScalarType.UINT64 ? BigInt(given) : given;
}

function payloadOf(given: unknown, path: string): Any {
  if (isObject(given) && typeof given['typeUrl'] === 'string' && given['value'] instanceof Uint8Array) {
    return create(AnySchema, { typeUrl: given['typeUrl'], value: new Uint8Array(given['value']) });
  }
  checkJson(given, path, path, 0);
  return create(AnySchema, { typeUrl: JSON_TYPE_URL, value: new TextEncoder().encode(JSON.stringify(given)) });
}

/** Refuses what would not be read back as it was written, such as a Date or a Map. */
function checkJson(given: unknown, root: string, path: string, depth: number): void {
  if (depth > JSON_DEPTH_MAX)
    throw wrong(root, `JSON of at most ${JSON_DEPTH_MAX} levels, which does not contain itself`);
  if (Array.isArray(given)) {
    for (const [at, item] of given.entries()) checkJson(item, root, `${path}[${at}]`, depth + 1);
  } else if (isPlainObject(given)) {
    for (const [key, item] of Object.entries(given)) {
      if (item !== undefined) checkJson(item, root, `${path}.${key}`, depth + 1);
    }
  } else if (given !== null && typeof given !== 'string' && typeof given !== 'boolean' && !Number.isFinite(given)) {
    throw wrong(path, 'JSON: a string, a number, true, false, null, a list or a plain object');
  }
}

/** False for a Map, a Date or a promise, whose contents would be lost without a word. */
function isPlainObject(value: unknown): value is Fields {
  return Object.prototype.toString.call(value) === '[object Object]';
}

/** It does not show the value, which may be a secret. */
function wrong(path: string, allowed: string): SwarmError {
  return invalid(`${path} must be ${allowed}`);
}
