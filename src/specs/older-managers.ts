import { NodeRole, STOCK_OR_OLDER, unlessWrong, type Node, type ServiceSpec } from '../api/index.js';
import { hasAbility, LABELS_ABILITY } from './abilities.js';
import { LABEL_RULES, usesLabel } from './label-rules.js';

/** Whether the node runs stock Docker or a release without abilities. False until it has described itself. */
export function isStockOrOlder(node: Node): boolean {
  return node.description?.engine !== undefined && !hasAbility(node, LABELS_ABILITY);
}

/** The names of the stock and older managers among the nodes, sorted. */
export function olderManagers(nodes: readonly Node[]): readonly string[] {
  return nodes
    .filter((node) => node.role === NodeRole.MANAGER && isStockOrOlder(node))
    .map((node) => node.description?.hostname || node.id)
    .sort();
}

/** What would happen to the service while such a manager leads. */
export function lossesOf(spec: ServiceSpec | undefined): readonly string[] {
  return LABEL_RULES.flatMap((rule) =>
    rule.loss !== undefined && unlessWrong(() => usesLabel(rule, spec)) === true ? `${rule.loss} (${rule.label})` : [],
  );
}

export function olderManagersWords(names: readonly string[]): string {
  const who = names.length === 1 ? `manager ${names[0]} runs` : `managers ${names.join(', ')} run`;
  return `${who} ${STOCK_OR_OLDER}`;
}

/** The warning for a deployment, if it needs one. `more` are losses that no label tells. */
export function olderManagerWarnings(
  spec: ServiceSpec | undefined,
  nodes: readonly Node[],
  more: readonly string[] = [],
): readonly string[] {
  const [losses, names] = [[...lossesOf(spec), ...more], olderManagers(nodes)];
  if (losses.length === 0 || names.length === 0) return [];
  return [`${olderManagersWords(names)}. While such a manager leads, ${losses.join('; ')}. Upgrade or demote it`];
}

/** The same for a client, which asks for the managers only if the service has something to lose. */
export async function askOlderManagerWarnings(
  spec: ServiceSpec | undefined,
  listNodes: (request: { filters: { roles: NodeRole[] } }) => Promise<{ readonly nodes: readonly Node[] }>,
  more: readonly string[] = [],
): Promise<readonly string[]> {
  if (lossesOf(spec).length + more.length === 0) return [];
  // The service is stored anyway: a failed look-up must not look like a refusal.
  const { nodes } = await listNodes({ filters: { roles: [NodeRole.MANAGER] } }).catch(() => ({ nodes: [] }));
  return olderManagerWarnings(spec, nodes, more);
}
