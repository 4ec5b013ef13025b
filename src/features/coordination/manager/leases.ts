import { LeaseSchema, withCaseKept, type Lease, type Resource } from '../../../api/index.js';
import { Code, invalid, isSwarmError, refusal, within, type Component } from '../../../base/index.js';
import { by, resourceKind, runReconciler, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { LEASE_TTL_MS } from '../model/write-terms.js';
import { checkManagers } from './check-managers.js';
import type { CoordinationDeps } from './deps.js';

const LEASE_KIND = { name: 'com.swarmkit.lease', description: 'which program leads' };

/** Each is renewed twice a second by default. */
const LEASES_MAX = 1_000;
const TEXT_LENGTH_MAX = 256;

/** How long a call waits for a lease to become free. The leader may have been deposed meanwhile. */
const WATCH_MS = 2_000;

const leases = resourceKind(LEASE_KIND, LeaseSchema, ({ name }) => withCaseKept(name));

/** Grants leases on the leader, and removes those that are not renewed. */
export class Leases implements Component {
  readonly #deps: CoordinationDeps;
  /** When this leader has first seen or last renewed each lease, by its id. */
  readonly #renewedMs = new Map<string, number>();

  constructor(deps: CoordinationDeps) {
    this.#deps = deps;
  }

  /** The resource of the lease; undefined if another holder has it. */
  take(tx: WriteTransaction, lease: Lease): Resource | undefined {
    validate(lease);
    const old = leases.get(tx, withCaseKept(lease.name));
    if (old === undefined) {
      checkManagers(tx, 'a lease');
      if (allLeases(tx).length >= LEASES_MAX) throw refusal(`${LEASES_MAX} leases are held: let fewer do the work`);
      leases.put(tx, this.#deps.random, lease);
    } else if (old.holder !== lease.holder) return undefined;
    const resource = resourceOf(tx, lease.name);
    if (resource !== undefined) this.renew(tx, resource.id);
    return resource;
  }

  /** It takes a write transaction, which sees a removal that is not committed yet. */
  renew(tx: WriteTransaction, id: string): boolean {
    if (tx.get('resource', id)?.kind !== LEASE_KIND.name) return false;
    this.#renewedMs.set(id, this.#deps.clock.monotonicMs());
    return true;
  }

  release(tx: WriteTransaction, { name, holder }: Lease): void {
    if (leases.get(tx, withCaseKept(name))?.holder === holder) leases.remove(tx, withCaseKept(name));
  }

  /** Whether the lease is free, now or within a short time. */
  async becomesFree(name: string, signal: AbortSignal): Promise<boolean> {
    const { store, clock } = this.#deps;
    const held = store.view((tx) => resourceOf(tx, name));
    if (held === undefined) return true;
    using changes = store.watch({
      tables: ['resource'],
      commits: false,
      filter: ({ object }) => object.id === held.id,
    });
    try {
      await within(clock, WATCH_MS, signal, (limited) => changes.next(limited));
      return true;
    } catch (error) {
      if (signal.aborted || !isSwarmError(error, Code.DEADLINE_EXCEEDED)) throw error;
      return false;
    }
  }

  run(signal: AbortSignal): Promise<void> {
    // Another leader may have renewed them since this manager last led.
    this.#renewedMs.clear();
    return runReconciler(
      () => ({
        tables: ['resource'],
        filter: ({ table, object }) => table === 'resource' && object.kind === LEASE_KIND.name,
        observe: () => undefined,
        act: () => this.#expire(),
      }),
      this.#deps,
      signal,
    );
  }

  /** Removes the leases whose time is up, and returns when the next one may be. */
  async #expire(): Promise<number | undefined> {
    const { store, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const ends: number[] = [];
    await store.batch((batch) => {
      const all = batch.update(allLeases);
      const ids = new Set(all.map(({ id }) => id));
      for (const id of this.#renewedMs.keys()) if (!ids.has(id)) this.#renewedMs.delete(id);
      for (const resource of all) {
        const renewedMs = this.#renewedMs.get(resource.id) ?? nowMs;
        this.#renewedMs.set(resource.id, renewedMs);
        const endMs = renewedMs + (leases.recordIn(resource)?.ttlMs ?? 0);
        if (endMs > nowMs) ends.push(endMs);
        else batch.update((tx) => tx.remove('resource', resource.id));
      }
    });
    return ends.length === 0 ? undefined : Math.min(...ends);
  }
}

function allLeases(tx: ReadTransaction): readonly Resource[] {
  return tx.find('resource', by.resourceKind(LEASE_KIND.name));
}

function resourceOf(tx: ReadTransaction, name: string): Resource | undefined {
  return tx.find('resource', by.name(leases.nameFor(withCaseKept(name))))[0];
}

function validate({ name, holder, ttlMs }: Lease): void {
  for (const [field, text] of Object.entries({ name, holder })) {
    if (text === '' || text.length > TEXT_LENGTH_MAX) {
      throw invalid(`the ${field} of a lease must have 1 to ${TEXT_LENGTH_MAX} characters`);
    }
  }
  const { min, max } = LEASE_TTL_MS;
  if (ttlMs < min || ttlMs > max) throw invalid(`ttlMs must be from ${min} to ${max}`);
}
