import { expect, it } from 'vitest';

import type { LocalEndpoint } from './facts.js';
import { OWN_HOST, testEndpoint, testPlan } from './facts.test-helper.js';
import { itemsOf, type FoundItem, type Item } from './items.js';
import type { TaskAttachment } from './node-spec.js';
import { macOf } from './plan.js';
import { balancerKey, peerEntry } from './records.js';
import { viewOf } from './view.js';
import { withIsolation } from './wanted-isolation.js';

const PLAN = testPlan('proxy', 1);
const NETWORK = { plan: PLAN, balancer: '10.0.1.2' };
const PLAIN = testEndpoint(PLAN, 5);
const PROXY = endpointWith(6, { role: 'proxy' });
const SHOP = endpointWith(7, { added: true });
const BLOG = endpointWith(8, { added: true });
const { owner: _, ...ORPHAN } = SHOP;
const UNKNOWN = { kind: 'isolation', name: '', isUnknown: true } as const;

function endpointWith(number: number, fields: Partial<TaskAttachment>): LocalEndpoint {
  const { owner, ...endpoint } = testEndpoint(PLAN, number);
  return { ...endpoint, owner: { ...owner, attachment: { ...owner.attachment, ...fields } } };
}

const vethOf = ({ cable }: LocalEndpoint): Item => ({ kind: 'veth', name: cable, mtu: 1_450 });

interface Setting {
  readonly found?: readonly FoundItem[];
  readonly isSynced?: boolean;
  readonly isComplete?: boolean;
  /** The locations that other nodes announce. */
  readonly remote?: readonly (readonly [key: string, address: string, role?: string])[];
}

function wanted(endpoints: readonly LocalEndpoint[], setting: Setting = {}): readonly FoundItem[] {
  const { found = [], isSynced = true, isComplete = true, remote = [] } = setting;
  const peers = new Map(
    remote.map(([key, address, role]) => [
      key,
      { node: 'other', value: peerEntry(`${address}/24`, macOf(address), '192.0.2.2', 0, role) },
    ]),
  );
  const view = viewOf(PLAN, OWN_HOST, { peers, endpoints: new Map(), isSilent: () => false, isSynced });
  return withIsolation(endpoints.map(vethOf), { network: NETWORK, view, endpoints, found, isComplete });
}

const rulesFor = (endpoints: readonly LocalEndpoint[], setting?: Setting) =>
  itemsOf(wanted(endpoints, setting), 'isolation');

it("isolates every task in the proxy's network, from before its veth pair exists", () => {
  expect(rulesFor([PLAIN, PROXY, SHOP])).toMatchObject([
    { tasks: [{ device: PLAIN.cable }, { device: SHOP.cable }], proxies: [{ device: PROXY.cable }] },
  ]);
  expect(rulesFor([SHOP])).toHaveLength(1);
  expect(rulesFor([PLAIN], { remote: [['far', '10.0.1.20', 'proxy']] })).toHaveLength(1);
});

it('has no rules in another network, even if they cannot be read, and none for the proxy alone', () => {
  expect(wanted([PLAIN], { found: [UNKNOWN], isSynced: false })).toEqual([vethOf(PLAIN)]);
  expect(wanted([PROXY])).toEqual([vethOf(PROXY)]);
});

it("admits other nodes' proxies and our load balancers, but no task and no load balancer of a stock engine", () => {
  const remote = [
    ['proxy', '10.0.1.20', 'proxy'],
    [balancerKey('10.0.1.21'), '10.0.1.21', 'proxy'],
    [balancerKey('10.0.1.22'), '10.0.1.22'],
    ['task', '10.0.1.23'],
    ['lb-proxy', '10.0.1.24'],
  ] as const;
  const admitted = rulesFor([SHOP], { remote })[0]?.remote.map(({ address }) => address);
  expect(admitted).toEqual(['10.0.1.20', '10.0.1.21', '10.0.1.22']);
});

it('keeps the rules until the veth pair is gone, even if its task is forgotten', () => {
  const found = wanted([SHOP]);
  expect(wanted([ORPHAN], { found })).toEqual(found);
  expect(wanted([], { found })).toEqual(itemsOf(found, 'isolation'));
  expect(wanted([], { found: itemsOf(found, 'isolation') })).toEqual([]);
  expect(rulesFor([PROXY], { found })).toMatchObject([{ tasks: [] }]);
});

it('cuts nothing off while it knows too little, and connects no further task', () => {
  const found = [UNKNOWN, vethOf(SHOP)];
  expect(wanted([SHOP, BLOG], { found: [vethOf(SHOP)], isSynced: false })).toEqual([vethOf(SHOP)]);
  expect(wanted([SHOP, BLOG], { found, isSynced: false })).toEqual(found);
  expect(wanted([ORPHAN, BLOG], { found, isComplete: false })).toEqual(found);
  expect(wanted([SHOP, BLOG], { found, isComplete: false })).toEqual(wanted([SHOP, BLOG]));
});
