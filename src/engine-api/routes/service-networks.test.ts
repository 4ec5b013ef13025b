import { describe, expect, test } from 'vitest';

import { network } from '../../manager/control-api/fixture.test-helper.js';
import { RoutesWorld } from './world.test-helper.js';

interface WithNetworks {
  readonly Networks?: readonly { readonly Target: string }[];
}

interface Shown {
  readonly Version: { readonly Index: number };
  readonly Spec: WithNetworks & { readonly TaskTemplate: WithNetworks & { readonly ForceUpdate: number } };
}

/** `a|b` has the network a beside the template, and b in it. */
function spec(lists: string): object {
  const [beside, inside] = lists.split('|').map((Target) => (Target === '' ? [] : [{ Target }]));
  return { Name: 'web', Networks: beside, TaskTemplate: { ContainerSpec: { Image: 'x' }, Networks: inside } };
}

async function created(version: string, lists: string) {
  const world = await new RoutesWorld().withCluster();
  for (const name of ['a', 'b'])
    await world.fixture.put('network', network(name.toUpperCase(), { annotations: { name } }));
  const answer = await world.post(`/v${version}/services/create`, spec(lists));
  const read = async (at = '1.41') => (await world.get(`/v${at}/services/web`)).body as Shown;
  return {
    answer,
    read,
    world,
    update: async (next: string, query = '') =>
      world.post(`/v${version}/services/web/update?version=${(await read()).Version.Index}${query}`, spec(next)),
    lists: async (at?: string) => {
      const { Spec } = await read(at);
      return [Spec, Spec.TaskTemplate]
        .map(({ Networks = [] }) => Networks.map(({ Target }) => Target).join(','))
        .join('|');
    },
  };
}

describe.each(['1.24', '1.43', '1.44', '1.51'])('networks beside the task template at API %s', (version) => {
  test.each([
    ['a|', 'A|', 'A|A'],
    ['|a', '|A', '|A'],
    ['a|b', 'A|B', 'A|B'],
    ['unknown|b', '|B', '|B'],
  ])('%s is read as %s, and from API 1.44 on as %s', async (written, older, newer) => {
    const { lists } = await created(version, written);
    expect([await lists('1.43'), await lists('1.44')]).toEqual([older, newer]);
  });

  test('must exist', async () => {
    expect((await created(version, 'unknown|')).answer.body).toEqual({ message: 'network unknown not found' });
  });

  test.each([
    ['a|', 'a|', 'A|'],
    ['a|', 'b|', '|B'],
    ['a|', '|b', '|B'],
    ['|', 'a|', '|A'],
    ['|a', 'b|', 'B|'],
    ['a|b', '|b', 'A|B'],
    ['a|b', '|', '|'],
  ])('%s, updated with %s, is %s until it is rolled back', async (written, next, expected) => {
    const { lists, update } = await created(version, written);
    const before = await lists();
    expect([(await update(next)).status, await lists()]).toEqual([200, expected]);
    expect([(await update(next, '&rollback=previous')).status, await lists()]).toEqual([200, before]);
  });

  test('are removed with a warning, and the tasks are replaced', async () => {
    const { lists, read, update } = await created(version, 'a|');
    expect((await update('|')).body).toEqual({
      Warnings: expect.arrayContaining([expect.stringContaining('leaves its networks')]),
    });
    expect([await lists(), (await read()).Spec.TaskTemplate.ForceUpdate]).toEqual(['|', 1]);
  });
});

test.each([
  ['1.43', '|a', '|A'],
  ['1.44', '|a', 'A|'],
  ['1.44', 'a|a', 'A|'],
  ['1.44', 'b|a', '|B'],
])('at API %s, an update of a| with %s stores %s', async (version, next, expected) => {
  const { lists, update } = await created(version, 'a|');
  expect([(await update(next)).status, await lists()]).toEqual([200, expected]);
});

test('a removed network in a list without effect does not block updates', async () => {
  const { world, update } = await created('1.41', 'a|b');
  expect((await world.delete('/networks/A')).status).toBe(204);
  expect((await update('A|b')).status).toBe(200);
});
