import { expect, it } from 'vitest';

import type { LocalEndpoint } from './facts.js';
import { testEndpoint, testPlan } from './facts.test-helper.js';
import { itemsOf, type FoundItem, type Item } from './items.js';
import { withIsolation } from './wanted-isolation.js';

const PLAN = testPlan('proxy', 1);
const [SHOP, PROXY, PREVIEW] = [testEndpoint(PLAN, 5), withRole(6, 'proxy'), withRole(7, 'preview')];
const { owner: _, ...ORPHAN } = PREVIEW;
const UNKNOWN = { kind: 'isolation', name: '', isUnknown: true } as const;

function withRole(number: number, role: 'proxy' | 'preview'): LocalEndpoint {
  const { owner, ...endpoint } = testEndpoint(PLAN, number);
  return { ...endpoint, owner: { ...owner, attachment: { ...owner.attachment, role } } };
}

const vethOf = ({ cable }: LocalEndpoint): Item => ({ kind: 'veth', name: cable, mtu: 1_450 });
const wanted = (endpoints: readonly LocalEndpoint[], found: readonly FoundItem[] = [], isSynced = true) =>
  withIsolation(endpoints.map(vethOf), { plan: PLAN, view: { isSynced, proxies: [] }, endpoints, found });

it('has rules only where a preview is, from before its veth pair exists', () => {
  expect(wanted([SHOP, PROXY])).toEqual([SHOP, PROXY].map(vethOf));
  expect(itemsOf(wanted([SHOP, PROXY, PREVIEW]), 'isolation')).toMatchObject([
    { previews: [{ device: PREVIEW.cable }], proxies: [{ device: PROXY.cable }] },
  ]);
});

it('keeps the rules until the veth pair is gone, even if its task is forgotten', () => {
  const found = wanted([PREVIEW]);
  expect(wanted([ORPHAN], found)).toEqual(found);
  expect(wanted([], found)).toEqual(itemsOf(found, 'isolation'));
  expect(wanted([], itemsOf(found, 'isolation'))).toEqual([]);
});

it('keeps the rules of an earlier run while it knows too little, and connects no further preview', () => {
  const [found, added] = [
    [UNKNOWN, vethOf(PREVIEW)],
    [SHOP, withRole(8, 'preview')],
  ];
  expect(wanted([PREVIEW, ...added], found, false)).toEqual([...found, vethOf(SHOP)]);
  expect(wanted([ORPHAN, ...added], found)).toEqual([...found, vethOf(SHOP)]);
  expect(wanted([PREVIEW, ...added], found)).toEqual(wanted([PREVIEW, ...added]));
});
