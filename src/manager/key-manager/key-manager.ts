import {
  msFromDuration,
  msFromTimestamp,
  NodeStatus_State,
  timestampFromMs,
  type Cluster,
  type LostNode,
  type Node,
} from '../../api/index.js';
import { errorText, orAborted, sleep, type Clock, type Component, type Logger, type Random } from '../../base/index.js';
import { by, runReconciler, type Reconciler, type Store } from '../../store/index.js';
import { removalRotationMs, ROTATION_GAP_MS, rotationsLeft } from './removal-schedule.js';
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
  /** These times are monotonic. The first is undefined until the keys are complete. */
  #periodicMs: number | undefined;
  #rotatedMs = 0;
  #readinessChangedMs = 0;
  #removedMs: ReadonlyMap<string, number> = new Map();

  constructor(deps: KeyManagerDependencies) {
    this.#deps = deps;
  }

  /**
   * Completes the keys as soon as the cluster exists, then rotates them at every interval, whoever led before, and after
   * the removal of a node.
   */
  run(signal: AbortSignal): Promise<void> {
    const noteReadiness = (): void => {
      this.#readinessChangedMs = this.#deps.clock.monotonicMs();
    };
    const begin = (): Reconciler => {
      noteReadiness();
      return {
        tables: ['cluster', 'node'],
        filter: (event) =>
          event.table !== 'node' || event.kind !== 'update' || isReady(event.object) !== isReady(event.oldObject),
        observe: ({ table }) => {
          if (table === 'node') noteReadiness();
        },
        act: () => this.#act(signal),
      };
    };
    this.#periodicMs = undefined;
    return runReconciler(begin, this.#deps, signal);
  }

  async #act(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock, random } = this.#deps;
    for (;;) {
      const [cluster] = store.view((tx) => tx.find('cluster', by.name(CLUSTER_NAME)));
      if (cluster === undefined) return undefined;
      if (this.#periodicMs === undefined) {
        await this.#renew((old) => completeKeys(old, random), signal);
        continue;
      }
      const rotationMs = Math.min(this.#periodicMs, this.#removalRotationMs(cluster));
      // The records stay a little longer than the keys, so that nodes without a session still get the last ones.
      const hasSpentRecords = withoutSpentRecords(cluster) !== cluster;
      const forgetMs = hasSpentRecords ? this.#rotatedMs + ROTATION_GAP_MS : Infinity;
      if (forgetMs <= clock.monotonicMs()) await this.#write(withoutSpentRecords, signal);
      else if (rotationMs > clock.monotonicMs()) return Math.min(rotationMs, forgetMs);
      else
        await this.#renew(
          (old) => ({ ...rotateKeys(old, random), keysRotatedAt: timestampFromMs(clock.nowMs()) }),
          signal,
        );
    }
  }

  #removalRotationMs(cluster: Cluster): number {
    const { store, clock } = this.#deps;
    const removed = cluster.lostNodes.filter(({ removedAt }) => removedAt !== undefined);
    // The wall clock is read once for each, because it may be set, or differ from that of the last leader.
    const timeOf = ({ nodeId, removedAt }: LostNode): number =>
      this.#removedMs.get(nodeId) ?? clock.monotonicMs() - Math.max(clock.nowMs() - msFromTimestamp(removedAt), 0);
    this.#removedMs = new Map(removed.map((lost) => [lost.nodeId, timeOf(lost)]));
    if (removed.length === 0) return Infinity;
    const areAllReady = store.view((tx) => tx.find('node', by.all())).every(isReady);
    return removalRotationMs({
      removals: removed.map((lost) => ({ removedMs: timeOf(lost), rotationsLeft: rotationsLeft(cluster, lost) })),
      rotatedMs: this.#rotatedMs,
      readySinceMs: areAllReady ? this.#readinessChangedMs : Infinity,
      heartbeatPeriodMs: msFromDuration(cluster.spec?.dispatcher?.heartbeatPeriod) ?? 0,
    });
  }

  /** Stores new keys, and starts the waits that follow them. */
  async #renew(change: (cluster: Cluster) => Partial<Cluster>, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    await this.#write(change, signal);
    const [cluster] = store.view((tx) => tx.find('cluster', by.name(CLUSTER_NAME)));
    this.#rotatedMs = clock.monotonicMs();
    this.#periodicMs = this.#rotatedMs + untilRotationMs(cluster, clock.nowMs());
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

/** Drops the records of lost nodes whose keys are all gone. Returns the same cluster if it has none. */
function withoutSpentRecords(cluster: Cluster): Cluster {
  const lostNodes = cluster.lostNodes.filter((lost) => rotationsLeft(cluster, lost) > 0);
  return lostNodes.length === cluster.lostNodes.length ? cluster : { ...cluster, lostNodes };
}

function isReady({ status }: Node): boolean {
  return status?.state === NodeStatus_State.READY;
}
