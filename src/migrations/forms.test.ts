import { deflateRawSync, inflateRawSync } from 'node:zlib';

import { describe, expect, it } from 'vitest';

import { recordedStore } from '../../test/support/releases/recorded-store.js';
import { Deployment_Origin, type ProxySettings } from '../api/index.js';
import { swarmRepositorySettings } from '../features/backups/model/swarm-repository.js';
import { stackFindings } from '../features/deployments/manager/history/stack-findings.js';
import { enabledProxy, putSettings, storedSettings } from '../features/proxy/model/index.js';
import { deploymentsOf } from '../features/stacks/model/index.js';
import { imageSetting } from '../specs/default-image.js';
import { by, type Store } from '../store/index.js';
import { migrate } from './migrate.js';
import { depsFor, RANDOM } from './world.test-helper.js';

async function migrated(store: Store): Promise<Store> {
  const deps = depsFor(store);
  await migrate(deps);
  expect([await migrate(deps), deps.failures]).toEqual([0, []]);
  return store;
}

describe("a stack's status record", () => {
  const RECORDS = by.resourceKind('com.swarmkit.stack.record');
  const history = (store: Store, stack: string) =>
    store
      .view((tx) => deploymentsOf(tx, stack))
      .map(({ number, origin, stackStatus }) => {
        const tracked = stackStatus?.services.map(({ name, changedIn }) => `${name}@${changedIn}`) ?? [];
        return [number, Deployment_Origin[origin], ...tracked].join(' ');
      });
  const edit = (store: Store, change: (record: object) => object) =>
    store.update((tx) => {
      for (const { payload, ...resource } of tx.find('resource', RECORDS)) {
        if (payload === undefined) continue;
        const record = JSON.parse(inflateRawSync(payload.value).toString()) as object;
        const value = new Uint8Array(deflateRawSync(JSON.stringify(change(record))));
        tx.update('resource', { ...resource, payload: { ...payload, value } });
      }
    });

  it.each(['0.9.0', '0.10.0'])('of %s becomes the status of the newest deployment, and goes', async (release) => {
    const store = await migrated(await recordedStore(release, 'state'));
    expect(history(store, 'shop')).toEqual(['1 UPDATES shop_web@1 shop_yearly@1']);
    expect(store.view((tx) => tx.find('resource', RECORDS))).toEqual([]);
  });

  it('keeps earlier deployments, and that a failure was handled', async () => {
    const store = await migrated(await recordedStore('0.10.0', 'stacks'));
    expect(history(store, 'shop')).toEqual(['1 DEPLOY', '2 DEPLOY', expect.stringMatching(/^3 ROLLBACK .*shop_db@1/)]);
    const [broken] = store.view((tx) => deploymentsOf(tx, 'broken'));
    expect(broken?.stackStatus?.services).toMatchObject([{ name: 'broken_job', failure: { isHandled: true } }]);
  });

  it('keeps the number and the finding of an automatic rollback', async () => {
    const store = await recordedStore('0.9.0', 'state');
    const wentBack = { revision: 1, deployment: 3, why: 'web crashes', atMs: 5, isData: false };
    await edit(store, (record) => ({ ...record, last: { number: 3, by: 'rollback' }, wentBack }));
    await migrated(store);
    expect(history(store, 'shop')).toEqual(['3 AUTOMATIC_ROLLBACK shop_web@1 shop_yearly@1']);
    expect(store.view((tx) => stackFindings(tx, 10))).toMatchObject([{ code: 'stack-went-back', why: 'web crashes' }]);
  });

  it('does not replace a status that a later release has stored', async () => {
    const store = await recordedStore('0.10.0', 'state');
    const records = store.view((tx) => tx.find('resource', RECORDS));
    const before = history(await migrated(store), 'shop');
    await store.update((tx) => records.forEach((record) => tx.create('resource', record)));
    await edit(store, (record) => ({ ...record, members: [] }));
    expect(history(await migrated(store), 'shop')).toEqual(before);
  });

  it.each([{ members: 7 }, { last: { number: 1.5, by: 'person' } }, { lastMs: 'soon' }])(
    'goes without a trace if a user has written %j into it',
    async (damage) => {
      const store = await recordedStore('0.9.0', 'state');
      await edit(store, (record) => ({ ...record, ...damage }));
      expect(history(await migrated(store), 'shop')).toEqual([]);
    },
  );
});

async function changeProxy(store: Store, change: Partial<ProxySettings>): Promise<void> {
  await store.update((tx) => {
    const settings = storedSettings(tx);
    if (settings !== undefined) putSettings(tx, RANDOM, { ...settings, ...change });
  });
}

describe('a proxy with basic auth', () => {
  it.each(['0.12.0', '0.15.0'])('of %s is enabled, and keeps its other settings', async (release) => {
    const store = await recordedStore(release, 'stacks');
    const { protectedServiceId, defaultImage: _, ...before } = store.view(storedSettings) ?? {};
    expect(store.view(enabledProxy)).toBeUndefined();
    await migrated(store);
    expect(store.view(enabledProxy)).toMatchObject({
      ...before,
      serviceId: protectedServiceId,
      protectedServiceId: '',
    });
  });

  it('keeps the service with which 0.11.0 has enabled it again', async () => {
    const store = await recordedStore('0.11.0', 'stacks');
    await changeProxy(store, { protectedServiceId: 'removed' });
    expect((await migrated(store)).view(enabledProxy)?.protectedServiceId).toBe('');
  });
});

describe('an image of 0.12.0', () => {
  const imagesLater = (store: Store) =>
    [store.view(storedSettings), store.view(swarmRepositorySettings)].map((one) => imageSetting(one, 'next').image);

  it("stays if it was the user's choice, and follows the default otherwise", async () => {
    const store = await migrated(await recordedStore('0.12.0', 'stacks'));
    expect(imagesLater(store)).toEqual(['127.0.0.1:1/traefik', 'next']);
    await changeProxy(store, { image: 'traefik:v3.7', defaultImage: undefined });
    expect(imagesLater(await migrated(store))).toEqual(['next', 'next']);
  });
});
