import { nodeMatches, parseConstraints, unlessWrong, type Node } from '../api/index.js';

/** Whether the node meets the placement constraints. If one is invalid, none counts, because the leader refuses them. */
export function mayRunOn(node: Node, constraints: readonly string[] = []): boolean {
  return nodeMatches(unlessWrong(() => parseConstraints(constraints)) ?? [], node);
}
