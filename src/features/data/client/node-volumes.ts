import type { DataVolume, MemberAdvice, Node } from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import type { Connection } from '../../connection.js';

/** The local volumes on a node, which become unusable if the node is drained or removed. */
export interface NodeVolumes {
  readonly node: Node;
  /** The volumes that have a data record. Their tasks wait for this node. */
  readonly recorded: readonly DataVolume[];
}

export async function volumesOn(connection: Connection, node: Node): Promise<NodeVolumes> {
  return { node, recorded: (await recordedVolumes(connection)).filter(({ nodeId }) => nodeId === node.id) };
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
