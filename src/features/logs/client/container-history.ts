import { taskState, TaskState, timestampFromMs, type LogMessage } from '../../../api/index.js';
import { canceled, Code, isSwarmError, LinkedController } from '../../../base/index.js';
import type { Report } from '../../connection.js';
import { tasksWithRuns } from '../../jobs/manager/index.js';
import { tailOption } from '../model/search.js';
import { inTimeOrder, merged, taskIdOf, type Lines, type LogMarks } from '../model/time-order.js';
import type { LogAccess, LogEvent, LogQuery, LogSelection } from './query.js';
import type { LogSources } from './sources.js';

/**
 * A history up to this size is sorted in memory. Each line counts with its length plus `BYTES_PER_LINE` for its
 * objects.
 */
const SORTED_BYTES_MAX = 32 * 2 ** 20;
const BYTES_PER_LINE = 600;

/**
 * The most streams that are opened for a larger history. Each may fill some megabytes of buffers between node and
 * client.
 */
const STREAMS_MAX = 64;

/**
 * Reads what the existing containers have printed so far, through the log broker, and sorts it by time. Nodes send the
 * lines of each task in order, but those of different tasks in any order.
 */
export class ContainerHistory {
  /** Why some lines are missing, such as a node that is down. */
  failure: Error | undefined;
  /** By task id: the context of its lines, and their number. */
  readonly #counts = new Map<string, { readonly context: LogMessage['context']; count: number }>();

  constructor(
    private readonly connection: LogAccess,
    private readonly sources: LogSources,
    private readonly query: LogQuery,
    private readonly report: Report<LogEvent>,
  ) {}

  /** Yields the lines in order of time. Records each task's newest line in `marks`. */
  async *read(marks: LogMarks): AsyncGenerator<Lines, void, undefined> {
    using life = new LinkedController(this.connection.signal);
    try {
      const all = await this.#collect(life.signal);
      const isShown = await this.#tailFilter();
      const batches = all === undefined ? await this.#byTask(life.signal) : [inTimeOrder(all)];
      for await (const lines of batches) {
        for (const line of lines) marks.note(line);
        yield lines.filter(isShown);
      }
    } finally {
      life.abort(canceled('the history'));
    }
  }

  /**
   * Reads all lines, or returns undefined if they are too many to sort in memory. With a tail it reads to the end even
   * then, to count the lines of each task.
   */
  async #collect(signal: AbortSignal): Promise<Lines | undefined> {
    const all: LogMessage[] = [];
    let bytes = 0;
    for await (const lines of this.#stream(this.query.selector, signal)) {
      for (const line of lines) {
        const counted = this.#counts.get(taskIdOf(line)) ?? { context: line.context, count: 0 };
        counted.count++;
        this.#counts.set(taskIdOf(line), counted);
        bytes += line.data.length + BYTES_PER_LINE;
        if (bytes <= SORTED_BYTES_MAX) all.push(line);
      }
      if (bytes > SORTED_BYTES_MAX && this.query.tail === undefined) break;
    }
    return bytes <= SORTED_BYTES_MAX ? all : undefined;
  }

  /**
   * Returns a filter that applies the tail to each replica. Nodes apply it to each task, so a replica that has had
   * several tasks has too many lines. The filter must see the lines in order, and drops the first ones.
   */
  async #tailFilter(): Promise<(line: LogMessage) => boolean> {
    const { selector, tail } = this.query;
    const counted = await Promise.all(
      [...this.#counts].map(async ([taskId, { context, count }]) => {
        const { replica } = await this.sources.of({ context });
        return { taskId, count, group: 'taskIds' in selector ? taskId : replica };
      }),
    );
    if (tail === undefined) return () => true;
    // The tasks of a replica share one counter.
    const surplusByTask = new Map<string, { lines: number }>();
    for (const tasks of Map.groupBy(counted, ({ group }) => group).values()) {
      const total = tasks.reduce((sum, { count }) => sum + count, 0);
      const surplus = { lines: total - Number(tail) };
      for (const { taskId } of tasks) surplusByTask.set(taskId, surplus);
    }
    return (line) => {
      const surplus = surplusByTask.get(taskIdOf(line));
      if (surplus === undefined || surplus.lines <= 0) return true;
      surplus.lines--;
      return false;
    };
  }

  /** Reads the history again with a stream for each task, and merges the streams. That needs little memory. */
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
    const started = tasks.filter((task) => task.nodeId !== '' && taskState(task) >= TaskState.STARTING);
    return started.map(({ id }) => id);
  }

  async *#stream(selector: LogSelection, signal: AbortSignal): AsyncGenerator<Lines, void, undefined> {
    const { tail, sinceMs } = this.query;
    const since = sinceMs === undefined ? undefined : timestampFromMs(sinceMs);
    // A tail of 0 still asks for one line. It is not shown, but tells `--follow` where the new lines begin.
    const options = { follow: false, tail: tail === undefined ? 0n : tailOption(tail || 1n), ...(since && { since }) };
    try {
      for await (const { messages } of this.connection.logs.subscribeLogs({ selector, options }, { signal })) {
        yield messages;
      }
    } catch (error) {
      // The log broker ends a stream with this code if some nodes have not answered.
      if (!isSwarmError(error, Code.UNKNOWN)) throw error;
      this.failure ??= error;
    }
  }
}
