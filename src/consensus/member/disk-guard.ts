import { errorText } from '../../base/index.js';
import type { SegmentLog } from '../log/index.js';
import type { LogDeps } from './load-state.js';
import type { Snapshotter } from './snapshotter.js';

/** The free space is read whenever the log has grown by this share of the interval between snapshots: 1 MiB by default. */
const STEP_SHARE = 1 / 32;

/** Steps that the log may still grow while it is being shrunk. */
const MARGIN_STEPS = 4;

/** On a disk that stays short, a state is written again only once the log has grown by this share of it. */
const LOG_PER_STATE_MIN = 1 / 4;

interface DiskGuardDeps extends Pick<LogDeps, 'disk' | 'log'> {
  readonly segments: SegmentLog;
  readonly snapshotter: Snapshotter;
  /** Replaces the whole log by a snapshot. */
  readonly shrink: () => Promise<void>;
}

/** Shrinks the log early if the disk would have no room for the snapshot by the time that is due. */
export class DiskGuard {
  #checkedIndex: bigint;
  #running: Promise<void> | undefined;

  constructor(private readonly deps: DiskGuardDeps) {
    this.#checkedIndex = deps.snapshotter.index;
  }

  /** Never rejects. */
  async idle(): Promise<void> {
    await this.#running;
  }

  applied(index: bigint, signal: AbortSignal): void {
    const { segments, log } = this.deps;
    if (this.#running !== undefined || segments.bytesBetween(this.#checkedIndex, index) < this.#stepBytes) return;
    this.#checkedIndex = index;
    this.#running = this.#check(index)
      .catch((error: unknown) => {
        if (!signal.aborted)
          log.error({ error: errorText(error) }, 'the disk is nearly full, and the log cannot be shrunk');
      })
      .finally(() => (this.#running = undefined));
  }

  get #stepBytes(): number {
    return STEP_SHARE * this.deps.snapshotter.options.intervalBytes;
  }

  async #check(index: bigint): Promise<void> {
    const { disk, segments, snapshotter, shrink } = this.deps;
    const freeBytes = Number(await disk.freeBytes(snapshotter.options.directory));
    const logBytes = segments.bytesBetween(snapshotter.index, index);
    // The next snapshot is at most as large as the last one and the entries since.
    const isShort = freeBytes < snapshotter.bytes + logBytes + MARGIN_STEPS * this.#stepBytes;
    if (isShort && logBytes > LOG_PER_STATE_MIN * snapshotter.bytes) await shrink();
  }
}
