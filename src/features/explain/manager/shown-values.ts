import { ScalarType, type DescField, type DescMessage, type JsonValue } from '@bufbuild/protobuf';

import { HIDDEN, IMAGE_LABEL, maskedSettings, NAMESPACE_LABEL, ServiceSpecSchema } from '../../../api/index.js';
import { LABELS } from '../../labels/model/list.js';
import { isObject } from './spec-diff.js';

/** The names that lead from a spec to a value, without positions in lists. */
export type Path = readonly string[];

/**
 * The kind of value in a field. `plain` is a number, a boolean or a duration. `name` may be shown, and `text` may not.
 */
type ValueKind = 'plain' | 'enum' | 'map' | 'name' | 'text';

/** The only fields whose text a plan shows, by message. They name something. Any other text may be a password. */
const NAMES: Readonly<Record<string, readonly string[]>> = {
  Annotations: ['name'],
  ConfigReference: ['configId', 'configName'],
  ContainerSpec: ['image', 'user', 'groups', 'dir', 'hostname', 'stopSignal', 'capabilityAdd', 'capabilityDrop'],
  DiscreteGenericResource: ['kind'],
  DNSConfig: ['nameservers'],
  Driver: ['name'],
  FileTarget: ['name', 'uid', 'gid'],
  Mount: ['source', 'target'],
  NetworkAttachmentConfig: ['target', 'aliases', 'addresses'],
  Placement: ['constraints'],
  Platform: ['architecture', 'os'],
  SecretReference: ['secretId', 'secretName'],
  SpreadOver: ['spreadDescriptor'],
  Ulimit: ['name'],
  VolumeOptions: ['subpath'],
};

let fields: ReadonlyMap<string, ValueKind> | undefined;

/** The kind of value at a path. Undefined for a message, a key of a map, and a field that only a newer leader knows. */
export function valueKindAt(path: Path): ValueKind | undefined {
  fields ??= new Map(fieldsOf(ServiceSpecSchema, ''));
  return fields.get(path.join('.'));
}

/** The value in the same shape, with a placeholder for each text that may be a password. */
export function maskedValue(path: Path, value: JsonValue): JsonValue {
  if (Array.isArray(value)) return value.map((item) => maskedValue(path, item));
  if (isObject(value))
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, maskedValue([...path, key], item)]));
  if (typeof value !== 'string') return value;
  if (path.at(-1) === 'env' && valueKindAt(path) === 'text') return value.replace(/(?<==).*/s, HIDDEN);
  return isShown(path) ? withoutSettings(value) : HIDDEN;
}

/** Masks credentials within a name, as in a URL or in the constraint `node.labels.token==x`. */
export function withoutSettings(text: string): string {
  return maskedSettings(text, () => HIDDEN);
}

/** Hides the value that SwarmKit's error for an invalid template quotes. A random password may contain `{{`. */
export function withoutTemplate(error: string): string {
  const remedy = 'it is not a valid template; if {{ is part of the value, write {{"{{"}} in its place';
  return error.replace(/(expanding (?:env "[^=]*=|map entry "[^=]*=")).*/s, `$1${HIDDEN}": ${remedy}`);
}

function isShown(path: Path): boolean {
  const valueKind = valueKindAt(path);
  const key = path.at(-1) ?? '';
  if (valueKind !== undefined) return valueKind !== 'text' && valueKind !== 'map';
  return path.at(-2) === 'labels' && (LABELS.has(key) || key === IMAGE_LABEL || key === NAMESPACE_LABEL);
}

function fieldsOf(message: DescMessage, prefix: string): readonly (readonly [string, ValueKind])[] {
  return message.fields.flatMap((field) => {
    const path = prefix + field.jsonName;
    const isNested = field.message !== undefined && !field.message.typeName.startsWith('google.');
    return isNested ? fieldsOf(field.message, `${path}.`) : [[path, kindOfField(field)] as const];
  });
}

function kindOfField(field: DescField): ValueKind {
  if (field.fieldKind === 'map') return 'map';
  if (field.enum !== undefined) return 'enum';
  if (NAMES[field.parent.name]?.includes(field.jsonName) === true) return 'name';
  if (field.message !== undefined)
    return /^(Duration|BoolValue|Int64Value)$/.test(field.message.name) ? 'plain' : 'text';
  return field.scalar === ScalarType.STRING || field.scalar === ScalarType.BYTES ? 'text' : 'plain';
}
