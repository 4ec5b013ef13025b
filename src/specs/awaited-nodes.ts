// A node that is down or drained holds up no deployment that does not need it. This file tells which replicas only wait
// for such a node.
import {
  createdMs,
  hasEnded,
  isComplete,
  isDown,
  isDrained,
  isJob,
  nodeName,
  TaskState,
  taskState,
  type Node,
  type Service,
  type Task,
} from '../api/index.js';
import { cachedIfFrozen, HOUR_MS } from '../base/index.js';
import { pinOf } from './data-pin.js';
import { memberOf } from './members.js';
import { replicasOf, type Replica } from './replicas.js';
import { DirtyCheck, sameProgram } from './task-dirty.js';

/**
 * A pending task of this age counts as having run before. The swarm deletes the tasks of a node that has been down for
 * a day, and their replacements are a little younger.
 */
const FORGOTTEN_MS = 23 * HOUR_MS;

/** A replica that has no node, because the one that it needs is unavailable. */
export interface WaitingReplica extends Replica, AwaitedNode {}

interface AwaitedNode {
  /** Such as `node w1, which is down`. */
  readonly awaited: string;
  /** Undefined if it was removed. */
  readonly node: Node | undefined;
}

/**
 * The waiting replicas by their keys.
 * @param nodes all of the swarm. It is called only if a task has found no node.
 */
export function replicasWithoutNode(
  service: Service,
  tasks: readonly Task[],
  nodes: () => readonly Node[],
): ReadonlyMap<string, WaitingReplica> {
  const waiting = new Map<string, WaitingReplica>();
  if (!tasks.some(hasNoNode)) return waiting;
  const all = nodes();
  const nodesById = new Map(all.map((node) => [node.id, node]));
  const lacking = lackingNode(service, all);
  const wasOnAwayNode = ({ nodeId }: Task): boolean => unavailable(nodesById.get(nodeId)) !== undefined;
  if (lacking === undefined && pinOf(service.spec?.task) === '' && !tasks.some(wasOnAwayNode)) return waiting;
  for (const replica of replicasOf(service, tasks)) {
    const { key, tasks: own, live, running, ends } = replica;
    const isPending = live.length > 0 && live.every(hasNoNode);
    const awaited = isPending ? awaitedNode(service, replica, nodesById, lacking) : undefined;
    // Spreading two objects takes ten times as long.
    if (awaited)
      waiting.set(key, { key, tasks: own, live, running, ends, awaited: awaited.awaited, node: awaited.node });
  }
  return waiting;
}

/** Whether the service's current program has run in the replica. That of a job must have completed. */
export function hasRunBefore(service: Service, { tasks, live }: Replica, nowMs: number): boolean {
  const isProof = (task: Task): boolean =>
    (isJob(service) ? isComplete(task) : taskState(task) >= TaskState.RUNNING && task.nodeId !== '') &&
    sameProgram(service.spec?.task, task.spec);
  return tasks.some(isProof) || (!isJob(service) && live.every((task) => nowMs - createdMs(task) >= FORGOTTEN_MS));
}

/** Whether the scheduler has found no node for the task. */
export function hasNoNode({ nodeId, status }: Task): boolean {
  return nodeId === '' && status?.state === TaskState.PENDING && status.err !== '';
}

function awaitedNode(
  service: Service,
  { tasks }: Replica,
  nodes: ReadonlyMap<string, Node>,
  lacking: Node | undefined,
): AwaitedNode | undefined {
  const pin = pinOf(service.spec?.task);
  if (pin !== '')
    return nodes.has(pin) ? unavailable(nodes.get(pin)) : { awaited: 'a node that was removed', node: undefined };
  const last = nodes.get(tasks.find(({ nodeId }) => nodeId !== '')?.nodeId ?? '');
  // The next task may only wait for the volume or the port of the last one.
  const isStopping = tasks.some((task) => task.nodeId === last?.id && !hasEnded(task));
  return unavailable(last) ?? (isStopping ? undefined : unavailable(lacking));
}

/** An unavailable node without which the service's placement allows too few tasks. */
function lackingNode(service: Service, nodes: readonly Node[]): Node | undefined {
  const { mode, task } = service.spec ?? {};
  const replicas = mode?.case === 'replicated' ? Number(mode.value.replicas) : 1;
  const perNode = memberOf(service) === undefined ? Number(task?.placement?.maxReplicas ?? 0n) || replicas : 1;
  const check = new DirtyCheck();
  const fitting = nodes.filter((node) => check.fits(service, node));
  const lacking = fitting.filter((node) => unavailable(node) !== undefined);
  const needed = Math.ceil(replicas / perNode);
  return fitting.length >= needed && fitting.length - lacking.length < needed ? lacking[0] : undefined;
}

function unavailable(node: Node | undefined): AwaitedNode | undefined {
  return node && awaitedIfAway(node);
}

const awaitedIfAway = cachedIfFrozen((node: Node): AwaitedNode | undefined => {
  if (!(isDown(node) || isDrained(node))) return undefined;
  return { awaited: `node ${nodeName(node)}, which is ${isDown(node) ? 'down' : 'drained'}`, node };
});
