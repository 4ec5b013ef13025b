import { errorText, reportBug, within } from '../../../base/index.js';
import { isSetAside, type CopyDetails, type VolumeInstance } from '../model/index.js';
import type { DataDeps } from './deps.js';
import { askForOtherWrites } from './other-writes.js';
import { RemoteVolume } from './remote-volume.js';
import { MEASURE_TIMEOUT_MS, MEASUREMENT_PAUSE_FACTOR, SurveyQueues, waitForAnswers } from './survey-queues.js';

interface Entry {
  details?: CopyDetails | undefined;
  /** The time on the monotonic clock until which the answer is reused, and the node is not asked again. */
  restsUntilMs: number;
  asking?: Promise<void> | undefined;
}

/**
 * Asks nodes for the details of their old copies, such as the size, and caches the answers. A node is asked about one
 * copy at a time.
 */
export class OldCopySurvey {
  readonly #entries = new Map<string, Entry>();
  /** Each node has one queue, so it looks at one copy at a time. */
  readonly #queues = new SurveyQueues();

  constructor(private readonly deps: DataDeps) {}

  async run(signal: AbortSignal): Promise<void> {
    await this.#queues.run(signal);
    this.#entries.clear();
  }

  detailsOf(copy: VolumeInstance): CopyDetails | undefined {
    return this.#entries.get(keyOf(copy))?.details;
  }

  /** Drops the cached answers about all copies other than these. */
  keepOnly(copies: readonly VolumeInstance[]): void {
    const keys = new Set(copies.map(keyOf));
    for (const key of this.#entries.keys()) if (!keys.has(key)) this.#entries.delete(key);
  }

  /** Drops the answers about these copies, so that the next `refresh` asks again. */
  expire(copies: readonly VolumeInstance[]): void {
    for (const entry of copies.flatMap((copy) => this.#entries.get(keyOf(copy)) ?? [])) {
      entry.restsUntilMs = -Infinity;
      entry.details = undefined;
    }
  }

  /** Asks again about the copies whose answers are due, and waits at most `waitMs` for them. */
  async refresh(copies: readonly VolumeInstance[], waitMs: number, signal: AbortSignal): Promise<void> {
    const answers = Promise.all(copies.map((copy) => this.#renew(copy)));
    await waitForAnswers(answers, this.deps.clock, waitMs, signal);
  }

  async #renew(copy: VolumeInstance): Promise<void> {
    const entry = this.#entries.get(keyOf(copy)) ?? { restsUntilMs: -Infinity };
    this.#entries.set(keyOf(copy), entry);
    const isDue = entry.asking === undefined && this.deps.clock.monotonicMs() >= entry.restsUntilMs;
    if (isDue) entry.asking = this.#queues.add(copy.nodeId, (lifetime) => this.#ask(copy, entry, lifetime));
    await entry.asking;
  }

  async #ask(copy: VolumeInstance, entry: Entry, lifetime: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    const startMs = clock.monotonicMs();
    try {
      entry.details = await within(clock, MEASURE_TIMEOUT_MS, lifetime, (signal) =>
        askForDetails(copy, this.deps, signal),
      );
    } catch (error) {
      entry.details = undefined;
      if (!lifetime.aborted) reportBug(log, error);
      log.debug({ volume: copy.name, 'node.id': copy.nodeId, error: errorText(error) }, 'cannot measure an old copy');
    }
    const endMs = clock.monotonicMs();
    entry.restsUntilMs = endMs + MEASUREMENT_PAUSE_FACTOR * (endMs - startMs);
    entry.asking = undefined;
  }
}

/**
 * Has the copy's node look at all its files: their size, the containers that mount them, and whether they have changed.
 */
export async function askForDetails(
  copy: VolumeInstance,
  deps: Pick<DataDeps, 'store' | 'tunnels'>,
  signal: AbortSignal,
): Promise<CopyDetails> {
  const remote = new RemoteVolume(copy.name, copy.nodeId, deps, signal);
  const { sizeBytes, inodes = 0n, users } = await remote.ask({ case: 'measure', value: true });
  // The one inode of an empty volume is its root.
  const isEmpty = sizeBytes === 0n && inodes <= 1n;
  return { sizeBytes, isEmpty, users, otherWrites: isSetAside(copy) ? 'unknown' : await askForOtherWrites(remote) };
}

/** The key changes when the copy becomes current or outdated, so that answers from before that are dropped. */
function keyOf({ name, nodeId, stampId, outdatedAt }: VolumeInstance): string {
  return [name, nodeId, stampId, outdatedAt?.seconds, outdatedAt?.nanos].join(' ');
}
