import { NodeStatus_State } from '../../../api/index.js';
import type { GroupStatus } from '../../../consensus/group/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import type { ReadTransaction } from '../../../store/index.js';

/**
 * Whether this manager sends the heartbeats and records the history. The leader does. If it is stock for
 * that, the first member that can, and that is not down, stands in.
 */
export function actsForLeader(tx: ReadTransaction, { isLeading, leaderId, memberId, members }: GroupStatus): boolean {
  if (leaderId === 0n || leaderId === memberId) return isLeading;
  const able = members.flatMap(({ raftId, nodeId }) => {
    const node = tx.get('node', nodeId);
    const isDown = node?.status?.state === NodeStatus_State.DOWN && raftId !== leaderId;
    return node !== undefined && runsSwarmd(node) && !isDown ? raftId : [];
  });
  return !able.includes(leaderId) && able[0] === memberId;
}
