import { create } from './codec/index.js';
import { MetaSchema, type Meta, type Version } from './messages.js';

/** An object whose spec callers read and change. */
interface Specified {
  readonly meta?: Meta | undefined;
  readonly spec?: object | undefined;
}

/** Specs that callers have read, with the version of their object at the first read. */
const READ_SINCE = new WeakMap<object, bigint>();

/** Remembers that a caller has read this stored object, so that {@link seenAt} recognizes its spec. */
export function noteRead<T extends Specified>(object: T): T {
  const { meta, spec } = object;
  // Only a frozen spec is certain to stay the same.
  if (spec !== undefined && Object.isFrozen(spec) && !READ_SINCE.has(spec)) {
    READ_SINCE.set(spec, meta?.version?.index ?? 0n);
  }
  return object;
}

/** Lets callers who have read `old` update the object, although a manager has replaced that spec by an equivalent. */
export function inheritReads(old: object, spec: object): void {
  const since = READ_SINCE.get(old);
  if (since !== undefined) READ_SINCE.set(spec, since);
}

/** The version from which on callers have read the current spec; undefined if none has. */
export function readSince({ spec }: Specified): bigint | undefined {
  return spec && READ_SINCE.get(spec);
}

/**
 * The meta for an update by a caller that has read the object at this version. An older version is accepted when only
 * the state has changed since, not the spec: allocator and orchestrators write often, and should not make such updates
 * fail. Otherwise the store refuses the update as out of sequence.
 *
 * Relies on every change of a spec storing a new object, even one that restores an earlier spec.
 */
export function seenAt(object: Specified, version: Version): Meta {
  const present = object.meta ?? create(MetaSchema);
  const since = readSince(object);
  const isSameSpec = since !== undefined && version.index >= since && version.index <= (present.version?.index ?? 0n);
  return isSameSpec ? present : { ...present, version };
}
