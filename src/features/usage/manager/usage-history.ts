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

/** How long a node's disk usage stays valid without a new report: twice the longest reporting period. */
const DISK_MS = 10 * MINUTE_MS;

/** The usage of the disk on which a node keeps its tasks' data. */
export interface DiskUse {
  readonly usedBytes: number;
  readonly totalBytes: number;
  /** The size of the engine's build cache. Nodes measure it only while the disk is nearly full. */
  readonly buildCacheBytes?: number;
}

interface HistoryDeps {
  readonly clock: Clock;
  readonly store: Pick<Store, 'view'>;
  readonly isConnected: (nodeId: string) => boolean;
}

/**
 * A manager's in-memory history: the average usage of each node and service for each minute of the last hour, and each
 * node's latest disk usage. The leader builds it from the agents' reports, and followers copy it from the leader.
 */
export class UsageHistory {
  readonly #deps: HistoryDeps;
  readonly #hour = new Hour();
  readonly #open = new OpenMinute();
  readonly #disks = new Map<string, { readonly disk: DiskUse; readonly atMs: number }>();

  constructor(deps: HistoryDeps) {
    this.#deps = deps;
  }

  /** The time since the newest minute ended. Undefined if the history is empty. */
  get ageMs(): number | undefined {
    const { endMs } = this.#hour;
    return endMs === undefined ? undefined : this.#deps.clock.monotonicMs() - endMs;
  }

  /** On the leader: adds a node's report to the current minute. `periodMs` is the interval at which nodes report. */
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

  /** On the leader: ends the current minute, and adds its averages to the history. */
  closeMinute(): void {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#add(nowMs, this.#open.close(nowMs, this.#deps.isConnected));
  }

  /** The history of the node or service with this id, oldest minute first. */
  of(id: string): UsageMinute[] {
    const minutes = this.#hour.minutes(this.#deps.clock.monotonicMs());
    return minutes.map((minute) => this.#message(minute, minute.of(id)));
  }

  /** The averages of all nodes and services in the newest minute. Empty if that minute ended too long ago. */
  lastMinute(): readonly Average[] {
    const isRecent = (this.ageMs ?? Infinity) < 1.5 * MINUTE_MS;
    return isRecent ? (this.#hour.minutes(this.#deps.clock.monotonicMs()).at(-1)?.all() ?? []) : [];
  }

  /** The latest disk usage of each node, by node id. */
  disks(): ReadonlyMap<string, DiskUse> {
    this.#forgetDisks();
    return new Map([...this.#disks].map(([nodeId, { disk }]) => [nodeId, disk]));
  }

  /**
   * On the leader: answers a follower's call with the oldest minute that the follower lacks. The disk usage is sent
   * only when no further minutes remain.
   * @param knownAgeMs the age of the follower's newest minute, if it has one.
   */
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

  /** On a follower: adds what the leader's `copy` has returned. */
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
        // Drop removed nodes and services. Use the store's string for the id, so that all minutes share it in memory.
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
