import type { DescEnum, DescField, DescMessage, Message } from '@bufbuild/protobuf';

import { invalid } from '../../base/index.js';

const WITH_ENUMS = new WeakMap<DescMessage, readonly DescField[]>();

/**
 * Refuses a message that has, at any depth, a value unknown to its enum: no component has a rule for such a value.
 * @param path path of the message, ending in a dot; empty for the top-level message
 */
export function checkKnownValues(schema: DescMessage, message: Message, path = ''): void {
  for (const field of fieldsWithEnums(schema)) {
    const value = valueOf(field, message);
    if (value === undefined) continue;
    if (field.fieldKind !== 'list') check(field, value, `${path}${field.name}`);
    else (value as readonly unknown[]).forEach((item, at) => check(field, item, `${path}${field.name}[${at}]`));
  }
}

function check(field: DescField, value: unknown, place: string): void {
  if (field.enum !== undefined) checkKnownValue(place, value as number, field.enum);
  else checkKnownValues(field.message as DescMessage, value as Message, `${place}.`);
}

/** Refuses a number that the enum does not have. */
export function checkKnownValue(place: string, value: number, { values }: DescEnum): void {
  if (values.some(({ number }) => number === value)) return;
  const allowed = values.map(({ number, localName }) => `${number} (${localName})`).join(', ');
  throw invalid(`${place}: ${value} is unknown; allowed are ${allowed}`);
}

/** The fields that are enums or may contain some. */
function fieldsWithEnums(schema: DescMessage): readonly DescField[] {
  let fields = WITH_ENUMS.get(schema);
  if (fields === undefined) {
    // A message that contains itself finds this.
    WITH_ENUMS.set(schema, schema.fields);
    fields = schema.fields.filter(
      (field) => field.enum !== undefined || (field.message !== undefined && fieldsWithEnums(field.message).length > 0),
    );
    WITH_ENUMS.set(schema, fields);
  }
  return fields;
}

function valueOf(field: DescField, message: Message): unknown {
  const members = message as unknown as Readonly<Record<string, unknown>>;
  return field.oneof === undefined ? members[field.localName] : chosen(members[field.oneof.localName], field);
}

function chosen(oneof: unknown, field: DescField): unknown {
  const { case: name, value } = oneof as { readonly case?: string; readonly value?: unknown };
  return name === field.localName ? value : undefined;
}
