import type { DiskSpace, Executor } from '../../../agent/exec/index.js';
import { aborted, delayOnGrid, sleep, within, type Clock } from '../../../base/index.js';
import { DISK_FREE_LABEL, DISK_LABEL } from '../model/index.js';

const MIB = 2 ** 20;
const GIB = 2 ** 30;

/** Polling interval, and the timeout of one. */
const DISK_PERIOD_MS = 5_000;

/** A disk is full with less than this share and less than this amount free. It stays so until twice that is free. */
const FREE_SHARE_MIN = 0.05;
const FREE_BYTES_MIN = 2 * GIB;
const FREE_INODES_MIN = 1_000;

/** A disk is low, and takes no tasks of previews, below this many times the least amount, until that many are free. */
const LOW_HEADROOM = 2;
const LOW_HEADROOM_END = 3;

/** What the labels show. */
interface DiskState {
  /** The space of a full disk. */
  readonly full: DiskSpace | undefined;
  readonly isLow: boolean;
}

export interface DiskWatchDeps {
  readonly executor: Pick<Executor, 'space' | 'imageSpace'>;
  readonly clock: Clock;
}

/** Keeps the engine labels that tell managers of a disk that is full, or nearly so. */
export class DiskWatch {
  #shown: DiskState = { full: undefined, isLow: false };
  /** Since when the labels are outdated. */
  #outdatedSinceMs: number | undefined;

  /** @param graceMs how long new labels may wait now. They need a new session, which ends all tunnels. */
  constructor(
    private readonly deps: DiskWatchDeps,
    private readonly graceMs: () => number,
  ) {}

  async labels(signal: AbortSignal): Promise<Readonly<Record<string, string>>> {
    const due = await this.#due(signal);
    if (due !== this.#shown) this.#outdatedSinceMs = undefined;
    this.#shown = due;
    if (due.full !== undefined) return { [DISK_LABEL]: 'full', [DISK_FREE_LABEL]: freeWords(due.full) };
    return due.isLow ? { [DISK_LABEL]: 'low' } : {};
  }

  /** Calls `onChange` while the labels are outdated. */
  async run(onChange: () => void, signal: AbortSignal): Promise<void> {
    const { executor, clock } = this.deps;
    if (executor.space === undefined) return aborted(signal);
    for (;;) {
      await sleep(clock, delayOnGrid(clock, DISK_PERIOD_MS), signal);
      if ((await this.#due(signal)) !== this.#shown) onChange();
    }
  }

  /** What the labels must show now. */
  async #due(signal: AbortSignal): Promise<DiskState> {
    const latest = stateOf(await measureTightest(this.deps, signal), this.#shown);
    const nowMs = this.deps.clock.monotonicMs();
    this.#outdatedSinceMs = latest === this.#shown ? undefined : (this.#outdatedSinceMs ?? nowMs);
    return nowMs - (this.#outdatedSinceMs ?? nowMs) >= this.graceMs() ? latest : this.#shown;
  }
}

/** The disk on which the removal of images frees space. */
export async function measureImages(
  { executor, clock }: DiskWatchDeps,
  signal: AbortSignal,
): Promise<DiskSpace | undefined> {
  return measure(async () => (await executor.imageSpace?.()) ?? executor.space?.(), clock, signal);
}

/** The disk that is nearest to being full. */
async function measureTightest(
  { executor, clock }: DiskWatchDeps,
  signal: AbortSignal,
): Promise<DiskSpace | undefined> {
  const [data, images] = await Promise.all(
    [executor.space, executor.imageSpace].map((one) => measure(one, clock, signal)),
  );
  return data !== undefined && images !== undefined && headroom(images) < headroom(data) ? images : data;
}

/** How many times the least amount is free. */
function headroom(space: DiskSpace): number {
  const times = (free: number, least: number): number => (least === 0 ? Infinity : free / least);
  return Math.min(times(space.freeBytes, bytesMin(space)), times(space.freeInodes, inodesMin(space)));
}

/** Undefined if the disk does not tell. */
async function measure(space: Executor['space'], clock: Clock, signal: AbortSignal): Promise<DiskSpace | undefined> {
  return space && within(clock, DISK_PERIOD_MS, signal, space).catch(() => undefined);
}

/** The same object if the labels stay. */
function stateOf(space: DiskSpace | undefined, shown: DiskState): DiskState {
  if (space === undefined) return shown;
  const full = whileFull(space, shown.full);
  const isLow = headroom(space) < (shown.isLow ? LOW_HEADROOM_END : LOW_HEADROOM);
  return full === shown.full && isLow === shown.isLow ? shown : { full, isLow };
}

/** Small changes keep what is shown, because each new label costs a session and a write to the log. */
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
