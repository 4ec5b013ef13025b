import { expect, it } from 'vitest';

import { create, NetworkSchema, ServiceSchema, type Service } from '../../../api/index.js';
import { SimClock } from '../../../sim/index.js';
import { by, MemoryStore } from '../../../store/index.js';
import { ADDRESS_LABEL } from '../../ports/model/index.js';
import { fullNetworks } from './full-networks.js';

function servicesOf(count: number, labels = {}): readonly Service[] {
  const task = { networks: [{ target: 'n' }], runtime: { case: 'container', value: { labels } } } as const;
  const mode = { case: 'replicated', value: { replicas: 1n } } as const;
  return Array.from({ length: count }, (_, at) =>
    create(ServiceSchema, { id: `s${at}`, spec: { annotations: { name: `s${at}` }, task: task as never, mode } }),
  );
}

async function refusals(services: readonly Service[], subnet?: string, before: readonly Service[] = []) {
  const store = new MemoryStore({}, { clock: new SimClock() });
  const spec = { annotations: { name: 'shop_default' }, ipam: { configs: subnet === undefined ? [] : [{ subnet }] } };
  await store.update((tx) => tx.create('network', create(NetworkSchema, { id: 'n', spec })));
  for (const service of services) await store.update((tx) => tx.create('service', service));
  return store.view((tx) => fullNetworks(tx, before, tx.find('service', by.all())));
}

it('refuses more services than a network has addresses for, unless they are deployed already', async () => {
  const many = servicesOf(300, { [ADDRESS_LABEL]: 'keep' });
  expect(await refusals(many)).toEqual([expect.stringMatching(/shop_default has 253 addresses, .* need 300.*ipam/)]);
  expect(await refusals(many, '10.20.0.0/16')).toEqual([]);
  expect(await refusals(many, undefined, many)).toEqual([]);
});

it('counts a second address for a service with a load balancer', async () => {
  expect(await refusals(servicesOf(252, { [ADDRESS_LABEL]: 'keep' }))).toEqual([]);
  expect(await refusals(servicesOf(126))).toEqual([]);
  expect(await refusals(servicesOf(127))).toHaveLength(1);
});
