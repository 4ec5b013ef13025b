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
import { endOf, newAfter } from '../model/cursor.js';
import type { Contents, Extent, Gap, LogStore, Replica, Scan, Scanned, TaskOrigin } from '../model/log-store.js';
import { originOf } from '../model/origin.js';
import { pagesOf, type TaskLine } from '../model/pages.js';
import { filterOf, matchesEnd } from '../model/search.js';
import { compareTimes, type Lines } from '../model/time-order.js';
import { engineLines, linesAfter, type EngineLines } from './engine-log.js';
import { keepsNoLog } from './recorder.js';

const BATCH_LINES = 100;

/** How long a search waits for a container's next line. The lines of all other tasks wait with it. */
const CONTAINER_TIMEOUT_MS = 20_000;

/** A selected task that the node still has. */
export interface PresentTask {
  readonly task: Task;
  readonly controller: Controller;
  /** Whether its newest line is stored. */
  readonly isCaughtUp: boolean;
  /** The newest lines, if they cannot be read. */
  readonly openGap: Gap | undefined;
}

type Stream = AsyncGenerator<Lines<TaskLine>, void, undefined>;

/** One search on one node. Containers supply the lines before and after those that are stored. */
export class NodeSearch {
  readonly #filter: LineFilter;
  readonly #gaps: string[] = [];
  /** A gap may be found both in the store and in the container. */
  readonly #namedGaps = new Set<string>();
  readonly #running: ReadonlySet<string>;

  constructor(
    private readonly search: LogSearch,
    private readonly store: LogStore,
    private readonly present: readonly PresentTask[],
    private readonly clock: Clock,
    private readonly signal: AbortSignal,
  ) {
    this.#filter = filterOf(search);
    this.#running = new Set(present.flatMap(({ task }) => (hasEnded(task) ? [] : task.id)));
  }

  async *pages(): AsyncGenerator<LogPage, void, undefined> {
    const { stack, services } = this.search;
    const taskIds = this.present.map(({ task }) => task.id);
    const { replicas, extents, lastBlock } = await this.store.contents({ stack, services }, taskIds);
    yield create(LogPageSchema, { services: [...new Set(replicas.map(({ service }) => service))] });
    const stored = replicas.map((replica) => this.#stored(replica, lastBlock));
    const unstored = this.present.map((one) => this.#fromContainer(one, extents.get(one.task.id)));
    yield* pagesOf([...stored, ...unstored], this.#gaps);
  }

  async *#stored(replica: Contents['replicas'][number], lastBlock: number): Stream {
    const whole = { ...this.#filter, replica: replica.key, lastBlock };
    const scan = this.search.tail === 0 ? whole : { ...whole, sinceMs: await this.#startOfTail(whole) };
    // The blocks of two tasks overlap during an update that starts first.
    const waiting: TaskLine[] = [];
    for await (const { blocks, next } of this.#scans(scan)) {
      for (const { taskId, name, data: block } of blocks) {
        const lineOf = this.#linesOf({ ...replica, id: taskId, name });
        for (const { seconds, nanos, isError, data } of linesIn(block)) {
          const timestamp = create(TimestampSchema, { seconds: BigInt(seconds), nanos });
          waiting.push(lineOf({ timestamp, stream: isError ? LogStream.STDERR : LogStream.STDOUT, data }));
        }
      }
      waiting.sort(compareTimes);
      const last = waiting.findLastIndex(({ timestamp }) => msFromTimestamp(timestamp) <= (next?.firstMs ?? Infinity));
      yield waiting.splice(0, last + 1);
    }
    for (const gap of await this.store.gaps(replica.key, scan)) this.#noteGap(replica, gap);
  }

  /** A time from which the replica has enough matches. */
  async #startOfTail(scan: Scan): Promise<number> {
    let [missing, startMs] = [this.search.tail, Infinity];
    for await (const { blocks } of this.#scans({ ...scan, isBackward: true })) {
      for (const line of blocks.flatMap(({ data }) => linesIn(data).reverse())) {
        startMs = Math.min(startMs, timeOf(line));
        if (--missing === 0) return startMs;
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

  async *#fromContainer(present: PresentTask, extent: Extent | undefined): Stream {
    const origin = originOf(present.task);
    const lineOf = this.#linesOf(origin);
    const batch: TaskLine[] = [];
    if (present.openGap !== undefined) this.#noteGapIfSearched(origin, present.openGap);
    const read = (signal: AbortSignal) => this.#unstored(present, extent, signal);
    try {
      for await (const line of withIdleTimeout(this.clock, CONTAINER_TIMEOUT_MS, this.signal, read)) {
        const atMs = msFromTimestamp(line.timestamp);
        if (atMs > this.#filter.untilMs) break;
        if (matches(this.#filter, atMs, line.data) && batch.push(lineOf(line)) === BATCH_LINES) yield batch.splice(0);
      }
    } catch (error) {
      this.signal.throwIfAborted();
      if (!keepsNoLog(error)) this.#gaps.push(`cannot read a container of ${origin.name}: ${errorText(error)}`);
    }
    yield batch;
  }

  async *#unstored(
    { task, controller, isCaughtUp }: PresentTask,
    extent: Extent | undefined,
    signal: AbortSignal,
  ): AsyncIterable<ControllerLogMessage> {
    const { sinceMs, untilMs } = this.#filter;
    const tail = matchesEnd(this.search) ? this.search.tail : 0;
    const observer = {
      addGap: async (gap: Gap) => this.#noteGapIfSearched(originOf(task), gap),
      setUnreadable: () => undefined,
    };
    if (extent === undefined) return yield* engineLines(controller, { sinceMs, tail, observer }, signal);
    const read = (): EngineLines => engineLines(controller, { sinceMs, tail }, signal);
    const { firstMs, cursor } = extent;
    for await (const line of sinceMs < firstMs ? read() : []) {
      if (msFromTimestamp(line.timestamp) >= firstMs) break;
      yield line;
    }
    if (isCaughtUp || endOf(cursor) > untilMs) return;
    if (tail === 0 || cursor.stepBack !== undefined)
      return yield* linesAfter(controller, { cursor, follow: false, observer }, signal);
    const isNew = newAfter(cursor);
    for await (const line of read()) if (isNew(line.stream, msFromTimestamp(line.timestamp))) yield line;
  }

  #linesOf({ id, name, service, slot }: TaskOrigin): (line: Omit<ControllerLogMessage, 'attrs'>) => TaskLine {
    const task = create(LoggedTaskSchema, { id, name, service, slot, hasEnded: !this.#running.has(id) });
    const context = create(LogContextSchema, { taskId: id });
    const $typeName = 'docker.swarmkit.v1.LogMessage';
    return ({ timestamp, stream, data }) => ({ $typeName, context, timestamp, stream, data, attrs: [], task });
  }

  #noteGapIfSearched(replica: Replica, gap: Gap): void {
    if (gap.toMs >= this.#filter.sinceMs && gap.fromMs <= this.#filter.untilMs) this.#noteGap(replica, gap);
  }

  #noteGap({ service, slot }: Replica, { fromMs, toMs, reason }: Gap): void {
    const [from, to] = [fromMs, toMs].map((ms) => new Date(ms).toISOString());
    const when = fromMs === 0 ? `before ${to}` : `between ${from} and ${to}`;
    const text = `lines of ${slot === 0 ? service : `${service}.${slot}`} may be missing ${when}: ${reason}`;
    if (!this.#namedGaps.has(text)) this.#gaps.push(text);
    this.#namedGaps.add(text);
  }
}
