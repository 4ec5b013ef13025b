import { LinkedController, refusal, WakeUp, type SwarmError } from '../../../base/index.js';

/**
 * Locks volumes on the leader, so that only one command at a time works on a volume. While a
 * volume is locked, the leader's background work on it is aborted.
 */
export class VolumeLocks {
  /** Notified when a lock ends. */
  readonly released = new WakeUp();
  readonly #locked = new Set<string>();
  /** The background work that is in progress: the controller that aborts it, and its volumes. */
  readonly #working = new Map<LinkedController, readonly string[]>();

  has(volume: string): boolean {
    return this.#locked.has(volume);
  }

  /** Locks the volumes until the result is disposed. Throws if another command has locked one of them. */
  lock(volumes: readonly string[]): Disposable {
    const taken = volumes.find((volume) => this.has(volume));
    if (taken !== undefined) throw beingLocked(taken);
    using lock = new DisposableStack();
    lock.defer(() => {
      for (const volume of volumes) this.#locked.delete(volume);
      this.released.notify();
    });
    for (const volume of volumes) this.#locked.add(volume);
    for (const [work, own] of this.#working) this.#abortIfLocked(work, own);
    return lock.move();
  }

  /**
   * Runs background work on a volume, and aborts it if a command locks the volume. Otherwise a request that waits for
   * its node to connect could arrive after those of the command, and undo them.
   */
  async whileFree(volume: string, signal: AbortSignal, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    if (this.has(volume)) throw beingLocked(volume);
    using lifetime = new LinkedController(signal);
    using _ = this.yieldTo([volume], lifetime);
    await work(lifetime.signal);
  }

  /** Until the result is disposed, aborts `work` if one of the volumes is locked. */
  yieldTo(volumes: readonly string[], work: LinkedController): Disposable {
    this.#abortIfLocked(work, volumes);
    this.#working.set(work, volumes);
    return { [Symbol.dispose]: () => void this.#working.delete(work) };
  }

  #abortIfLocked(work: LinkedController, volumes: readonly string[]): void {
    const locked = volumes.find((volume) => this.has(volume));
    if (locked !== undefined) work.abort(beingLocked(locked));
  }
}

function beingLocked(volume: string): SwarmError {
  return refusal(`another command is moving or restoring volume ${volume}: wait until that has ended`);
}
