import type { ExplainTaskResponse } from '../api/index.js';
import { sleep, type Clock, type Component } from '../base/index.js';
import type { Feed } from './feed.js';
import { CALL_TIMEOUT_MS, type Manager } from './manager.js';
import type { TaskRow } from './model/rows.js';
import type { Swarm } from './model/swarm.js';
import { kindOf } from './model/task-kind.js';

/** The leader looks at every node for each answer. */
const PERIOD_MS = 5_000;
const PERIOD_MS_PER_NODE = 10;

/** Most tasks start sooner. */
const LONG_MS = 10_000;

/** Number of services, one task of each. */
const EXPLAINED_MAX = 20;

interface ReasonDeps {
  readonly feed: Feed;
  readonly manager: () => Manager | undefined;
  readonly clock: Clock;
}

/** Has the leader explain tasks that wait for long, because their own state says little about it. */
export class ReasonReader implements Component {
  readonly #deps: ReasonDeps;

  constructor(deps: ReasonDeps) {
    this.#deps = deps;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, feed } = this.#deps;
    for (;;) {
      await feed.someone(signal);
      // Stock leaders explain nothing, and without a leader there is no answer.
      await this.#poll(signal).catch(() => signal.throwIfAborted());
      await sleep(clock, PERIOD_MS + PERIOD_MS_PER_NODE * feed.swarm.nodes.size, signal);
    }
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const { clock, feed, manager } = this.#deps;
    for (const { id } of slowTasks(feed.swarm, clock.nowMs())) {
      const answer = await manager()?.explain.explainTask({ taskId: id }, { signal, timeoutMs: CALL_TIMEOUT_MS });
      const row = feed.swarm.tasks.get(id);
      if (answer === undefined || row === undefined || !isWaiting(row)) continue;
      const why = reasonIn(answer);
      if (why !== '' && why !== row.why) feed.put('task', { ...row, why });
    }
  }
}

/** A task of each service that should run by now. Services with failures have their reason. */
function slowTasks(swarm: Swarm, nowMs: number): readonly TaskRow[] {
  const found = new Map<string, TaskRow>();
  for (const task of swarm.tasks.values()) {
    if (!isWaiting(task) || nowMs - task.madeMs < LONG_MS || found.has(task.service)) continue;
    found.set(task.service, task);
    if (found.size === EXPLAINED_MAX) break;
  }
  const hasFailed = ({ service }: TaskRow): boolean =>
    [...swarm.tasksOfService(service).values()].some((task) => kindOf(task) === 'failed');
  return [...found.values()].filter((task) => !hasFailed(task));
}

function isWaiting(task: TaskRow): boolean {
  const kind = kindOf(task);
  return kind === 'waiting' || kind === 'starting';
}

/** The most important reason and, if no node takes the task, what one of them lacks. */
function reasonIn({ reasons, nodes }: ExplainTaskResponse): string {
  const text = reasons[0]?.text ?? '';
  // Drained nodes say little about the others.
  const node = nodes.find(({ filter }) => filter !== 'ready') ?? nodes[0];
  return node === undefined || node.fits ? text : `${text}; ${node.hostname || node.nodeId}: ${node.reason}`;
}
