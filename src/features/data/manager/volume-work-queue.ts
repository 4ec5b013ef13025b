import { errorText, RetryByKey, type RetryByKeyOptions } from '../../../base/index.js';
import type { VolumeLocks } from './volume-locks.js';
import type { DataDeps } from './deps.js';

export interface VolumeWorkDeps extends Pick<DataDeps, 'clock' | 'log'> {
  readonly locks: VolumeLocks;
  readonly reconcile: (nodeId: string, volume: string, signal: AbortSignal) => Promise<void>;
  /** The log's message after a failure. */
  readonly failureMessage: string;
}

/**
 * The queue for the leader's background work on the volumes of nodes. Work that fails is retried, and work on a volume
 * is aborted when a command locks that volume. A slow node does not delay the work for other nodes.
 */
export class VolumeWorkQueue {
  /** A key is a node's id and a volume. */
  readonly #queue: RetryByKey;

  constructor(retries: RetryByKeyOptions, { clock, log, locks, reconcile, failureMessage }: VolumeWorkDeps) {
    this.#queue = new RetryByKey(retries, {
      clock,
      log,
      laneOf: (key) => key.split(' ')[0] ?? '',
      work: (key, signal) => {
        const [nodeId = '', volume = ''] = key.split(' ');
        return locks.whileFree(volume, signal, (inner) => reconcile(nodeId, volume, inner));
      },
      onFailure: (key, _attempts, error) => log.debug({ key, error: errorText(error) }, failureMessage),
    });
  }

  /** Queues the work for this volume on this node. */
  plan(nodeId: string, volume: string): void {
    this.#queue.push(`${nodeId} ${volume}`);
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#queue.run(signal);
  }
}
