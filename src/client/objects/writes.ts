// Writes that take effect at most once, although a request is sent again when its answer is lost with the leader.
import { isDeepStrictEqual } from 'node:util';

import { backOffMs, Code, ignoreMissing, isSwarmError, SwarmError } from '../../base/index.js';
import { isErrorOfKind, type CallOptions } from '../../rpc/index.js';
import { ClientError } from '../types.js';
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

export async function createObject<M extends Stored, Spec extends object>(
  manager: Manager,
  kind: Creatable<M, Spec>,
  spec: Spec,
): Promise<M> {
  return manager.ask(async (call, isRepeated) => {
    try {
      return answered(await kind.create(spec, call));
    } catch (error) {
      if (!isRepeated || !isNameTaken(error)) throw error;
      const found = await findObject(manager, kind, String(toPlain(kind.specSchema, spec)['name']));
      if (isSameSpec(kind, kind.specOf(found), spec)) return found;
      const doubt = 'this call may have created it, in an attempt whose answer was lost';
      throw new SwarmError(Code.ALREADY_EXISTS, `${kind.name} ${kind.nameOf(found)} already exists: ${doubt}`);
    }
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
    let mayHaveArrived = false;
    try {
      return await manager.ask(async (call, isRepeated) => {
        mayHaveArrived = isRepeated;
        return answered(await update.send(call));
      });
    } catch (error) {
      if (!isErrorOfKind(error, 'stale-version')) throw error;
    }
    await manager.pause(backOffMs(conflicts, CONFLICT_BACK_OFF));
    const before = kind.specOf(object);
    object = await findObject(manager, kind, object.id);
    if (!mayHaveArrived || isSameSpec(kind, kind.specOf(object), before)) continue;
    // The conflict may be with this update itself, which must not be applied a second time.
    if (isSameSpec(kind, kind.specOf(object), update.spec)) return object;
    const doubt =
      'the answer to the update was lost, and it has changed since: read it to see whether the update is in it';
    throw new ClientError('conflict', `${kind.name} ${idOrName}: ${doubt}`);
  }
  const text = `${kind.name} ${idOrName} was not updated: others changed it ${CONFLICTS_MAX} times meanwhile`;
  throw new ClientError('conflict', text);
}

export async function removeObject<M extends Stored>(
  manager: Manager,
  kind: Pick<Removable<M>, 'remove'>,
  id: string,
  force = false,
): Promise<void> {
  await manager.ask((call, isRepeated) => {
    const removal = kind.remove(id, call, force);
    return isRepeated ? removal.catch(ignoreMissing) : removal;
  });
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
