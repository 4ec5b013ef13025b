import { describe, expect, it } from 'vitest';

import { NEVER, SILENT_LOGGER } from '../../src/base/index.js';
import { FindingsWatch } from '../../src/features/findings/manager/index.js';
import { revisionsOf } from '../../src/features/stacks/model/index.js';
import { DEPLOY, memberDialogues, members, replicas } from './members.test-helper.js';

const { run, fail, world, images, nodes, nodeOf, findings } = memberDialogues();

const OLD = ['db:1', 'db:1', 'db:1'];
const LABELS = '--label com.swarmkit.member-of=db --label com.swarmkit.data=stay';

async function problems() {
  const { store, clock } = world();
  const all = await world().wait(new FindingsWatch({ store, clock, log: SILENT_LOGGER }).list(NEVER));
  return all.filter(({ severity }) => severity !== 'note');
}

/** The commands of each finding that match. */
async function commands(pattern: RegExp): Promise<readonly (readonly string[])[]> {
  return (await problems()).map(({ steps }) =>
    steps.map(({ command = [] }) => command.slice(1).join(' ')).filter((line) => pattern.test(line)),
  );
}

async function createMembers(): Promise<void> {
  for (const n of [1, 2, 3]) {
    const mount = `--volume v${n}:/data`;
    await run(`service create --name shop_db${n} --image db:1 ${LABELS} ${mount}`);
  }
  await run('advance 1m');
}

describe('a version that fails on one member', () => {
  it.each([
    ['services', members],
    ['replicas', (image: string) => [replicas(image)]],
  ])('is rolled back with its stack of %s', async (_shape, declare) => {
    await run(...declare('db:1'), DEPLOY, 'advance 1m', ...declare('bad'), 'deploy --detach', 'advance 3m');
    expect(await findings()).not.toContain('--label-rm');
    const all = await commands(/rollback/);
    const [first = []] = all;
    expect(first).toEqual([expect.stringMatching(/^stack rollback shop/)]);
    expect(all).toEqual(all.map(() => first));
    await run(`${first[0]} --yes`);
    expect(images()).toEqual(OLD);
  });

  it('is rolled back in each service without a stack, the waiting ones first', async () => {
    await createMembers();
    for (const n of [2, 1, 3]) await run(`service update shop_db${n} --image bad --detach`, 'advance 10s');
    await run('advance 3m');
    expect(await findings()).not.toContain('--label-rm');
    const rollbacks = [1, 3, 2].map((n) => `service rollback shop_db${n}`);
    expect(await commands(/rollback/)).toEqual([rollbacks, rollbacks, rollbacks]);
    await run(...rollbacks, 'advance 1m');
    expect([images(), await problems()]).toEqual([OLD, []]);
  });
});

it('counts an update that waits for a lost node as its consequence', async () => {
  await run(...members('db:1'), DEPLOY, 'lose w3', 'advance 1m', ...members('db:2'), 'deploy --detach', 'advance 2m');
  const causes = (await problems()).filter(({ causeId }) => causeId === undefined);
  expect(causes.map(({ id }) => id)).toEqual(['node:w3']);
});

it('names the free node for a lost member without a stack', async () => {
  await createMembers();
  const volume = `v${[1, 2, 3].find((n) => nodeOf(`db${n}`) === 'w3')}`;
  await run('lose w3', 'advance 2m');
  expect((await commands(/node add|data/))[0]).toEqual(['node add HOST', `data assign ${volume} --node NODE`]);
  expect(await fail(`data move ${volume} --to w2`)).not.toContain('data assign');
  await run('nodes w4');
  const assign = `data assign ${volume} --node w4`;
  expect(await commands(/node add|data/)).toEqual([[assign], [assign]]);
  await run(`${assign} --yes`, 'advance 30s');
  expect(nodes()).toEqual(['w1', 'w2', 'w4']);
});

it('asks for a node for a lost member without volumes, and for one whose sidecar has the volume', async () => {
  const pair = (n: number) => [
    `declare db${n} db:1 healthy com.swarmkit.member-of=db com.swarmkit.group=g${n}`,
    `declare side${n} web:1 volume=v${n} com.swarmkit.data=stay com.swarmkit.group=g${n}`,
  ];
  await run(...[1, 2, 3].flatMap(pair), 'declare vote db:1 healthy replicas=3 com.swarmkit.member-of=vote', DEPLOY);
  await run('lose w3', 'advance 3m');
  const all = await commands(/node add|data/);
  expect(all.map(([first]) => first)).toEqual(all.map(() => 'node add HOST'));
  expect(new Set(all.flat())).toEqual(new Set(['node add HOST', 'data restore --stack shop']));
});

it('counts the time for which members share a node from the start there, and asks for a free one', async () => {
  await run(...members('db:1'), DEPLOY);
  const lost = nodeOf('db3');
  await run('image db:1 start=9m', `lose ${lost}`, 'advance 1m', `data assign v3 --node ${nodeOf('db2')} --yes`);
  await run('advance 10m');
  const finding = (await problems()).find(({ code }) => code === 'members-share-node');
  expect(world().clock.nowMs() - (finding?.sinceMs ?? 0)).toBeLessThan(2 * 60_000);
  expect(finding?.action).toMatch(/node add HOST.*data move v3 --to NODE/);
});

it('separates members by a move that works although the free node has an old copy', async () => {
  await run(...members('db:1'), DEPLOY);
  const earlier = nodeOf('db3');
  await run(`data assign v3 --node ${nodeOf('db2')} --yes`, 'advance 1m');
  const finding = (await problems()).find(({ code }) => code === 'members-share-node');
  expect(finding?.action).toBe(`swarmctl data move v3 --to ${earlier} --replace`);
});

it('gives a stack that is deployed right after its removal no revision of the removed one', async () => {
  await run('declare web web:1', DEPLOY, 'advance 1m', 'declare web web:2', DEPLOY, 'advance 1m');
  await run('stack rm shop', 'declare web web:3', DEPLOY, 'advance 1m');
  expect(world().store.view((tx) => revisionsOf(tx, 'shop').map(({ number }) => number))).toEqual([1]);
});

describe('the way back', () => {
  it('is not the failed version while the stack rolls back from it', async () => {
    await run(...members('db:1'), DEPLOY, 'advance 1m', ...members('bad'), 'deploy --detach', 'advance 3m');
    await run('image db:1 start=10m', 'stack rollback shop --yes --detach', 'advance 3m');
    expect(await findings()).toContain('wait for the rollback');
    expect((await commands(/rollback/)).flat()).toEqual([]);
  });

  it('is not the version that a paused rollback of the service has left', async () => {
    await run('service create --name web --image web:2', 'advance 1m', 'image web:2 ends=1s exit=3', 'image web:3');
    await run('service update web --image web:3', 'advance 1m', 'service rollback web', 'advance 4s');
    expect(await commands(/rollback|force/)).toEqual([['service update --force web']]);
  });

  it('is not a version that has crashed, in a service without a stack', async () => {
    await run('image crash ends=1s exit=3', 'image crash2 ends=1s exit=4');
    await run('service create --name web --image crash', 'advance 20s');
    await run('service update web --image crash2', 'advance 15s');
    expect(await commands(/rollback/)).toEqual([[]]);
  });

  it('is not a revision whose version has crashed in a later one', async () => {
    await run('declare web web:1', DEPLOY, 'advance 1m', 'declare other web:2', DEPLOY, 'advance 1s');
    await run('image web:1 ends=1s exit=3', 'fail shop_web.1', 'advance 1m', 'image crash ends=1s exit=4');
    await run('declare web crash');
    expect(await fail(DEPLOY)).not.toContain('stack rollback');
    await run('advance 2m');
    expect(await fail('stack follow shop')).not.toContain('stack rollback');
    expect(await commands(/rollback/)).toEqual([[]]);
  });
});

describe('the mark of a revision', () => {
  const marks = () =>
    world()
      .store.view((tx) => revisionsOf(tx, 'shop'))
      .map(({ state, hasRun }) => (hasRun && state === 'new' ? 'ran' : state));

  it('does not count the crashes under an earlier revision', async () => {
    await run('declare web web:1', 'declare api api:1', DEPLOY, 'advance 50s', 'fail shop_web.1', 'advance 10s');
    await run('declare api api:2', DEPLOY, 'advance 40s');
    expect(marks()).toEqual(['failed', 'ran']);
    await run('fail shop_web.1', 'advance 20s');
    expect(marks()).toEqual(['failed', 'failed']);
  });

  it('does not count a power cut, but a program that keeps exiting with the same code', async () => {
    await run('declare web web:1', DEPLOY, 'advance 50s', 'fail shop_web.1 255', 'advance 10s');
    expect(marks()).toEqual(['good']);
    await run('fail shop_web.1 255', 'advance 10s');
    expect(marks()).toEqual(['failed']);
  });
});
