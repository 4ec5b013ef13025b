import { toJson, type JsonValue } from '@bufbuild/protobuf';
import { isDeepStrictEqual } from 'node:util';

import { ServiceSpecSchema, withServiceDefaults, type ServiceSpec } from '../api/index.js';

/** Lists whose order means nothing, and which the docker CLI may sort. */
const UNORDERED = new Set(['mounts', 'ulimits', 'capabilityAdd', 'capabilityDrop']);

/**
 * Whether two specs ask for the same. The docker CLI does not send back exactly what it has read: it adds empty parts
 * and defaults, and sorts lists.
 */
export function haveSameMeaning(one: ServiceSpec, other: ServiceSpec): boolean {
  try {
    return isDeepStrictEqual(meaningOf(one), meaningOf(other));
  } catch {
    // Payloads of other runtimes, and durations out of range, have no JSON form.
    return isDeepStrictEqual(one, other);
  }
}

function meaningOf(spec: ServiceSpec): JsonValue | undefined {
  return essential(toJson(ServiceSpecSchema, withServiceDefaults(spec)));
}

function essential(value: JsonValue): JsonValue | undefined {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => essential(item) ?? null);
  const entries = Object.entries(value).flatMap(([key, inner]) => {
    const kept = essential(inOneForm(key, inner));
    return kept === undefined ? [] : [[key, kept] as const];
  });
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

function inOneForm(field: string, value: JsonValue): JsonValue {
  if (UNORDERED.has(field) && Array.isArray(value)) {
    return value.toSorted((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  }
  if (field !== 'container' || typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  const { image } = value;
  if (typeof image !== 'string') return value;
  return { ...value, image: image.replace(/^(docker\.io\/)?(library\/)?/, '').replace(/:latest$/, '') };
}
