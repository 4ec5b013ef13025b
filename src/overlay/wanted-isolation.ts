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

/** The cables of a network, with the rules for those of previews. No such cable exists without its rules. */
export function withIsolation(
  cables: readonly Item[],
  { plan, view, endpoints, found }: IsolationFacts,
): readonly FoundItem[] {
  const [own, rules] = [tasksWith('preview', endpoints), found.find(({ kind }) => kind === 'isolation')];
  if (own.length === 0 && rules === undefined) return cables;
  const present = new Set(namesOf(found, 'cable'));
  const owned = new Set(endpoints.flatMap(({ cable, owner }) => (owner === undefined ? [] : cable)));
  const isOrphan = (cable: string): boolean => present.has(cable) && !owned.has(cable);
  // The rules of an earlier run serve until the proxies and the owners of all cables are known.
  if (rules !== undefined && 'isUnknown' in rules && (!view.isSynced || [...present].some(isOrphan))) {
    return [rules, ...cables.filter(({ name }) => present.has(name) || !own.some(({ device }) => device === name))];
  }
  const orphans = itemsOf(found, 'isolation').flatMap((one) => one.previews.filter(({ device }) => isOrphan(device)));
  const previews = [...own, ...orphans];
  if (previews.length === 0) return cables;
  const proxies = [...tasksWith('proxy', endpoints), ...view.proxies];
  const gateways = plan.subnets.map(({ gateway }) => gateway);
  return [{ kind: 'isolation', name: '', previews, proxies, gateways }, ...cables];
}

function tasksWith(role: TaskAttachment['role'], endpoints: readonly LocalEndpoint[]): readonly BridgedTask[] {
  return endpoints
    .filter(({ owner }) => owner?.attachment.role === role)
    .map(({ cable: device, address, mac }) => ({ device, address, mac }));
}
