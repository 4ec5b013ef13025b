import { isOnNode, isRunnable, type DataVolume, type MemberAdvice, type Node } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { hasCopyOnEachNode, localVolumesOf, sourcesWith } from '../model/index.js';

/** The local volumes on a node, which become unusable if the node is drained or removed. */
export interface NodeVolumes {
  readonly node: Node;
  /** The volumes that have a data record. Their tasks wait for this node. */
  readonly recorded: readonly DataVolume[];
  /** The volumes without a record. Their replicas start elsewhere, without the files. */
  readonly unrecorded: readonly string[];
  /** The volumes without a record of which each node of a spread service has its own copy. No label ties those. */
  readonly spread: readonly string[];
}

/** The local volumes on a node. Call it before a drain or removal, which takes the tasks off the node. */
export async function volumesOn(connection: Connection, node: Node): Promise<NodeVolumes> {
  const [all, { tasks }] = await Promise.all([
    recordedVolumes(connection),
    connection.control.listTasks({ filters: { nodeIds: [node.id] } }, connection.call),
  ]);
  const known = new Set(all.map(({ name }) => name));
  const mounted = tasks
    .filter((task) => isOnNode(task) && isRunnable(task) && task.slot > 0n && task.jobIteration === undefined)
    .flatMap((task) => (sourcesWith(task.spec, 'plain').length > 0 ? localVolumesOf(task) : []));
  const unrecorded = [...new Set(mounted)].filter((volume) => !known.has(volume));
  const { services } =
    unrecorded.length === 0 ? { services: [] } : await connection.control.listServices({}, connection.call);
  return {
    node,
    recorded: all.filter(({ nodeId }) => nodeId === node.id),
    unrecorded,
    spread: unrecorded.filter((volume) => services.some((service) => hasCopyOnEachNode(service, volume))),
  };
}

/**
 * The volumes that have data records. Empty if the leader runs stock Docker, which does not know the call, or if the
 * user's role may not list them.
 */
export async function recordedVolumes({ data, call }: Connection): Promise<readonly DataVolume[]> {
  try {
    return (await data.listData({}, call)).volumes;
  } catch (error) {
    if (isSwarmError(error, Code.UNIMPLEMENTED) || isSwarmError(error, Code.PERMISSION_DENIED)) return [];
    throw error;
  }
}

/** The leader's advice for the members of replicated groups on a node. Undefined if it has none, or does not tell. */
export async function memberAdviceFor(
  { data, call }: Connection,
  volumes: NodeVolumes,
): Promise<MemberAdvice | undefined> {
  if (volumes.recorded.length === 0) return undefined;
  // The node may have been the leader, or the one that this command asks. Its drain or removal has succeeded anyway.
  const answer = await data.listData({ adviceNodeId: volumes.node.id }, call).catch((error: unknown) => {
    if (!isSwarmError(error, Code.UNAVAILABLE)) throw error;
  });
  return answer?.memberAdvice;
}
