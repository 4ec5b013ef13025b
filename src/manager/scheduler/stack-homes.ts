// A stack needs all its volumes. If each is on another node, the loss of any of those nodes stops it.
import { NodeRole, type Task } from '../../api/index.js';
import type { Random } from '../../base/index.js';
import type { ClusterState } from './cluster-state.js';
import type { NodeInfo } from './node-info.js';

/**
 * The nodes to try first for a task that gives a stack's volume its first node: those that have the stack's other
 * volumes. Workers come next if the swarm has one manager, because that must survive to start the tasks elsewhere.
 */
export function* stackHomes(state: ClusterState, task: Task, random: Random): Generator<NodeInfo, void, undefined> {
  // After a failed attempt, the usual ranking finds another node.
  const stack = state.homes.of(task) === undefined ? state.affinities.stackDataOf(task) : undefined;
  if (stack === undefined) return;
  yield* stack.nodeIds.flatMap((id) => state.node(id) ?? []);
  for (const id of stack.unrecordedServiceIds) yield* state.nodes.filter((info) => info.activeTasksOf(id) > 0);
  if (state.nodes.filter(isManager).length !== 1) return;
  for (const info of state.byLoad.emptiestFirst(random)) if (!isManager(info)) yield info;
}

function isManager({ node }: NodeInfo): boolean {
  return node.spec?.desiredRole === NodeRole.MANAGER;
}
