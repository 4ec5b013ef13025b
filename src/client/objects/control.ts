import { isDeepStrictEqual } from 'node:util';

import type * as api from '../../api/index.js';
import { errorText, ignoreMissing, LinkedController, RetryByKey, runTogether } from '../../base/index.js';
import { ClientError } from '../types.js';
import type { Filter, Leader } from './calls.js';
import { serviceKind, type Stored, type WithSpec } from './kinds.js';
import { leaderOf } from './lead.js';
import type { Manager } from './manager.js';
import { idInOwner, listOwners, ownerOf, removeOwned } from './owned.js';
import { selectionOf, type Selection } from './reads.js';
import { resourceKind, statusOf, storeResource, withStatus } from './resources.js';
import type { Resource, ResourceStatus, Service } from './types.js';
import { ObjectWatch } from './watch.js';
import { isSameSpec, updateObject } from './writes.js';

const PERIOD_MS = 30_000;

/** There is no limit on calls at a time but one for each object: with one, objects that hang would hold up the others. */
const RETRIES = { firstDelayMs: 500, maxDelayMs: 60_000, perLaneMax: Infinity };

const ERROR_LENGTH_MAX = 1_000;

/** The key of the search for what removed objects have left behind. */
const SWEEP = '';

type Outcome = { readonly value: unknown } | { readonly error: string };

/** What a controller works on. */
interface Subject<M extends Stored> {
  readonly kind: WithSpec<M, object>;
  readonly report?: (manager: Manager, seen: M, outcome: Outcome) => Promise<void>;
}

export interface Controlling {
  readonly reconcile: (object: never, leader: Leader) => unknown;
  readonly filter?: Filter | undefined;
  readonly periodMs?: number | undefined;
}

/** Checks the kind, and returns what runs under the lease. */
export function controller(client: Manager, name: string, controlling: Controlling) {
  const loop =
    <M extends Stored>(subject: Subject<M>) =>
    (holder: Manager, token: number): Promise<void> =>
      new ControlLoop(holder, token, subject, controlling).run();
  if (name === 'service') return loop({ kind: serviceKind(client.control) });
  const kind = resourceKind(client.control, name);
  return loop({ kind, report: (manager, seen, outcome) => reportStatus(manager, kind, seen, outcome) });
}

/** Calls the user's function for each object. An object's key is the value of the owner's label on what it creates. */
class ControlLoop<M extends Stored> {
  readonly #holder: Manager;
  readonly #token: number;
  readonly #subject: Subject<M>;
  readonly #controlling: Controlling;
  readonly #selection: Selection<M>;
  readonly #work: RetryByKey;
  /** The keys of the watched objects, by their names. */
  readonly #keys = new Map<string, string>();
  /** The keys whose work waits, runs or has failed. */
  readonly #unfinished = new Set<string>();
  /** By key, while the object is watched. A call that waits for a removed object would keep what that owns for ever. */
  readonly #lives = new Map<string, LinkedController>();

  constructor(holder: Manager, token: number, subject: Subject<M>, controlling: Controlling) {
    this.#holder = holder;
    this.#token = token;
    this.#subject = subject;
    this.#controlling = controlling;
    this.#selection = selectionOf(subject.kind, controlling.filter ?? {});
    this.#work = new RetryByKey(RETRIES, {
      clock: holder.clock,
      log: undefined,
      laneOf: () => '',
      work: async (key, signal) => {
        this.#unfinished.add(key);
        const manager = holder.with({ signal: this.#lives.get(key)?.signal ?? signal });
        await (key === SWEEP ? this.#sweep(manager) : this.#examine(manager, key));
        this.#unfinished.delete(key);
      },
      onFailure: (key, _attempts, error) =>
        holder.link.note(`${subject.kind.name} ${idInOwner(key).name}: will be tried again: ${errorText(error)}`),
    });
  }

  run(): Promise<void> {
    return runTogether(this.#holder.signal, [
      (signal) => this.#work.run(signal),
      (signal) => this.#follow(this.#holder.with({ signal })),
      (signal) => this.#repeat(this.#holder.with({ signal })),
    ]);
  }

  async #follow(manager: Manager): Promise<void> {
    const { kind } = this.#subject;
    let isFirst = true;
    for await (const { changes } of new ObjectWatch<M, Resource | Service>(manager, kind, this.#selection).events()) {
      for (const { action, object, previous } of changes) {
        if (previous !== undefined && isDeepStrictEqual(declared(object), declared(previous))) continue;
        const { name } = declared(object);
        const key = ownerOf(kind.name, object.id, name);
        if (action !== 'remove') this.#keys.set(name, key);
        else if (this.#keys.get(name) === key) this.#keys.delete(name);
        if (action === 'create') this.#lives.set(key, new LinkedController(manager.signal));
        if (action === 'remove') this.#endLife(key);
        this.#work.push(key);
      }
      if (isFirst) this.#work.push(SWEEP);
      isFirst = false;
    }
  }

  #endLife(key: string): void {
    using life = this.#lives.get(key);
    life?.abort(
      new ClientError('not-found', `${this.#subject.kind.name} ${idInOwner(key).name} is no longer controlled`),
    );
    this.#lives.delete(key);
  }

  async #repeat(manager: Manager): Promise<never> {
    for (;;) {
      await manager.pause(this.#controlling.periodMs ?? PERIOD_MS);
      for (const key of [...this.#keys.values(), SWEEP]) this.#pushUnlessUnfinished(key);
    }
  }

  /** A key that has failed keeps its back-off. */
  #pushUnlessUnfinished(key: string): void {
    if (!this.#unfinished.has(key)) this.#work.push(key);
  }

  async #sweep(manager: Manager): Promise<void> {
    for (const key of await listOwners(manager, this.#subject.kind.name)) {
      if (this.#keys.get(idInOwner(key).name) !== key) this.#pushUnlessUnfinished(key);
    }
  }

  /** The watch only says where to look: its manager may lag behind the leader. */
  async #examine(manager: Manager, key: string): Promise<void> {
    const { kind, report } = this.#subject;
    const { id, name } = idInOwner(key);
    const object = await manager.ask((call) => kind.get(id, call)).catch(ignoreMissing);
    if (object === undefined) {
      await removeOwned(manager, key);
      // A new object of the same name may have found those things in its way, or taken them for its own.
      const successor = this.#keys.get(name);
      if (successor !== undefined && successor !== key) this.#work.push(successor);
      return;
    }
    if (!this.#selection.matches(object)) return;
    manager.throwIfEnded();
    try {
      const leader = leaderOf(manager.with({ owner: key }), this.#token);
      const value = await this.#controlling.reconcile(kind.plain(object) as never, leader);
      await report?.(manager, object, { value });
    } catch (error) {
      await report?.(manager, object, { error: errorText(error).slice(0, ERROR_LENGTH_MAX) });
      throw error;
    }
  }
}

/** The part of an object that its users write. */
function declared(object: Resource | Service): { readonly name: string } {
  if ('spec' in object) return object.spec;
  const { version: _version, updatedAt: _updatedAt, status: _status, ...rest } = object;
  return rest;
}

async function reportStatus(
  manager: Manager,
  kind: WithSpec<api.Resource, object>,
  seen: api.Resource,
  outcome: Outcome,
): Promise<void> {
  const changed = (resource: api.Resource): api.Resource | undefined => {
    const old = statusOf(resource);
    const spec = kind.specOf(resource);
    const isCurrent = resource === seen || isSameSpec(kind, spec, kind.specOf(seen));
    const status: ResourceStatus = { value: old?.value, ...outcome, isCurrent };
    const next = withStatus(resource, status);
    return isDeepStrictEqual(statusOf(next), old) ? undefined : next;
  };
  if (changed(seen) === undefined) return;
  await updateObject(manager, kind, seen.id, async (resource) => {
    const next = changed(resource);
    return next && { spec: kind.specOf(next), send: (call) => storeResource(manager.control, next, call) };
  }).catch(ignoreMissing);
}
