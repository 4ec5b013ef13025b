import {
  isRunnable,
  isStandingBy,
  type Node,
  NodeSpec_Availability,
  type Service,
  type Task,
  TaskState,
  taskState,
} from '../../api/index.js';
import type { DirtyCheck } from '../../specs/task-dirty.js';
import type { RestartHistory } from './restart-history.js';
import { groupTasks, updatableTasks, type Slot } from './slot.js';
import { incumbentIn } from './standby.js';
import { isInvalidNode } from './task.js';

/** Changes that give a global service one task on each eligible node. */
export interface GlobalPlan {
  /** Tasks that stay, by node. The updater checks whether they match the service. */
  readonly keep: readonly Slot[];
  /** Nodes that need a task. Their old tasks may still be stopping. */
  readonly create: ReadonlyMap<string, readonly Task[]>;
  /** Tasks on nodes that are no longer eligible. */
  readonly shutdown: readonly Task[];
}

/**
 * Compares a service's tasks with the nodes. Nodes that are down or drained, or do not satisfy the constraints, lose
 * their task. Nothing changes on paused nodes. Whether a node is ready matters only to the scheduler.
 */
export function planGlobal(
  service: Service,
  nodes: readonly Node[],
  tasks: readonly Task[],
  rules: { readonly check: DirtyCheck; readonly history: RestartHistory },
): GlobalPlan {
  const slots = new Map<string, Slot>();
  const tasksByNode = groupTasks(tasks, (task) => task.nodeId);
  for (const [nodeId, slot] of tasksByNode) {
    const updatable = updatableTasks(slot, service, rules.history);
    if (updatable !== undefined) slots.set(nodeId, updatable);
  }
  const keep: Slot[] = [];
  const create = new Map<string, readonly Task[]>();
  for (const node of nodes) {
    if (isInvalidNode(node) || !rules.check.fits(service, node)) continue;
    const slot = slots.get(node.id);
    slots.delete(node.id);
    if (node.spec?.availability === NodeSpec_Availability.PAUSE) continue;
    if (slot === undefined) create.set(node.id, tasksByNode.get(node.id) ?? []);
    else keep.push(slot);
  }
  return { keep, create, shutdown: [...slots.values()].flat() };
}

/** Changes that bring one service up to date on one node, outside of a rolling update. */
export interface NodePlan {
  readonly create: boolean;
  /** An outdated task that runs until its replacement is prepared. */
  readonly incumbent?: Task | undefined;
  readonly shutdown: readonly Task[];
  /** Tasks that cannot start while the node is paused. An update would wait for them, and hold up all other nodes. */
  readonly withdraw: readonly Task[];
}

const NO_CHANGE: NodePlan = { create: false, shutdown: [], withdraw: [] };

/**
 * Plans the changes on one node after the node has changed. If the service was updated while the node was paused, the
 * outdated task is replaced now. This is not a rolling update, and sets no update status.
 */
export function planNode(
  service: Service,
  node: Node,
  tasks: readonly Task[],
  rules: { readonly check: DirtyCheck; readonly history: RestartHistory },
): NodePlan {
  const [first, ...others] = tasks;
  const slot = first === undefined ? undefined : updatableTasks([first, ...others], service, rules.history);
  if (isInvalidNode(node) || !rules.check.fits(service, node)) return { ...NO_CHANGE, shutdown: slot ?? [] };
  if (node.spec?.availability === NodeSpec_Availability.PAUSE) {
    return { ...NO_CHANGE, withdraw: tasks.filter((task) => isRunnable(task) && taskState(task) < TaskState.ASSIGNED) };
  }
  const isDirty = (task: Task): boolean => rules.check.isDirty(service, task, node);
  const incumbent = incumbentIn(slot ?? [], isDirty);
  const kept = slot?.find((task) => !isDirty(task) && (incumbent === undefined || isStandingBy(task)));
  const shutdown = (slot ?? []).filter((task) => task !== kept && task !== incumbent);
  return { ...NO_CHANGE, create: kept === undefined, incumbent, shutdown };
}
