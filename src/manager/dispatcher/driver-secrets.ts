import type { Secret, SecretAnswer, Task } from '../../api/index.js';
import { SetMap } from '../../base/index.js';

/** Maximum number of secrets requested at the same time for one node. The others follow later. */
const REQUESTS_MAX = 16;

/** A request to a driver, made for the first task that waits for the secret. */
export interface SecretRequest {
  readonly secret: Secret;
  readonly task: Task;
  /** Ids of all tasks of the node that wait for the answer. */
  readonly waiting: readonly string[];
}

/**
 * Values from secret drivers for the tasks of one node, kept in memory while a task there needs them. A value for a
 * single task is sent under the id `secret.task`, where that task's agent looks first.
 */
export class DriverSecrets {
  /** Secrets by the id under which they are sent. */
  readonly #values = new Map<string, Secret>();
  /** Secrets with a separate value for each task. */
  readonly #perTask = new Set<string>();
  /** Secrets without a value, by task. The task is sent without them and fails on its node for that reason. */
  readonly #failed = new SetMap<string, string>();
  readonly #asked = new Map<string, { secret: Secret; task: Task; waiting: string[] }>();

  /**
   * Whether the driver has answered for this task or need not be asked. Otherwise, queues a request if there is space.
   */
  settled(secret: Secret, task: Task): boolean {
    const { id } = secret;
    const own = ownId(id, task.id);
    if (this.#values.has(id) || this.#values.has(own) || this.#failed.get(task.id).has(id)) return true;
    const key = this.#perTask.has(id) ? own : id;
    const asked = this.#asked.get(key);
    if (asked !== undefined) asked.waiting.push(task.id);
    else if (this.#asked.size < REQUESTS_MAX) this.#asked.set(key, { secret, task, waiting: [task.id] });
    return false;
  }

  /** Takes the requests that were queued since the last call. */
  takeRequests(): readonly SecretRequest[] {
    const requests = [...this.#asked.values()];
    this.#asked.clear();
    return requests;
  }

  /** Stores an answer; undefined when the driver has no value. */
  answer({ secret, task, waiting }: SecretRequest, given: SecretAnswer | undefined): void {
    if (given === undefined) {
      for (const taskId of waiting) this.#failed.add(taskId, secret.id);
      return;
    }
    const { value, doNotReuse } = given;
    if (doNotReuse) this.#perTask.add(secret.id);
    const id = doNotReuse ? ownId(secret.id, task.id) : secret.id;
    this.#values.set(id, {
      ...secret,
      id,
      internal: doNotReuse || secret.internal,
      ...(secret.spec === undefined ? {} : { spec: { ...secret.spec, data: value } }),
    });
  }

  /** The id under which this task gets the secret. */
  idFor(secretId: string, taskId: string): string {
    const own = ownId(secretId, taskId);
    return this.#values.has(own) ? own : secretId;
  }

  /** The secret to send under this id, if a driver provided it. */
  value(id: string): Secret | undefined {
    return this.#values.get(id);
  }

  /** Drops a value that no task on the node needs any more. Returns whether there was one. */
  forget(id: string): boolean {
    return this.#values.delete(id);
  }

  /** Call this when the task has ended or is gone. */
  forgetTask(taskId: string): void {
    this.#failed.deleteAll(taskId);
  }
}

function ownId(secretId: string, taskId: string): string {
  return `${secretId}.${taskId}`;
}
