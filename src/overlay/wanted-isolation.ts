import type { LocalEndpoint } from './facts.js';
import { itemsOf, namesOf, type BridgedTask, type FoundItem, type Item } from './items.js';
import type { TaskAttachment } from './node-spec.js';
import type { OverlayPlan } from './plan.js';
import type { NetworkView } from './view.js';

interface IsolationFacts {
  readonly plan: OverlayPlan;
  readonly view: Pick<NetworkView, 'isSynced' | 'proxies'>;
  readonly endpoints: readonly LocalEndpoint[];
  readonly found: readonly FoundItem[];
}

/** The veth pairs of a network, with the rules for those of previews. A preview's veth pair never exists without them. */
export function withIsolation(
  veths: readonly Item[],
  { plan, view, endpoints, found }: IsolationFacts,
): readonly FoundItem[] {
  const own = tasksWith('preview', endpoints);
  const rules = found.find(({ kind }) => kind === 'isolation');
  if (own.length === 0 && rules === undefined) return veths;
  const existing = new Set(namesOf(found, 'veth'));
  const owned = new Set(endpoints.flatMap(({ cable, owner }) => (owner === undefined ? [] : cable)));
  const isOrphan = (veth: string): boolean => existing.has(veth) && !owned.has(veth);
  // The rules of an earlier run serve until the proxies and the owners of all veth pairs are known.
  if (rules !== undefined && 'isUnknown' in rules && (!view.isSynced || [...existing].some(isOrphan))) {
    return [rules, ...veths.filter(({ name }) => existing.has(name) || !own.some(({ device }) => device === name))];
  }
  const orphans = itemsOf(found, 'isolation').flatMap((one) => one.previews.filter(({ device }) => isOrphan(device)));
  const previews = [...own, ...orphans];
  if (previews.length === 0) return veths;
  const proxies = [...tasksWith('proxy', endpoints), ...view.proxies];
  const gateways = plan.subnets.map(({ gateway }) => gateway);
  return [{ kind: 'isolation', name: '', previews, proxies, gateways }, ...veths];
}

function tasksWith(role: TaskAttachment['role'], endpoints: readonly LocalEndpoint[]): readonly BridgedTask[] {
  return endpoints
    .filter(({ owner }) => owner?.attachment.role === role)
    .map(({ cable: device, address, mac }) => ({ device, address, mac }));
}
