import { TimestampSchema } from '@bufbuild/protobuf/wkt';

import { withIdleTimeout, type Controller, type ControllerLogMessage } from '../../../agent/exec/index.js';
import {
  create,
  hasEnded,
  LogContextSchema,
  LoggedTaskSchema,
  LogPageSchema,
  LogStream,
  msFromTimestamp,
  type LogPage,
  type LogSearch,
  type Task,
} from '../../../api/index.js';
import { errorText, type Clock } from '../../../base/index.js';
import { linesIn, matches, timeOf, type LineFilter } from '../model/block.js';
import { endOf, afterCursorTest } from '../model/cursor.js';
import type { Contents, Extent, Gap, LogStore, Replica, Scan, Scanned, TaskOrigin } from '../model/log-store.js';
import { originOf } from '../model/origin.js';
import { pagesOf, type TaskLine } from '../model/pages.js';
import { filterOf, matchesEnd } from '../model/search.js';
import { compareTimes, type Lines } from '../model/time-order.js';
import { containerLines, keepsNoLog, linesAfter, type ContainerLines } from './container-lines.js';

/** How many lines of a container are passed on in one batch. */
const BATCH_LINES = 100;

/** How long a search waits for a container's next line. All other lines wait too, because they are merged by time. */
const CONTAINER_TIMEOUT_MS = 20_000;

/** A task in the search's scope whose container the node still has. */
export interface LocalTask {
  readonly task: Task;
  readonly controller: Controller;
  /** Whether the task's newest line is stored. */
  readonly isCaughtUp: boolean;
  /** Set while the engine cannot read the task's log: the period whose lines are missing. */
  readonly openGap: Gap | undefined;
}

type Stream = AsyncGenerator<Lines<TaskLine>, void, undefined>;

/** One search on one node. It reads the store, and asks containers only for lines before and after the stored ones. */
export class NodeSearch {
  readonly #filter: LineFilter;
  /** Messages about missing lines, for the next page. */
  readonly #gaps: string[] = [];
  /** All such messages so far, to avoid repeats. The same gap may be found both in the store and in the container. */
  readonly #namedGaps = new Set<string>();
  readonly #runningIds: ReadonlySet<string>;

  constructor(
    private readonly search: LogSearch,
    private readonly store: LogStore,
    private readonly localTasks: readonly LocalTask[],
    private readonly clock: Clock,
    private readonly signal: AbortSignal,
  ) {
    this.#filter = filterOf(search);
    this.#runningIds = new Set(localTasks.flatMap(({ task }) => (hasEnded(task) ? [] : task.id)));
  }

  /** Yields the search's answer. The first page has no lines, only the names of the services that have stored lines. */
  async *pages(): AsyncGenerator<LogPage, void, undefined> {
    const { stack, services, onlyStacks } = this.search;
    const taskIds = this.localTasks.map(({ task }) => task.id);
    const { replicas, extents, lastBlock } = await this.store.contents({ stack, services, onlyStacks }, taskIds);
    yield create(LogPageSchema, { services: [...new Set(replicas.map(({ service }) => service))] });
    const stored = replicas.map((replica) => this.#fromStore(replica, lastBlock));
    const unstored = this.localTasks.map((local) => this.#fromContainer(local, extents.get(local.task.id)));
    yield* pagesOf([...stored, ...unstored], this.#gaps);
  }

  async *#fromStore(replica: Contents['replicas'][number], lastBlock: number): Stream {
    const whole = { ...this.#filter, replica: replica.key, lastBlock };
    const scan = this.search.tail === 0 ? whole : { ...whole, sinceMs: await this.#startOfTail(whole) };
    // Lines wait here until no later block can have earlier lines. Blocks of a replica can overlap in time, because two
    // of its tasks run at once during a `start-first` update.
    const waiting: TaskLine[] = [];
    for await (const { blocks, next } of this.#scans(scan)) {
      for (const { taskId, name, data: block } of blocks) {
        const makeLine = this.#lineMaker({ ...replica, id: taskId, name });
        for (const { seconds, nanos, isError, data } of linesIn(block)) {
          const timestamp = create(TimestampSchema, { seconds: BigInt(seconds), nanos });
          waiting.push(makeLine({ timestamp, stream: isError ? LogStream.STDERR : LogStream.STDOUT, data }));
        }
      }
      waiting.sort(compareTimes);
      const nextBlockMs = next?.firstMs ?? Infinity;
      const lastReady = waiting.findLastIndex(({ timestamp }) => msFromTimestamp(timestamp) <= nextBlockMs);
      yield waiting.splice(0, lastReady + 1);
    }
    for (const gap of await this.store.gaps(replica.key, scan)) this.#noteGap(replica, gap);
  }

  /** The time at which the replica's last `tail` matching lines begin. */
  async #startOfTail(scan: Scan): Promise<number> {
    let missing = this.search.tail;
    let startMs = Infinity;
    for await (const { blocks } of this.#scans({ ...scan, isBackward: true })) {
      for (const line of blocks.flatMap(({ data }) => linesIn(data).reverse())) {
        startMs = Math.min(startMs, timeOf(line));
        missing--;
        if (missing === 0) return startMs;
      }
    }
    return scan.sinceMs;
  }

  async *#scans(scan: Scan): AsyncGenerator<Scanned, void, undefined> {
    let from: Scanned['next'];
    do {
      this.signal.throwIfAborted();
      const scanned = await this.store.scan({ ...scan, from });
      yield scanned;
      from = scanned.next;
    } while (from !== undefined);
  }

  /** The matching lines that only the container has. A failure is reported as a gap, and does not end the search. */
  async *#fromContainer(local: LocalTask, extent: Extent | undefined): Stream {
    const origin = originOf(local.task);
    const makeLine = this.#lineMaker(origin);
    const batch: TaskLine[] = [];
    if (local.openGap !== undefined) this.#noteGapIfSearched(origin, local.openGap);
    const read = (signal: AbortSignal) => this.#unstoredLines(local, extent, signal);
    try {
      for await (const line of withIdleTimeout(this.clock, CONTAINER_TIMEOUT_MS, this.signal, read)) {
        const atMs = msFromTimestamp(line.timestamp);
        if (atMs > this.#filter.untilMs) break;
        if (matches(this.#filter, atMs, line.data)) batch.push(makeLine(line));
        if (batch.length === BATCH_LINES) yield batch.splice(0);
      }
    } catch (error) {
      this.signal.throwIfAborted();
      if (!keepsNoLog(error)) this.#gaps.push(`cannot read a container of ${origin.name}: ${errorText(error)}`);
    }
    yield batch;
  }

  async *#unstoredLines(
    { task, controller, isCaughtUp }: LocalTask,
    extent: Extent | undefined,
    signal: AbortSignal,
  ): AsyncIterable<ControllerLogMessage> {
    const { sinceMs, untilMs } = this.#filter;
    const tail = matchesEnd(this.search) ? this.search.tail : 0;
    const observer = {
      addGap: async (gap: Gap) => this.#noteGapIfSearched(originOf(task), gap),
      setUnreadable: () => undefined,
    };
    if (extent === undefined) return yield* containerLines(controller, { sinceMs, tail, observer }, signal);
    const read = (): ContainerLines => containerLines(controller, { sinceMs, tail }, signal);
    const { firstMs, cursor } = extent;
    // The container may still have old lines that the store has deleted.
    const beginsBeforeStore = sinceMs < firstMs;
    for await (const line of beginsBeforeStore ? read() : []) {
      if (msFromTimestamp(line.timestamp) >= firstMs) break;
      yield line;
    }
    // The container also has the newest lines, if the recorder has not stored them yet.
    if (isCaughtUp || endOf(cursor) > untilMs) return;
    if (tail === 0 || cursor.stepBack !== undefined)
      return yield* linesAfter(controller, { cursor, follow: false, observer }, signal);
    const isNew = afterCursorTest(cursor);
    for await (const line of read()) if (isNew(line.stream, msFromTimestamp(line.timestamp))) yield line;
  }

  /**
   * Returns a function that adds the task to a line. It builds the message directly, as `create` is slow for many
   * lines.
   */
  #lineMaker({ id, name, service, slot }: TaskOrigin): (line: Omit<ControllerLogMessage, 'attrs'>) => TaskLine {
    const task = create(LoggedTaskSchema, { id, name, service, slot, hasEnded: !this.#runningIds.has(id) });
    const context = create(LogContextSchema, { taskId: id });
    const $typeName = 'docker.swarmkit.v1.LogMessage';
    return ({ timestamp, stream, data }) => ({ $typeName, context, timestamp, stream, data, attrs: [], task });
  }

  #noteGapIfSearched(replica: Replica, gap: Gap): void {
    if (gap.toMs >= this.#filter.sinceMs && gap.fromMs <= this.#filter.untilMs) this.#noteGap(replica, gap);
  }

  #noteGap({ service, slot }: Replica, { fromMs, toMs, reason }: Gap): void {
    const from = new Date(fromMs).toISOString();
    const to = new Date(toMs).toISOString();
    const when = fromMs === 0 ? `before ${to}` : `between ${from} and ${to}`;
    const replica = slot === 0 ? service : `${service}.${slot}`;
    const text = `lines of ${replica} may be missing ${when}: ${reason}`;
    if (!this.#namedGaps.has(text)) this.#gaps.push(text);
    this.#namedGaps.add(text);
  }
}
