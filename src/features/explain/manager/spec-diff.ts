import { toJson, type JsonObject, type JsonValue } from '@bufbuild/protobuf';

import { HIDDEN, ServiceSpecSchema, type ServiceSpec } from '../../../api/index.js';
import { unpinned } from '../../../specs/data-pin.js';

/** A changed field. Values are JSON; empty when the field is not set. They hold passwords: show `describeChanges`. */
export interface FieldChange {
  readonly field: string;
  readonly before: string;
  readonly after: string;
}

/** Fields with credentials. */
const HIDDEN_FIELDS: ReadonlySet<string> = new Set(['task.container.pullOptions.registryAuth']);

/** The fields in which two specs differ, in the order of the spec. Fields at their defaults count as not set. */
export function diffSpecs(before: ServiceSpec | undefined, after: ServiceSpec): readonly FieldChange[] {
  return diffJson(before && specJson(unpinned(before)), specJson(unpinned(after))).map((change) =>
    HIDDEN_FIELDS.has(change.field)
      ? { ...change, before: hidden(change.before), after: hidden(change.after) }
      : change,
  );
}

/** `field` is the path that leads to the two values. */
export function diffJson(before: JsonValue | undefined, after: JsonValue | undefined, field = ''): FieldChange[] {
  const old = before ?? {};
  const now = after ?? {};
  if (!isObject(old) || !isObject(now)) {
    const texts = [textOf(before), textOf(after)] as const;
    return texts[0] === texts[1] ? [] : [{ field, before: texts[0], after: texts[1] }];
  }
  const olds = new Map(Object.entries(old));
  const nows = new Map(Object.entries(now));
  return [...new Set([...olds.keys(), ...nows.keys()])].flatMap((key) => {
    const name = /^\w+$/.test(key) ? (field === '' ? key : `${field}.${key}`) : `${field}[${JSON.stringify(key)}]`;
    return diffJson(olds.get(key), nows.get(key), name);
  });
}

/** The names in the `field` of a change. */
export function pathOf(field: string): readonly string[] {
  return (field.match(/"(?:\\.|[^"\\])*"|\w+/g) ?? []).map((name) => (name[0] === '"' ? JSON.parse(name) : name));
}

/** The value in the `before` or `after` of a change. */
export function valueOf(text: string): JsonValue | undefined {
  if (text === '') return undefined;
  return text === HIDDEN ? HIDDEN : (JSON.parse(text) as JsonValue);
}

function hidden(text: string): string {
  return text === '' ? '' : HIDDEN;
}

function specJson(spec: ServiceSpec): JsonValue {
  const runtime = spec.task?.runtime;
  if (runtime?.case !== 'generic') return toJson(ServiceSpecSchema, spec);
  // Only the user knows the type of a payload, so its bytes are compared.
  const { payload, ...value } = runtime.value;
  const without = { ...spec.task, runtime: { case: 'generic', value } } as ServiceSpec['task'];
  const json = toJson(ServiceSpecSchema, { ...spec, task: without }) as {
    task: { generic: Record<string, JsonValue> };
  };
  const bytes = payload === undefined ? '' : Buffer.from(payload.value).toString('base64');
  json.task.generic['payload'] = { typeUrl: payload?.typeUrl ?? '', value: bytes };
  return json;
}

export function isObject(value: JsonValue | undefined): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function textOf(value: JsonValue | undefined): string {
  return value === undefined ? '' : JSON.stringify(value);
}
