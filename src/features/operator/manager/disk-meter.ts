import type { Clock, Disk, DiskFile } from '../../../base/index.js';

/** Only this many of the newest measurements count. */
const SAMPLES_MAX = 512;

/** How long a slow sync counts as the worst. In an idle swarm, newer samples would take days to replace it. */
const WORST_MS = 5 * 60_000;

/** Durations of recent syncs. */
export interface SyncFigures {
  readonly count: number;
  readonly medianMs: number;
  readonly maxMs: number;
}

/** Measures how long a disk takes to make writes durable. */
export class DiskMeter {
  readonly #clock: Clock;
  readonly #synced: (durationMs: number) => void;
  readonly #samples: { readonly startMs: number; readonly durationMs: number }[] = [];
  #next = 0;

  /** @param deps `synced` receives the duration of each sync, in milliseconds. */
  constructor(deps: { readonly clock: Clock; readonly synced?: (durationMs: number) => void }) {
    this.#clock = deps.clock;
    this.#synced = deps.synced ?? (() => undefined);
  }

  /** Wraps the disk, and measures the syncs of files that are opened through it. */
  watch(disk: Disk): Disk {
    return {
      readFile: (path) => disk.readFile(path),
      writeFileAtomic: (path, data, mode) => disk.writeFileAtomic(path, data, mode),
      open: async (path, options) => this.#watchFile(await disk.open(path, options), options.writeThrough === true),
      exists: (path) => disk.exists(path),
      list: (path) => disk.list(path),
      makeDirectory: (path, mode) => disk.makeDirectory(path, mode),
      rename: (from, to) => disk.rename(from, to),
      remove: (path) => disk.remove(path),
      syncDirectory: (path) => disk.syncDirectory(path),
      lock: (path) => disk.lock(path),
      freeBytes: (path) => disk.freeBytes(path),
      punchHole: (path, position, length) => disk.punchHole(path, position, length),
    };
  }

  /** Median and maximum of the newest syncs; 0 before the first one. */
  figures(): SyncFigures {
    const sorted = this.#samples.toSorted((a, b) => a.durationMs - b.durationMs);
    const medianMs = sorted[sorted.length >> 1]?.durationMs ?? 0;
    const nowMs = this.#clock.monotonicMs();
    const worst = sorted.findLast(({ startMs, durationMs }) => nowMs - startMs - durationMs < WORST_MS);
    return { count: sorted.length, medianMs, maxMs: Math.max(medianMs, worst?.durationMs ?? 0) };
  }

  #watchFile(file: DiskFile, writeThrough: boolean): DiskFile {
    return {
      size: () => file.size(),
      read: (position, length) => file.read(position, length),
      write: (...given) => (writeThrough ? this.#measured(() => file.write(...given)) : file.write(...given)),
      truncate: (length) => file.truncate(length),
      sync: () => this.#measured(() => file.sync()),
      close: () => file.close(),
    };
  }

  async #measured(work: () => Promise<void>): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    await work();
    const durationMs = this.#clock.monotonicMs() - startMs;
    this.#synced(durationMs);
    this.#samples[this.#next] = { startMs, durationMs };
    this.#next = (this.#next + 1) % SAMPLES_MAX;
  }
}
