import { errorText } from '../../base/index.js';
import { type SegmentLog, listSnapshots, snapshotBytes, writeSnapshot, type SnapshotContents } from '../log/index.js';
import type { LogDeps } from './load-state.js';
import type { SnapshotPolicy } from './options.js';
import { contentsOf } from './snapshot-message.js';
import type { AppliedState } from './state-machine.js';

/** A large state is written again once the log has grown by this multiple of its size, so the cost stays in proportion. */
const LOG_PER_STATE = 2;

/** The share of the interval in bytes that stays on disk after a snapshot, for followers and watches that lag behind. */
const KEPT_SHARE = 1 / 4;

export interface SnapshotterOptions {
  readonly directory: string;
  /** Index of the newest snapshot; 0 if there is none. */
  readonly index: bigint;
  /** Size of that snapshot. */
  readonly bytes: number;
  /** Size of the entries between snapshots of a small state. */
  readonly intervalBytes: number;
}

/** Writes one snapshot at a time, beside the work of the log, then removes what it makes unnecessary. */
export class Snapshotter {
  #index: bigint;
  #bytes: number;
  #attemptedIndex: bigint;
  #running: Promise<void> | undefined;

  constructor(
    readonly options: SnapshotterOptions,
    readonly deps: LogDeps & {
      readonly segments: SegmentLog;
      /**
       * Removes entries from memory up to `index`, except those that followers need. Returns the last removed index.
       */
      readonly compact: (index: bigint) => bigint;
    },
  ) {
    this.#index = options.index;
    this.#bytes = options.bytes;
    this.#attemptedIndex = options.index;
  }

  /** Index of the newest snapshot. */
  get index(): bigint {
    return this.#index;
  }

  /** Size of the newest snapshot. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Whether the applied entries are many or large enough for the next snapshot. A failed one is repeated after another
   * interval.
   */
  isDue(appliedIndex: bigint, { intervalEntries }: SnapshotPolicy): boolean {
    if (this.#running !== undefined) return false;
    if (intervalEntries !== 0n && appliedIndex - this.#attemptedIndex >= intervalEntries) return true;
    const intervalBytes = Math.max(this.options.intervalBytes, LOG_PER_STATE * this.#bytes);
    return this.deps.segments.bytesBetween(this.#attemptedIndex, appliedIndex) > intervalBytes;
  }

  /** Starts writing. Call only when {@link isDue}. A failure is logged: the log is complete without the snapshot. */
  start(state: AppliedState, policy: SnapshotPolicy, signal: AbortSignal): void {
    this.#attemptedIndex = state.index;
    this.#running = this.#save(state, policy, signal)
      .catch((error: unknown) => {
        if (signal.aborted) return;
        this.deps.log.error(
          { 'raft.index': state.index.toString(), error: errorText(error) },
          'cannot write a snapshot',
        );
      })
      .finally(() => {
        this.#running = undefined;
      });
  }

  /** Resolves when no snapshot is being written. Never rejects: failures go to the code that started the snapshot. */
  async idle(): Promise<void> {
    await this.#running?.catch(() => undefined);
  }

  /**
   * Writes a snapshot now, and removes everything on disk that it makes unnecessary. This includes entries that
   * followers still need: they get them from memory.
   */
  async saveNow(state: AppliedState, signal: AbortSignal): Promise<void> {
    while (this.#running !== undefined) await this.#running;
    this.#attemptedIndex = state.index;
    const policy = { intervalEntries: 0n, keptEntries: 0n, keptSnapshots: 0n };
    this.#running = this.#save(state, policy, signal).then(() => this.deps.segments.compact(state.index));
    try {
      await this.#running;
    } finally {
      this.#running = undefined;
    }
  }

  /** Saves a snapshot from another member. The log must then restart after it. */
  async adopt(contents: SnapshotContents, signal: AbortSignal): Promise<void> {
    await this.idle();
    await this.#write(contents, signal);
    this.#index = contents.metadata.index;
    this.#attemptedIndex = this.#index;
  }

  /** Removes all snapshots before the newest, except the latest `kept` of them. */
  async removeOlder(kept: number): Promise<void> {
    const { disk } = this.deps;
    const older = (await listSnapshots(disk, this.options.directory)).filter((name) => name.index < this.#index);
    for (const { path } of older.slice(kept)) await disk.remove(path);
    await disk.syncDirectory(this.options.directory);
  }

  async #save(state: AppliedState, policy: SnapshotPolicy, signal: AbortSignal): Promise<void> {
    const { clock, log, segments } = this.deps;
    const startedMs = clock.monotonicMs();
    await this.#write(contentsOf(state), signal);
    if (state.index > this.#index) this.#index = state.index;
    const durationMs = clock.monotonicMs() - startedMs;
    this.deps.snapshotMade?.(durationMs);
    log.info({ 'raft.index': state.index.toString(), duration_ms: durationMs }, 'wrote a snapshot');
    const unneeded = state.index > policy.keptEntries ? this.deps.compact(state.index - policy.keptEntries) : 0n;
    await segments.compact(this.#lastRemoved(unneeded, state.index));
    await this.removeOlder(Number(policy.keptSnapshots));
  }

  async #write(contents: SnapshotContents, signal: AbortSignal): Promise<void> {
    const written = await writeSnapshot(this.options.directory, contents, this.deps, signal);
    this.#bytes = await snapshotBytes(this.deps.disk, written);
  }

  /** Entries after `unneeded` leave the disk too if they are too large. Followers then get them from memory. */
  #lastRemoved(unneeded: bigint, snapshotIndex: bigint): bigint {
    const keptBytes = KEPT_SHARE * this.options.intervalBytes;
    const { segments } = this.deps;
    let last = unneeded < segments.firstIndex ? segments.firstIndex - 1n : unneeded;
    while (segments.bytesBetween(last, snapshotIndex) > keptBytes) last++;
    return last;
  }
}
