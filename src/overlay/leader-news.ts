import { isDeepStrictEqual } from 'node:util';

import { fromBase64, openKeys, type KnownMember } from '../gossip/index.js';
import type { LeaderNews, NodeSpec, RemovedNode } from './node-spec.js';
import { withKeys } from './spec-changes.js';

/** The members that belong to removed nodes, by their names. Stock engines tell no node id. */
export function removedMembers(
  removedNodes: readonly RemovedNode[],
  members: readonly KnownMember[],
): ReadonlyMap<string, RemovedNode> {
  const byId = new Map(removedNodes.map((node) => [node.id, node]));
  const byHost = new Map(removedNodes.map((node) => [node.host, node]));
  return new Map(
    members.flatMap(({ name, host, nodeId }) => {
      const node = nodeId === '' ? byHost.get(host) : byId.get(nodeId);
      return node === undefined ? [] : [[name, { ...node, host }]];
    }),
  );
}

/** Whether the views of networks are the same with either. */
export function overruleAlike(a: LeaderNews | undefined, b: LeaderNews | undefined): boolean {
  return (
    isDeepStrictEqual(a?.endedTasks ?? {}, b?.endedTasks ?? {}) &&
    isDeepStrictEqual(a?.removedNodes ?? [], b?.removedNodes ?? [])
  );
}

/** The spec with the keys that another node has passed on. Undefined unless they are from the leader, and newer. */
export function withSealedKeys(spec: NodeSpec, sealed: Uint8Array): NodeSpec | undefined {
  const keys = openKeys(fromBase64(spec.news?.nodeKey ?? ''), sealed) ?? [];
  const areNewer = keys.some(({ lamportTime }) => spec.keys.every(({ time }) => BigInt(time) < lamportTime));
  return areNewer ? withKeys(spec, keys) : undefined;
}
