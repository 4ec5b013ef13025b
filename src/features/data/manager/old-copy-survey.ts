import { aborted, Code, errorText, isSwarmError, reportBug, within } from '../../../base/index.js';
import type { DataDeps } from './deps.js';
import { isSetAside, type CopyDetails } from './old-copy-rules.js';
import { askForOtherWrites } from './other-writes.js';
import { RemoteVolume } from './remote-volume.js';
import type { VolumeInstance } from './stack-volume-rules.js';

/** Time for a node to look at all files of a copy. */
const ANSWER_MS = 15 * 60_000;

/** An answer holds this many times as long as it took, so that listings keep no disk busy. */
const REST_FACTOR = 20;

interface Entry {
  details?: CopyDetails | undefined;
  /** On the monotonic clock. */
  restsUntilMs: number;
  asking?: Promise<void> | undefined;
}

/** Has nodes look at the files of their old copies, one copy at a time, and remembers the answers. */
export class OldCopySurvey {
  readonly #entries = new Map<string, Entry>();
  /** By node id: its last question. */
  readonly #queues = new Map<string, Promise<void>>();
  /** Set while this manager leads. A question outlasts the call that has caused it. */
  #life: AbortSignal | undefined;

  constructor(private readonly deps: DataDeps) {}

  async run(signal: AbortSignal): Promise<void> {
    this.#life = signal;
    await aborted(signal);
    this.#life = undefined;
    await Promise.all(this.#queues.values());
    this.#queues.clear();
    this.#entries.clear();
  }

  detailsOf(copy: VolumeInstance): CopyDetails | undefined {
    return this.#entries.get(keyOf(copy))?.details;
  }

  keepOnly(copies: readonly VolumeInstance[]): void {
    const keys = new Set(copies.map(keyOf));
    for (const key of this.#entries.keys()) if (!keys.has(key)) this.#entries.delete(key);
  }

  expire(copies: readonly VolumeInstance[]): void {
    for (const entry of copies.flatMap((copy) => this.#entries.get(keyOf(copy)) ?? [])) entry.restsUntilMs = -Infinity;
  }

  /** Asks again about the copies that have rested, and waits at most `waitMs` for the answers. */
  async refresh(copies: readonly VolumeInstance[], waitMs: number, signal: AbortSignal): Promise<void> {
    const answers = Promise.all(copies.map((copy) => this.#renew(copy)));
    await within(this.deps.clock, waitMs, signal, () => answers).catch((error: unknown) => {
      if (!isSwarmError(error, Code.DEADLINE_EXCEEDED)) throw error;
    });
  }

  async #renew(copy: VolumeInstance): Promise<void> {
    const entry = this.#entries.get(keyOf(copy)) ?? { restsUntilMs: -Infinity };
    this.#entries.set(keyOf(copy), entry);
    const life = this.#life;
    const isDue = entry.asking === undefined && this.deps.clock.monotonicMs() >= entry.restsUntilMs;
    if (life !== undefined && isDue) {
      entry.asking = Promise.resolve(this.#queues.get(copy.nodeId)).then(() => this.#ask(copy, entry, life));
      this.#queues.set(copy.nodeId, entry.asking);
    }
    await entry.asking;
  }

  async #ask(copy: VolumeInstance, entry: Entry, life: AbortSignal): Promise<void> {
    const { clock, log } = this.deps;
    const startMs = clock.monotonicMs();
    try {
      entry.details = await within(clock, ANSWER_MS, life, (signal) => askForDetails(copy, this.deps, signal));
    } catch (error) {
      entry.details = undefined;
      if (!life.aborted) reportBug(log, error);
      log.debug({ volume: copy.name, 'node.id': copy.nodeId, error: errorText(error) }, 'cannot measure an old copy');
    }
    const endMs = clock.monotonicMs();
    entry.restsUntilMs = endMs + REST_FACTOR * (endMs - startMs);
    entry.asking = undefined;
  }
}

export async function askForDetails(copy: VolumeInstance, deps: DataDeps, signal: AbortSignal): Promise<CopyDetails> {
  const remote = new RemoteVolume(copy.name, copy.nodeId, deps, signal);
  const { sizeBytes, users } = await remote.ask({ case: 'measure', value: true });
  return { sizeBytes, users, otherWrites: isSetAside(copy) ? 'unknown' : await askForOtherWrites(remote) };
}

function keyOf({ name, nodeId, stampId }: VolumeInstance): string {
  return [name, nodeId, stampId].join(' ');
}
