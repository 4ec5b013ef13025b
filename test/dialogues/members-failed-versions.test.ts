import { beforeEach, describe, expect, it } from 'vitest';

import { imageOfSpec, serviceNameOf } from '../../src/api/index.js';
import { DEPLOY, memberDialogues, members, replicas } from './members.test-helper.js';

const { run, fail, world, running, images, findings } = memberDialogues();

const NEW = ['db:2', 'db:2', 'db:2'];

function oldImages(): readonly string[] {
  return images().filter((image) => image === 'db:1');
}

describe.each([
  ['services', (image: string) => members(image)],
  ['replicas', (image: string) => [replicas(image)]],
])('members that are %s', (_layout, declare) => {
  beforeEach(() => run(...declare('db:1'), DEPLOY));

  it('keep a version from the last one, if it crashes some seconds after each start', async () => {
    await run('image late start=10s ends=9s exit=1', ...declare('late'));
    const output = await fail('deploy --timeout 5m');
    expect(output).toContain('stack rollback shop');
    expect(output).not.toContain('gave up waiting');
    await run('advance 15m');
    expect(oldImages()).toHaveLength(1);
    await run(...declare('db:2'), 'deploy --timeout 5m');
    expect(images()).toEqual(NEW);
  });
});

it('goes on when a member that has crashed once has stayed healthy for two minutes', async () => {
  await run(...members('db:1'), DEPLOY, 'image db:2 start=20s', ...members('db:2'), 'deploy --detach', 'advance 30s');
  const task = running().find(({ spec }) => imageOfSpec(spec) === 'db:2')!;
  world().host(task.nodeId).executor.crash(task.id, 1);
  await run('advance 2m');
  expect(images()).toEqual(['db:1', 'db:2', 'db:2']);
  await run('stack follow shop --timeout 2m');
  expect(images()).toEqual(NEW);
});

it('does not count a member as deployed just after a crash', async () => {
  await run(...members('db:1'), DEPLOY, 'image db:2 start=20s', ...members('db:2'), 'deploy --detach', 'advance 50s');
  const task = running().find(({ spec }) => imageOfSpec(spec) === 'db:2')!;
  world().host(task.nodeId).executor.crash(task.id, 1);
  expect(await fail('stack follow shop --timeout 1m')).toContain('has crashed in the new version');
  await run('stack follow shop --timeout 2m');
});

it('advises to wait if a move is refused because another member is being updated', async () => {
  await run(...members('db:1'), DEPLOY, 'nodes w4', 'image db:2 start=1m');
  await run('service update shop_db1 --image db:2 --detach', 'advance 5s');
  expect(await fail('data move v2 --to w4')).toContain('which is starting: try again when that one is healthy');
});

it('remembers a failed version beyond the history limit of its member', async () => {
  await run(...members('db:1'), DEPLOY);
  const before = running().map(({ id }) => id);
  await run(...members('bad', 3, 'goes-back'), 'deploy --detach', 'advance 2m');
  const untouched = (): number => running().filter(({ id }) => before.includes(id)).length;
  expect(untouched()).toBe(2);
  for (let crashes = 0; crashes < 6; crashes++) {
    const task = running().find(({ id }) => !before.includes(id))!;
    world().host(task.nodeId).executor.crash(task.id, 1);
    await run('advance 1m');
  }
  await run('advance 5m');
  expect(untouched()).toBe(2);
});

describe('when the member on which a version has failed leaves the group', () => {
  let failed: string;

  beforeEach(async () => {
    await run(...members('db:1'), DEPLOY, ...members('bad'), 'deploy --detach', 'advance 1m');
    const healthy = running().map(serviceNameOf);
    failed = ['shop_db1', 'shop_db2', 'shop_db3'].find((name) => !healthy.includes(name)) ?? '';
  });

  const SCALE_TO_ZERO = 'service scale NAME=0 --detach';
  const WAYS_OUT = ['service rm NAME', 'service update NAME --label-rm com.swarmkit.member-of --detach --yes'];
  const WAYS = [[], [SCALE_TO_ZERO], ['stack stop shop NAME']].flatMap((first) =>
    WAYS_OUT.map((last) => [...first, last]),
  );

  it.each(WAYS.map((commands) => [commands.join('; '), commands] as const))(
    'by "%s", the others keep their version until it is corrected',
    async (_title, commands) => {
      for (const command of commands) await run(command.replace('NAME', failed), 'advance 1m');
      await run('change-leader', 'advance 1m');
      const task = running()[0]!;
      world().host(task.nodeId).executor.crash(task.id, 1);
      await run('advance 1m');
      expect(images()).toEqual(['db:1', 'db:1']);
      expect(await findings()).toContain('paused');
      await run(...members('db:2'), `${DEPLOY} --replace-running`);
      if (commands[0]?.startsWith('stack stop')) await run('stack start shop', 'advance 2m');
      expect(images()).toEqual(NEW);
    },
  );

  it('a restart of another member is refused, because it would bring that version', async () => {
    await run(`service rm ${failed}`, 'advance 1m');
    const restart = `service restart ${serviceNameOf(running()[0]!)}`;
    expect(await fail(restart)).toContain('would start with the version whose update has failed');
    await run('advance 1m');
    expect(images()).toEqual(['db:1', 'db:1']);
  });

  it('a member that moves keeps its version, also if it fails before it is healthy again', async () => {
    await run(`service rm ${failed}`, 'nodes w4', 'image db:1 start=5s unhealthy');
    const service = serviceNameOf(running()[0]!);
    await run(`data move v${service.at(-1)} --to w4 &`, 'advance 1m', 'interrupt', 'image db:1 start=5s');
    await run('advance 1m');
    expect(images()).toEqual(['db:1', 'db:1']);
  });

  it.each([
    ['removes its label', [], (line: string) => line.replace(' com.swarmkit.member-of=db', '')],
    ['scales it to 0', [], (line: string) => `${line} replicas=0`],
    [
      'removes its label at 0 replicas',
      [SCALE_TO_ZERO],
      (line: string) => line.replace(' com.swarmkit.member-of=db', ''),
    ],
  ])('by a deployment that %s and keeps the version, that is refused', async (_way, first, edit) => {
    for (const command of first) await run(command.replace('NAME', failed), 'advance 1m');
    await run(edit(members('bad').find((line) => line.startsWith(`declare ${failed.replace('shop_', '')} `))!));
    expect(await fail('deploy --detach --replace-running')).toContain('the version that has failed on it would reach');
  });
});

it('goes on with an update when a member is removed that has not tried it', async () => {
  await run(...members('db:1'), DEPLOY, 'stack stop shop shop_db3');
  await run('service update shop_db1 --image db:2 --detach', 'advance 1m', 'service rm shop_db3', 'advance 1m');
  expect(images()).toEqual(['db:1', 'db:2']);
});
