import { afterEach, beforeEach, expect, test } from 'vitest';

import { create, ListNodesResponseSchema, NodeSchema } from '../api/index.js';
import { LocalChannel } from '../rpc/index.js';
import { managerAt } from './manager.js';
import { plantMarkers } from './marked-swarm.test-helper.js';
import type { Action, Plan } from './model/details.js';
import { ServedSwarm, type Received } from './served-swarm.test-helper.js';

const RUN = { kind: 'run', service: 'backup' } as const;
const ROLLBACK = { kind: 'rollback-stack', stack: 'shop', revision: 1 } as const;

let world: ServedSwarm;
let cookie: string;

beforeEach(async () => {
  world = new ServedSwarm();
  await plantMarkers(world.swarm, world.clock.nowMs());
  cookie = await world.enter('operate');
  await world.clock.advance(1_000);
});

afterEach(() => world[Symbol.asyncDispose]());

const get = <T>(path: string): Promise<T> => world.read<T>(`GET ${path}`, cookie);
const plan = (action: Action): Promise<Plan> => world.read('POST /plan', cookie, action);
const perform = (action: Action, { version }: Plan): Promise<Received> =>
  world.visit('POST /do', cookie, { action, version });

test('a stack tells what each revision changed, and goes back as planned', async () => {
  const changes = expect.arrayContaining(['web: image: shop:old → shop:new']);
  expect(await get('/stack?id=shop')).toMatchObject({
    deployments: expect.arrayContaining([
      expect.objectContaining({ changes, kept: { number: 2, state: expect.any(String), isPresent: true } }),
      expect.objectContaining({ line: 'the oldest revision', kept: expect.objectContaining({ number: 1 }) }),
    ]),
  });
  const planned = await plan(ROLLBACK);
  expect(planned.command).toBe('swarmctl stack rollback shop --to 1');
  expect(planned.steps).toEqual(expect.arrayContaining(['web: secret file: db → db.v1', 'web: health check changes']));
  expect(planned.steps[0]).toBe('web: image: shop:new → shop:old');
  expect(planned.steps.filter((step) => step.includes('variable'))).toEqual(['web: variable MODE changes']);
  expect(await perform(ROLLBACK, planned)).toMatchObject({ status: 204 });
  expect(await get('/stacks')).toEqual([{ name: 'shop', revisions: 3, present: { number: 3, state: 'new' } }]);
  await world.clock.advance(1_000);
  expect(await perform(ROLLBACK, planned)).toMatchObject({ status: 409 });
});

test('a cron job tells its next run, its results and skipped times, and runs on request', async () => {
  const failed = { name: 'backup-1', result: 'failed' };
  expect(await get('/cron')).toMatchObject([
    { next: { atMs: Date.UTC(2020, 0, 1, 3) }, runs: [failed], skipped: [{ count: 2, text: 'on hold' }] },
  ]);
  await perform(RUN, await plan(RUN));
  expect(await get('/cron?id=backup')).toMatchObject([{ runs: [{ isByHand: true, result: 'running' }, failed] }]);
  expect((await plan(RUN)).warnings).toEqual([expect.stringContaining('has not ended')]);
});

test('secrets, configs and volumes name their versions, users and nodes', async () => {
  const services = ['backup', 'web'];
  expect(await get('/secrets')).toMatchObject([
    { name: 'db', version: 2, services, volumes: ['disk'] },
    { name: 'db.v1', version: 1, versionOf: 'db', services: [] },
  ]);
  expect(await get('/configs')).toMatchObject([{ name: 'site', services }]);
  expect(await get('/volumes')).toMatchObject([
    { name: 'disk', cluster: { state: 'in use', bytes: 1024 }, services, nodes: ['node1'] },
    { name: 'data', driver: 'local', services, nodes: ['node1'] },
  ]);
});

test.each([
  [{ ...RUN, service: 'web' }, 'is not a cron job'],
  [{ ...ROLLBACK, revision: 9 }, 'there are 1 (good), 2 (good)'],
  [{ ...ROLLBACK, revision: 0.5 }, 'revision: must be a whole number'],
  [{ ...ROLLBACK, stack: 'gone' }, 'stack gone not found'],
])('the plan of %j is refused', async (action, reason) => {
  expect(await plan(action)).toEqual({ error: expect.stringContaining(reason) });
});

test('with a stock leader, the pages work or say why not', async () => {
  const bare = managerAt(new LocalChannel([], () => undefined));
  const leader = create(NodeSchema, { managerStatus: { leader: true }, description: { engine: {} } });
  const listNodes = () => Promise.resolve(create(ListNodesResponseSchema, { nodes: [leader] }));
  world.manager = { ...bare, control: { ...world.manager.control, listNodes, listVolumes: bare.control.listVolumes } };
  const note = expect.stringContaining('stock engine');
  expect(await get('/cron')).toMatchObject([{ next: { note }, runs: [{ result: 'failed' }] }]);
  expect(await get('/stack?id=shop')).toMatchObject({ note });
  expect(await get('/volumes')).toMatchObject([{ name: 'data' }]);
  expect(await get('/secrets')).toHaveLength(2);
  const error = expect.stringContaining('runs stock Docker, which cannot');
  expect([await plan(RUN), await plan(ROLLBACK)]).toEqual([{ error }, { error }]);
});

test('a body that is too large gets the status 413', async () => {
  expect(await world.visit('POST /plan', cookie, { kind: 'x'.repeat(20_000) })).toMatchObject({ status: 413 });
});
