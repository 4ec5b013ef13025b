import { NodeRole, STOCK_OR_OLDER, nodeName, type Node } from '../api/index.js';
import { hasAbility, LABELS_ABILITY } from './abilities.js';

/** Whether the node runs stock Docker or a release without abilities. False until it has described itself. */
export function isStockOrOlder(node: Node): boolean {
  return node.description?.engine !== undefined && !hasAbility(node, LABELS_ABILITY);
}

/** The names of the stock and older managers among the nodes, sorted. */
export function olderManagers(nodes: readonly Node[]): readonly string[] {
  return nodes
    .filter((node) => node.role === NodeRole.MANAGER && isStockOrOlder(node))
    .map(nodeName)
    .sort();
}

export function olderManagersWords(names: readonly string[]): string {
  const who = names.length === 1 ? `manager ${names[0]} runs` : `managers ${names.join(', ')} run`;
  return `${who} ${STOCK_OR_OLDER}`;
}
