import { NodeRole, unlessWrong, type Node, type ServiceSpec } from '../api/index.js';
import { LABEL_RULES, usesLabel } from './label-rules.js';
import { olderManagers, olderManagersWords } from './older-managers.js';

/** What would happen to the service while such a manager leads. */
export function lossesOf(spec: ServiceSpec | undefined): readonly string[] {
  return LABEL_RULES.flatMap((rule) =>
    rule.loss !== undefined && unlessWrong(() => usesLabel(rule, spec)) === true ? `${rule.loss} (${rule.label})` : [],
  );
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
