import { expect, it } from 'vitest';

import type { Client } from '../../../src/client/index.js';
import { simulatedClient } from '../../../src/simulation.js';
import { Program } from './program.js';
import { startSwarm, Watcher } from './swarm.js';

/** Keeps a secret and a service for each site, whose payload is the image. */
function runSites(swarm: Client, calls: string[] = []): void {
  swarm
    .control<string, string>('site', async ({ name, payload: image }, { client }) => {
      calls.push(name);
      if (image === 'hangs') await client.clock.sleep(1e9);
      if ((await client.secrets.list({ name })).length === 0) await client.secrets.create({ name, data: 'a' });
      const spec = { name: `site-${name}`, task: { container: { image, secrets: [{ secretName: name }] } } };
      const [old] = await client.services.list({ name: spec.name });
      await (old === undefined ? client.services.create(spec) : client.services.update(old.id, () => spec));
      return `runs ${image}`;
    })
    .catch(() => undefined);
}

async function start() {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const sites = swarm.resources<string, string>('site');
  const names = async (): Promise<string[]> => {
    const all = [...(await cluster.wait(swarm.services.list())), ...(await cluster.wait(swarm.secrets.list()))];
    return all.map(({ spec }) => spec.name).sort();
  };
  const create = async (name: string, payload: string) => cluster.wait(sites.create({ name, payload }));
  return { cluster, swarm, sites, names, create };
}

it('serves the other objects while one fails and one hangs, and repeats the failed one with back-off', async () => {
  const { cluster, swarm, sites, names, create } = await start();
  await create('example.org', 'a');
  await create('slow', 'hangs');
  await create('old', 'a');
  const calls: string[] = [];
  runSites(swarm, calls);
  await cluster.step(1_000);
  await create('shop', 'a');
  await cluster.wait(sites.remove('old'));
  await cluster.step(1_000);
  expect(await names()).toEqual(['example.org', 'shop', 'site-shop']);
  expect((await cluster.wait(sites.get('shop'))).status).toEqual({ value: 'runs a', isCurrent: true });
  const failed = await cluster.wait(sites.get('example.org'));
  expect(failed.status).toEqual({ error: expect.stringContaining('DNS name'), isCurrent: true });
  expect(failed.labels).toEqual({});

  await cluster.step(98_000);
  const countOf = (name: string): number => calls.filter((one) => one === name).length;
  expect(['example.org', 'slow', 'shop'].map(countOf)).toEqual([8, 1, 4]);
  expect((await cluster.wait(sites.get('example.org'))).version).toBe(failed.version);
});

it('keeps the status through an update, and says that it is outdated', async () => {
  const { cluster, swarm, sites, create } = await start();
  runSites(swarm);
  await create('blog', 'a');
  await cluster.step(1_000);
  const updated = await cluster.wait(sites.update('blog', () => ({ name: 'blog', payload: 'b' })));
  expect(updated.status).toEqual({ value: 'runs a', isCurrent: false });
  await cluster.step(1_000);
  expect((await cluster.wait(sites.get('blog'))).status).toEqual({ value: 'runs b', isCurrent: true });
});

it('removes what an object has left while no controller ran, and nothing else', async () => {
  const { cluster, swarm, sites, names, create } = await start();
  const first = simulatedClient(cluster);
  runSites(first);
  await cluster.wait(swarm.services.create({ name: 'site-foreign', task: { container: { image: 'a' } } }));
  for (const name of ['gone', 'again', 'foreign']) await create(name, 'a');
  await cluster.step(1_000);
  await cluster.wait(sites.update('gone', (spec) => void (spec.payload = 'b')));
  await cluster.step(1_000);
  await cluster.wait(first.close());
  const before = await cluster.wait(swarm.secrets.get('again'));
  for (const name of ['gone', 'again', 'foreign']) await cluster.wait(sites.remove(name));
  await create('again', 'a');
  runSites(swarm);
  await cluster.step(5_000);
  // The service that the controller has only changed stays, and holds on to its secret.
  expect(await names()).toEqual(['again', 'foreign', 'site-again', 'site-foreign']);
  expect((await cluster.wait(swarm.secrets.get('again'))).id).not.toBe(before.id);
});

it('ends the call for a removed object, and removes what that owns', async () => {
  const { cluster, swarm, sites, names, create } = await start();
  runSites(swarm);
  await create('blog', 'a');
  await cluster.step(1_000);
  await cluster.wait(sites.update('blog', (spec) => void (spec.payload = 'hangs')));
  await cluster.step(1_000);
  await cluster.wait(sites.remove('blog'));
  await cluster.step(5_000);
  expect(await names()).toEqual([]);
});

it('leaves the copies that others have made of its objects', async () => {
  const { cluster, swarm, sites, names, create } = await start();
  runSites(swarm);
  await create('blog', 'a');
  await cluster.step(1_000);
  const { labels } = (await cluster.wait(swarm.services.get('site-blog'))).spec;
  await cluster.wait(swarm.secrets.create({ name: 'created', labels, data: 'a' }));
  await cluster.wait(swarm.secrets.create({ name: 'updated', data: 'a' }));
  await cluster.wait(swarm.secrets.update('updated', (spec) => ({ ...spec, labels })));
  await cluster.wait(sites.remove('blog'));
  await cluster.step(5_000);
  expect(await names()).toEqual(['created', 'updated']);
});

it('undoes nothing when a paused copy wakes up', async () => {
  const { cluster, swarm, sites, create } = await start();
  const paused = new Program(cluster);
  runSites(paused.client);
  await create('blog', 'one');
  await cluster.step(1_000);
  runSites(swarm);
  const watcher = new Watcher(swarm.services.watch());
  paused.pauseWithin('UpdateService', 40_000);
  await cluster.wait(sites.update('blog', (spec) => void (spec.payload = 'two')));
  await cluster.step(10_000);
  await create('shop', 'one');
  await cluster.wait(sites.update('blog', (spec) => void (spec.payload = 'three')));
  await cluster.step(60_000);
  const changes = watcher.changes(({ spec }) => `${spec.name} ${spec.task.container?.image}`);
  const ofBlog = changes.filter((one) => one.includes('blog'));
  // The managers change a service too.
  expect(ofBlog.filter((one, at) => one !== ofBlog[at - 1])).toEqual([
    'create site-blog one',
    'update site-blog two',
    'update site-blog three',
  ]);
  expect(changes.filter((one) => one.startsWith('remove'))).toEqual([]);
});
