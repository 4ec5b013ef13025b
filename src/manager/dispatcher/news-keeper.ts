import { equals } from '@bufbuild/protobuf';

import {
  create,
  isOnNode,
  isRunnable,
  NetworkNewsSchema,
  TaskState,
  taskState,
  type Cluster,
  type Task,
} from '../../api/index.js';
import { sleep, WakeUp, type Clock } from '../../base/index.js';
import { mayBeAnnounced } from '../../specs/lost-nodes.js';
import { by, type ObjectEvent, type ReadTransaction, type Store } from '../../store/index.js';
import { commonNews, graceLeftMs } from './network-news.js';

/** Least time between two changes of the news, because each one goes to all nodes. */
const PAUSE_MS = 500;

export interface NewsKeeperDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly cluster: () => Cluster | undefined;
  /** Whether the node's agent is connected, and so learns what becomes of its tasks. */
  readonly hasSession: (nodeId: string) => boolean;
  readonly onChanged: () => void;
}

/**
 * Keeps the network news up to date. A task is listed if it ends while its node has no session, and stays listed until
 * the node is back and has stopped it. The list names only tasks that have ended, so an outdated one blocks no other.
 */
export class NewsKeeper {
  current = create(NetworkNewsSchema);
  /** By id, as they were last stored. */
  readonly #ended = new Map<string, Task>();
  readonly #changed = new WakeUp();
  #hasLostNodes = false;

  constructor(private readonly deps: NewsKeeperDeps) {}

  /** Reads the whole store: at the start, and after events were missed. */
  readAll(): void {
    for (const state of [TaskState.SHUTDOWN, TaskState.REMOVE]) {
      this.#list(this.deps.store.view((tx) => tx.find('task', by.desiredState(state))));
    }
    this.#refresh();
    this.#changed.notify();
  }

  /** Call it when a node's session has begun or ended. */
  checkNode(nodeId: string): void {
    if (!this.deps.hasSession(nodeId)) this.#list(this.deps.store.view((tx) => tx.find('task', by.node(nodeId))));
    if (this.#hasNews) this.#changed.notify();
  }

  /** Whether an event of a task or service matters. Must be cheap: the store filters events with it. */
  concerns(event: ObjectEvent): boolean {
    if (event.table === 'service') return this.#ended.size > 0;
    return event.table === 'task' && (this.#ended.has(event.object.id) || endsTask(event));
  }

  observe(event: ObjectEvent): void {
    if (event.table === 'task') {
      const { id, nodeId } = event.object;
      if (!this.#ended.has(id) && (!endsTask(event) || this.deps.hasSession(nodeId))) return;
      this.#ended.set(id, event.object);
    }
    if (event.table === 'node') this.checkNode(event.object.id);
    else if (event.table === 'cluster' || this.#hasNews) this.#changed.notify();
  }

  async run(signal: AbortSignal): Promise<never> {
    const { clock } = this.deps;
    for (;;) {
      const wakeAtMs = this.#refresh();
      if (this.#hasNews) await sleep(clock, PAUSE_MS, signal);
      await this.#changed.waitUntil(clock, wakeAtMs, signal);
    }
  }

  get #hasNews(): boolean {
    return this.#ended.size > 0 || this.#hasLostNodes;
  }

  #list(tasks: readonly Task[]): void {
    for (const task of tasks) {
      if (!isRunnable(task) && mayBeAnnounced(task) && !this.deps.hasSession(task.nodeId))
        this.#ended.set(task.id, task);
    }
  }

  /** Returns when the news change without an event. */
  #refresh(): number | undefined {
    const { store, clock, hasSession, onChanged } = this.deps;
    const cluster = this.deps.cluster();
    const lostNodes = cluster?.lostNodes ?? [];
    const nowMs = clock.nowMs();
    const news = store.view((tx) => {
      for (const task of this.#ended.values()) if (!this.#staysListed(tx, task)) this.#ended.delete(task.id);
      return commonNews(tx, { cluster, endedTasks: [...this.#ended.values()], hasSession, nowMs });
    });
    this.#hasLostNodes = lostNodes.length > 0;
    if (!equals(NetworkNewsSchema, news, this.current)) {
      this.current = news;
      onChanged();
    }
    const waitsMs = lostNodes.map((lost) => graceLeftMs(lost, nowMs)).filter((leftMs) => leftMs > 0);
    return waitsMs.length === 0 ? undefined : clock.monotonicMs() + Math.min(...waitsMs);
  }

  /** The cluster's record of a lost node takes over its orphaned tasks. */
  #staysListed(tx: ReadTransaction, task: Task): boolean {
    if (taskState(task) === TaskState.ORPHANED || tx.get('node', task.nodeId) === undefined) return false;
    if (!this.deps.hasSession(task.nodeId)) return true;
    const stored = tx.get('task', task.id);
    return stored !== undefined && isOnNode(stored);
  }
}

/** Whether a change tells a task to stop, or rejects or deletes it, while its node may announce it. */
function endsTask(event: ObjectEvent & { readonly table: 'task' }): boolean {
  if (event.kind !== 'update') return event.kind === 'remove' && mayBeAnnounced(event.object);
  return mayBeAnnounced(event.oldObject) && !(isRunnable(event.object) && isOnNode(event.object));
}
