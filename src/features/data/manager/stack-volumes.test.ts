import { expect, it } from 'vitest';

import { containerOfSpec, create, NAMESPACE_LABEL, RemoveStackDataRequestSchema } from '../../../api/index.js';
import { NEVER, refusal } from '../../../base/index.js';
import { dataRecords, oldCopyLabels, RESTORE_ASIDE_CONTENT } from '../model/index.js';
import { FakeNodes } from './nodes.test-helper.js';
import { listStackVolumes, removeStackVolume } from './stack-volumes.js';

const OWN = { labels: { [NAMESPACE_LABEL]: 'app' } };
const ASIDE = 'pg.swarmkit-old-20270101-000000';

/** The stack `app` is removed. Its volume pg has moved from w1 to w2. */
async function begin() {
  const nodes = await FakeNodes.start();
  nodes.put('w2', 'pg', OWN);
  nodes.put('w1', 'pg', OWN);
  await nodes.record({ stack: 'app' });
  const remove = (stack = 'app', listing = {}) => {
    const request = create(RemoveStackDataRequestSchema, { stack, volume: 'pg', nodeIds: ['w2', 'w1'], ...listing });
    return removeStackVolume(request, nodes.deps, NEVER);
  };
  const recorded = () => nodes.store.view(dataRecords).map(({ volume }) => volume);
  return { nodes, remove, recorded };
}

const fail = () => Promise.reject(refusal('the engine does not answer'));

it('deletes the copies of a volume, and its record', async () => {
  const { nodes, remove, recorded } = await begin();
  await remove();
  expect([nodes.volumes, recorded()]).toEqual([[], []]);
});

it.each<[string, (nodes: FakeNodes) => unknown]>([
  ['stack app has service app_db', (nodes) => nodes.addService('app', 'other')],
  ['service shop_db uses it', (nodes) => nodes.addService('shop', 'pg')],
  ['service shop_db uses it', (nodes) => nodes.addService('shop', 'p{{.Node.ID}}')],
  ['service shop_db needs it for a rollback', (nodes) => nodes.addService('shop', 'other', 'pg')],
  ['it is external', (nodes) => nodes.record({ stack: 'app', externalIn: ['app'] })],
  ['it belongs to stack shop', (nodes) => nodes.record({ stack: 'shop' })],
  ['is being moved', (nodes) => nodes.record({ stack: 'app', copyingTo: 'w1' })],
  ['is being restored', (nodes) => nodes.record({ stack: 'app', restoreId: 'r' })],
  ['has yet to clean up', (nodes) => nodes.record({ stack: 'app', unsettledNodeIds: ['w1'] })],
])('checks again before each deletion: %s', async (reason, change) => {
  const { nodes, remove, recorded } = await begin();
  nodes.before['remove pg on w1'] = () => change(nodes);
  await expect(remove()).rejects.toThrow(reason);
  expect([nodes.volumes, recorded()]).toEqual([['pg on w2'], ['pg']]);
});

it('keeps the record if the stack is deployed again during the last deletion', async () => {
  const { nodes, remove, recorded } = await begin();
  nodes.before['remove pg on w2'] = () => nodes.addService('app', 'pg');
  await expect(remove()).rejects.toThrow('stack app has service');
  expect(recorded()).toEqual(['pg']);
});

it.each<[string, (nodes: FakeNodes) => unknown]>([
  ['it has a driver', (nodes) => nodes.put('w2', 'pg', { ...OWN, hasDriver: true })],
  ['it belongs to stack shop', (nodes) => nodes.put('w1', 'pg', { labels: { [NAMESPACE_LABEL]: 'shop' } })],
  ['the stack did not create it', (nodes) => nodes.put('w2', 'pg')],
  ['the engine does not answer', (nodes) => (nodes.before['list all on w1'] = fail)],
  ['the engine does not answer', (nodes) => (nodes.before['findChanges pg on w1'] = fail)],
  ['the engine does not answer', (nodes) => (nodes.before['remove pg on w1'] = fail)],
])('deletes no copy if %s', async (reason, prepare) => {
  const { nodes, remove, recorded } = await begin();
  prepare(nodes);
  await expect(remove()).rejects.toThrow(reason);
  expect([nodes.volumes, recorded()]).toEqual([['pg on w2', 'pg on w1'], ['pg']]);
});

it.each([
  ['has left out', { nodeIds: ['w1'] }],
  ['has shown as kept', { kept: [{ volume: { name: 'pg' }, nodeIds: ['w2'] }] }],
])('keeps the current files and their record if the listing %s their copy', async (_, listing) => {
  const { nodes, remove, recorded } = await begin();
  await remove('app', listing);
  expect([nodes.volumes, recorded()]).toEqual([['pg on w2'], ['pg']]);
});

it('deletes nothing for a stack without a name', async () => {
  const { nodes, remove } = await begin();
  await expect(remove('')).rejects.toThrow('must be names');
  expect(nodes.volumes).toHaveLength(2);
});

it('keeps the files that a restore has put aside if another stack mounts them', async () => {
  const { nodes, remove } = await begin();
  nodes.put('w2', ASIDE, { labels: oldCopyLabels(RESTORE_ASIDE_CONTENT, 'app') });
  await nodes.addService('shop', ASIDE);
  await expect(remove()).rejects.toThrow('service shop_db uses it');
  expect(nodes.volumes).toHaveLength(3);
});

it("deletes the volume of a folder that has moved, and says that the host's folder stays", async () => {
  const { nodes, remove, recorded } = await begin();
  nodes.put('w1', 'pg', { ...OWN, hasDriver: true, directory: '/srv/pg', stampId: 'a', movedTo: 'w2' });
  nodes.report = { isChanged: true };
  expect(await listStackVolumes('app', nodes.deps, NEVER)).toMatchObject({
    volumes: [{ keepReason: '', losses: [{ name: 'pg', hostname: 'w2' }] }],
    warnings: [expect.stringContaining('the folder /srv/pg on w1 stays')],
  });
  await remove();
  expect([nodes.volumes, recorded()]).toEqual([[], []]);
});

it('keeps an outdated copy that somebody has written to', async () => {
  const { nodes, remove } = await begin();
  nodes.report = { isChanged: true };
  expect((await remove()).kept).toMatchObject([{ nodeIds: ['w1'] }]);
  expect(nodes.volumes).toEqual(['pg on w1']);
});

it.each<[string, object]>([
  ['it is external', { volumeOptions: { labels: {} } }],
  ['it has a driver', { volumeOptions: { ...OWN, driverConfig: { name: 'nfs', options: {} } } }],
])('lists a volume as kept if its mount says that %s', async (reason, change) => {
  const { nodes } = await begin();
  await nodes.addService('app', 'pg');
  await nodes.store.update((tx) => {
    const service = structuredClone(tx.get('service', 'app'));
    Object.assign(containerOfSpec(service?.spec?.task)?.mounts[0] ?? {}, change);
    if (service !== undefined) tx.update('service', service);
  });
  const { volumes } = await listStackVolumes('app', nodes.deps, NEVER);
  expect(volumes).toMatchObject([{ keepReason: expect.stringContaining(reason) }]);
});
