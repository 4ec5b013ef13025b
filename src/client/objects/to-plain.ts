import type { DescField, DescMessage } from '@bufbuild/protobuf';
import { isWrapperDesc, type Any, type Duration, type Timestamp } from '@bufbuild/protobuf/wkt';

import { create, msFromDuration, msFromTimestamp, type Version } from '../../api/index.js';
import { readJson } from '../../base/index.js';
import {
  ANY,
  DURATION,
  enumName,
  flattened,
  JSON_TYPE_URL,
  keyOf,
  mapValues,
  plainName,
  publicFields,
  TIMESTAMP,
  valueIn,
  VERSION,
  type Fields,
} from './fields.js';

/** Messages that a plain object has even if they are unset, so that its readers need no `?.` for them. */
const ALWAYS_PRESENT = new Set(['spec', 'task', 'status', 'serviceAnnotations', 'rootCa', 'joinTokens']);

/** The plain form of a message. It shares nothing with the message, so callers may change it. */
export function toPlain(schema: DescMessage, message: object | undefined): Fields {
  const fields = (message ?? create(schema)) as Fields;
  const plain: Fields = {};
  for (const field of publicFields(schema)) {
    const value = valueIn(fields, field);
    const inner = flattened(field);
    if (inner !== undefined) Object.assign(plain, toPlain(inner, value as Fields | undefined));
    else if (value !== undefined || ALWAYS_PRESENT.has(field.localName))
      plain[plainName(field)] = plainField(field, value);
  }
  return plain;
}

function plainField(field: DescField, value: unknown): unknown {
  if (field.fieldKind === 'list') return (value as unknown[]).map((item) => plainValue(field, item));
  if (field.fieldKind === 'map') return mapValues(value as Fields, (item) => plainValue(field, item));
  return plainValue(field, value);
}

/** The plain form of a single value, or of one item of a list or map. */
export function plainValue(field: DescField, value: unknown): unknown {
  if (field.enum !== undefined) {
    // A newer manager may know more values.
    const known = field.enum.values.find(({ number }) => number === value);
    return known === undefined ? String(value) : enumName(known);
  }
  if (field.message !== undefined && !isWrapperDesc(field.message)) return plainMessage(field.message, value);
  if (typeof value === 'bigint') return keyOf(field) === 'ManagerStatus.raftId' ? value.toString(16) : Number(value);
  return value instanceof Uint8Array ? new Uint8Array(value) : value;
}

function plainMessage(schema: DescMessage, value: unknown): unknown {
  switch (schema.typeName) {
    case DURATION:
      return msFromDuration(value as Duration);
    case TIMESTAMP:
      return new Date(msFromTimestamp(value as Timestamp));
    case VERSION:
      return Number((value as Version).index);
    case ANY:
      return plainPayload(value as Any);
    default:
      return toPlain(schema, value as Fields | undefined);
  }
}

function plainPayload({ typeUrl, value }: Any): unknown {
  const json = typeUrl === JSON_TYPE_URL ? readJson(new TextDecoder().decode(value)) : undefined;
  return json === undefined ? { typeUrl, value: new Uint8Array(value) } : json;
}
