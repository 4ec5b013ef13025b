import { toJson, type JsonValue } from '@bufbuild/protobuf';

import { ServiceSpecSchema, type ServiceSpec } from '../../../api/index.js';
import { unpinned } from '../../data/model/index.js';

/** A changed field. Values are JSON; empty when the field is not set. */
export interface FieldChange {
  readonly field: string;
  readonly before: string;
  readonly after: string;
}

/** Shown instead of a credential. */
const HIDDEN = '(hidden)';

/** Fields with credentials. */
const HIDDEN_FIELDS: ReadonlySet<string> = new Set(['task.container.pullOptions.registryAuth']);

/** The fields in which two specs differ, in the order of the spec. Fields at their defaults count as not set. */
export function diffSpecs(before: ServiceSpec | undefined, after: ServiceSpec): readonly FieldChange[] {
  const changes: FieldChange[] = [];
  collect('', before && specJson(unpinned(before)), specJson(unpinned(after)), changes);
  return changes.map((change) =>
    HIDDEN_FIELDS.has(change.field)
      ? { ...change, before: hidden(change.before), after: hidden(change.after) }
      : change,
  );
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

function collect(
  field: string,
  before: JsonValue | undefined,
  after: JsonValue | undefined,
  into: FieldChange[],
): void {
  if (isObject(before) && (isObject(after) || after === undefined))
    return collectKeys(field, before, after ?? {}, into);
  if (isObject(after) && before === undefined) return collectKeys(field, {}, after, into);
  const texts = [textOf(before), textOf(after)] as const;
  if (texts[0] !== texts[1]) into.push({ field, before: texts[0], after: texts[1] });
}

function collectKeys(
  field: string,
  before: { readonly [key: string]: JsonValue },
  after: { readonly [key: string]: JsonValue },
  into: FieldChange[],
): void {
  for (const key of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const name = /^\w+$/.test(key) ? (field === '' ? key : `${field}.${key}`) : `${field}[${JSON.stringify(key)}]`;
    collect(name, before[key], after[key], into);
  }
}

function isObject(value: JsonValue | undefined): value is { readonly [key: string]: JsonValue } {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function textOf(value: JsonValue | undefined): string {
  return value === undefined ? '' : JSON.stringify(value);
}
