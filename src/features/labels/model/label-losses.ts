import { nodeName, NodeRole, unlessWrong, type Node, type ServiceSpec } from '../../../api/index.js';
import { SINCE_0_9 } from '../../../specs/abilities.js';
import { usesLabel } from './label-rules.js';
import { managersWithout, stockManagersWords } from '../../../specs/node-programs.js';
import { LABELS } from './list.js';

/** What would happen to a service while a manager without the ability leads. */
interface Loss {
  readonly text: string;
  readonly ability: number;
}

const LOSING = [...LABELS].flatMap(
  ([label, { loss, ability = SINCE_0_9, place = 'service', check = () => true, deploy }]) =>
    loss === undefined ? [] : { text: `${loss} (${label})`, ability, rule: { label, place, check, deploy } },
);

/** The managers that would ignore any label as leader. */
export function olderManagers(nodes: readonly Node[]): readonly Node[] {
  return managersWithout(nodes, Math.max(...LOSING.map(({ ability }) => ability)));
}

/**
 * What would happen to the service while one of these nodes leads, and the names of those managers, sorted.
 * @param more further losses, which no label causes.
 */
export function lossesUnder(
  nodes: readonly Node[],
  spec: ServiceSpec | undefined,
  more: readonly string[],
): { readonly losses: readonly string[]; readonly managers: readonly string[] } {
  const real = lossesOf(spec, more).filter(({ ability }) => managersWithout(nodes, ability).length > 0);
  const managers = new Set(real.flatMap(({ ability }) => managersWithout(nodes, ability)));
  return { losses: real.map(({ text }) => text), managers: [...managers].map(nodeName).sort() };
}

/** The warning for a deployment, if it needs one. */
export function stockManagerWarnings(
  spec: ServiceSpec | undefined,
  nodes: readonly Node[],
  more: readonly string[] = [],
): readonly string[] {
  const { losses, managers } = lossesUnder(nodes, spec, more);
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

function lossesOf(spec: ServiceSpec | undefined, more: readonly string[]): readonly Loss[] {
  const used = LOSING.filter(({ rule }) => unlessWrong(() => usesLabel(rule, spec)) === true);
  return [...used, ...more.map((text) => ({ text, ability: SINCE_0_9 }))];
}
