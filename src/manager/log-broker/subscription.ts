import {
  create,
  LogSelectorSchema,
  SubscriptionMessageSchema,
  TaskState,
  taskState,
  type LogMessage,
  type LogSelector,
  type LogSubscriptionOptions,
  type SubscriptionMessage,
  type Task,
} from '../../api/index.js';
import { Code, invalid, SwarmError } from '../../base/index.js';
import { by, type ReadTransaction } from '../../store/index.js';
import { DeliveredLines } from './delivered-lines.js';
import type { LogQueue } from './log-queue.js';

export interface LogRequest {
  readonly id: string;
  readonly selector: LogSelector;
  readonly options: LogSubscriptionOptions | undefined;
}

/** Throws InvalidArgument for a selector that selects nothing. */
export function checkSelector(selector: LogSelector | undefined): LogSelector {
  if (selector === undefined) throw invalid('log selector must be provided');
  if (selector.serviceIds.length + selector.taskIds.length + selector.nodeIds.length === 0) {
    throw invalid('log selector must not be empty');
  }
  return selector;
}

/** Accepts lines of one stream of a node, in order, once there is space. Returns false when the reader is gone. */
export type LineDelivery = (messages: readonly LogMessage[], signal: AbortSignal) => Promise<boolean>;

/** One reader of logs: which nodes have logs for it, which of them have finished, and why lines are missing. */
export class LogSubscription {
  readonly queue: LogQueue;
  /** For a follower of a cron job: a subscription for each run, by its id. Nodes cannot change a selector. */
  readonly ofRuns = new Map<string, LogSubscription>();
  closed = false;
  readonly #request: LogRequest;
  /** Every node that has logs for the reader, and whether it has delivered all of them. */
  readonly #nodes = new Map<string, { done: boolean }>();
  readonly #unscheduledTasks = new Set<string>();
  readonly #delivered = new DeliveredLines();
  readonly #reasons: string[] = [];

  constructor(request: LogRequest, queue: LogQueue) {
    this.#request = request;
    this.queue = queue;
  }

  get id(): string {
    return this.#request.id;
  }

  get follow(): boolean {
    return this.#request.options?.follow ?? false;
  }

  get selector(): LogSelector {
    return this.#request.selector;
  }

  /** Nodes that have logs for the reader. */
  get nodes(): readonly string[] {
    return [...this.#nodes.keys()];
  }

  /** Adds a subscription whose lines go to the same reader. */
  addRun(runId: string, id: string): LogSubscription {
    const selector = create(LogSelectorSchema, { serviceIds: [runId] });
    const added = new LogSubscription({ ...this.#request, id, selector }, this.queue);
    this.ofRuns.set(runId, added);
    return added;
  }

  /** Whether the node was ever asked for logs. */
  includes(nodeId: string): boolean {
    return this.#nodes.has(nodeId);
  }

  /** Whether to send the node the subscription: it has logs for the reader, and has not delivered all of them. */
  awaits(nodeId: string): boolean {
    return this.#nodes.get(nodeId)?.done === false;
  }

  /** Whether everything has been delivered. Never true for a follower. */
  get complete(): boolean {
    return !this.follow && [...this.#nodes.values()].every(({ done }) => done);
  }

  /** Accepts the lines of one stream. A follower gets no line twice when a node reconnects. */
  delivery(): LineDelivery {
    if (!this.follow) return (messages, signal) => this.queue.put(messages, signal);
    const newLines = this.#delivered.newLines();
    return async (messages, signal) => {
      const lines = newLines(messages);
      if (!(await this.queue.put(lines, signal))) return false;
      this.#delivered.add(lines);
      return true;
    };
  }

  /** Finds the nodes of all selected tasks. Without `follow`, leaves out tasks of a service that never started. */
  match(view: ReadTransaction): void {
    const { nodeIds, taskIds, serviceIds } = this.selector;
    for (const nodeId of nodeIds) this.#addNode(nodeId);
    for (const taskId of taskIds) {
      const task = view.get('task', taskId);
      if (task !== undefined) this.addTask(task);
    }
    for (const serviceId of serviceIds) {
      for (const task of view.find('task', by.service(serviceId))) {
        if (this.follow || (task.nodeId !== '' && taskState(task) >= TaskState.STARTING)) this.addTask(task);
      }
    }
  }

  /** Adds the node of a selected task. Returns the node's id if it is new. */
  addTask(task: Task): string | undefined {
    if (task.nodeId === '') {
      this.#unscheduledTasks.add(task.id);
      return undefined;
    }
    this.#unscheduledTasks.delete(task.id);
    return this.#addNode(task.nodeId) ? task.nodeId : undefined;
  }

  /** Forgets a task that was removed. */
  removeTask(taskId: string): void {
    this.#unscheduledTasks.delete(taskId);
    this.#delivered.forget(taskId);
  }

  /** Marks a node as finished. A reason says why it will not deliver the rest. */
  finish(nodeId: string, reason?: string): void {
    // Reasons are never shown to followers, and would accumulate over their long life.
    if (this.follow) return;
    const node = this.#nodes.get(nodeId);
    if (node === undefined || node.done) return;
    node.done = true;
    if (reason !== undefined) this.#reasons.push(reason);
    this.queue.notify();
  }

  /** Error at the end of a stream with missing lines. Docker shows its text to users. */
  get incomplete(): SwarmError | undefined {
    const unscheduled = [...this.#unscheduledTasks].map((id) => `task ${id} has not been scheduled`);
    const reasons = [...this.#reasons, ...unscheduled];
    if (reasons.length === 0) return undefined;
    return new SwarmError(
      Code.UNKNOWN,
      `warning: incomplete log stream. some logs could not be retrieved for the following reasons: ${reasons.join(', ')}`,
    );
  }

  /** Message that opens or closes the subscription at a node. */
  message(close: boolean): SubscriptionMessage {
    return create(SubscriptionMessageSchema, {
      id: this.id,
      selector: create(LogSelectorSchema, this.selector),
      ...(this.#request.options === undefined ? {} : { options: this.#request.options }),
      close,
    });
  }

  #addNode(nodeId: string): boolean {
    if (this.#nodes.has(nodeId)) return false;
    this.#nodes.set(nodeId, { done: false });
    return true;
  }
}
