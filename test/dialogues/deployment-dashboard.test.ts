import { afterEach, beforeEach, expect, it } from 'vitest';

import { Control, type Service, type ServiceSpec } from '../../src/api/index.js';
import { NEVER } from '../../src/base/index.js';
import { managerAt } from '../../src/dashboard/manager.js';
import type { Action, Plan } from '../../src/dashboard/model/details.js';
import type { HistoryList } from '../../src/dashboard/model/history.js';
import type { DeploymentRow, StackDetail } from '../../src/dashboard/model/inventory.js';
import type { Changes, ServiceRow } from '../../src/dashboard/model/rows.js';
import { ServedSwarm } from '../../src/dashboard/served-swarm.test-helper.js';
import { PUBLISH_LABEL } from '../../src/features/ports/model/index.js';
import { createClient } from '../../src/rpc/index.js';
import { by } from '../../src/store/index.js';
import { deployShop, type Images } from './deployments.test-helper.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

let dialogue: ServiceDialogue;
let served: ServedSwarm;
let cookie: string;

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run('nodes w1', 'image good ends=1s', 'image bad ends=1s exit=1', 'image crash ends=1s exit=3');
  const { world } = dialogue;
  served = new ServedSwarm(world.clock);
  served.manager = managerAt(world.channel(), world.store);
  served.keepHistory(world.store);
  cookie = await served.enter('operate');
  await run('advance 1s');
  await served.visit(`GET /live?after=${(await picture()).seq}`, cookie);
});

afterEach(async () => {
  await served[Symbol.asyncDispose]();
  await dialogue.stop();
});

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toMatch(/swarmctl: (?!warning)/);
}

async function deploy(images: Images, time = '40s'): Promise<void> {
  await deployShop(dialogue.world, images);
  await run(`advance ${time}`);
}

const picture = (): Promise<Changes> => served.read('GET /picture', cookie);
const detail = (): Promise<StackDetail> => served.read('GET /stack?id=shop', cookie);
const deployments = async (): Promise<StackDetail['deployments']> => (await detail()).deployments;
const plan = (action: Action): Promise<Plan> => served.read('POST /plan', cookie, action);

async function history(): Promise<readonly string[]> {
  const { rows } = await served.read<HistoryList>('GET /history', cookie);
  const entries = rows.filter(({ kind }) => kind !== 'task').reverse();
  return entries.map(({ what, author, why }) => [what, author, why].filter(Boolean).join(' | '));
}

async function rowOf(name: string): Promise<ServiceRow | undefined> {
  return (await picture()).put?.service?.find((row) => row.name === name);
}

function stored(name: string): Service {
  return dialogue.world.store.view((tx) => tx.find('service', by.name(name))[0] as Service);
}

/** As `docker stack deploy` does with every service. */
async function rewrite(name: string): Promise<void> {
  const { world } = dialogue;
  const { id, meta, spec } = stored(name);
  const request = { serviceId: id, serviceVersion: meta?.version, spec: spec as ServiceSpec };
  await world.wait(createClient(Control, world.channel()).updateService(request, { signal: NEVER }));
  await run('advance 20s');
}

it('follows a deployment in start order, and goes back in the name of the viewer', async () => {
  await deploy({});
  await deploy({ migrate: 'bad', web: 'web:2' }, '1s');
  const steps = (row?: DeploymentRow) => row?.services.map(({ name, change, state }) => `${name} ${change} ${state}`);
  expect((await deployments())[0]).toMatchObject({ state: 'running', by: 'ann@laptop', commit: 'abc123', endedMs: 0 });
  await run('advance 20s');
  const [failed, first] = await deployments();
  expect([failed, first]).toMatchObject([{ state: 'failed', wayBack: 1, reason: '' }, { state: 'succeeded' }]);
  expect(steps(failed)).toEqual([
    'shop_db unchanged done',
    'shop_migrate changed failed',
    'shop_web changed held back',
    'shop_worker unchanged done',
  ]);
  expect(failed?.services[1]).toMatchObject({ reason: expect.stringContaining('exit'), task: expect.any(String) });
  const action = { kind: 'rollback-stack', stack: 'shop', revision: 1 } as const;
  const { version } = await plan(action);
  expect(await served.visit('POST /do', cookie, { action, version })).toMatchObject({ status: 204 });
  await run('advance 20s');
  expect((await deployments())[0]).toMatchObject({ origin: 'rollback', by: 'ann (dashboard)', state: 'succeeded' });
  expect(await history()).toEqual([
    'deployment of shop succeeded | ann@laptop | commit abc123; changes: shop_db, shop_migrate, shop_web, shop_worker',
    'deployment of shop failed | ann@laptop | shop_migrate failed; commit abc123; changes: shop_migrate, shop_web',
    'rollback of shop succeeded | ann (dashboard) | changes: shop_web',
  ]);
});

it('lists each deployment once in the words of its user, and offers each revision at its last one', async () => {
  await deploy({});
  await deploy({ web: 'shop:0123456789ab', worker: 'shop:0123456789ab' });
  await deploy({ web: 'shop:0123456789ab', worker: 'shop:0123456789ab' });
  await run('service update shop_db --env PASSWORD=other', 'advance 1m');
  const action = { kind: 'rollback-stack', stack: 'shop', revision: 1 } as const;
  await served.visit('POST /do', cookie, { action, version: (await plan(action)).version });
  await run('advance 40s');
  const listed = await deployments();
  expect(listed.map(({ line, kept }) => [line, kept?.number, kept?.isPresent])).toEqual([
    ['back to revision 1', 4, true],
    ['db: a variable changed', 3, false],
    ['migrate: runs again', 2, false],
    ['web, worker: new build', undefined, undefined],
    ['db, migrate, web, worker: new', 1, false],
  ]);
  expect(listed[1]?.changes).toEqual(['db: variable PASSWORD changes']);
});

it('links to the domain of a service', async () => {
  await deployShop(dialogue.world, {}, { web: { 'traefik.http.routers.shop.rule': 'Host(`shop.example.org`)' } });
  expect((await detail()).links).toEqual([{ name: 'shop.example.org', href: 'https://shop.example.org' }]);
});

it('removes on the way back what the deployment has added', async () => {
  await deploy({});
  await deploy({ extra: 'crash' } as Images, '2m');
  expect((await deployments())[0]).toMatchObject({ state: 'failed', wayBack: 1, wayBackPrunes: true });
  const action = { kind: 'rollback-stack', stack: 'shop', revision: 1, prune: true } as const;
  const { version, steps, command } = await plan(action);
  expect([steps, command]).toEqual([['shop_extra is removed'], 'swarmctl stack rollback shop --to 1 --prune']);
  await served.visit('POST /do', cookie, { action, version });
  expect(stored('shop_extra')).toBeUndefined();
});

it('does not roll back by a plan that is outdated', async () => {
  await deploy({});
  await deploy({ web: 'web:2' });
  const action = { kind: 'rollback-stack', stack: 'shop', revision: 1, prune: true } as const;
  const { version } = await plan(action);
  await deploy({ web: 'web:2', extra: 'extra:1' } as Images);
  for (const given of [version, ''])
    expect(await served.visit('POST /do', cookie, { action, version: given })).toMatchObject({ status: 409 });
  expect(stored('shop_extra')).toBeDefined();
});

it('lists a deployment once, and beside it only the changes that users made', async () => {
  await deploy({});
  await run('service update shop_db --env PASSWORD=other', 'advance 30s');
  await deploy({});
  await deploy({});
  await run('service update shop_db --image db:2', 'service update shop_worker --replicas 2', 'advance 30s');
  expect((await history()).slice(1)).toEqual([
    'shop_db was changed',
    'shop_db is up to date',
    'deployment of shop succeeded | ann@laptop | commit abc123; changes: shop_db',
    'deployment of shop succeeded | ann@laptop | commit abc123; no service changed',
    'update of shop succeeded | changes: shop_db, shop_worker',
  ]);
});

it('tells of no change when a service is written as it was, but of one in a hidden value', async () => {
  await run('service create --name cache --image cache:1 --env PASSWORD=one', 'advance 10s');
  const changedMs = (await rowOf('cache'))?.changedMs;
  await rewrite('cache');
  await rewrite('cache');
  expect([await history(), (await rowOf('cache'))?.changedMs]).toEqual([['cache was created'], changedMs]);
  await run('service update cache --env PASSWORD=two', 'advance 20s');
  expect(await history()).toContain('cache was changed');
  expect((await rowOf('cache'))?.changedMs).toBeGreaterThan(changedMs ?? Infinity);
});

it('rolls a service back after an unchanged deployment, or names the revision that does', async () => {
  await deploy({});
  await deploy({ web: 'web:2' });
  await deploy({ web: 'web:2' });
  const action = { kind: 'rollback', service: stored('shop_web').id } as const;
  expect(await plan(action)).toMatchObject({ steps: expect.arrayContaining(['image: web:2 → web:1']), warnings: [] });
  await rewrite('shop_web');
  expect(await plan(action)).toMatchObject({ steps: expect.arrayContaining(['image: web:2 → web:1']), warnings: [] });
  // A stock leader replaces the previous spec at such a write.
  const service = stored('shop_web');
  await dialogue.world.store.update((tx) => tx.update('service', { ...service, previousSpec: service.spec }));
  expect((await plan(action)).warnings).toEqual([
    expect.stringMatching(/changed nothing.*: swarmctl stack rollback shop --to 1$/),
  ]);
});

it('warns before a service goes back to a version that has failed too', async () => {
  await deploy({});
  // The update to the first one completes before its task fails.
  await run('image late ends=20s exit=3', 'image crash2 ends=1s exit=4');
  for (const web of ['late', 'crash2']) await deploy({ web });
  expect((await plan({ kind: 'rollback', service: stored('shop_web').id })).warnings).toEqual([
    expect.stringMatching(/in no revision that has run.*--to 1$/),
  ]);
});

it('shows ports that are published on one address', async () => {
  await run(
    `service create --name db --image db:1 --container-label ${PUBLISH_LABEL}=127.0.0.1:5432:5432`,
    'advance 5s',
  );
  expect((await rowOf('db'))?.ports).toEqual(['127.0.0.1:5432 → 5432/tcp on its node']);
});

it('shows where a volume without a record was used while its task cannot be scheduled', async () => {
  await run('service create --name db --image db:1 --volume pg:/pg --label com.swarmkit.data.keep=false', 'advance 5s');
  await run('service update db --constraint node.labels.a==b', 'advance 10s');
  expect(await served.read('GET /volumes', cookie)).toMatchObject([{ id: 'named pg', nodes: ['w1'] }]);
});

it('keeps the reason of a failure, and a task that shows it, while a crash loop deletes the first tasks', async () => {
  await deploy({});
  await deploy({ web: 'crash' }, '10m');
  const web = (await deployments())[0]?.services.find(({ name }) => name === 'shop_web');
  expect(web).toMatchObject({ state: 'failed', reason: expect.stringContaining('non-zero exit (3)') });
  expect(dialogue.world.store.view((tx) => tx.get('task', web?.task ?? ''))?.status?.err).toContain('exit (3)');
  expect(await dialogue.answer('stack follow shop')).toMatch(/more: swarmctl task why shop_web\.1\n/);
  expect(await dialogue.answer('task why shop_web.1')).toContain('exit (3)');
});
