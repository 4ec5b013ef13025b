import { expect, it } from 'vitest';

import { create, namedResource, NodeDescriptionSchema } from '../../../src/api/index.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { abilityLabels, type Ability } from '../../../src/specs/abilities.js';
import { OLDEST_LEVEL } from '../../../src/specs/oldest-release.js';
import { swarm } from '../harness/operated-swarm.js';

const LABEL = '--container-label com.swarmkit.';

/** The agent notices it within 20 s. */
function allow({ executor, name }: SimMachine, abilities: readonly string[], cards: readonly string[] = []): void {
  executor.description = create(NodeDescriptionSchema, {
    hostname: name,
    engine: { labels: abilityLabels(['containers', ...abilities]) },
    resources: { generic: cards.map((card) => namedResource('gpu', card)) },
  });
}

it('keeps tasks with their device, through a lost leader and when it is plugged in elsewhere', async () => {
  const { cluster, service, after } = await swarm(3);
  const [m1, m2, m3] = [...cluster.machines.values()] as [SimMachine, SimMachine, SimMachine];
  const running = () => [m1, m2, m3].map(({ executor }) => executor.running().length);
  for (const machine of [m1, m2, m3]) allow(machine, []);
  await service(`create --name one --image sound ${LABEL}devices=/dev/ttyUSB0`);
  await service(`create --name each --image sound --mode global ${LABEL}devices=/dev/ttyUSB0`);
  const lack: unknown = expect.stringContaining('does not allow /dev/ttyUSB0: start swarmd with --allow-device');
  expect(await after(61)).toEqual([lack, lack]);
  allow(m2, ['device.ttyUSB0']);
  await cluster.step(25_000);
  expect(running()).toEqual([0, 2, 0]);
  cluster.crash(m1, 'machine');
  allow(m2, []);
  allow(m3, ['device.ttyUSB0']);
  await cluster.step(40_000);
  expect(running()).toEqual([0, 0, 2]);
});

it('gives each card to one task, and leaves old tasks alone while new ones wait for a right', async () => {
  const { cluster, service, run } = await swarm();
  const { manager } = cluster;
  allow(manager, ['gpus'], ['a', 'b']);
  await service(`create --name model --image sound --replicas 3 ${LABEL}gpus=1`);
  await service(`create --name shared --image sound --update-order start-first ${LABEL}gpus=all`);
  await cluster.step(25_000);
  const running = manager.executor.running();
  const cards = running.map(
    (id) => manager.controllers.get(id)?.task.assignedGenericResources[0]?.resource.value?.value ?? 'all',
  );
  expect(cards.map(String).sort()).toEqual(['a', 'all', 'b']);
  await service(`update shared ${LABEL}privileged=true`);
  expect((await run(`node update ${manager.name} --label a=b`)).code).toBe(0);
  await cluster.step(5_000);
  expect(manager.executor.running()).toEqual(running);
});

it('names wrong labels, and warns while a manager lacks this release', async () => {
  const { cluster, run, findings } = await swarm();
  const said = async (flags: string): Promise<string> => (await run(`service create -d --image sound ${flags}`)).err;
  expect(await said('--name a --label com.swarmkit.gpus=1')).toContain('wrong place: put it on the container');
  expect(await said(`--name a ${LABEL}privileged=maybe`)).toContain('must be true or false; for example');
  expect(await said(`--name a ${LABEL}gpu=1`)).toContain('did you mean com.swarmkit.gpus?');
  expect(await said(`--name b ${LABEL}gpus=1`)).toBe('');
  await cluster.wait(
    cluster.store.update((tx) => {
      const node = tx.get('node', cluster.manager.nodeId);
      if (node)
        tx.update('node', { ...node, description: create(NodeDescriptionSchema, { hostname: 'old', engine: {} }) });
    }),
  );
  expect(await said(`--name c ${LABEL}gpus=1`)).toContain('manager old runs stock Docker');
  expect(await said(`--name d ${LABEL}gpus=0`)).toBe('');
  expect((await run(`service plan d ${LABEL}devices=/dev/a,/dev/b`)).out).toContain('nodes without their devices');
  expect((await run('service update -d a --rm-container-label com.swarmkit.gpu')).err).toBe('');
  expect((await findings()).find(({ code }) => code === 'older-managers')?.why).toContain(
    'for b, c, new tasks may get no GPUs',
  );
});

it('lists cron jobs and rollbacks for a stock manager, and for none of the previous release', async () => {
  const { cluster, run, findings } = await swarm();
  const add = 'service create -d --image sound --label com.docker.stack.namespace=shop --label com.swarmkit.';
  await run(`${add}cron=@yearly --name nightly --replicas 0 --restart-condition none`);
  await run(`${add}stack.on-failure=rollback --name web`);
  await run(`${add}restart=unless-completed --name once`);
  const whyWith = async (abilities: readonly Ability[]): Promise<string | undefined> => {
    await cluster.wait(
      cluster.store.update((tx) => {
        const node = tx.get('node', cluster.manager.nodeId);
        if (node) tx.update('node', { ...node, description: describedWith(abilities) });
      }),
    );
    await cluster.step(6_000);
    return (await findings()).find(({ code }) => code === 'older-managers')?.why;
  };
  expect(await whyWith([OLDEST_LEVEL])).toBeUndefined();
  expect(await whyWith([])).toMatch(/for nightly, cron runs may not start.*for once, .*for web, a failed deployment/);
});

function describedWith(abilities: readonly Ability[]) {
  return create(NodeDescriptionSchema, { hostname: 'old', engine: { labels: abilityLabels(abilities) } });
}
