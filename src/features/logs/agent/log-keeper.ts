import type { Controller } from '../../../agent/exec/index.js';
import type { RequestTaker } from '../../../agent/request-taker.js';
import type { WorkerTask } from '../../../agent/worker.js';
import {
  hasEnded,
  TaskState,
  taskState,
  type LogOrder,
  type LogPage,
  type LogSearch,
  type Task,
} from '../../../api/index.js';
import {
  errorText,
  MINUTE_MS,
  nextOnGrid,
  refusal,
  reportBug,
  SteadyClock,
  WakeUp,
  type Clock,
  type FeatureLog,
} from '../../../base/index.js';
import type { RpcChannel } from '../../../rpc/index.js';
import { DAMAGED_LOGS_LABEL, UNREADABLE_LOGS_LABEL } from '../model/labels.js';
import { DEFAULT_LIMITS, isInScope, type Limits, type LogStore } from '../model/log-store.js';
import { isStored, originOf, type IsRestricted } from '../model/origin.js';
import { NodeSearch, type LocalTask } from './node-search.js';
import { Recorder } from './recorder.js';
import { sendPages } from './send-pages.js';

/** How often the unfinished blocks of quiet tasks are stored, and old lines are deleted. */
const PERIOD_MS = MINUTE_MS;

/** The most searches that may run at a time. Each holds a block of each replica in memory. */
const SEARCHES_MAX = 16;

/** How long a change of the node's labels waits for running searches. */
const SEARCH_GRACE_MS = 2 * MINUTE_MS;

/** The most tasks with unreadable logs that the node's label lists. Each makes the node's description larger. */
const REPORTED_TASKS_MAX = 50;

interface KeeperDeps {
  readonly store: LogStore;
  readonly tasks: () => readonly WorkerTask[];
  readonly isRestricted: IsRestricted;
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** Stores the logs of this node's tasks, and answers the leader's requests to search or delete them. */
export class LogKeeper {
  /** The path of an earlier, damaged store. */
  #damagedPath: string | undefined;
  #labels: Readonly<Record<string, string>> = {};
  /** By task id. */
  readonly #recorders = new Map<string, Recorder>();
  /** The cluster's limits for stored logs. Undefined until a leader has announced them. */
  #limits: Limits | undefined;
  #steadyClock: SteadyClock | undefined;
  #searchCount = 0;
  #isClosed = false;
  readonly #wakeUp = new WakeUp();

  constructor(private readonly deps: KeeperDeps) {}

  /**
   * How long the agent should delay a change of the node's labels. Such a change needs a new session with the
   * dispatcher, which ends all running searches.
   */
  get graceMs(): number {
    return this.#searchCount > 0 ? SEARCH_GRACE_MS : 0;
  }

  /**
   * The engine labels that report a damaged store and unreadable logs in the node's description.
   * @param mayChange if false, the last labels are returned again. A change needs a new session with the dispatcher,
   * which the caller may not want now.
   */
  labels(mayChange: boolean): Readonly<Record<string, string>> {
    if (!mayChange) return this.#labels;
    const unreadableIds = [...this.#recorders].flatMap(([id, { openGap }]) => (openGap === undefined ? [] : id));
    this.#labels = {
      ...(this.#damagedPath !== undefined && { [DAMAGED_LOGS_LABEL]: this.#damagedPath }),
      ...(unreadableIds.length > 0 && { [UNREADABLE_LOGS_LABEL]: unreadableIds.slice(0, REPORTED_TASKS_MAX).join() }),
    };
    return this.#labels;
  }

  /** Starts to record a task, if it has started and is not recorded yet. */
  observe(task: Task, controller: Controller): void {
    if (!this.#recorders.has(task.id)) this.#addRecorder(task, controller)?.start();
  }

  /** Stops the task and stores its last lines, which the removal of its container would otherwise delete. */
  async beforeRemoval(task: Task, controller: Controller, signal: AbortSignal): Promise<void> {
    const recorder = this.#recorders.get(task.id) ?? this.#addRecorder(task, controller);
    if (recorder === undefined) return;
    // A failure does not matter here: the removal tries to stop the task again.
    if (!hasEnded(task)) await controller.shutdown(signal).catch(() => undefined);
    await recorder.finish(signal);
    this.#recorders.delete(task.id);
  }

  /** Periodically deletes old lines, and stores the blocks that are not full yet. */
  async run(signal: AbortSignal): Promise<never> {
    const { store, clock, log } = this.deps;
    for (;;) {
      await this.#wakeUp.waitUntil(clock, nextOnGrid(clock.monotonicMs(), PERIOD_MS), signal);
      try {
        this.#damagedPath = await store.trim(await this.#steadyMs(), this.#limits);
        for (const recorder of this.#recorders.values()) await recorder.flush();
      } catch (error) {
        reportBug(log, error);
        log.warn({ error: errorText(error) }, 'cannot store logs, will retry');
      }
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const recorders = [...this.#recorders.values()];
    await Promise.allSettled(recorders.map((recorder) => recorder.stop().then(() => recorder.flush())));
  }

  /** Returns the agent's handlers for the leader's requests: searches, removals and new limits. */
  taker(channel: RpcChannel): RequestTaker {
    return {
      abilities: ['storesLogs'],
      takes: {
        logOrder: (order, signal) =>
          sendPages(order.id, (inner) => this.#serve(order, inner), { ...this.deps, channel }, signal),
        logLimits: ({ keepMs, bytesMax }) => {
          const old = this.#limits ?? DEFAULT_LIMITS;
          this.#limits = { keepMs, bytesMax };
          if (keepMs !== old.keepMs || bytesMax !== old.bytesMax) this.#wakeUp.notify();
        },
      },
    };
  }

  /**
   * The current time for computing the age of lines. It follows a forward jump of the clock only after a day, so that a
   * wrong clock does not expire the lines.
   */
  async #steadyMs(): Promise<number> {
    const { store, clock } = this.deps;
    this.#steadyClock ??= new SteadyClock(clock, await store.trimmedMs());
    return this.#steadyClock.nowMs();
  }

  #addRecorder(task: Task, controller: Controller): Recorder | undefined {
    const isRecorded = controller.logs !== undefined && this.#isSearchable(task) && isStored(task);
    if (this.#isClosed || !isRecorded) return undefined;
    const oldestMs = async () => (await this.#steadyMs()) - (this.#limits ?? DEFAULT_LIMITS).keepMs;
    const recorder = new Recorder(originOf(task), controller, { ...this.deps, oldestMs });
    this.#recorders.set(task.id, recorder);
    return recorder;
  }

  /** Whether the task has started, and every user may read its log. */
  #isSearchable(task: Task): boolean {
    const state = taskState(task);
    return state >= TaskState.STARTING && state !== TaskState.REJECTED && !this.deps.isRestricted(task.spec);
  }

  async *#serve({ order }: LogOrder, signal: AbortSignal): AsyncGenerator<LogPage, void, undefined> {
    if (order.case === 'search') yield* this.#search(order.value, signal);
    else if (order.case === 'removeStack') await this.#removeStack(order.value);
  }

  async *#search(search: LogSearch, signal: AbortSignal): AsyncGenerator<LogPage, void, undefined> {
    if (this.#searchCount >= SEARCHES_MAX) throw refusal(`${SEARCHES_MAX} other searches are running: try again later`);
    this.#searchCount++;
    try {
      const localTasks = await this.#localTasks(search, signal);
      yield* new NodeSearch(search, this.deps.store, localTasks, this.deps.clock, signal).pages();
    } finally {
      this.#searchCount--;
    }
  }

  /** The search's tasks on this node, after their recorders have had a moment to catch up. */
  async #localTasks(search: LogSearch, signal: AbortSignal): Promise<readonly LocalTask[]> {
    const recorders = [...this.#recorders.values()].filter(({ origin }) => isInScope(search, origin));
    const caughtUpIds = new Set<string>();
    await Promise.all(
      recorders.map(async (recorder) => {
        if (await recorder.catchUp(signal)) caughtUpIds.add(recorder.origin.id);
      }),
    );
    return this.deps.tasks().flatMap(({ task, controller }) => {
      if (controller === undefined || !this.#isSearchable(task) || !isInScope(search, originOf(task))) return [];
      return { task, controller, isCaughtUp: caughtUpIds.has(task.id), openGap: this.#recorders.get(task.id)?.openGap };
    });
  }

  /**
   * Deletes a stack's lines. Its tasks may still be stopping, so their recorders are discarded first. Otherwise they
   * would store their last lines after the deletion.
   */
  async #removeStack(stack: string): Promise<void> {
    const staying = this.deps.tasks().filter(({ task }) => !hasEnded(task) && task.desiredState < TaskState.SHUTDOWN);
    const stayingIds = new Set(staying.map(({ task }) => task.id));
    for (const [id, recorder] of this.#recorders) {
      if (recorder.origin.stack === stack && !stayingIds.has(id)) await recorder.discard();
    }
    await this.deps.store.removeStack(stack);
  }
}
