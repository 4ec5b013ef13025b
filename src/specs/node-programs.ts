import { NodeRole, type Node } from '../api/index.js';
import { PROTOCOL_LEVEL, protocolLevelOf } from './abilities.js';
import { isTooOld } from './oldest-release.js';

type Described = Pick<Node, 'description'>;

/** Whether the node runs our program. False until it has described itself. */
export function runsSwarmd(node: Described): boolean {
  return protocolLevelOf(node) > 0 || isTooOld(node);
}

/** Whether the node runs stock Docker. False until it has described itself. */
export function isStock(node: Described): boolean {
  return node.description?.engine !== undefined && !runsSwarmd(node);
}

/** Whether the node still runs the previous release. What needs the current one is refused until it is upgraded. */
export function awaitsUpgrade(node: Described): boolean {
  return runsSwarmd(node) && protocolLevelOf(node) < PROTOCOL_LEVEL;
}

export function stockManagers(nodes: readonly Node[]): readonly Node[] {
  return nodes.filter((node) => node.role === NodeRole.MANAGER && isStock(node));
}

export function stockManagersWords(names: readonly string[]): string {
  const who = names.length === 1 ? `manager ${names[0]} runs` : `managers ${names.join(', ')} run`;
  return `${who} stock Docker`;
}
