import { hasEnded, type LogMessage, type Task } from '../../../api/index.js';
import { ignoreMissing } from '../../../base/index.js';
import { CRON_OF_LABEL } from '../../automation/model/index.js';
import { nodeNames } from '../../../cli/swarmctl/names.js';
import { oneLine } from '../../../cli/swarmctl/render/text.js';
import type { Session } from '../../../cli/swarmctl/session.js';

/** Size limit of the cache. The cache is cleared when it is full. */
const REMEMBERED_MAX = 10_000;

/** Characters of its id that tell an ended task from others of its replica. */
const SHORT_ID_LENGTH = 6;

/** The task that has printed a line. */
export interface LogSource {
  /** `web.1@node❯ `, or `web.1@node (ended x8fy6j)❯ `; only ids if the user asked for them. */
  readonly prefix: string;
  /** The same for all tasks that have followed each other, also across the runs of a cron job. */
  readonly replica: string;
}

/** Looks up the tasks of log lines, and caches them. */
export class LogSources {
  readonly #known = new Map<string, Promise<LogSource>>();

  constructor(private readonly session: Session) {}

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
    const [task, nodes] = await Promise.all([this.#task(taskId), nodeNames(this.session, [nodeId])]);
    const { name = '', labels = {} } = task?.serviceAnnotations ?? {};
    const replica = task === undefined ? taskId : `${labels[CRON_OF_LABEL] ?? task.serviceId} ${task.slot || nodeId}`;
    if (!this.session.flags.resolve) return { prefix: `${taskId}@${nodeId}❯ `, replica };
    const place = task === undefined || name === '' ? taskId : `${name}.${task.slot || taskId}`;
    const shortId = place.endsWith(taskId) ? '' : ` ${taskId.slice(0, SHORT_ID_LENGTH)}`;
    const mark = task === undefined || hasEnded(task) ? ` (ended${shortId})` : '';
    return { prefix: `${oneLine(`${place}@${nodes.get(nodeId) ?? nodeId}`)}${mark}❯ `, replica };
  }

  /** Undefined if the task no longer exists: its log may outlive it. */
  async #task(taskId: string): Promise<Task | undefined> {
    const { control, call } = this.session;
    return taskId === '' ? undefined : (await control.getTask({ taskId }, call).catch(ignoreMissing))?.task;
  }
}
