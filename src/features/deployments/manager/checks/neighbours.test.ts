import { expect, it } from 'vitest';

import { create, Mount_Type, nameOf, NAMESPACE_LABEL, ServiceSchema, type Service } from '../../../../api/index.js';
import { SimClock } from '../../../../sim/index.js';
import { MEMBER_OF_LABEL } from '../../../../specs/labels.js';
import { MemoryStore, type ReadTransaction } from '../../../../store/index.js';
import { AFTER_LABEL } from '../../../start-order/model/labels.js';
import { changeTo } from './change.js';
import { checkChange } from './checks.js';

interface Settings {
  readonly labels?: Readonly<Record<string, string>>;
  readonly volume?: string;
  readonly image?: string;
}

function service(name: string, { labels = {}, volume, image = 'web:1' }: Settings = {}): Service {
  const mounts = volume === undefined ? [] : [{ type: Mount_Type.VOLUME, source: volume, target: '/files' }];
  return create(ServiceSchema, {
    id: name,
    spec: {
      annotations: { name, labels },
      mode: { case: 'replicated', value: { replicas: 1n } },
      task: { runtime: { case: 'container', value: { image, mounts } } },
    },
  });
}

async function storeWith(services: readonly Service[]): Promise<MemoryStore> {
  const store = new MemoryStore({}, { clock: new SimClock() });
  for (const one of [...services, service('stranger', { volume: 'files-x' })])
    await store.update((tx) => tx.create('service', one));
  return store;
}

const IN_SHOP = { labels: { [NAMESPACE_LABEL]: 'shop' } };
const MEMBER = { labels: { [MEMBER_OF_LABEL]: 'db' } };
const ROUTED = { labels: { 'traefik.http.routers.web.rule': 'Host(`a`)' } };
const PER_SLOT = { volume: 'files-{{.Task.Slot}}' };

it.each<[string, Settings, Settings]>([
  ['is in its stack', IN_SHOP, IN_SHOP],
  ['mounts its volume', { volume: 'files' }, { volume: 'files' }],
  ['mounts the volume of one of its slots', PER_SLOT, { volume: 'files-12' }],
  ['has a slot with its volume', { volume: 'files-12' }, PER_SLOT],
  ['has the same volumes for its slots', PER_SLOT, PER_SLOT],
  ['is in its group', MEMBER, MEMBER],
  ['must run before it', { labels: { [AFTER_LABEL]: 'other' } }, {}],
  ['defines its Traefik name', ROUTED, ROUTED],
  ['may read its Traefik name', ROUTED, { image: 'traefik:v3' }],
])('compares a service with one that %s, and with no other', async (_, own, other) => {
  const store = await storeWith([service('other', other)]);
  const stack = own.labels?.[NAMESPACE_LABEL];
  const { before } = store.view((tx) => changeTo(tx, 'update', stack, [service('web', own)]));
  expect(before.map(nameOf)).toEqual(['other']);
});

it('compares a service with the other users of a volume that it leaves', async () => {
  const store = await storeWith([service('other', { volume: 'files' }), service('web', { volume: 'files' })]);
  expect(store.view((tx) => changeTo(tx, 'update', undefined, [service('web')])).after.map(nameOf)).toEqual([
    'other',
    'web',
  ]);
});

it('reads no other service to check a change', async () => {
  const store = await storeWith([service('web', { ...IN_SHOP, volume: 'files' })]);
  const next = service('web', { labels: { ...IN_SHOP.labels, ...MEMBER.labels, ...ROUTED.labels }, ...PER_SLOT });
  const read = new Set<string>();
  store.view((stored) => {
    const tx: ReadTransaction = {
      get: (table, id) => stored.get(table, id),
      count: (table) => stored.count(table),
      sum: (table, measure) => stored.sum(table, measure),
      find: (table, finder) => {
        const found = stored.find(table, finder);
        for (const { id } of found) read.add(id);
        return found;
      },
    };
    checkChange(changeTo(tx, 'update', 'shop', [next]));
  });
  expect([...read]).toEqual(['web']);
});
