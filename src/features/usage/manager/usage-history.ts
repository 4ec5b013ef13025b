import {
  CopyUsageHistoryResponseSchema,
  create,
  durationFromMs,
  msFromDuration,
  UsageMinuteSchema,
  type CopyUsageHistoryResponse,
  type ReportUsageRequest,
  type UsageMinute,
} from '../../../api/index.js';
import { MINUTE_MS, type Clock } from '../../../base/index.js';
import type { Store } from '../../../store/index.js';
import { Hour, Minute, type Average } from './hour.js';
import { averagesOf, OpenMinute } from './open-minute.js';

/** How long a report of a disk holds: two of the longest periods. */
const DISK_MS = 10 * MINUTE_MS;

export interface DiskUse {
  readonly usedBytes: number;
  readonly totalBytes: number;
  readonly buildCacheBytes?: number;
}

interface HistoryDeps {
  readonly clock: Clock;
  readonly store: Pick<Store, 'view'>;
  readonly isConnected: (nodeId: string) => boolean;
}

/** What a manager remembers of usage: from reports while it leads, and from the leader's copies otherwise. */
export class UsageHistory {
  readonly #deps: HistoryDeps;
  readonly #hour = new Hour();
  readonly #open = new OpenMinute();
  readonly #disks = new Map<string, { readonly disk: DiskUse; readonly atMs: number }>();

  constructor(deps: HistoryDeps) {
    this.#deps = deps;
  }

  /** Time since the end of the newest minute; undefined without one. */
  get ageMs(): number | undefined {
    const { endMs } = this.#hour;
    return endMs === undefined ? undefined : this.#deps.clock.monotonicMs() - endMs;
  }

  takeReport(nodeId: string, report: ReportUsageRequest, periodMs: number): void {
    const atMs = this.#deps.clock.monotonicMs();
    const averages = this.#deps.store.view((tx) => averagesOf(tx, nodeId, report));
    this.#open.add(nodeId, averages, atMs, periodMs);
    if (report.machine === undefined) return;
    const { diskBytes, diskBytesTotal, buildCacheBytes } = report.machine;
    this.#disks.set(nodeId, {
      disk: diskUse(Number(diskBytes), Number(diskBytesTotal), Number(buildCacheBytes)),
      atMs,
    });
  }

  closeMinute(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#add(nowMs, this.#open.close(nowMs, this.#deps.isConnected));
  }

  /** All minutes, with the averages of one node or service. */
  of(id: string): UsageMinute[] {
    const minutes = this.#hour.minutes(this.#deps.clock.monotonicMs());
    return minutes.map((minute) => this.#message(minute, minute.of(id)));
  }

  /** Empty if the newest minute is out of date. */
  lastMinute(): readonly Average[] {
    const isRecent = (this.ageMs ?? Infinity) < 1.5 * MINUTE_MS;
    return isRecent ? (this.#hour.minutes(this.#deps.clock.monotonicMs()).at(-1)?.all() ?? []) : [];
  }

  disks(): ReadonlyMap<string, DiskUse> {
    this.#forgetDisks();
    return new Map([...this.#disks].map(([nodeId, { disk }]) => [nodeId, disk]));
  }

  /** The minute after the one that a follower has, or the oldest one. The disks come with the last part. */
  copy(knownAgeMs = Number.POSITIVE_INFINITY): CopyUsageHistoryResponse {
    const nowMs = this.#deps.clock.monotonicMs();
    const [next, ...later] = this.#hour
      .minutes(nowMs)
      .filter(({ endMs }) => nowMs - endMs < knownAgeMs - MINUTE_MS / 2);
    const hasMore = later.length > 0;
    const disks = hasMore ? [] : [...this.#disks];
    return create(CopyUsageHistoryResponseSchema, {
      ...(next && { minute: this.#message(next, next.all()) }),
      hasMore,
      disks: disks.map(([nodeId, { disk, atMs }]) => ({ nodeId, ...disk, age: durationFromMs(nowMs - atMs) })),
    });
  }

  takeCopy({ minute, disks }: CopyUsageHistoryResponse): void {
    const nowMs = this.#deps.clock.monotonicMs();
    for (const { nodeId, usedBytes, totalBytes, buildCacheBytes, age } of disks) {
      this.#disks.set(nodeId, {
        disk: diskUse(usedBytes, totalBytes, buildCacheBytes),
        atMs: nowMs - (msFromDuration(age) ?? 0),
      });
    }
    if (minute !== undefined) this.#add(nowMs - (msFromDuration(minute.age) ?? 0), minute.averages);
  }

  #add(endMs: number, averages: readonly Average[]): void {
    const present = this.#deps.store.view((tx) =>
      averages.flatMap((average) => {
        // With the store's own string, all minutes share one.
        const { id } = tx.get('node', average.id) ?? tx.get('service', average.id) ?? {};
        return id === undefined ? [] : [{ ...average, id }];
      }),
    );
    this.#hour.add(new Minute(endMs, present));
    this.#forgetDisks();
  }

  #forgetDisks(): void {
    const oldMs = this.#deps.clock.monotonicMs() - DISK_MS;
    this.#deps.store.view((tx) => {
      for (const [id, { atMs }] of this.#disks) {
        if (atMs < oldMs || tx.get('node', id) === undefined) this.#disks.delete(id);
      }
    });
  }

  #message({ endMs }: Minute, averages: Average[]): UsageMinute {
    return create(UsageMinuteSchema, { age: durationFromMs(this.#deps.clock.monotonicMs() - endMs), averages });
  }
}

function diskUse(usedBytes: number, totalBytes: number, buildCacheBytes: number): DiskUse {
  return { usedBytes, totalBytes, ...(buildCacheBytes > 0 && { buildCacheBytes }) };
}
