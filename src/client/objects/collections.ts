// Builds the public calls of a kind of object, from plain objects to messages and back.
import { checkOptions } from '../options.js';
import type { Creating, Filter, Reading, Removing, RemovingByForce, Updating } from './calls.js';
import { fromPlain } from './from-plain.js';
import type { Creatable, Kind, Removable, Stored, Updatable } from './kinds.js';
import type { Manager } from './manager.js';
import { findObject, listObjects, selectionOf, type Selection } from './reads.js';
import { toPlain } from './to-plain.js';
import { ObjectWatch } from './watch.js';
import type { Versioned } from './watched-objects.js';
import { createObject, isSameSpec, removeObject, updateObject } from './writes.js';

/** Adds to a user's spec what the manager needs. */
type Completion<Spec> = (spec: Spec) => Promise<Spec>;

export function reading<T extends Versioned, M extends Stored>(manager: Manager, kind: Kind<M>): Reading<T> {
  return readingBy(manager, kind, async (filter: Filter) => {
    checkOptions('filter', filter);
    return selectionOf(kind, filter);
  });
}

/** For a kind with filters of its own. */
export function readingBy<T extends Versioned, M extends Stored, F>(
  manager: Manager,
  kind: Kind<M>,
  select: (filter: F) => Promise<Selection<M>>,
): Reading<T, F> {
  return {
    get: (idOrName) => manager.run(async () => kind.plain(await findObject(manager, kind, idOrName)) as T),
    list: (filter = {} as F) =>
      manager.run(async () => (await listObjects(manager, kind, await select(filter))).map(kind.plain) as T[]),
    watch: (filter = {} as F, options = {}) =>
      manager.stream(async function* (signal) {
        checkOptions('watch', options);
        yield* new ObjectWatch<M, T>(manager, kind, await select(filter)).events(options.periodMs, signal);
      }, options.signal),
  };
}

export function creating<T, PlainSpec, M extends Stored, Spec extends object>(
  manager: Manager,
  kind: Creatable<M, Spec>,
  complete: Completion<Spec> = async (spec) => spec,
): Creating<T, PlainSpec> {
  return {
    create: (given) =>
      manager.run(async () => {
        const spec = await complete(fromPlain(kind.specSchema, given, 'spec') as Spec);
        return kind.plain(await createObject(manager, kind, spec)) as T;
      }),
  };
}

export function updating<T, PlainSpec, M extends Stored, Spec extends object>(
  manager: Manager,
  kind: Updatable<M, Spec>,
  complete: Completion<Spec> = async (spec) => spec,
): Updating<T, PlainSpec> {
  return {
    update: (idOrName, edit) =>
      manager.run(async () => {
        checkOptions('update', { edit: edit ?? null });
        const updated = await updateObject(manager, kind, idOrName, async (object) => {
          const old = kind.specOf(object);
          const copy = toPlain(kind.specSchema, old);
          const edited: unknown = (await edit(copy as Parameters<typeof edit>[0], kind.plain(object) as T)) ?? copy;
          const given = fromPlain(kind.specSchema, edited, 'spec', old) as Spec;
          if (isSameSpec(kind, given, old)) return undefined;
          const spec = await complete(given);
          return isSameSpec(kind, spec, old) ? undefined : { spec, send: (call) => kind.update(object, spec, call) };
        });
        return kind.plain(updated) as T;
      }),
  };
}

export function removing<M extends Stored>(manager: Manager, kind: Removable<M>): Removing & RemovingByForce {
  return {
    remove: (idOrName: string, options: { readonly force?: boolean | undefined } = {}) =>
      manager.run(async () => {
        checkOptions('remove', options);
        await removeObject(manager, kind, (await findObject(manager, kind, idOrName)).id, options.force);
      }),
  };
}
