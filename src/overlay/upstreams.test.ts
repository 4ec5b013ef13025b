import { expect, it } from 'vitest';

import type { Upstream } from '../agent/exec/index.js';
import { diversionsOf } from './upstreams.js';

const COMMON = { networkId: 'n', serviceId: 'shop', virtualAddress: 'vip', balancer: 'b' };
const UPSTREAMS: readonly Upstream[] = [
  { ...COMMON, address: 'old', port: 80, isSubstitute: true },
  { ...COMMON, address: 'failing', port: 81, isSubstitute: false },
  { ...COMMON, address: 'new', port: 81, isSubstitute: true },
  { ...COMMON, address: 'vip', port: 81, isSubstitute: false },
];
const OTHERS = { failing: 'shop', new: 'shop', vip: 'shop' };

const diversions = (live: Readonly<Record<string, string>>, endpoints = ['old', 'failing', 'new']) =>
  diversionsOf(UPSTREAMS, { serviceIds: new Map(Object.entries(live)), endpoints });

it('diverts only from a task that is not live, to a working one on its own port', () => {
  expect(diversions({ ...OTHERS, old: 'shop' })).toEqual([]);
  expect(diversions(OTHERS)).toEqual([{ address: 'old', port: 80, to: 'new:81', isGone: false }]);
  expect(diversions(OTHERS, ['failing', 'new'])).toMatchObject([{ to: 'new:81', isGone: true }]);
});

it('uses the virtual address with its current port when the proxy knows no live task', () => {
  expect(diversions({ vip: 'shop' }).map(({ to }) => to)).toEqual(['vip:81', 'vip:81', 'vip:81']);
});

it('lets no connection reach another service that has got an address', () => {
  expect(diversions({ ...OTHERS, old: 'blog' })).toMatchObject([{ address: 'old', to: 'new:81' }]);
  for (const refused of [diversions({ vip: 'blog' }), diversions({}, ['vip'])])
    expect(refused.map(({ to }) => to)).toEqual(UPSTREAMS.map(() => undefined));
});
