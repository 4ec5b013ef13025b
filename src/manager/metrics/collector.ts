import { NodeStatus_State, taskState, TaskState } from '../../api/index.js';
import { type Clock, Code, type Component, isSwarmError, type Logger } from '../../base/index.js';
import {
  by,
  type ObjectEvent,
  type Objects,
  type ReadTransaction,
  type Store,
  type Subscription,
} from '../../store/index.js';
import type { Histogram } from './histogram.js';
import type { Reading } from './reading.js';

/** Tables whose objects are only counted, with SwarmKit's names for them. */
const COUNTED = {
  service: 'services',
  network: 'networks',
  secret: 'secrets',
  config: 'configs',
} as const;

type CountedTable = keyof typeof COUNTED;

/** Tables whose objects are counted by state. */
const TABLES = ['node', 'task'] as const;

export interface MetricsCollectorDeps {
  readonly store: Store;
  readonly log: Logger;
  readonly clock?: Clock;
  /** Receives the time from a task's assignment until its node first reports on it. */
  readonly assignmentLag?: Pick<Histogram, 'observe'>;
}

/** Maximum number of tasks that wait for their node's first report. Further tasks are not timed. */
const ASSIGNED_MAX = 10_000;

/**
 * Counts the store's objects by state while this manager leads. It counts all of them at the start, and then follows
 * the events. Afterwards all counters are zero.
 */
export class MetricsCollector implements Component {
  readonly #deps: MetricsCollectorDeps;
  #nodes = zeros(NodeStatus_State);
  #tasks = zeros(TaskState);
  #leads = false;
  /** When tasks were assigned, by task id. */
  readonly #assignedMs = new Map<string, number>();

  constructor(deps: MetricsCollectorDeps) {
    this.#deps = deps;
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#leads = true;
    try {
      while (!signal.aborted) await this.#followUntilCutOff(signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#reset();
      this.#leads = false;
    }
  }

  /** All gauges, including those for states without objects. */
  readings(): readonly Reading[] {
    const objects = Object.entries(COUNTED).map(([table, plural]) => ({
      name: `swarm_manager_${plural}_total`,
      help: `The number of ${plural} in the cluster object store`,
      labels: {},
      value: this.#leads ? this.#deps.store.view((tx) => tx.count(table as CountedTable)) : 0,
    }));
    return [
      ...byState('swarm_manager_nodes', 'The number of nodes', this.#nodes, NodeStatus_State),
      ...byState(
        'swarm_manager_tasks_total',
        'The number of tasks in the cluster object store',
        this.#tasks,
        TaskState,
      ),
      ...objects,
      {
        name: 'swarm_manager_leader',
        help: 'Indicates if this manager node is a leader',
        labels: {},
        value: this.#leads ? 1 : 0,
      },
    ];
  }

  /** Counts everything, then follows the events. Returns if it has fallen too far behind. */
  async #followUntilCutOff(signal: AbortSignal): Promise<void> {
    const [, subscription] = this.#deps.store.viewAndWatch((tx) => this.#count(tx), { tables: TABLES, commits: false });
    try {
      await this.#follow(subscription, signal);
    } catch (error) {
      if (!isSwarmError(error, Code.RESOURCE_EXHAUSTED)) throw error;
      this.#deps.log.warn({}, 'store events were missed: counting all metrics again');
    } finally {
      subscription[Symbol.dispose]();
    }
  }

  async #follow(subscription: Subscription, signal: AbortSignal): Promise<never> {
    for (;;) {
      for (const event of await subscription.next(signal)) if (event.kind !== 'commit') this.#add(event);
    }
  }

  #count(tx: ReadTransaction): void {
    this.#reset();
    for (const node of tx.find('node', by.all())) add(this.#nodes, nodeState(node), 1);
    for (const task of tx.find('task', by.all())) add(this.#tasks, taskState(task), 1);
  }

  #add(event: ObjectEvent): void {
    if (event.table === 'node') {
      if (event.kind === 'update') add(this.#nodes, nodeState(event.oldObject), -1);
      add(this.#nodes, nodeState(event.object), event.kind === 'remove' ? -1 : 1);
    } else if (event.table === 'task') {
      this.#timeAssignment(event.object, event.kind === 'remove');
      if (event.kind === 'update') add(this.#tasks, taskState(event.oldObject), -1);
      add(this.#tasks, taskState(event.object), event.kind === 'remove' ? -1 : 1);
    }
  }

  #timeAssignment(task: Objects['task'], isRemoved: boolean): void {
    const { clock, assignmentLag } = this.#deps;
    if (clock === undefined || assignmentLag === undefined) return;
    const state = taskState(task);
    if (state < TaskState.ASSIGNED) return;
    const sinceMs = this.#assignedMs.get(task.id);
    if (state === TaskState.ASSIGNED && !isRemoved) {
      if (sinceMs === undefined && this.#assignedMs.size < ASSIGNED_MAX) {
        this.#assignedMs.set(task.id, clock.monotonicMs());
      }
      return;
    }
    if (sinceMs === undefined) return;
    this.#assignedMs.delete(task.id);
    if (!isRemoved) assignmentLag.observe(clock.monotonicMs() - sinceMs);
  }

  #reset(): void {
    this.#assignedMs.clear();
    this.#nodes = zeros(NodeStatus_State);
    this.#tasks = zeros(TaskState);
  }
}

/** A generated enum: names by number, and numbers by name. */
type StateEnum = Readonly<Record<string, string | number>>;

type Counts = Map<number, number>;

function zeros(states: StateEnum): Counts {
  return new Map(Object.values(states).flatMap((state) => (typeof state === 'number' ? [[state, 0] as const] : [])));
}

/** Also counts states that only newer versions know, under their number. */
function add(counts: Counts, state: number, change: number): void {
  counts.set(state, (counts.get(state) ?? 0) + change);
}

function byState(name: string, help: string, counts: Counts, states: StateEnum): readonly Reading[] {
  return [...counts].map(([state, value]) => {
    const label = String(states[state] ?? state).toLowerCase();
    return { name, help, labels: { state: label }, value };
  });
}

function nodeState(node: Objects['node']): number {
  return node.status?.state ?? NodeStatus_State.UNKNOWN;
}
