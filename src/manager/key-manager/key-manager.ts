import { msFromTimestamp, timestampFromMs, type Cluster } from '../../api/index.js';
import { errorText, orAborted, sleep, type Clock, type Component, type Logger, type Random } from '../../base/index.js';
import { by, type Store } from '../../store/index.js';
import { completeKeys, rotateKeys } from './rotate-keys.js';

/** Time between two rotations, in ms. Source: SwarmKit. */
const ROTATION_INTERVAL_MS = 12 * 60 * 60 * 1000;

/**
 * A new leader rotates no earlier than this. Its predecessor may just have done so without noting it, and a node that
 * misses two rotations shares no sending key with the others.
 */
const FIRST_ROTATION_MS_MIN = 10 * 60 * 1000;

/** Wait before a failed write is retried, in ms. */
const RETRY_MS = 10_000;

/** Name of the only cluster object. Source: SwarmKit. */
const CLUSTER_NAME = 'default';

export interface KeyManagerDependencies {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/**
 * Creates and rotates the keys with which the cluster's engines encrypt their network traffic. Nodes get them in
 * session messages.
 */
export class KeyManager implements Component {
  readonly #deps: KeyManagerDependencies;

  constructor(deps: KeyManagerDependencies) {
    this.#deps = deps;
  }

  /** Completes the keys as soon as the cluster exists, then rotates them at every interval, whoever led before. */
  async run(signal: AbortSignal): Promise<void> {
    const { store, clock, random } = this.#deps;
    try {
      await this.#untilClusterExists(signal);
      await this.#write((cluster) => completeKeys(cluster, random), signal);
      while (true) {
        const [cluster] = store.view((tx) => tx.find('cluster', by.name(CLUSTER_NAME)));
        await sleep(clock, untilRotationMs(cluster, clock.nowMs()), signal);
        await this.#write(
          (old) => ({ ...rotateKeys(old, random), keysRotatedAt: timestampFromMs(clock.nowMs()) }),
          signal,
        );
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async #untilClusterExists(signal: AbortSignal): Promise<void> {
    const [clusters, subscription] = this.#deps.store.viewAndWatch((tx) => tx.find('cluster', by.name(CLUSTER_NAME)), {
      tables: ['cluster'],
      commits: false,
      filter: (event) => event.kind === 'create',
    });
    using _ = subscription;
    if (clusters.length === 0) await subscription.next(signal);
  }

  /** Repeats until the change is stored. */
  async #write(change: (cluster: Cluster) => Partial<Cluster>, signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.#deps;
    while (true) {
      try {
        const update = store.update((tx) => {
          const [cluster] = tx.find('cluster', by.name(CLUSTER_NAME));
          if (cluster === undefined) return;
          const changed = change(cluster);
          if (changed !== cluster) tx.update('cluster', { ...cluster, ...changed });
        });
        return await orAborted(update, signal);
      } catch (error) {
        signal.throwIfAborted();
        log.warn({ error: errorText(error) }, 'cannot store new network keys, will retry');
      }
      await sleep(clock, RETRY_MS, signal);
    }
  }
}

/** Never more than one interval, even if the last rotation was noted by a clock that ran ahead. */
function untilRotationMs(cluster: Cluster | undefined, nowMs: number): number {
  const dueMs = msFromTimestamp(cluster?.keysRotatedAt ?? cluster?.meta?.createdAt) + ROTATION_INTERVAL_MS;
  return Math.min(Math.max(dueMs - nowMs, FIRST_ROTATION_MS_MIN), ROTATION_INTERVAL_MS);
}
