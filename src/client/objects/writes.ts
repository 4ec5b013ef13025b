import { isDeepStrictEqual } from 'node:util';

import type { Receipt } from '../../api/index.js';
import { backOffMs, Code, ignoreMissing, isSwarmError, SwarmError } from '../../base/index.js';
import { isErrorOfKind, type CallOptions } from '../../rpc/index.js';
import { ClientError } from '../types.js';
import { writeOnce } from './attempts.js';
import type { Creatable, Removable, Stored, WithSpec } from './kinds.js';
import type { Manager } from './manager.js';
import { findObject } from './reads.js';
import { toPlain } from './to-plain.js';

/** After each conflict another writer has succeeded, so this many writers can start at the same moment. */
const CONFLICTS_MAX = 50;
const CONFLICT_BACK_OFF = { factorMs: 2, maxMs: 250 };

/** An update of one version of an object. */
export interface Update<M, Spec> {
  /** The spec that the object will have. */
  readonly spec: Spec | undefined;
  readonly send: (call: CallOptions) => Promise<M | undefined>;
}

export function createObject<M extends Stored, Spec extends object>(
  manager: Manager,
  kind: Creatable<M, Spec>,
  spec: Spec,
): Promise<M> {
  return writeOnce(manager, {
    what: `the creation of a ${kind.name}`,
    send: async (call) => answered(await kind.create(spec, call)),
    recall: (receipt) => recalled(manager, kind, receipt, spec),
  });
}

/** @param decide returns undefined if the object is as it should be. */
export async function updateObject<M extends Stored, Spec extends object>(
  manager: Manager,
  kind: WithSpec<M, Spec>,
  idOrName: string,
  decide: (object: M) => Promise<Update<M, Spec> | undefined>,
): Promise<M> {
  let object = await findObject(manager, kind, idOrName);
  for (let conflicts = 1; conflicts <= CONFLICTS_MAX; conflicts++) {
    const update = await decide(object);
    if (update === undefined) return object;
    try {
      return await writeOnce(manager, {
        what: `the update of ${kind.name} ${idOrName}`,
        send: async (call) => answered(await update.send(call)),
        recall: (receipt) => recalled(manager, kind, receipt, update.spec),
      });
    } catch (error) {
      if (!isErrorOfKind(error, 'stale-version')) throw error;
    }
    await manager.pause(backOffMs(conflicts, CONFLICT_BACK_OFF));
    object = await findObject(manager, kind, object.id);
  }
  const text = `${kind.name} ${idOrName} was not updated: others changed it ${CONFLICTS_MAX} times meanwhile`;
  throw new ClientError('conflict', text);
}

export async function removeObject(
  manager: Manager,
  { name, table, remove }: Pick<Removable<Stored>, 'name' | 'table' | 'remove'>,
  id: string,
  { force = false, version }: { readonly force?: boolean | undefined; readonly version?: number | undefined } = {},
): Promise<void> {
  try {
    await writeOnce<unknown>(manager, {
      what: `the removal of ${name} ${id}`,
      send: (call) => remove(id, call, force),
      recall: async () => undefined,
      unchanged: version === undefined ? undefined : { table, id, version: BigInt(version) },
    });
  } catch (error) {
    if (!isErrorOfKind(error, 'stale-version')) throw error;
    throw new ClientError('conflict', `${name} ${id} was not removed: it no longer has the version ${version}`);
  }
}

/** The object as a write has left it. What the managers add to a spec, such as addresses, may be newer. */
async function recalled<M extends Stored, Spec extends object>(
  manager: Manager,
  kind: WithSpec<M, Spec>,
  { objectId: id, meta }: Receipt,
  spec: Spec | undefined,
): Promise<M> {
  const present = await manager.ask((call) => kind.get(id, call)).catch(ignoreMissing);
  if (present !== undefined && present.meta?.version?.index === meta?.version?.index) return present;
  const object = { ...kind.withSpec(present, spec), id, meta };
  return kind.asWatched?.(object) ?? object;
}

export function isSameSpec(
  { specSchema }: Pick<WithSpec<Stored, object>, 'specSchema'>,
  one?: object,
  other?: object,
): boolean {
  return isDeepStrictEqual(toPlain(specSchema, one), toPlain(specSchema, other));
}

export function isNameTaken(error: unknown): boolean {
  return isSwarmError(error, Code.ALREADY_EXISTS) || isErrorOfKind(error, 'name-taken');
}

export function answered<T>(value: T | undefined): T {
  if (value === undefined) throw new SwarmError(Code.INTERNAL, 'the manager has answered without the object');
  return value;
}
