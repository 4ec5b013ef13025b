import type { DiskSpace, Executor } from '../../../agent/exec/index.js';
import { aborted, delayOnGrid, sleep, within, type Clock } from '../../../base/index.js';
import { DISK_FREE_LABEL, DISK_LABEL } from '../model/index.js';

const MIB = 2 ** 20;
const GIB = 2 ** 30;

/** How often the disk is measured. It is also the timeout of one measurement. */
const DISK_PERIOD_MS = 5_000;

/**
 * A disk is full when its free space is below both `FREE_SHARE_MIN` and `FREE_BYTES_MIN`, or its free inodes are below
 * both `FREE_SHARE_MIN` and `FREE_INODES_MIN`. It counts as full until twice that minimum is free.
 */
const FREE_SHARE_MIN = 0.05;
const FREE_BYTES_MIN = 2 * GIB;
const FREE_INODES_MIN = 1_000;

/**
 * A disk is low when less than `LOW_HEADROOM` times the minimum is free, and until `LOW_HEADROOM_END` times the minimum
 * is free. A node with a low disk gets no new tasks of previews, which are stacks that expire.
 */
const LOW_HEADROOM = 2;
const LOW_HEADROOM_END = 3;

/** The state of the disk as the node's engine labels report it. */
interface DiskState {
  /** The measurement that the labels report if the disk is full. Undefined if it is not full. */
  readonly full: DiskSpace | undefined;
  readonly isLow: boolean;
}

export interface DiskWatchDeps {
  readonly executor: Pick<Executor, 'space' | 'imageSpace'>;
  readonly clock: Clock;
}

/** Watches the node's free disk space, and provides the engine labels that tell managers when it is low or full. */
export class DiskWatch {
  #shown: DiskState = { full: undefined, isLow: false };
  /** Since when the measured state has differed from `#shown`. Undefined while they agree. */
  #outdatedSinceMs: number | undefined;

  /**
   * @param graceMs returns how long a change of the labels should be delayed at the moment. The agent must start a new
   * session to send new labels, and that interrupts users' open shells and file copies on this node.
   */
  constructor(
    private readonly deps: DiskWatchDeps,
    private readonly graceMs: () => number,
  ) {}

  /** Measures the disk, and returns the engine labels for the node's description. */
  async labels(signal: AbortSignal): Promise<Readonly<Record<string, string>>> {
    const due = await this.#due(signal);
    if (due !== this.#shown) this.#outdatedSinceMs = undefined;
    this.#shown = due;
    if (due.full !== undefined) return { [DISK_LABEL]: 'full', [DISK_FREE_LABEL]: freeWords(due.full) };
    return due.isLow ? { [DISK_LABEL]: 'low' } : {};
  }

  /**
   * Measures the disk periodically. Calls `onChange` after each measurement for which `labels` would return new labels.
   */
  async run(onChange: () => void, signal: AbortSignal): Promise<void> {
    const { executor, clock } = this.deps;
    if (executor.space === undefined) return aborted(signal);
    for (;;) {
      await sleep(clock, delayOnGrid(clock, DISK_PERIOD_MS), signal);
      if ((await this.#due(signal)) !== this.#shown) onChange();
    }
  }

  /**
   * Measures the disk, and returns the state to report: the new one, or the old one while the change is being delayed.
   */
  async #due(signal: AbortSignal): Promise<DiskState> {
    const latest = stateOf(await measureTightest(this.deps, signal), this.#shown);
    const nowMs = this.deps.clock.monotonicMs();
    this.#outdatedSinceMs = latest === this.#shown ? undefined : (this.#outdatedSinceMs ?? nowMs);
    return nowMs - (this.#outdatedSinceMs ?? nowMs) >= this.graceMs() ? latest : this.#shown;
  }
}

/**
 * Measures the disk that holds the images: containerd's if it has its own, and otherwise the engine's data directory.
 */
export async function measureImages(
  { executor, clock }: DiskWatchDeps,
  signal: AbortSignal,
): Promise<DiskSpace | undefined> {
  return measure(async () => (await executor.imageSpace?.()) ?? executor.space?.(), clock, signal);
}

/** Measures the disks of the engine's data and of its images, and returns the one that is nearer to being full. */
async function measureTightest(
  { executor, clock }: DiskWatchDeps,
  signal: AbortSignal,
): Promise<DiskSpace | undefined> {
  const [data, images] = await Promise.all(
    [executor.space, executor.imageSpace].map((one) => measure(one, clock, signal)),
  );
  return data !== undefined && images !== undefined && headroom(images) < headroom(data) ? images : data;
}

/** Free space or free inodes, whichever is scarcer, as a multiple of the minimum. Below 1, the disk is full. */
function headroom(space: DiskSpace): number {
  const times = (free: number, least: number): number => (least === 0 ? Infinity : free / least);
  return Math.min(times(space.freeBytes, bytesMin(space)), times(space.freeInodes, inodesMin(space)));
}

/** Returns undefined if the executor cannot measure the disk, or if the measurement fails or times out. */
async function measure(space: Executor['space'], clock: Clock, signal: AbortSignal): Promise<DiskSpace | undefined> {
  return space && within(clock, DISK_PERIOD_MS, signal, space).catch(() => undefined);
}

/**
 * The state after a measurement. Returns `shown` itself if the labels need no change, so callers can compare by
 * identity.
 */
function stateOf(space: DiskSpace | undefined, shown: DiskState): DiskState {
  if (space === undefined) return shown;
  const full = whileFull(space, shown.full);
  const isLow = headroom(space) < (shown.isLow ? LOW_HEADROOM_END : LOW_HEADROOM);
  return full === shown.full && isLow === shown.isLow ? shown : { full, isLow };
}

/**
 * The measurement to report for a full disk, or undefined if the disk is not full. After a small change it returns
 * `shown`, because each change of a label costs a new session and a write to the Raft log.
 */
function whileFull(space: DiskSpace, shown: DiskSpace | undefined): DiskSpace | undefined {
  const factor = shown === undefined ? 1 : 2;
  if (headroom(space) >= factor) return undefined;
  if (shown === undefined || lacksBytes(space) !== lacksBytes(shown)) return space;
  return lacksBytes(space) && Math.abs(space.freeBytes - shown.freeBytes) > bytesMin(space) / 2 ? space : shown;
}

function bytesMin({ totalBytes }: DiskSpace): number {
  return Math.min(FREE_SHARE_MIN * totalBytes, FREE_BYTES_MIN);
}

function inodesMin({ totalInodes }: DiskSpace): number {
  return Math.min(FREE_SHARE_MIN * totalInodes, FREE_INODES_MIN);
}

function lacksBytes(space: DiskSpace): boolean {
  return space.freeBytes < 2 * bytesMin(space);
}

function freeWords(space: DiskSpace): string {
  if (!lacksBytes(space)) return `${space.freeInodes} inodes`;
  return space.freeBytes < GIB
    ? `${Math.floor(space.freeBytes / MIB)} MiB`
    : `${(space.freeBytes / GIB).toFixed(1)} GiB`;
}
