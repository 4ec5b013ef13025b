import type { Network, Service } from '../../api/index.js';
import type { Pace } from '../../base/index.js';
import { by, type ObjectEvent, type ReadTransaction, type Reconciler, type TableName } from '../../store/index.js';
import { reconciling, type OrchestratorDeps } from './deps.js';

/**
 * Deletes services and networks that are marked for deletion once they are unused. A service stays until its last task
 * is gone, so that its resources are not given to others while tasks are still stopping. A network stays until no
 * service and no task refers to it.
 */
export const deallocator = reconciling((deps, tx) => new DeallocatorWork(deps, tx));

class DeallocatorWork implements Reconciler {
  readonly tables: readonly TableName[] = ['service', 'network', 'task'];
  /** Ids of existing objects that are marked for deletion. Nearly always empty. */
  readonly #services = new Set<string>();
  readonly #networks = new Set<string>();
  /** Whether a marked object may have become unused. */
  #look = true;

  constructor(
    private readonly deps: OrchestratorDeps,
    tx: ReadTransaction,
  ) {
    for (const service of tx.find('service', by.all())) this.#note(this.#services, service);
    for (const network of tx.find('network', by.all())) this.#note(this.#networks, network);
  }

  /**
   * Other objects matter only while a marked one waits for them, and tasks only when they are removed. Objects that are
   * marked later are checked anyway.
   */
  readonly filter = (event: ObjectEvent): boolean => {
    const isWaiting = this.#services.size + this.#networks.size > 0;
    if (event.table !== 'service' && event.table !== 'network') return isWaiting && event.kind === 'remove';
    return isWaiting || event.object.pendingDelete || (event.kind === 'update' && event.oldObject.pendingDelete);
  };

  observe(event: ObjectEvent): void {
    if (event.table === 'task') this.#look = true;
    else if (event.table === 'service' || event.table === 'network') {
      const marked = event.table === 'service' ? this.#services : this.#networks;
      if (event.kind === 'remove') marked.delete(event.object.id);
      else this.#note(marked, event.object);
      this.#look = true;
    }
  }

  #note(marked: Set<string>, object: Service | Network): void {
    if (object.pendingDelete) marked.add(object.id);
    else marked.delete(object.id);
  }

  async act(pace: Pace): Promise<undefined> {
    if (!this.#look || this.#services.size + this.#networks.size === 0) return undefined;
    this.#look = false;
    await this.deps.store.batch(async (batch) => {
      for (const id of this.#services) {
        batch.update((tx) => {
          const isUnused = tx.find('task', by.service(id)).length === 0;
          if (tx.get('service', id)?.pendingDelete === true && isUnused) tx.remove('service', id);
        });
        if (pace.isDue()) await pace.rest();
      }
      for (const id of this.#networks) {
        batch.update((tx) => {
          if (tx.get('network', id)?.pendingDelete === true && !isReferenced(tx, id)) tx.remove('network', id);
        });
        if (pace.isDue()) await pace.rest();
      }
    });
    return undefined;
  }
}

function isReferenced(tx: ReadTransaction, networkId: string): boolean {
  const reference = by.referencedNetwork(networkId);
  return tx.find('service', reference).length > 0 || tx.find('task', reference).length > 0;
}
