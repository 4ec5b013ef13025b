import { describe, expect, it } from 'vitest';

import { BLOCK } from './encryption-plan.js';
import type { Facts } from './facts.js';
import { OWN_HOST, testEndpoint, testFacts, testPlan } from './facts.test-helper.js';
import { itemKey, itemsOf, namesOf, type FoundItem } from './items.js';
import { networkPlace, placeKey } from './machine.js';
import { ENDPOINTS, PEERS } from './records.js';
import { viewOf } from './view.js';
import { wantedState } from './wanted.js';

const [BLUE, INGRESS] = [testPlan('blue', 1), testPlan('ingress', 0)];
const SECRET = { ...BLUE, isEncrypted: true };
const WEB = testEndpoint(BLUE, 5);
const BLOCKING = { encryption: [{ kind: 'policy', name: 'any', index: BLOCK }] } as const;

const withVeths = (...names: readonly string[]): Facts =>
  testFacts([BLUE], { 'network blue': names.map((name) => ({ kind: 'veth', name, mtu: 1_450 })) });
const wantedAt = (facts: Facts, key: string) => wantedState(facts).places.find(({ place }) => placeKey(place) === key);
const itemsAt = (facts: Facts, key = 'network blue') => wantedAt(facts, key)?.items ?? [];
const tablesOfWeb = (facts: Facts) =>
  wantedState(facts)
    .announcements.get('blue')
    ?.flatMap(({ table, key }) => (key.startsWith('balancer') ? [] : table));

describe('the wanted state', () => {
  it('connects a container to its network and its name server', () => {
    const facts = { ...withVeths(WEB.cable), endpoints: [WEB] };
    expect(itemsAt(facts).map((item) => itemKey(item).trim())).toEqual([
      'bridge',
      'tuning',
      'address 10.0.1.1/24',
      'address 10.0.1.2/32',
      'veth vethblue5',
      'tunnel vx-blue',
      'name-server 10.0.1.1',
      'balancer',
    ]);
    expect(itemsAt(facts, 'container /netns/5')).toEqual([
      { kind: 'names', name: '', address: '10.0.1.5', gateway: '10.0.1.1' },
    ]);
  });

  it('decides again only about the networks whose facts have changed', () => {
    const found = { 'network blue': withVeths(WEB.cable).found(networkPlace(BLUE)) ?? [], 'network ingress': [] };
    const facts = testFacts([BLUE, INGRESS], found);
    const earlier = wantedState(facts);
    const changed = { ...facts, endpoints: [WEB] };
    const later = wantedState(changed, earlier);
    expect(later).toEqual(wantedState(changed));
    expect(later.networks.get('ingress')).toBe(earlier.networks.get('ingress'));
  });

  it.each([
    ['is ready', WEB, [PEERS, ENDPOINTS]],
    ['is starting', testEndpoint(BLUE, 5, { state: 'starting' }), [PEERS]],
    [
      'is starting with its own address',
      testEndpoint(BLUE, 5, { state: 'starting', heirSinceMs: 1 }),
      [PEERS, ENDPOINTS],
    ],
    ['has no container', { ...WEB, containerExists: false }, [PEERS]],
    ['was started again without swarmd', { ...WEB, id: 'other' }, [PEERS]],
  ])('always tells where a task is, but offers only a ready one: it %s', (_, endpoint, tables) => {
    expect(tablesOfWeb({ ...withVeths(WEB.cable), endpoints: [endpoint] })).toEqual(tables);
  });

  it("tells the name of a starting replica, but not its service's", () => {
    const replica = testEndpoint(BLUE, 5, { state: 'starting', replicaName: 'kv-1' });
    const told = wantedState({ ...withVeths(WEB.cable), endpoints: [replica] }).announcements.get('blue') ?? [];
    const entries = (wanted: string) =>
      new Map(told.filter(({ table }) => table === wanted).map(({ key, value }) => [key, { node: 'a', value }]));
    const state = { peers: entries(PEERS), endpoints: entries(ENDPOINTS), isSilent: () => false, isSynced: true };
    const { names, services } = viewOf(BLUE, OWN_HOST, state);
    expect(['kv-1', 'web', 'tasks.web'].map((name) => names.find(name))).toEqual([['10.0.1.5'], undefined, undefined]);
    expect(services).toEqual([]);
  });

  it('gives up a container that has lost its veth pair', () => {
    const facts = { ...withVeths(), endpoints: [WEB] };
    expect(wantedState(facts).disconnected).toEqual([WEB]);
    expect([namesOf(itemsAt(facts), 'veth'), tablesOfWeb(facts)]).toEqual([[], []]);
  });

  it.each([true, false])('cuts a task off whose replacement runs elsewhere; all tasks are listed: %s', (isComplete) => {
    const [facts, old] = [withVeths(WEB.cable), testEndpoint(BLUE, 5, { heirSinceMs: 2 })];
    const resultWith = (heirSinceMs: number) => {
      const views = new Map(
        [...facts.views].map(([id, view]) => [id, { ...view, takeovers: new Map([[old.address, heirSinceMs]]) }]),
      );
      const told = { ...facts, spec: { ...facts.spec, isComplete }, views, endpoints: [old] };
      return { disconnected: wantedState(told).disconnected, veths: namesOf(itemsAt(told), 'veth') };
    };
    expect(resultWith(1)).toEqual({ disconnected: [], veths: [old.cable] });
    expect(resultWith(3)).toEqual({ disconnected: [old], veths: [] });
  });

  it('keeps unknown veth pairs until all tasks are listed', () => {
    const facts = withVeths('unknown');
    const early = { ...facts, spec: { ...facts.spec, isComplete: false } };
    expect(namesOf(itemsAt(early), 'veth')).toEqual(['unknown']);
    expect(namesOf(itemsAt(facts), 'veth')).toEqual([]);
  });

  it('keeps what an earlier process has left until the other nodes were state', () => {
    const left: FoundItem[] = [
      { kind: 'balancer', name: '', isUnknown: true },
      { kind: 'address', name: '10.0.1.3/32' },
    ];
    const facts = (isSynced: boolean) => testFacts([BLUE, INGRESS], { 'network blue': left }, isSynced);
    expect(itemsAt(facts(false))).toEqual(expect.arrayContaining(left));
    expect(wantedAt(facts(false), 'host')).toMatchObject({ items: undefined });
    expect(itemsAt(facts(true)).filter((item) => left.includes(item))).toEqual([]);
    expect(itemsAt(facts(true), 'host').map(({ kind }) => kind)).toEqual(['pass', 'entrance', 'reservation']);
  });

  it.each([
    [['plain', 'plain'], ['plain']],
    [['proxy-protocol'], ['proxy-protocol']],
    [[undefined], []],
    [['plain', undefined], []],
    [['plain', 'proxy-protocol'], []],
  ] as const)('relays IPv6 clients only if all tasks of a port want it in the same way: %j', (ways, wanted) => {
    const facts = testFacts([INGRESS], { 'network ingress': [] });
    const targets = ways.map((ipv6) => ({ address: '10.0.0.5', port: 80, ...(ipv6 && { ipv6 }) }));
    const ports = [{ protocol: 'tcp', port: 443, targets }] as const;
    const views = new Map([...facts.views].map(([id, view]) => [id, { ...view, ports }]));
    expect(itemsOf(itemsAt({ ...facts, views }, 'relays'), 'relay').map(({ way }) => way)).toEqual(wanted);
  });

  it('blocks clear text before an encrypted network gets a tunnel, and after it is gone', () => {
    expect(namesOf(itemsAt(testFacts([SECRET])), 'tunnel')).toEqual([]);
    expect(namesOf(itemsAt(testFacts([SECRET], BLOCKING)), 'tunnel')).toEqual(['vx-blue']);
    expect(itemsOf(itemsAt(testFacts([], BLOCKING), 'encryption'), 'policy')).toMatchObject([{ index: BLOCK }]);
  });

  it.each([
    ['as wide', BLUE, OWN_HOST, 1_500, []],
    ['wider', BLUE, OWN_HOST, 9_000, []],
    ['unknown', BLUE, OWN_HOST, undefined, []],
    ['narrower', BLUE, OWN_HOST, 1_420, [1_370]],
    ['narrower than its option', { ...BLUE, outerMtu: 9_000 }, OWN_HOST, 1_500, [1_450]],
    ['narrower, with encryption', SECRET, OWN_HOST, 1_421, [1_344]],
    ['narrower, with IPv6', BLUE, 'fd00::1', 1_280, [1_210]],
  ])('clamps a network as needed, and leaves its devices, if the link is %s', (_, plan, source, linkMtu, clamps) => {
    const facts = { ...testFacts([plan], BLOCKING), source };
    const items = itemsAt({ ...facts, linkMtu });
    expect(itemsOf(items, 'clamp').map(({ mtu }) => mtu)).toEqual(clamps);
    expect(items.filter(({ kind }) => kind !== 'clamp')).toEqual(itemsAt({ ...facts, linkMtu: 9_000 }));
  });

  it.each([
    ['the advertised address', BLUE, OWN_HOST, OWN_HOST],
    ['any address behind NAT', BLUE, '192.168.0.1', ''],
    ['the private address behind NAT if it is encrypted', SECRET, '192.168.0.1', '192.168.0.1'],
  ])('lets a tunnel send from %s', (_, plan, own, source) => {
    expect(itemsOf(itemsAt({ ...testFacts([plan], BLOCKING), source: own }), 'tunnel')).toMatchObject([{ source }]);
  });
});
