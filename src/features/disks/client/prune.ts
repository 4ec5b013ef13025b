import { explainStockLeader, shownNodeName, type Node, type PruneResult } from '../../../api/index.js';
import { compareTexts } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { resolveNode } from '../../resolve.js';

const NODES_AT_ONCE = 16;

export interface PruneOptions {
  /** Removes nothing, and only reports what would be removed. */
  readonly dryRun?: boolean;
  /** Also removes unused images that swarmd did not pull, and containers from earlier releases. */
  readonly foreign?: boolean;
}

/**
 * Has nodes remove their unneeded images and the containers of ended tasks now. Without `names`, all nodes do. Yields
 * each node's result, sorted by node name.
 */
export async function* pruneNodes(
  connection: Connection,
  names: readonly string[],
  { dryRun = false, foreign = false }: PruneOptions,
): AsyncGenerator<{ readonly node: Node; readonly result: PruneResult }> {
  const named =
    names.length === 0
      ? (await connection.control.listNodes({}, connection.call)).nodes
      : await Promise.all(names.map((name) => resolveNode(connection, name)));
  const nodes = [...new Map(named.map((node) => [node.id, node])).values()];
  nodes.sort((a, b) => compareTexts(shownNodeName(a), shownNodeName(b)));
  for (let at = 0; at < nodes.length; at += NODES_AT_ONCE) {
    const asked = nodes.slice(at, at + NODES_AT_ONCE).map(async (node) => ({
      node,
      result: await connection.cleanup.pruneNode({ nodeId: node.id, dryRun, foreign }, connection.stream),
    }));
    yield* await Promise.all(asked).catch(explainStockLeader('prune'));
  }
}
