import type { Facts, LocalEndpoint } from './facts.js';
import type { FoundItem } from './items.js';
import { placeKey } from './machine.js';
import { EMPTY_SPEC, type LocalTask, type NodeSpec } from './node-spec.js';
import { vethOf, macOf, type OverlayPlan } from './plan.js';
import { viewOf } from './view.js';

export const OWN_HOST = '192.0.2.1';
export const GATEWAY_BRIDGE = { id: 'w', bridge: 'out', subnet: '172.18.0.0/24', gateway: '172.18.0.1' };

/** A network with the subnet `10.0.NUMBER.0/24`. Its name is also its id and key. */
export function testPlan(name: string, number: number, fields: Partial<OverlayPlan> = {}): OverlayPlan {
  const subnet = { subnet: `10.0.${number}.0/24`, prefixLength: 24, gateway: `10.0.${number}.1` };
  return {
    id: name,
    name,
    key: name,
    subnets: [{ ...subnet, vni: 4_096 + number, tunnel: `vx-${name}` }],
    subnets6: [],
    outerMtu: 1_500,
    isEncrypted: false,
    isIngress: name === 'ingress',
    isInternal: false,
    ...fields,
  };
}

export function testSpec(plans: readonly OverlayPlan[]): NodeSpec {
  return {
    ...EMPTY_SPEC,
    node: { id: 'n', gossipHost: OWN_HOST, dataHost: OWN_HOST, vxlanPort: 4_789, balancers: {} },
    keys: [{ subsystem: 'networking:ipsec', key: 'AAAA', time: '1' }],
    wayOut: GATEWAY_BRIDGE,
    networks: Object.fromEntries(plans.map((plan) => [plan.id, { plan, balancer: addressIn(plan, 2) }])),
    isComplete: true,
  };
}

/** A node that is alone in its networks. `found`: by the key of the place. */
export function testFacts(
  plans: readonly OverlayPlan[],
  found: Readonly<Record<string, readonly FoundItem[]>> = {},
  isSynced = true,
): Facts {
  const state = { peers: new Map(), endpoints: new Map(), isSilent: () => false, isSynced };
  return {
    spec: testSpec(plans),
    endpoints: [],
    views: new Map(plans.map((plan) => [plan.id, viewOf(plan, OWN_HOST, state)])),
    source: OWN_HOST,
    linkMtu: 1_500,
    found: (place) => found[placeKey(place)] ?? [],
  };
}

/** The endpoint of the running task `web.NUMBER`, whose address ends with that number. */
export function testEndpoint(
  plan: OverlayPlan,
  number: number,
  fields: Partial<LocalTask> = {},
): Required<LocalEndpoint> {
  const id = `${plan.id}${number}`;
  const address = addressIn(plan, number);
  const networkId = plan.id;
  const endpoint = { id, mac: macOf(address), cable: vethOf(id) };
  const attachment = {
    networkId,
    address,
    virtualAddress: addressIn(plan, 3),
    aliases: [],
    ownAliases: [],
    ports: [],
    endpoint,
  };
  const container = { sandbox: `/netns/${number}` };
  const names = { name: `web.${number}`, serviceId: 's', serviceName: 'web', nameServers: [] };
  const task: LocalTask = { ...names, state: 'ready', attachments: [attachment], container, ...fields };
  return {
    ...endpoint,
    networkId,
    address,
    container,
    containerExists: true,
    owner: { taskId: `t${number}`, task, attachment },
  };
}

function addressIn({ subnets }: OverlayPlan, number: number): string {
  return subnets[0].gateway.replace(/1$/, `${number}`);
}
