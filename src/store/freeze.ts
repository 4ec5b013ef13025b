import { sameBytes } from '../base/index.js';

/**
 * Freezes a message with everything in it. A frozen part counts as frozen throughout, so parts that objects share
 * (specs, networks) are walked once. Bytes cannot be frozen and are skipped.
 */
export function deepFreeze<T>(value: T): T {
  if (typeof value !== 'object' || value === null || Object.isFrozen(value) || ArrayBuffer.isView(value)) return value;
  Object.freeze(value);
  if (Array.isArray(value)) {
    for (const item of value) deepFreeze<unknown>(item);
    return value;
  }
  const fields = value as Readonly<Record<string, unknown>>;
  for (const name in fields) deepFreeze(fields[name]);
  return value;
}

/** As {@link deepFreeze}, for a new version of a frozen message. Most of their parts are the same. */
export function freezeChanged<T extends object>(message: T, frozen: T): T {
  for (const name in message) if (message[name] !== frozen[name]) deepFreeze(message[name]);
  return Object.freeze(message);
}

/** Whether two messages are equal in fields, lists, maps, bytes and unknown fields. */
export function sameMessage(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null)
    return Number.isNaN(a) && Number.isNaN(b);
  if (ArrayBuffer.isView(a) || ArrayBuffer.isView(b)) {
    return a instanceof Uint8Array && b instanceof Uint8Array && sameBytes(a, b);
  }
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  const left = a as Readonly<Record<string, unknown>>;
  const right = b as Readonly<Record<string, unknown>>;
  return sameFields(left, right) && sameNames(left, right);
}

function sameFields(a: Readonly<Record<string, unknown>>, b: Readonly<Record<string, unknown>>): boolean {
  for (const name in a) if (!sameMessage(a[name], b[name])) return false;
  return true;
}

/** Whether no field is set only in `b`. */
function sameNames(a: Readonly<Record<string, unknown>>, b: Readonly<Record<string, unknown>>): boolean {
  for (const name in b) if (b[name] !== undefined && a[name] === undefined) return false;
  return true;
}
