// Databases from the docker command that mount nothing, so that their rows are in the volume of their image.
import { assert, describe, expect, it } from 'vitest';

import { isRunnable, NAMESPACE_LABEL, taskState, TaskState } from '../../../src/api/index.js';
import { PRESENT } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { request } from '../data/docker.js';
import { earlierProgram } from '../releases/earlier-program.js';
import { ComposeSwarm } from '../takeovers/swarm.js';

const PATH = '/var/lib/postgresql/data';
const IN_STACK = { [NAMESPACE_LABEL]: 'shop' };

interface Settings {
  readonly Labels?: object;
  readonly Replicas?: number;
  readonly container?: object;
  readonly ForceUpdate?: number;
}

function specOf({ Labels = {}, Replicas = 1, container, ForceUpdate = 0 }: Settings): object {
  const ContainerSpec = { Image: 'postgres:17', ...container };
  return { Name: 'shop_db', Labels, Mode: { Replicated: { Replicas } }, TaskTemplate: { ContainerSpec, ForceUpdate } };
}

/** Creates the service, and writes a row. */
async function start(settings: Settings, { program = PRESENT, commandLine = '' } = {}) {
  const swarm = new ComposeSwarm();
  swarm.cluster.program = program;
  swarm.reportsFiles = true;
  swarm.script = () => ({ imageVolumes: [PATH], commandLine });
  await swarm.start();
  const send = async (method: string, path: string, body?: object) => {
    const answer = await swarm.cluster.wait(request(swarm.shell.api, method, path, body));
    if (method !== 'GET') await swarm.cluster.step(20_000);
    return answer;
  };
  const inspect = async () =>
    JSON.parse((await send('GET', '/services/shop_db')).text) as { Version: { Index: number }; Spec: object };
  const task = () => {
    const tasks = swarm.cluster.view((tx) => tx.find('task', by.all()));
    const running = tasks.find((one) => isRunnable(one) && taskState(one) === TaskState.RUNNING);
    assert(running !== undefined, 'no task runs');
    return running;
  };
  const rows = () => swarm.files(swarm.nodeOf(task()), swarm.mountsInContainer(task())[0]?.source ?? '');
  const create = () => send('POST', '/services/create', specOf(settings));
  const update = async (changed: Settings) =>
    send(
      'POST',
      `/services/shop_db/update?version=${(await inspect()).Version.Index}`,
      specOf({ ...settings, ...changed }),
    );
  await create();
  rows()?.push('row');
  return { swarm, send, inspect, task, rows, create, update };
}

describe.each([
  ['in a stack', IN_STACK],
  ['outside stacks', {}],
])('a database %s', (_, Labels) => {
  it('keeps its rows through an update and a crash, and reads back as it was written', async () => {
    const { swarm, inspect, task, rows, update } = await start({ Labels });
    const first = task();
    expect((await update({ ForceUpdate: 1 })).text).toBe('{"Warnings":null}\n');
    expect([task().id === first.id, rows()]).toEqual([false, expect.arrayContaining(['row'])]);
    swarm.machine(swarm.nodeOf(task())).executor.crash(task().id, 1);
    await swarm.cluster.step(20_000);
    expect(rows()).toContain('row');
    expect(JSON.stringify(await inspect())).not.toMatch(/Mounts|Constraints/);
  });

  it('is not scaled to several replicas, which would keep nothing', async () => {
    const { update } = await start({ Labels });
    expect((await update({ Replicas: 2 })).text).toContain('com.swarmkit.lose=');
  });

  it('is not updated if each of its replicas has such a volume', async () => {
    const { update } = await start({ Labels, Replicas: 2 });
    expect((await update({ ForceUpdate: 1 })).text).toContain('com.swarmkit.lose=shop_db@');
    expect((await update({ Replicas: 3 })).status).toBe(200);
  });
});

it.each([
  ['finds its rows in a stack', IN_STACK, true],
  ['starts afresh outside stacks', {}, false],
])('a database that is created again %s, and keeps them from then on', async (_, Labels, hasRow) => {
  const { send, create, update, rows } = await start({ Labels });
  await send('DELETE', '/services/shop_db');
  await create();
  rows()?.push('later');
  await update({ ForceUpdate: 1 });
  expect([rows()?.includes('row'), rows()?.includes('later')]).toEqual([hasRow, true]);
});

describe.each([
  ['its image', 'postgres:17', ''],
  ['its command line', 'shop/db:1', 'docker-entrypoint.sh postgres'],
])('a database of the previous release that is known by %s', (_, Image, commandLine) => {
  it('keeps its rows if its stack is removed right after the upgrade', async () => {
    const settings = { Labels: IN_STACK, container: { Image } };
    const { swarm, send, create, task, rows } = await start(settings, { program: earlierProgram(), commandLine });
    const { cluster } = swarm;
    const first = task();
    for (const machine of cluster.machines.values()) {
      await cluster.stop(machine);
      machine.program = PRESENT;
      cluster.start(machine);
      await cluster.step(20_000);
    }
    expect(task().id).toBe(first.id);
    await send('DELETE', '/services/shop_db');
    await create();
    expect(rows()).toContain('row');
  });
});

it('keeps the rows of a database from the moment that it is no longer called a cache', async () => {
  const { send, update, rows } = await start({ Labels: { ...IN_STACK, 'com.swarmkit.data.keep': 'false' } });
  await update({ Labels: IN_STACK });
  await send('DELETE', '/services/shop_db');
  await send('POST', '/services/create', specOf({ Labels: IN_STACK }));
  expect(rows()).toContain('row');
});

it("starts afresh in a stack once the user has removed the database's volume too", async () => {
  const { swarm, send, create, update, task, rows } = await start({ Labels: IN_STACK });
  const { volumes } = swarm.machine(swarm.nodeOf(task())).executor.localVolumes;
  await send('DELETE', '/services/shop_db');
  volumes.clear();
  await create();
  rows()?.push('later');
  await update({ ForceUpdate: 1 });
  expect([rows()?.includes('row'), rows()?.includes('later')]).toEqual([false, true]);
});

it('refuses the update of a database on an anonymous volume of its spec', async () => {
  const { update } = await start({ container: { Mounts: [{ Type: 'volume', Target: PATH }] } });
  expect((await update({ ForceUpdate: 1 })).text).toContain('com.swarmkit.lose=shop_db@');
});

it.each<[string, Settings]>([
  ['a cache', { Labels: { ...IN_STACK, 'com.swarmkit.data.keep': 'false' }, Replicas: 2 }],
  ['a client in the same image', { Labels: IN_STACK, container: { Args: ['psql'], Env: ['POSTGRES_DB=shop'] } }],
  ['Redis', { Labels: IN_STACK, container: { Image: 'redis:8' } }],
])('leaves %s as on stock', async (_, settings) => {
  const { update, rows } = await start(settings);
  expect((await update({ ForceUpdate: 1 })).status).toBe(200);
  expect(rows()).not.toContain('row');
});
