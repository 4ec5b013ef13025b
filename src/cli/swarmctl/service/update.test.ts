import { beforeEach, expect, it } from 'vitest';

import {
  containerOfSpec,
  create,
  NAMESPACE_LABEL,
  NetworkSchema,
  PortConfig_PublishMode,
  ServiceSchema,
} from '../../../api/index.js';
import { TestWorld } from '../world.test-helper.js';

const OWN_LABELS = { [NAMESPACE_LABEL]: 'app', 'com.swarmkit.alerts': 'off' };
const ENV = ['URL=hidden', 'KEY=hidden'];

let world: TestWorld;

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  for (const name of ['front', 'back', 'ingress']) {
    await world.put(
      'network',
      create(NetworkSchema, { id: `id${name}`, spec: { annotations: { name }, ingress: name === 'ingress' } }),
    );
  }
  const value = { image: 'web', env: ENV, ulimits: [{ name: 'nofile' }], mounts: [{ source: '/a', target: '/a' }] };
  const service = create(ServiceSchema, {
    id: 'web',
    spec: {
      annotations: { name: 'app_web', labels: { ...OWN_LABELS, tier: 'hidden' } },
      mode: { case: 'replicated', value: { replicas: 2n } },
      endpoint: { ports: [{ publishedPort: 8080, targetPort: 80 }] },
      task: {
        runtime: { case: 'container', value },
        networks: [{ target: 'idfront', aliases: ['web'] }],
        placement: { constraints: ['node.role == worker'] },
      },
    },
  });
  await world.put('service', service);
});

const update = (flags: string) => world.run(`service update app_web --detach ${flags}`);
const task = () => world.service().spec?.task;
const env = () => containerOfSpec(task())?.env;
const labels = () => world.service().spec?.annotations?.labels;

it('adds, changes and removes single variables', async () => {
  world.environment['MINE'] = 'shell';
  expect(await update('--env-add URL=a=1,b=2 --env-add MINE')).toMatchObject({ code: 0, err: '' });
  expect(env()).toEqual(['URL=a=1,b=2', 'KEY=hidden', 'MINE=shell']);
  expect((await update('--env-add KEY=hidden')).err).toContain('nothing to change');
  expect((await update('--env-add KEY')).code).toBe(2);
  await update('--env-rm URL,MINE');
  expect(env()).toEqual(['KEY=hidden']);
});

it('adds to the other lists, and removes from them', async () => {
  const zone = 'spread=node.labels.zone';
  await update(
    `--network-add back,front --publish-add 53:53/udp --constraint-add node.id!=a --ulimit-add core=1 --placement-pref-add ${zone}`,
  );
  expect(task()).toMatchObject({
    networks: [{ aliases: ['web'] }, { target: 'idback' }],
    placement: { constraints: ['node.role == worker', 'node.id!=a'], preferences: [{}] },
  });
  expect(world.service().spec?.endpoint?.ports).toHaveLength(2);
  await update(
    `--network-rm front --publish-rm 80,53 --constraint-rm node.role==worker --ulimit-rm nofile --mount-rm /a --placement-pref-rm ${zone}`,
  );
  expect(task()).toMatchObject({
    networks: [{ target: 'idback' }],
    placement: { constraints: ['node.id!=a'], preferences: [] },
    runtime: { value: { ulimits: [{ name: 'core' }], mounts: [], env: ENV } },
  });
  expect(world.service().spec?.endpoint?.ports).toMatchObject([
    { targetPort: 53, publishMode: PortConfig_PublishMode.INGRESS },
  ]);
});

it.each([
  ['--env DEBUG=1', 'removes URL, KEY; --env-add'],
  ['--label team=a', 'removes tier; --label-add'],
  ['--constraint node.id!=a', 'removes node.role==worker'],
  ['--network back', 'removes front'],
  ['--ports 81:81', 'removes *:8080->80/tcp'],
  ['--ulimit core=1', 'removes nofile'],
  [`--label-rm ${NAMESPACE_LABEL}`, 'leaves stack app'],
])('%s names its side effect, and asks only at a terminal', async (flags, effect) => {
  const { spec } = world.service();
  world.terminal.isInputTyped = true;
  expect(await update(flags)).toMatchObject({ code: 1, err: expect.stringContaining(effect) });
  expect(world.service().spec).toEqual(spec);
  world.terminal.isInputTyped = false;
  const { code, err } = await update(flags);
  expect([code, err]).toEqual([0, expect.stringContaining(effect)]);
  expect(err).not.toContain('hidden');
  expect(world.service().spec).not.toEqual(spec);
});

it('goes on at a terminal after a yes, with --yes, and if nothing is removed', async () => {
  Object.assign(world.terminal, { isInputTyped: true, typed: ['y'] });
  for (const flags of ['--env A=1', '--env B=1 --yes', '--env B=2,C=3']) expect((await update(flags)).code).toBe(0);
});

it("keeps a stack's own labels, unless the new list names the stack", async () => {
  await update('--label team=a');
  expect(labels()).toEqual({ ...OWN_LABELS, team: 'a' });
  await update(`--label ${NAMESPACE_LABEL}=app`);
  expect(labels()).toEqual({ [NAMESPACE_LABEL]: 'app' });
});

it.each([
  ['HOSTS=a.example,b.example,B=2', ['HOSTS=a.example,b.example', 'B=2']],
  ['URL=mongodb://a,b/db?ssl=true', ['URL=mongodb://a,b/db?ssl=true']],
  ['JSON=["a","b"]', ['JSON=["a","b"]']],
  ['A=1,"B=x,y=z",C', ['A=1', 'B=x,y=z', 'C']],
  ['A,B=1 --env C', ['A', 'B=1', 'C']],
])('keeps the commas of values in --env %s', async (list, entries) => {
  await update(`--env ${list}`);
  expect(env()).toEqual(entries);
});

it('takes both spellings of a flag together', async () => {
  await update('--add-label a=3,15,b=2 --label-add c=public,max-age=3 --rm-label tier');
  expect(labels()).toEqual({ ...OWN_LABELS, a: '3,15', b: '2', c: 'public,max-age=3' });
});
