import { taskState, TaskState, timestampFromMs, type LogMessage } from '../../../api/index.js';
import { canceled, Code, isSwarmError, LinkedController } from '../../../base/index.js';
import type { Report } from '../../connection.js';
import { tasksWithRuns } from '../../jobs/manager/index.js';
import { inTimeOrder, merged, taskIdOf, type Lines, type LogMarks } from '../model/time-order.js';
import type { LogAccess, LogEvent, LogQuery, LogSelection } from './query.js';
import type { LogSources } from './sources.js';

/** A history up to this size is sorted in memory. A line costs its length and the objects around it. */
const SORTED_BYTES_MAX = 32 * 2 ** 20;
const BYTES_PER_LINE = 600;

/** Streams at a time for a larger history. Each may fill some megabytes of buffers on its way. */
const STREAMS_MAX = 64;

/** What the existing containers have printed so far. Nodes send it in no order, except that of each task. */
export class LiveHistory {
  /** Why some lines are missing, such as a node that is down. */
  gap: Error | undefined;
  /** By task: one of its lines, and their number. */
  readonly #counts = new Map<string, { readonly context: LogMessage['context']; count: number }>();

  constructor(
    private readonly connection: LogAccess,
    private readonly sources: LogSources,
    private readonly query: LogQuery,
    private readonly report: Report<LogEvent>,
  ) {}

  async *read(marks: LogMarks): AsyncGenerator<Lines, void, undefined> {
    using life = new LinkedController(this.connection.signal);
    try {
      const all = await this.#collect(life.signal);
      const isShown = await this.#tailFilter();
      for await (const lines of all === undefined ? await this.#byTask(life.signal) : [inTimeOrder(all)]) {
        for (const line of lines) marks.note(line);
        yield lines.filter(isShown);
      }
    } finally {
      life.abort(canceled('the history'));
    }
  }

  /** All lines; undefined if they are too many. For a tail it counts them anyway. */
  async #collect(signal: AbortSignal): Promise<Lines | undefined> {
    const all: LogMessage[] = [];
    let bytes = 0;
    for await (const lines of this.#stream(this.query.selector, signal)) {
      for (const line of lines) {
        const counted = this.#counts.get(taskIdOf(line)) ?? { context: line.context, count: 0 };
        if (counted.count++ === 0) this.#counts.set(taskIdOf(line), counted);
        bytes += line.data.length + BYTES_PER_LINE;
        if (bytes <= SORTED_BYTES_MAX) all.push(line);
      }
      if (bytes > SORTED_BYTES_MAX && this.query.tail === undefined) break;
    }
    return bytes <= SORTED_BYTES_MAX ? all : undefined;
  }

  /** Nodes cut the log of each task. This drops the first lines of a replica that has had several. */
  async #tailFilter(): Promise<(line: LogMessage) => boolean> {
    const { selector, tail } = this.query;
    const counted = await Promise.all(
      [...this.#counts].map(async ([taskId, { context, count }]) => {
        const { replica } = await this.sources.of({ context });
        return { taskId, count, group: 'taskIds' in selector ? taskId : replica };
      }),
    );
    if (tail === undefined) return () => true;
    const surplus = new Map<string, { lines: number }>();
    for (const tasks of Map.groupBy(counted, ({ group }) => group).values()) {
      const shared = { lines: tasks.reduce((sum, { count }) => sum + count, -Number(tail)) };
      for (const { taskId } of tasks) surplus.set(taskId, shared);
    }
    return (line) => (surplus.get(taskIdOf(line)) ?? { lines: 0 }).lines-- <= 0;
  }

  /** Reads the history again, with a stream for each task. */
  async #byTask(signal: AbortSignal): Promise<AsyncIterable<Lines>> {
    const taskIds = await this.#taskIds();
    if (taskIds.length > STREAMS_MAX) await this.report({ kind: 'unordered', tasksMax: STREAMS_MAX });
    const groups = Map.groupBy(taskIds, (_, at) => at % STREAMS_MAX);
    return merged([...groups.values()].map((ids) => this.#stream({ taskIds: ids }, signal)));
  }

  async #taskIds(): Promise<readonly string[]> {
    const { selector } = this.query;
    if ('taskIds' in selector) return [...new Set(selector.taskIds)];
    const { control, call } = this.connection;
    const { services } = await control.listServices({ filters: { idPrefixes: selector.serviceIds } }, call);
    const tasks = await tasksWithRuns(this.connection, services);
    return tasks.flatMap((task) => (task.nodeId !== '' && taskState(task) >= TaskState.STARTING ? task.id : []));
  }

  async *#stream(selector: LogSelection, signal: AbortSignal): AsyncGenerator<Lines, void, undefined> {
    const { tail, sinceMs } = this.query;
    const since = sinceMs === undefined ? undefined : timestampFromMs(sinceMs);
    // Even if no line is shown, the last one tells where the new ones begin.
    const options = { follow: false, tail: tail === undefined ? 0n : lastLines(tail || 1n), ...(since && { since }) };
    try {
      for await (const { messages } of this.connection.logs.subscribeLogs({ selector, options }, { signal })) {
        yield messages;
      }
    } catch (error) {
      if (!isSwarmError(error, Code.UNKNOWN)) throw error;
      this.gap ??= error;
    }
  }
}

/** SwarmKit uses 0 for all lines and -(n + 1) for the last n. */
export function lastLines(count: bigint): bigint {
  return -(count + 1n);
}
