import type { Cluster } from '../api/index.js';
import { Code, errorText, isSwarmError, sleep, type Clock, type Component, type Logger } from '../base/index.js';
import type { Kek, KeyFiles } from '../ca/index.js';
import type { Store } from '../store/index.js';
import { MANAGER_SUBSYSTEM } from './cluster-objects.js';

/** Wait before the key is written again while the disk is full. */
const FULL_DISK_PAUSE_MS = 10_000;

export interface KekWatcherDeps {
  readonly clock: Clock;
  readonly store: Store;
  readonly keyFiles: Pick<KeyFiles, 'rotateKek'>;
  readonly log: Logger;
  /** Called after the node key was re-encrypted. */
  readonly rekeyed?: () => void;
}

/** Keeps this manager's key files encrypted with the cluster's unlock key, or unencrypted if it has none. */
export class KekWatcher implements Component {
  readonly #clusterId: string;
  readonly #deps: KekWatcherDeps;

  constructor(options: { readonly clusterId: string }, deps: KekWatcherDeps) {
    this.#clusterId = options.clusterId;
    this.#deps = deps;
  }

  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#follow(signal);
      } catch (error) {
        if (signal.aborted) return;
        // The subscription fell too far behind: read the cluster again.
        if (!isSwarmError(error, Code.RESOURCE_EXHAUSTED)) throw error;
      }
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const [first, subscription] = this.#deps.store.viewAndWatch((tx) => tx.get('cluster', this.#clusterId), {
      tables: ['cluster'],
      commits: false,
    });
    using events = subscription;
    let cluster = first;
    for (;;) {
      if (cluster !== undefined) await this.#rotate(cluster, signal);
      for (const event of await events.next(signal)) {
        if (event.kind !== 'commit' && event.table === 'cluster') cluster = event.object;
      }
    }
  }

  /** A manager can continue without space on its disk, until it has to write to its log. */
  async #rotate(cluster: Cluster, signal: AbortSignal): Promise<void> {
    const { keyFiles, clock, log, rekeyed } = this.#deps;
    for (;;) {
      try {
        if (!(await keyFiles.rotateKek(kekOf(cluster)))) return;
        log.info({ 'cluster.id': cluster.id }, 'the node key is re-encrypted');
        rekeyed?.();
        return;
      } catch (error) {
        if (!isSwarmError(error, Code.RESOURCE_EXHAUSTED)) throw error;
        log.error({ error: errorText(error) }, 'cannot encrypt the node key with the current unlock key, will retry');
        await sleep(clock, FULL_DISK_PAUSE_MS, signal);
      }
    }
  }
}

/** The unlock key that the cluster object sets for managers, with the version of that object. */
export function kekOf(cluster: Cluster): Kek {
  const key = cluster.unlockKeys.find(({ subsystem }) => subsystem === MANAGER_SUBSYSTEM)?.key;
  return {
    key: key === undefined || key.length === 0 ? undefined : key,
    version: cluster.meta?.version?.index ?? 0n,
  };
}
