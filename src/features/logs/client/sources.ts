import type { LogMessage, Task } from '../../../api/index.js';
import { ignoreMissing } from '../../../base/index.js';
import { CRON_OF_LABEL } from '../../../specs/labels.js';
import type { Connection } from '../../connection.js';

/** Size limit of the cache. The cache is cleared when it is full. */
const REMEMBERED_MAX = 10_000;

/** The task that has printed a line. */
export interface LogSource {
  readonly taskId: string;
  readonly nodeId: string;
  /** Undefined if it no longer exists: its log may outlive it. */
  readonly task: Task | undefined;
  /** The same for all tasks that have followed each other, also across the runs of a cron job. */
  readonly replica: string;
}

/** Looks up the tasks of log lines, and caches them. */
export class LogSources {
  readonly #known = new Map<string, Promise<LogSource>>();

  constructor(private readonly connection: Connection) {}

  of({ context }: Pick<LogMessage, 'context'>): Promise<LogSource> {
    const { taskId = '', nodeId = '' } = context ?? {};
    const key = `${taskId}@${nodeId}`;
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    if (this.#known.size >= REMEMBERED_MAX) this.#known.clear();
    const asked = this.#ask(taskId, nodeId);
    this.#known.set(key, asked);
    return asked;
  }

  async #ask(taskId: string, nodeId: string): Promise<LogSource> {
    const { control, call } = this.connection;
    const task = taskId === '' ? undefined : (await control.getTask({ taskId }, call).catch(ignoreMissing))?.task;
    const service = task?.serviceAnnotations?.labels[CRON_OF_LABEL] ?? task?.serviceId;
    return { taskId, nodeId, task, replica: task === undefined ? taskId : `${service} ${task.slot || nodeId}` };
  }
}
