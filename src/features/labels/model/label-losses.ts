import { nodeName, NodeRole, unlessWrong, type Node, type ServiceSpec } from '../../../api/index.js';
import { usesLabel } from './label-rules.js';
import { stockManagers, stockManagersWords } from '../../../specs/node-programs.js';
import { LABELS } from './list.js';

const LOSING = [...LABELS].flatMap(([label, { loss, place = 'service', check = () => true, deploy }]) =>
  loss === undefined ? [] : { text: `${loss} (${label})`, rule: { label, place, check, deploy } },
);

/**
 * What would happen to the service while a stock manager leads.
 * @param more further losses, which no label causes.
 */
export function lossesOf(spec: ServiceSpec | undefined, more: readonly string[]): readonly string[] {
  const used = LOSING.filter(({ rule }) => unlessWrong(() => usesLabel(rule, spec)) === true);
  return [...used.map(({ text }) => text), ...more];
}

/** The warning for a deployment, if it needs one. */
export function stockManagerWarnings(
  spec: ServiceSpec | undefined,
  nodes: readonly Node[],
  more: readonly string[] = [],
): readonly string[] {
  const managers = stockManagers(nodes).map(nodeName).sort();
  const losses = managers.length === 0 ? [] : lossesOf(spec, more);
  if (losses.length === 0) return [];
  return [`${stockManagersWords(managers)}. While such a manager leads, ${losses.join('; ')}. Upgrade or demote it`];
}

/** The same for a client, which asks for the managers only if the service has something to lose. */
export async function askStockManagerWarnings(
  spec: ServiceSpec | undefined,
  listNodes: (request: { filters: { roles: NodeRole[] } }) => Promise<{ readonly nodes: readonly Node[] }>,
  more: readonly string[] = [],
): Promise<readonly string[]> {
  if (lossesOf(spec, more).length === 0) return [];
  // The service is stored anyway: a failed look-up must not look like a refusal.
  const { nodes } = await listNodes({ filters: { roles: [NodeRole.MANAGER] } }).catch(() => ({ nodes: [] }));
  return stockManagerWarnings(spec, nodes, more);
}
