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
import { NodeSearch } from './node-search.js';
import { Recorder } from './recorder.js';
import { sendPages } from './send-pages.js';

/** Period in which the lines of quiet tasks are stored, and old lines are deleted. */
const PERIOD_MS = 60_000;

/** Each search holds a block of each replica in memory. */
const SEARCHES_MAX = 16;

/** How long a change of the node's labels waits for running searches. */
const SEARCH_GRACE_MS = 120_000;

/** Limits the size of the node's description. */
const REPORTED_TASKS_MAX = 50;

interface KeeperDeps {
  readonly store: LogStore;
  readonly tasks: () => readonly WorkerTask[];
  readonly isRestricted: IsRestricted;
  readonly clock: Clock;
  readonly log: FeatureLog;
}

/** Stores the logs of this node's tasks, and serves the leader's orders about them. */
export class LogKeeper {
  #damagedPath: string | undefined;
  #labels: Readonly<Record<string, string>> = {};
  readonly #recorders = new Map<string, Recorder>();
  /** Undefined until a leader has announced them. */
  #limits: Limits | undefined;
  #steadyClock: SteadyClock | undefined;
  #searches = 0;
  #isClosed = false;
  readonly #wakeUp = new WakeUp();

  constructor(private readonly deps: KeeperDeps) {}

  /** How long a change that needs a new session should wait. A new session ends all searches. */
  get graceMs(): number {
    return this.#searches > 0 ? SEARCH_GRACE_MS : 0;
  }

  /** Engine labels for the node's description. A change needs a new session. */
  labels(mayChange: boolean): Readonly<Record<string, string>> {
    if (!mayChange) return this.#labels;
    const unreadableIds = [...this.#recorders].flatMap(([id, { openGap }]) => (openGap === undefined ? [] : id));
    this.#labels = {
      ...(this.#damagedPath !== undefined && { [DAMAGED_LOGS_LABEL]: this.#damagedPath }),
      ...(unreadableIds.length > 0 && { [UNREADABLE_LOGS_LABEL]: unreadableIds.slice(0, REPORTED_TASKS_MAX).join() }),
    };
    return this.#labels;
  }

  observe(task: Task, controller: Controller): void {
    if (!this.#recorders.has(task.id)) this.#add(task, controller)?.start();
  }

  async beforeRemoval(task: Task, controller: Controller, signal: AbortSignal): Promise<void> {
    const recorder = this.#recorders.get(task.id) ?? this.#add(task, controller);
    if (recorder === undefined) return;
    // If this fails, the removal stops the task.
    if (!hasEnded(task)) await controller.shutdown(signal).catch(() => undefined);
    await recorder.finish(signal);
    this.#recorders.delete(task.id);
  }

  async run(signal: AbortSignal): Promise<never> {
    const { store, clock, log } = this.deps;
    for (;;) {
      await this.#wakeUp.waitUntil(clock, clock.monotonicMs() + PERIOD_MS, signal);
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
    await Promise.allSettled([...this.#recorders.values()].map((one) => one.stop().then(() => one.flush())));
  }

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

  /** The time by which lines are too old. */
  async #steadyMs(): Promise<number> {
    const { store, clock } = this.deps;
    this.#steadyClock ??= new SteadyClock(clock, await store.trimmedMs());
    return this.#steadyClock.nowMs();
  }

  #add(task: Task, controller: Controller): Recorder | undefined {
    if (this.#isClosed || controller.logs === undefined || !this.#isSearched(task) || !isStored(task)) return undefined;
    const oldestMs = async () => (await this.#steadyMs()) - (this.#limits ?? DEFAULT_LIMITS).keepMs;
    const recorder = new Recorder(originOf(task), controller, { ...this.deps, oldestMs });
    this.#recorders.set(task.id, recorder);
    return recorder;
  }

  #isSearched(task: Task): boolean {
    const state = taskState(task);
    return state >= TaskState.STARTING && state !== TaskState.REJECTED && !this.deps.isRestricted(task.spec);
  }

  async *#serve({ order }: LogOrder, signal: AbortSignal): AsyncGenerator<LogPage, void, undefined> {
    if (order.case === 'search') yield* this.#search(order.value, signal);
    else if (order.case === 'removeStack') await this.#removeStack(order.value);
  }

  async *#search(search: LogSearch, signal: AbortSignal): AsyncGenerator<LogPage, void, undefined> {
    if (this.#searches >= SEARCHES_MAX) throw refusal(`${SEARCHES_MAX} other searches are running: try again later`);
    this.#searches++;
    try {
      const recorders = [...this.#recorders].filter(([, { origin }]) => isInScope(search, origin));
      const caughtUp = new Set(
        await Promise.all(recorders.map(async ([id, one]) => (await one.catchUp(signal)) && id)),
      );
      const present = this.deps
        .tasks()
        .flatMap(({ task, controller }) =>
          controller !== undefined && this.#isSearched(task) && isInScope(search, originOf(task))
            ? { task, controller, isCaughtUp: caughtUp.has(task.id), openGap: this.#recorders.get(task.id)?.openGap }
            : [],
        );
      yield* new NodeSearch(search, this.deps.store, present, this.deps.clock, signal).pages();
    } finally {
      this.#searches--;
    }
  }

  /** The stack's last containers may still be on their way out. */
  async #removeStack(stack: string): Promise<void> {
    const wanted = this.deps.tasks().filter(({ task }) => !hasEnded(task) && task.desiredState < TaskState.SHUTDOWN);
    const kept = new Set(wanted.map(({ task }) => task.id));
    for (const [id, recorder] of this.#recorders)
      if (recorder.origin.stack === stack && !kept.has(id)) await recorder.discard();
    await this.deps.store.removeStack(stack);
  }
}
