import {
  create,
  isOnNode,
  LostNodeSchema,
  nodeName,
  timestampFromMs,
  type Cluster,
  type LostNode,
  type Node,
  type Task,
} from '../api/index.js';
import { by, type WriteTransaction } from '../store/index.js';

/** These keep the cluster object far below the size of a transaction. The oldest entries give way. */
const NODES_MAX = 1_000;
const TASKS_MAX = 10_000;

/** Whether the task's node may announce it in the gossip. */
export function mayBeAnnounced(task: Task): boolean {
  return isOnNode(task) && task.serviceId !== '' && task.networks.length > 0;
}

/** Call it before these tasks of a node are orphaned. */
export function recordLostNode(tx: WriteTransaction, nodeId: string, tasks: readonly Task[]): void {
  const [cluster] = tx.find('cluster', by.all());
  const node = tx.get('node', nodeId);
  if (cluster === undefined || node === undefined || !tasks.some(mayBeAnnounced)) return;
  tx.update('cluster', withLostNode(cluster, node, tasks));
}

/** The cluster with a record of the node and its tasks. `removedMs` is the time of its removal, if it is removed. */
export function withLostNode(cluster: Cluster, node: Node, tasks: readonly Task[], removedMs?: number): Cluster {
  const earlier = cluster.lostNodes.find(({ nodeId }) => nodeId === node.id);
  const lost = create(LostNodeSchema, {
    nodeId: node.id,
    name: nodeName(node),
    addr: node.status?.addr ?? '',
    taskIds: [...new Set([...(earlier?.taskIds ?? []), ...tasks.filter(mayBeAnnounced).map(({ id }) => id)])],
    keyTime: cluster.encryptionKeyLamportClock,
    ...(removedMs !== undefined && { removedAt: timestampFromMs(removedMs) }),
  });
  return { ...cluster, lostNodes: withinLimits([...cluster.lostNodes.filter((one) => one !== earlier), lost]) };
}

function withinLimits(nodes: readonly LostNode[]): LostNode[] {
  const kept: LostNode[] = [];
  let tasksLeft = TASKS_MAX;
  for (const node of nodes.slice(-NODES_MAX).toReversed()) {
    const taskIds = node.taskIds.slice(0, tasksLeft);
    tasksLeft -= taskIds.length;
    kept.unshift({ ...node, taskIds });
  }
  return kept;
}
