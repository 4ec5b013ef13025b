import { describe, expect, it } from 'vitest';

import { OWN_HOST, testEndpoint, testPlan } from './facts.test-helper.js';
import { endpointEntry, peerEntry } from './records.js';
import { diversionsOf } from './upstreams.js';
import { viewOf, type GossipState, type NetworkView } from './view.js';

const BLUE = testPlan('blue', 1);
/** Each is on a node that has its address as the name. */
const TASKS = [testEndpoint(BLUE, 5), testEndpoint(BLUE, 6), testEndpoint(BLUE, 7, { state: 'stopping' })];
const table = (valueOf: (task: (typeof TASKS)[number]) => Uint8Array) =>
  new Map(TASKS.map((task) => [task.id, { node: task.address, value: valueOf(task) }]));

it.each([
  ['skips a stopping task', [], ['10.0.1.5', '10.0.1.6']],
  ['skips a silent node', ['10.0.1.5'], ['10.0.1.6']],
  ['uses silent nodes if it has no others', ['10.0.1.5', '10.0.1.6'], ['10.0.1.5', '10.0.1.6']],
])('a service %s, and open connections stay', (_, silent: readonly string[], backends) => {
  const view = viewOf(BLUE, OWN_HOST, {
    peers: table(({ address, mac }) => peerEntry(`${address}/24`, mac, '192.0.2.2')),
    endpoints: table(({ owner }) => endpointEntry(owner.task, owner.attachment)),
    isSilent: (node) => silent.includes(node),
    isSynced: true,
  });
  expect(view.services).toEqual([{ virtualAddress: '10.0.1.3', backends }]);
  expect(view.endpoints).toEqual(TASKS.map(({ address }) => address));
});

function viewWith(
  tasks: typeof TASKS,
  isSilent = (_node: string) => false,
  endedTasks: GossipState['endedTasks'] = {},
) {
  const entries = (valueOf: (task: (typeof TASKS)[number], host: string) => Uint8Array) =>
    new Map(tasks.map((task, at) => [`${at}`, { node: `${at}`, value: valueOf(task, `192.0.2.${at + 1}`) }]));
  return viewOf(BLUE, OWN_HOST, {
    peers: entries(({ address, mac, owner }, host) => peerEntry(`${address}/24`, mac, host, owner.task.heirSinceMs)),
    endpoints: entries(({ owner }) => endpointEntry(owner.task, owner.attachment)),
    endedTasks,
    isSilent,
    isSynced: true,
  });
}

it('uses a task that is not healthy yet only while its service has no healthy one', () => {
  const early = testEndpoint(BLUE, 8, { state: 'early' });
  expect(viewWith([early]).names.find('tasks.web')).toEqual(['10.0.1.8']);
  expect(viewWith([early, testEndpoint(BLUE, 5)]).names.find('tasks.web')).toEqual(['10.0.1.5']);
});

it('gives an address to the younger of two tasks, unless its node is silent', () => {
  const candidates = [1, 2].map((heirSinceMs) => testEndpoint(BLUE, 5, { heirSinceMs }));
  expect(viewWith(candidates).hosts).toEqual(['192.0.2.2']);
  expect(viewWith(candidates, (node) => node === '1').hosts).toEqual([]);
  expect(viewWith(candidates.toReversed()).hosts).toEqual([]);
});

it('lists the MAC addresses of the containers on this node, and of no others', () => {
  const own = testEndpoint(BLUE, 5);
  expect(viewWith([own, testEndpoint(BLUE, 6)]).localMacs).toEqual([
    { kind: 'local-mac', name: own.address, mac: own.mac },
  ]);
});

it('resolves a name to the tasks while one of them has the virtual address', () => {
  expect(viewWith([testEndpoint(BLUE, 3), testEndpoint(BLUE, 5)]).names.find('web')).toEqual(['10.0.1.3', '10.0.1.5']);
});

describe('a task that the leader has ended', () => {
  const [old, replacement] = [testEndpoint(BLUE, 5), testEndpoint(BLUE, 6)];
  const tasksIn = (view: NetworkView) => view.names.find('tasks.web');

  it('stands in only while no other task answers', () => {
    const ended = { 5: 'fallback' } as const;
    expect(tasksIn(viewWith([old, replacement], undefined, ended))).toEqual(['10.0.1.6']);
    expect(tasksIn(viewWith([old], undefined, ended))).toEqual(['10.0.1.5']);
    expect(tasksIn(viewWith([old, replacement], (node) => node === '1', ended))).toEqual(['10.0.1.5']);
  });

  it('has no name and no service if it is out, so the proxy is diverted, but keeps its open connections', () => {
    const view = viewWith([old], undefined, { 5: 'out' });
    expect([tasksIn(view), view.names.find('web.5'), view.services]).toEqual([undefined, undefined, []]);
    const upstream = {
      networkId: BLUE.id,
      serviceId: 's',
      balancer: 'b',
      virtualAddress: '10.0.1.3',
      isSubstitute: true,
    };
    expect(diversionsOf([{ ...upstream, address: '10.0.1.5', port: 80 }], view)).toEqual([
      { address: '10.0.1.5', port: 80, to: '10.0.1.3:80', isGone: false },
    ]);
  });

  it('loses its address to a new task', () => {
    const heir = testEndpoint(BLUE, 5, { name: 'web.new' });
    const other = testEndpoint(BLUE, 9);
    expect(viewWith([other, heir, old], undefined, { 5: 'out' }).hosts).toEqual(['192.0.2.2']);
  });

  it('loses its address to a new service', () => {
    const view = viewWith([testEndpoint(BLUE, 3), replacement], undefined, { 3: 'out' });
    expect([view.names.find('web'), view.endpoints]).toEqual([['10.0.1.3'], ['10.0.1.6']]);
  });
});
