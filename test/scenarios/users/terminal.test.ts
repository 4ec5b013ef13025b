import { assert, expect, it, onTestFinished } from 'vitest';

import { NEVER } from '../../../src/base/index.js';
import { managerAt } from '../../../src/dashboard/manager.js';
import { callDashboard, ServedSwarm, type Received } from '../../../src/dashboard/served-swarm.test-helper.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { swarm } from '../harness/operated-swarm.js';

const SIZE = { rows: 24, columns: 80 };

function textsOf({ text }: Received, event: string): readonly string[] {
  return [...text.matchAll(new RegExp(`event: ${event}\ndata: (.*)`, 'g'))].map(
    ([, data = '']) => JSON.parse(data) as string,
  );
}

/** The dashboard of the last manager, and a task on a worker that echoes its input. */
async function begin(managers = 1) {
  const { cluster, service } = await swarm(managers);
  const worker = cluster.addWorker();
  await service('create --name web --image web --constraint node.role==worker');
  await cluster.step(3_000);
  const [task] = worker.executor.running();
  const last = cluster.serving.at(-1);
  assert(last !== undefined);
  const world = new ServedSwarm(cluster.clock);
  onTestFinished(() => world[Symbol.asyncDispose]());
  world.manager = managerAt(cluster.network.host(last.host).dialSocket(CONTROL_SOCKET));
  const own = await world.enter('admin');
  const open = (cookie = own, more = {}) => world.visit('POST /terminal', cookie, { task, ...SIZE, ...more });
  const type = async (terminal: Received, seq: number, keys: string, cookie = own) => {
    const input = { id: textsOf(terminal, 'open')[0], seq, keys: btoa(keys), ...SIZE };
    return (await world.visit('POST /terminal/input', cookie, input)).status;
  };
  const ended = (terminal: Received) => cluster.until(() => terminal.hasEnded, 60_000, 'the end of the terminal');
  return { cluster, worker, world, own, open, type, ended };
}

it('takes keys once, in order, and from its own login only', async () => {
  const { cluster, world, open, type } = await begin();
  const terminal = await open();
  expect(await type(terminal, 1, 'a')).toBe(204);
  expect(await type(terminal, 1, 'a')).toBe(204);
  expect(await type(terminal, 3, 'c')).toBe(409);
  expect(await type(terminal, 2, 'x', await world.enter('admin'))).toBe(404);
  expect(await type(terminal, 2, '\n\n\xFF')).toBe(204);
  await cluster.step(21_000);
  expect(textsOf(terminal, 'output').map(atob).join('')).toBe('a\n\n\xFF');
  expect(terminal.text).toMatch(/\n:\n\n$/);
});

it('is refused to view and operate, for wrong fields, and over the limit', async () => {
  const { world, own, open } = await begin();
  for (const role of ['view', 'operate'] as const) expect((await open(await world.enter(role))).status).toBe(403);
  expect(await open(own, { rows: 0 })).toMatchObject({ status: 400, text: expect.stringContaining('rows') });
  expect((await open(own, { task: 'gone' })).status).toBe(404);
  for (let count = 0; count < 3; count++) expect((await open()).status).toBe(200);
  expect(await open()).toMatchObject({ status: 409, text: expect.stringContaining('close one') });
});

it('says why it ends: an expired login, a lost leader, a lost node', async () => {
  const { cluster, worker, world, open, type, ended } = await begin(3);
  const [brief, first] = [await open(await world.enter('admin', 1_000)), await open()];
  await ended(brief);
  expect(textsOf(brief, 'closed')).toEqual([expect.stringContaining('expired')]);
  cluster.crash(cluster.manager, 'machine');
  await ended(first);
  expect(textsOf(first, 'end')).toEqual([expect.stringContaining('leader')]);
  expect(await type(first, 1, 'a')).toBe(404);
  await cluster.step(15_000);
  const second = await open();
  cluster.crash(worker, 'machine');
  await ended(second);
  expect(textsOf(second, 'end')).toEqual([expect.stringContaining(worker.name)]);
});

it('is the only page with inline styles, and has no inline scripts', async () => {
  await using world = new ServedSwarm();
  const unsafeIn = async (path: string) => {
    const { headers } = await callDashboard(world, `GET ${path}`, { signal: NEVER });
    return headers?.['Content-Security-Policy']?.split('; ').filter((rule) => rule.includes('unsafe'));
  };
  expect([await unsafeIn('/'), await unsafeIn('/terminal.html')]).toEqual([[], ["style-src 'self' 'unsafe-inline'"]]);
});
