import { hasEnded, type LoggedTask, type LogMessage, type LogPage } from '../../../api/index.js';
import { ignoreMissing } from '../../../base/index.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import { taskIdOf } from '../model/time-order.js';
import type { LogAccess } from './query.js';

/** The most entries in the cache of tasks. The cache is cleared when it is full. */
const CACHED_MAX = 10_000;

/** The task that has printed a line. */
export interface LogSource {
  readonly taskId: string;
  readonly nodeId: string;
  /** The name of its service. Empty if the task is unknown. */
  readonly name: string;
  readonly slot: number;
  readonly hasEnded: boolean;
  /**
   * Identifies the replica. It is the same for all tasks that have followed each other in a slot, or on a node for a
   * global service, and also across the runs of a cron job.
   */
  readonly replica: string;
}

/** Looks up the tasks of log lines, and caches them. */
export class LogSources {
  /** The tasks that were looked up at the manager, by task id and node id. */
  readonly #known = new Map<string, Promise<LogSource>>();
  /**
   * The tasks that the pages of a search have described. The key is a line's context object, so an entry lives as long
   * as its lines.
   */
  readonly #learned = new WeakMap<object, Promise<LogSource>>();

  constructor(private readonly connection: LogAccess) {}

  /**
   * Remembers the tasks that a page describes. They could not be looked up, if the manager has deleted them long ago.
   */
  learn({ lines, tasks }: LogPage): void {
    const byTask = Map.groupBy(lines, taskIdOf);
    for (const task of tasks) {
      const taskLines = byTask.get(task.id) ?? [];
      const source = Promise.resolve(sourceOf(task, taskLines[0]?.context?.nodeId ?? ''));
      for (const { context } of taskLines) if (context !== undefined) this.#learned.set(context, source);
    }
  }

  of({ context }: Pick<LogMessage, 'context'>): Promise<LogSource> {
    const { taskId = '', nodeId = '' } = context ?? {};
    const key = `${taskId}@${nodeId}`;
    const known = (context && this.#learned.get(context)) ?? this.#known.get(key);
    if (known !== undefined) return known;
    if (this.#known.size >= CACHED_MAX) this.#known.clear();
    const asked = this.#lookUp(taskId, nodeId);
    this.#known.set(key, asked);
    return asked;
  }

  async #lookUp(taskId: string, nodeId: string): Promise<LogSource> {
    const { control, call } = this.connection;
    const task = taskId === '' ? undefined : (await control.getTask({ taskId }, call).catch(ignoreMissing))?.task;
    if (task === undefined) return sourceOf({ id: taskId, service: taskId, name: '', slot: 0, hasEnded: true }, nodeId);
    const { name = '', labels = {} } = task.serviceAnnotations ?? {};
    const service = labels[CRON_OF_LABEL] ?? (name || task.serviceId);
    return sourceOf({ id: taskId, service, name, slot: Number(task.slot), hasEnded: hasEnded(task) }, nodeId);
  }
}

function sourceOf(task: Omit<LoggedTask, '$typeName'>, nodeId: string): LogSource {
  const { id: taskId, service, name, slot } = task;
  return { taskId, nodeId, name, slot, hasEnded: task.hasEnded, replica: `${service} ${slot || nodeId}` };
}
