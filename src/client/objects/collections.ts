// Builds the public calls of a kind of object, from plain objects to messages and back.
import type { Annotations } from '../../api/index.js';
import { orAborted } from '../../base/index.js';
import { OWNER_LABEL } from '../../features/coordination/model/labels.js';
import { checkOptions } from '../options.js';
import type { Creating, Filter, Reading, RemovingByForce, Updating } from './calls.js';
import { fromPlain } from './from-plain.js';
import type { Creatable, Kind, Removable, Stored, Updatable } from './kinds.js';
import type { Manager } from './manager.js';
import { findObject, listObjects, selectionOf, type Selection } from './reads.js';
import { toPlain } from './to-plain.js';
import { ObjectWatch } from './watch.js';
import type { Versioned } from './watched-objects.js';
import { createObject, isSameSpec, removeObject, updateObject } from './writes.js';

export interface Annotated {
  readonly annotations?: Annotations | undefined;
}

/** Adds to a user's spec what the manager needs. */
export type Completion<Spec> = (manager: Manager, spec: Spec, old?: Spec) => Promise<Spec>;

export function reading<T extends Versioned, M extends Stored>(client: Manager, kind: Kind<M>): Reading<T> {
  return readingBy(client, kind, async (_manager, filter: Filter) => {
    checkOptions('filter', filter);
    return selectionOf(kind, filter);
  });
}

/** For a kind with filters of its own. */
export function readingBy<T extends Versioned, M extends Stored, F>(
  client: Manager,
  kind: Kind<M>,
  select: (manager: Manager, filter: F) => Promise<Selection<M>>,
): Reading<T, F> {
  return {
    get: (idOrName, options) =>
      client.run(options, async (manager) => kind.plain(await findObject(manager, kind, idOrName)) as T),
    list: (filter = {} as F, options) =>
      client.run(options, async (manager) => {
        const objects = await listObjects(manager, kind, await select(manager, filter));
        return objects.map(kind.plain) as T[];
      }),
    watch: (filter = {} as F, options = {}) =>
      client.stream(async function* (manager) {
        checkOptions('watch', options);
        yield* new ObjectWatch<M, T>(manager, kind, await select(manager, filter)).events(options.periodMs);
      }, options?.signal),
  };
}

export function creating<T, PlainSpec, M extends Stored, Spec extends Annotated>(
  client: Manager,
  kind: Creatable<M, Spec>,
  complete?: Completion<Spec>,
): Creating<T, PlainSpec> {
  return {
    create: (plain, options) =>
      client.run(options, async (manager) => {
        const given = ownedBy(manager.scope.owner, fromPlain(kind.specSchema, plain, 'spec') as unknown as Spec);
        const spec = (await complete?.(manager, given)) ?? given;
        return kind.plain(await createObject(manager, kind, spec)) as T;
      }),
  };
}

export function updating<T, PlainSpec, M extends Stored, Spec extends Annotated>(
  client: Manager,
  kind: Updatable<M, Spec>,
  complete?: Completion<Spec>,
): Updating<T, PlainSpec> {
  return {
    update: (idOrName, edit, options) =>
      client.run(options, async (manager) => {
        checkOptions('update', { edit: edit ?? null });
        const updated = await updateObject(manager, kind, idOrName, async (object) => {
          const old = kind.specOf(object);
          const copy = toPlain(kind.specSchema, old);
          const result = edit(copy as Parameters<typeof edit>[0], kind.plain(object) as T);
          const edited: unknown = (await orAborted(Promise.resolve(result), manager.signal)) ?? copy;
          const read = fromPlain(kind.specSchema, edited, 'spec', old) as unknown as Spec;
          // Others may remove the label. A controller replaces whole specs, and does not know of it.
          const isKept = (manager.scope.owner ?? read.annotations?.labels[OWNER_LABEL]) !== undefined;
          const given = ownedBy(isKept ? old?.annotations?.labels[OWNER_LABEL] : undefined, read);
          if (isSameSpec(kind, given, old)) return undefined;
          const spec = (await complete?.(manager, given, old)) ?? given;
          if (spec !== given && isSameSpec(kind, spec, old)) return undefined;
          return { spec, send: (call) => kind.update(object, spec, call) };
        });
        return kind.plain(updated) as T;
      }),
  };
}

export function removing<M extends Stored>(client: Manager, kind: Removable<M>): RemovingByForce {
  return {
    remove: (idOrName, options) =>
      client.run(
        options,
        async (manager) => removeObject(manager, kind, (await findObject(manager, kind, idOrName)).id, options),
        'remove',
      ),
  };
}

/** The caller's value never counts: a copy of a spec would be removed with the owner of the original. */
function ownedBy<Spec extends Annotated>(owner: string | undefined, spec: Spec): Spec {
  const { annotations } = spec;
  if (annotations === undefined || annotations.labels[OWNER_LABEL] === owner) return spec;
  const { [OWNER_LABEL]: _given, ...others } = annotations.labels;
  const labels = owner === undefined ? others : { ...others, [OWNER_LABEL]: owner };
  return { ...spec, annotations: { ...annotations, labels } };
}
