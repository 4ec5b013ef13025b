import { expect, it } from 'vitest';

import type { Item } from '../../overlay/index.js';
import { KnownMacs } from './known-macs.js';

const ADDRESS = '10.0.1.3';
const [OLD_MAC, NEW_MAC] = ['02:42:0a:00:01:03', '02:00:00:00:00:01'];
const BRIDGE: Item = { kind: 'bridge', name: '', mac: '02:42:0a:00:01:02' };
const VIRTUAL: Item = { kind: 'address', name: `${ADDRESS}/32` };

const here = (mac: string): Item => ({ kind: 'local-mac', name: ADDRESS, mac });
const elsewhere = (mac: string): Item => ({
  kind: 'neighbour',
  name: `${ADDRESS} dev vx-blue`,
  tunnel: 'vx-blue',
  mac,
});

it.for([
  ['a task here to the load balancer', here(OLD_MAC), VIRTUAL],
  ['a task elsewhere to the load balancer', elsewhere(OLD_MAC), VIRTUAL],
  ['the load balancer to a task here', VIRTUAL, here(NEW_MAC)],
  ['the load balancer to a task elsewhere', VIRTUAL, elsewhere(NEW_MAC)],
  ['a task here to another here', here(OLD_MAC), here(NEW_MAC)],
  ['a task here to one elsewhere', here(OLD_MAC), elsewhere(NEW_MAC)],
  ['a task elsewhere to one here', elsewhere(OLD_MAC), here(NEW_MAC)],
  ['a task elsewhere to another elsewhere', elsewhere(OLD_MAC), elsewhere(NEW_MAC)],
] as const)('names an address once that passes, after a pause, from %s', ([, before, after]) => {
  const macs = new KnownMacs();
  expect(macs.note([BRIDGE, before])).toEqual([]);
  expect(macs.note([], [before])).toEqual([]);
  expect(macs.note([after])).toEqual([ADDRESS]);
  expect(macs.note([BRIDGE, after])).toEqual([]);
});

it('does not name an address that keeps its MAC address on another node', () => {
  const macs = new KnownMacs();
  macs.note([BRIDGE, here(OLD_MAC)]);
  expect(macs.note([elsewhere(OLD_MAC)])).toEqual([]);
});

it('names an address again when its old holder stops answering', () => {
  const macs = new KnownMacs();
  macs.note([BRIDGE, elsewhere(OLD_MAC)]);
  macs.note([VIRTUAL]);
  expect(macs.note([], [elsewhere(OLD_MAC)])).toEqual([ADDRESS]);
});
