import { NodeRole, STOCK_OR_OLDER, type Node } from '../api/index.js';
import { hasAbility, SINCE_0_9 } from './abilities.js';

/** Whether the node runs stock Docker or a release without abilities. False until it has described itself. */
export function isStockOrOlder(node: Node): boolean {
  return node.description?.engine !== undefined && !hasAbility(node, SINCE_0_9);
}

/** The managers that have described themselves, and lack the ability. */
export function managersWithout(nodes: readonly Node[], ability: number): readonly Node[] {
  return nodes.filter(
    (node) => node.role === NodeRole.MANAGER && node.description?.engine !== undefined && !hasAbility(node, ability),
  );
}

export function olderManagersWords(names: readonly string[]): string {
  const who = names.length === 1 ? `manager ${names[0]} runs` : `managers ${names.join(', ')} run`;
  return `${who} ${STOCK_OR_OLDER}`;
}
