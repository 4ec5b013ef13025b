import assert from 'node:assert';

import { expect, it } from 'vitest';

import { checkoutOf, CRASHING_TAG, HANGING_TAG, type Checkout } from './project.js';
import { ComposeSwarm } from './swarm.js';

const NODE = 'w2';

function withWeb(checkout: Checkout, more: object): Checkout {
  const { services } = checkout.file;
  assert(services['web'] !== undefined);
  return { ...checkout, file: { ...checkout.file, services: { ...services, web: { ...services['web'], ...more } } } };
}

/** Compose runs the project, and `web` has been in this state for a while. */
async function begin(state: 'well' | 'unhealthy' | 'restarting', checkout = checkoutOf()) {
  const swarm = await new ComposeSwarm().start();
  const stopped: string[] = [];
  swarm.compose(NODE).script = {
    crashes: ({ service }) => state === 'restarting' && service === 'web',
    onStop: ({ service }) => stopped.push(service),
  };
  await swarm.composeUp(NODE, checkout);
  Object.assign(swarm.container(NODE, 'web') ?? {}, { isUnhealthy: state === 'unhealthy' });
  await swarm.cluster.step(15_000);
  const deploy = async (flags: string, files = checkout) => {
    const { code, text } = await swarm.run(`stack deploy app0 --yes ${flags} --file ${swarm.checkOut(files)}`);
    return { code, text, prose: text.replaceAll(/\s+/g, ' ') };
  };
  return { swarm, stopped, deploy };
}

it('stops nothing if a health check fails already, and names a way on', async () => {
  const { stopped, deploy } = await begin('unhealthy', checkoutOf({ tag: HANGING_TAG }));
  for (const flags of ['--adopt --plan', '--adopt']) {
    const { code, prose } = await deploy(flags);
    expect([code, stopped]).toEqual([1, []]);
    expect(prose).toMatch(/services.web: app0-web-1 is unhealthy.*docker inspect .*disable: true/);
  }
});

it('stops nothing if a container keeps restarting, even if it runs at this moment', async () => {
  const { swarm, stopped, deploy } = await begin('restarting', checkoutOf({ tag: CRASHING_TAG }));
  for (let attempt = 0; attempt < 2; attempt++) {
    const { code, prose } = await deploy('--adopt');
    expect([code, stopped]).toEqual([1, []]);
    expect(prose).toMatch(/services.web: app0-web-1 keeps restarting.*docker logs app0-web-1/);
    await swarm.cluster.step(500);
  }
});

it.each([
  ['unhealthy', { healthcheck: { disable: true } }],
  ['restarting', { deploy: { replicas: 0 } }],
] as const)('takes a container that is %s over as the refusal advises', async (state, more) => {
  const { deploy } = await begin(state);
  const { code, prose } = await deploy('--adopt', withWeb(checkoutOf(), more));
  expect([code, prose]).toEqual([0, expect.not.stringContaining('app0-web-1')]);
});

it.each([
  ['unhealthy', 'is unhealthy'],
  ['restarting', 'keeps restarting'],
] as const)(
  'only warns if the files change a service that is %s, and compares with that state',
  async (state, text) => {
    const { deploy } = await begin(state);
    const { code, prose } = await deploy('--adopt', checkoutOf({ tag: CRASHING_TAG }));
    expect(code).toBe(1);
    expect(prose).toMatch(new RegExp(`warning: app0-web-1 ${text}.*stopping the Compose project`));
    expect(prose).toMatch(/app0 run again app0-web-1 was .* before the adoption too/);
  },
);

it('names an unhealthy container that was well before, with the command that shows its check', async () => {
  const { swarm, deploy } = await begin('well');
  swarm.compose(NODE).script = { onStart: (container) => (container.isUnhealthy = container.service === 'web') };
  const { prose } = await deploy('--adopt', checkoutOf({ tag: CRASHING_TAG }));
  expect(prose).toMatch(/NOT run as before: app0-web-1 is unhealthy: see why with docker inspect /);
});

it('says that a stopped service without a restart policy runs again', async () => {
  const { swarm, deploy } = await begin('well', withWeb(checkoutOf(), { restart: 'no' }));
  await swarm.cluster.wait(swarm.compose(NODE).stop(swarm.container(NODE, 'web')?.id ?? ''));
  expect((await deploy('--adopt --plan')).text).toContain('web: runs again, as with docker compose up');
});

it('stops nothing if a disk is mounted inside a folder, but takes over a folder that is a disk', async () => {
  const { swarm, stopped, deploy } = await begin('well');
  swarm.compose(NODE).mountPoints = ['/srv/app0/conf/media'];
  for (const flags of ['--adopt --plan', '--adopt']) {
    const { code, prose } = await deploy(flags);
    expect([code, stopped]).toEqual([1, []]);
    expect(prose).toMatch(/conf\/media: a file system is mounted there on w2.*umount \/srv\/app0\/conf\/media/);
  }
  swarm.compose(NODE).mountPoints = ['/srv/app0/conf'];
  expect((await deploy('--adopt')).code).toBe(0);
});

it.each([
  ['a directory', true],
  ['a file, unless its loss is named,', false],
])('refuses %s that was replaced while the container ran', async (_, isDirectory) => {
  const { swarm, stopped, deploy } = await begin('well');
  const replaced = [{ source: '/srv/app0/conf', target: '/conf', isDirectory }];
  Object.assign(swarm.container(NODE, 'web') ?? {}, { replaced });
  const { code, prose } = await deploy('--adopt');
  expect([code, stopped, prose.includes('--lose /srv/app0/conf@')]).toEqual([1, [], !isDirectory]);
  expect(prose).toMatch(/app0\/conf on w2 is no longer what app0-web-1 has at \/conf.*\/proc\/7\/root\/conf/);
});

it.each([
  ['POSTGRES_PASSWORD', true],
  ['POSTGRES_USER', true],
  ['POSTGRES_INITDB_ARGS', false],
])('stops nothing if an edit of %s since the start would lock the clients out: %s', async (variable, isRefused) => {
  const withValue = (value: string): Checkout => {
    const { file, tracked } = checkoutOf();
    assert(file.services['db'] !== undefined);
    const db = { ...file.services['db'], environment: { [variable]: value } };
    return { tracked, file: { ...file, services: { ...file.services, db } } };
  };
  const { stopped, deploy } = await begin('well', withValue('first'));
  expect((await deploy('--adopt --plan')).prose).not.toContain('--lose');
  const { code, prose } = await deploy('--adopt', withValue('edited'));
  expect([code, stopped.length === 0]).toEqual([Number(isRefused), isRefused]);
  if (!isRefused) return;
  expect(prose).toContain(`app0-db-1 has another value in ${variable}`);
  expect((await deploy(`--adopt ${/--lose \S+/.exec(prose)?.[0]}`, withValue('edited'))).code).toBe(0);
});

it('prints at most three lines if a later deployment changes nothing', async () => {
  const { swarm, deploy } = await begin('well');
  swarm.hasRegistry = true;
  expect((await deploy('--adopt')).prose).toContain('keeps the image that it ran under Compose');
  const { code, text } = await deploy('');
  expect([code, text.trim().split('\n').slice(3)]).toEqual([0, []]);
});

it('tells a user who follows an interrupted takeover that it has not begun', async () => {
  const { swarm } = await begin('well');
  expect((await swarm.run('stack follow app0')).text).toContain('no deployment or adoption has begun');
});
