import { assert, beforeEach, describe, expect, it } from 'vitest';

import { containerOfSpec, isDown, serviceNameOf, TaskState, type Task } from '../../src/api/index.js';
import { randomInt } from '../../src/base/index.js';
import { checkSentinelMember } from '../../src/features/groups/model/sentinel-members.js';
import { revisionsOf } from '../../src/features/stacks/model/index.js';
import { isUp } from '../../src/manager/orchestrator/task.js';
import { SeededRandom } from '../../src/sim/index.js';
import { by } from '../../src/store/index.js';
import { DEPLOY, MEMBER, memberDialogues, members, replicas } from './members.test-helper.js';

const { run, fail, answer, world, running, images, nodes, nodeOf, hasDrained, watch, fewest, findings } =
  memberDialogues();

describe.each([
  ['services', members],
  ['replicas', (image: string) => [replicas(image)]],
])('a group of %s', (_shape, declare) => {
  beforeEach(async () => {
    await run('service create --name other --image web:1 --replicas 5 --constraint node.hostname!=w1');
    await run(...declare('db:1'), DEPLOY, 'advance 1m');
    watch();
  });

  it('runs on different nodes, although one is emptier', () => {
    expect(nodes()).toEqual(['w1', 'w2', 'w3']);
  });

  it('is updated, rolled back and restarted one member at a time', async () => {
    await run(...declare('db:2'), DEPLOY);
    expect(images()).toEqual(['db:2', 'db:2', 'db:2']);
    await run('stack rollback shop --yes');
    expect(images()).toEqual(['db:1', 'db:1', 'db:1']);
    const before = running().map(({ id }) => id);
    await run('stack restart shop');
    expect(running().filter(({ id }) => !before.includes(id))).toHaveLength(3);
    expect(fewest()).toBe(2);
  });

  it('keeps its turns through elections', async () => {
    await run(...declare('db:2'), 'deploy --detach');
    for (let round = 0; round < 10; round++) await run('advance 2s', 'change-leader');
    await run('advance 1m');
    expect([images(), fewest()]).toEqual([['db:2', 'db:2', 'db:2'], 2]);
  });

  it('loses only one member to a bad version, and takes the correction', async () => {
    await run(...declare('bad'));
    await fail(DEPLOY);
    await run('advance 3m');
    expect(images()).toEqual(['db:1', 'db:1']);
    await run(...declare('db:2'), DEPLOY);
    expect([images(), fewest()]).toEqual([['db:2', 'db:2', 'db:2'], 2]);
  });

  it('starts together after a stop', async () => {
    await run('stack stop shop', 'stack start shop --detach', 'advance 8s');
    expect(nodes()).toEqual(['w1', 'w2', 'w3']);
  });

  it('keeps its majority while a node is down, and continues when that is back', async () => {
    await run('lose w3', 'advance 1m', ...declare('db:2'));
    expect(await fail(DEPLOY)).toMatch(/waits for member shop_db\S+ on node w3, which is down/);
    expect(images()).toEqual(['db:1', 'db:1']);
    await run('return w3', 'advance 1m');
    expect([images(), fewest()]).toEqual([['db:2', 'db:2', 'db:2'], 2]);
  });

  it('has a warning for one missing member, and a critical finding for two', async () => {
    await run('lose w3', 'advance 3m');
    const unknown = await findings();
    expect(unknown).toMatch(/warning service-.*is the primary, first make another.*data restore --stack shop/);
    expect(unknown).toContain('(--yes needs --allow-empty for that)');
    expect(unknown).not.toContain('refill');

    await run('return w3', 'advance 1m', 'image patroni:4 start=5s', ...declare('patroni:4'), DEPLOY);
    await run('lose w3', 'advance 3m');
    const one = await findings();
    expect(one).toMatch(/warning service-.*2 of the 3 members of db are healthy.*node add.*members refill.*--stack/);
    expect(one).not.toMatch(/critical|data assign|backup/);
    await run('lose w2', 'advance 3m');
    const two = await findings();
    expect(two).toMatch(/critical service-.*1 of the 3 members of db is healthy/);
    expect(two).toContain('add 2 nodes');
    expect(two).not.toContain('refill');
  });

  it('lets a safe drain stop a member only while the others are healthy', async () => {
    await run('node drain w1');
    expect(await fail('node drain w2 --timeout 1m')).toMatch(/waits for member .* on node w1, which is drained/);
    expect(hasDrained('w2')).toBe(false);
    await run('node activate w1', 'advance 30s');
    expect([hasDrained('w2'), nodes(), fewest()]).toEqual([true, ['w1', 'w3'], 2]);
  });

  it('refuses a drain at once only if that takes its majority', async () => {
    await run('node drain w1 --now');
    const refused = await fail('node drain w2 --now');
    expect(refused).toMatch(
      /2 of the 3 members of db are healthy.*would take their majority.*swarmctl stack stop shop/s,
    );
    await run('advance 30s');
    expect([hasDrained('w2'), fewest()]).toEqual([false, 2]);
    await run('stack stop shop', 'node drain w2 --now');
    expect(hasDrained('w2')).toBe(true);
  });

  it('moves a member only to a node without another, and only while the others are healthy', async () => {
    expect(await fail('node drain w1 --move-data --yes')).toContain('each member of db needs a node of its own');
    await run('nodes w4', 'lose w3', 'advance 1m');
    expect(await fail('node drain w1 --move-data --yes')).toContain('its group lacks member');
    await run('return w3', 'advance 1m', 'node drain w1 --move-data --yes', 'advance 10s');
    expect([nodes(), fewest()]).toEqual([['w2', 'w3', 'w4'], 2]);
  });

  it('holds up no deployment of an application that needs it healthy while a node is down', async () => {
    const after = declare('db:1').map((line) => line.split(' ')[1]);
    const shop = (version: number) => [
      `image migrate:${version} ends=1s`,
      `declare migrate migrate:${version} job after=${after.join()}`,
      `declare web web:${version} after=migrate`,
    ];
    await run(...shop(1), DEPLOY, 'lose w3', 'advance 1m');
    expect(await run(...shop(2), DEPLOY)).toContain('node w3, which is down');
    expect(images('shop_web')).toEqual(['web:2']);
    await run('lose w2', 'advance 1m', ...shop(3));
    await fail(DEPLOY);
    expect(images('shop_web')).toEqual(['web:2']);
  });
});

describe('under random faults', () => {
  const SEEDS = Array.from({ length: Number(process.env['SIM_SEEDS'] ?? 4) }, (_, at) => at + 1);

  /** Notes each time that the swarm stops a member, and leaves only one of the three. */
  function lostMajorities(): readonly string[] {
    const { clock, store } = world();
    const losses: string[] = [];
    let before = running();
    const isStopped = ({ id }: Task): boolean =>
      store.view((tx) => {
        const task = tx.get('task', id);
        const isAlive = task?.status?.state === TaskState.RUNNING && !isDown(tx.get('node', task.nodeId));
        return isAlive && !isUp(task);
      });
    const look = (): void => {
      const stopped = before.filter(isStopped);
      if (before.length >= 2 && stopped.length > 0 && running().length < 2) losses.push(`at ${clock.monotonicMs()} ms`);
      before = running();
      clock.setTimer(100, look);
    };
    look();
    return losses;
  }

  it.each(SEEDS)('a group keeps its majority, and ends up on the last version (seed %i)', async (seed) => {
    const random = new SeededRandom(seed);
    const pick = (choices: readonly string[]): string => choices[randomInt(random, choices.length)] ?? '';
    const declare = (image: string) => (seed % 2 === 0 ? members(image) : [replicas(image)]);
    await run(...declare('db:1'), DEPLOY);
    const losses = lostMajorities();
    const lost = new Set<string>();
    for (let step = 0; step < 25; step++) {
      const node = pick(['w1', 'w2', 'w3']);
      const action = pick(['deploy', 'deploy', 'restart', 'power', 'election', 'drain', 'activate', 'activate']);
      if (action === 'deploy') await run(...declare(pick(['db:1', 'db:2', 'bad'])));
      const command = {
        deploy: 'deploy --detach --replace-running',
        restart: 'stack restart shop --detach',
        power: `${lost.has(node) ? 'return' : 'lose'} ${node}`,
        election: 'change-leader',
        drain: `node drain ${node} --wait --timeout 2s`,
        activate: `node activate ${node}`,
      }[action];
      if (action === 'power' && !lost.delete(node)) lost.add(node);
      await answer(command ?? '');
      await run(`advance ${randomInt(random, 15_000)}ms`);
    }
    await run(
      ...[...lost].map((node) => `return ${node}`),
      ...['w1', 'w2', 'w3'].map((node) => `node activate ${node}`),
    );
    await run('advance 30s', ...declare('db:3'), `${DEPLOY} --replace-running`);
    expect([losses, images(), nodes()]).toEqual([[], ['db:3', 'db:3', 'db:3'], ['w1', 'w2', 'w3']]);
  });
});

describe('an update of a group that is not healthy', () => {
  it('replaces the broken member first', async () => {
    await run(...members('db:1'), `declare db3 bad volume=v3 ${MEMBER}`);
    await fail(DEPLOY);
    watch();
    await run(...members('db:2'), DEPLOY);
    expect([images(), fewest()]).toEqual([['db:2', 'db:2', 'db:2'], 2]);
  });

  it('reaches the last healthy member, which may be the cause', async () => {
    await run(...members('bad'), ...members('db:1', 1));
    await fail(DEPLOY);
    await run(...members('db:2', 1), 'deploy --detach', 'advance 1m');
    expect(images()).toEqual(['db:2']);
  });

  it('leaves the last healthy member alone if a node is lost during a bad update', async () => {
    await run(...members('db:1'), DEPLOY, ...members('bad'), 'deploy --detach', 'advance 1m');
    await run(`lose ${nodes()[0]}`, 'advance 2m');
    expect(images()).toEqual(['db:1']);
  });

  it('does not take the majority, and tells the way on', async () => {
    await run(...members('db:1'), `declare db3 bad volume=v3 ${MEMBER}`, 'deploy --detach', 'advance 1m');
    await run(...members('db:2', 1), 'deploy --detach --replace-running', 'advance 2m');
    const [, command = ''] =
      /update-waits: .*shop_db3, which is not healthy.*swarmctl (.*)/.exec(await findings()) ?? [];
    expect(images()).toEqual(['db:1', 'db:1']);
    await run(command, 'advance 30s');
    expect(images()).toEqual(['db:1', 'db:2']);
  });

  it('does without a member on a node that is down if a majority stays', async () => {
    await run('nodes w4 w5', ...members('db:1', 5), DEPLOY);
    await run(`lose ${nodeOf('db5')}`, 'advance 1m');
    watch();
    await run(...members('db:2', 4), DEPLOY);
    expect([images(), fewest()]).toEqual([['db:2', 'db:2', 'db:2', 'db:2'], 3]);
  });
});

describe('mistakes', () => {
  it('warns of a mistyped name, and treats that service as any other', async () => {
    const plan = await run(...members('db:1'), `declare db3 db:1 volume=v3 ${MEMBER}b`, 'deploy --plan');
    expect(plan).toMatch(/shop_db3 is the only member of dbb/);
    await run(DEPLOY);
    expect(await fail(`node drain ${nodeOf('db3')} --wait`)).toContain('stay with their data');
  });

  it('refuses a Redis beside Sentinel, unless it is unchanged or catches the stop signal', async () => {
    const sentinel = 'declare watch redis-sentinel:7';
    await run('image redis:7', 'image redis:8', 'image redis-sentinel:7', ...members('redis:7'), sentinel);
    expect(await fail(DEPLOY)).toContain('without a switchover by shop_watch');
    await run('declare watch web:1', DEPLOY, sentinel, DEPLOY);
    expect(await fail('service update shop_db1 --image redis:8')).toContain('examples/redis-ha');
    expect(images()).toEqual(['redis:7', 'redis:7', 'redis:7']);
    const [member] = world().store.view((tx) => tx.find('service', by.name('shop_db1')));
    const scripted = structuredClone(member);
    Object.assign(containerOfSpec(scripted?.spec?.task) ?? {}, {
      args: ['sh', '-c', 'trap hand_over TERM; redis-server'],
    });
    assert(scripted);
    expect(() => world().store.view((tx) => checkSentinelMember(tx, scripted, member))).not.toThrow();
  });

  it('warns of a group of two, and updates it one member at a time', async () => {
    expect(await run(...members('db:1', 2), 'deploy --plan')).toContain('db has two members');
    await run(DEPLOY);
    watch();
    await run(...members('bad', 2), 'deploy --detach', 'advance 5m');
    await run(...members('db:2', 2), DEPLOY);
    expect([images(), fewest()]).toEqual([['db:2', 'db:2'], 1]);
    await run(`lose ${nodeOf('db1')}`, 'advance 3m');
    expect(await findings()).toMatch(/critical.*1 of the 2 members/);
  });

  it('lets a member too many wait for a node of its own, also while another is stopped', async () => {
    const plan = await run(...members('db:1', 4), 'deploy --plan');
    expect(plan).toMatch(/another member of db is on 3 nodes[^]*db has 4 members, and each needs a node of its own/);
    await fail(DEPLOY);
    await run(`stack stop shop ${serviceNameOf(running()[0]!)}`, 'advance 10s');
    expect(running()).toHaveLength(2);
    await run('stack start shop --detach', 'nodes w4', 'advance 20s');
    expect(nodes()).toEqual(['w1', 'w2', 'w3', 'w4']);
  });

  it('keeps members with their data if they shared a node before the label, and says so', async () => {
    await run(...members('db:1', 3, 'on=w1').map((line) => line.replace(/ \S+member-of=db/, '')), DEPLOY);
    await run(...members('db:2'), DEPLOY);
    expect(nodes()).toEqual(['w1', 'w1', 'w1']);
    expect(await findings()).toMatch(/members-share-node: .* share w1: .*data move/);
    expect(await fail('node drain w1 --wait')).toContain('stay with their data');
    await answer('service scale shop_db3=0');
    await run('advance 1m');
    expect(await findings()).toMatch(/share w1: .*none can move while the group lacks member shop_db3/);
  });

  it('waits a moment for members without a health check, and warns of them', async () => {
    const declare = (image: string) => members(image).map((line) => line.replace(' healthy', ''));
    expect(await run(...declare('web:1'), 'deploy --plan')).toContain('shop_db1 has no health check');
    await run(DEPLOY, 'image crash ends=2s exit=1', ...declare('crash'), 'deploy --detach', 'advance 5m');
    expect(images().filter((image) => image === 'web:1')).toHaveLength(2);
  });

  it('keeps members apart whose sidecars choose the nodes', async () => {
    const pair = (n: number) => [
      `declare a${n} web:1 com.swarmkit.group=g${n}`,
      `declare db${n} db:1 volume=v${n} ${MEMBER} com.swarmkit.group=g${n}`,
    ];
    await run('service create --name other --image web:1 --replicas 9 --constraint node.hostname!=w1');
    await run(...[1, 2, 3].flatMap(pair), DEPLOY, 'node drain w1 --wait --timeout 1m');
    expect(nodes()).toEqual(['w2', 'w3']);
  });

  it('refuses the label on a global service', async () => {
    const create = 'service create --name db --image db:1 --mode global --label com.swarmkit.member-of=db';
    expect(await fail(create)).toContain('only a service of the mode replicated');
  });
});

describe.each(['lose', 'node drain --now'])('a stack without members, after "%s" of the node of a service', (verb) => {
  const FILES = 'volume=files com.swarmkit.data=stay';
  let home: string;

  beforeEach(async () => {
    await run('image init ends=1s', `declare init init job ${FILES}`, `declare files files:1 ${FILES} after=init`);
    await run('declare web web:1', DEPLOY, 'advance 1m');
    home = nodeOf('files');
    await run(`${verb} ${home}`, 'advance 1m');
  });

  it('is deployed with a warning, and its revision counts as good', async () => {
    const web = 'declare web web:2 after=files com.swarmkit.after.start-only=files';
    expect(await run(web, DEPLOY, 'advance 1m')).toMatch(new RegExp(`waits for node ${home}, which is (down|drained)`));
    expect(images('shop_web')).toEqual(['web:2']);
    expect(world().store.view((tx) => revisionsOf(tx, 'shop').at(-1)?.state)).toBe('good');
  });

  it('is deployed again and again, also after the swarm has forgotten the lost tasks', async () => {
    await run(
      'declare files files:1 volume=files com.swarmkit.data=stay',
      'declare init',
      `${DEPLOY} --prune`,
      'advance 25h',
    );
    for (const version of [2, 3])
      await run(`declare web web:${version} after=files com.swarmkit.after.start-only=files`, DEPLOY);
    expect(images('shop_web')).toEqual(['web:3']);
  }, 60_000);

  it.each([
    ['that service', `declare files files:2 ${FILES} after=init`],
    ['a job that needs the node', `declare init init:2 job ${FILES}`],
    ['a service that needs it healthy', 'declare web web:2 after=files'],
  ])('waits for the node if it changes %s, and lets the next deployment pass', async (_what, change) => {
    await run(change);
    await fail(DEPLOY);
    await run('declare web web:3', 'deploy --detach', 'advance 20s');
    expect(images('shop_web')).toEqual(['web:3']);
  });
});

it('deploys a service with one replica on each node while one of them is down', async () => {
  const web = (image: string) => `declare web ${image} replicas=3 per-node=1`;
  await run(web('web:1'), DEPLOY, 'lose w3', 'advance 1m');
  expect(await run(web('web:2'), 'declare front web:1 after=web', DEPLOY)).toContain('lacks a replica on node w3');
  expect(images('shop_web')).toEqual(['web:2', 'web:2']);
  await run('return w3', 'advance 1m');
  expect(images('shop_web')).toEqual(['web:2', 'web:2', 'web:2']);
});
