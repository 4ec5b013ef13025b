import { beforeEach, describe, expect, it } from 'vitest';

import { imageOfSpec, serviceNameOf, TaskState, taskState } from '../../src/api/index.js';
import { objectsIn } from '../../src/specs/member-health.js';
import { memberInTheWay } from '../../src/specs/member-waits.js';
import { isLive } from '../../src/specs/replicas.js';
import { by } from '../../src/store/index.js';
import { DEPLOY, MEMBER, memberDialogues, members, replicas } from './members.test-helper.js';

const { run, fail, answer, world, running, images, nodes, nodeOf, hasDrained, watch, fewest, findings } =
  memberDialogues();

const OLD = ['db:1', 'db:1', 'db:1'];
const NEW = ['db:2', 'db:2', 'db:2'];

function crash(task = running()[0]): void {
  if (task === undefined) throw new Error('no member runs');
  world().host(task.nodeId).executor.crash(task.id, 1);
}

const onNode = (nodeId: string, prefix?: string) => running(prefix).find((task) => task.nodeId === nodeId);
const volumeOn = (nodeId: string): string => {
  const task = onNode(nodeId)!;
  return `v${serviceNameOf(task).replace('shop_db', '') || task.slot}`;
};

/** Collects the members on which the image starts from now on. */
function startsOf(image: string): ReadonlySet<string> {
  const { clock, store } = world();
  const names = new Set<string>();
  const look = (): void => {
    for (const task of store.view((tx) => tx.find('task', by.all()))) {
      const hasStarted = isLive(task) && taskState(task) >= TaskState.STARTING;
      if (hasStarted && imageOfSpec(task.spec) === image) names.add(`${serviceNameOf(task)}.${task.slot}`);
    }
    clock.setTimer(1_000, look);
  };
  look();
  return names;
}

describe.each([
  ['services', members],
  ['replicas', (image: string) => [replicas(image)]],
])('a group of %s', (_shape, declare) => {
  beforeEach(() => run(...declare('db:1'), DEPLOY));

  describe('after a bad update has reached one member', () => {
    let reached: ReadonlySet<string>;

    beforeEach(async () => {
      reached = startsOf('bad');
      await run(...declare('bad'), 'deploy --detach', 'advance 8s');
    });

    it.each([
      ['while that one still starts', []],
      ['a minute later', ['advance 1m']],
      ['under another leader', ['advance 1m', 'change-leader', 'advance 20s']],
      ['long after', ['advance 11m']],
    ])('restarts another in its own version if it crashes %s', async (_when, commands) => {
      await run(...commands);
      for (let crashes = 0; crashes < 3; crashes++) {
        crash();
        await run('advance 40s');
      }
      expect([images(), reached.size]).toEqual([['db:1', 'db:1'], 1]);
      await run(...declare('db:2'), DEPLOY);
      expect(images()).toEqual(NEW);
    });

    it('brings the others back in their own version after a power cut, and takes the rollback', async () => {
      const all = ['w1', 'w2', 'w3'];
      await run('advance 1m', ...all.map((node) => `lose ${node}`), 'advance 2m', 'change-leader', 'advance 1m');
      await run(...all.map((node) => `return ${node}`), 'advance 2m');
      expect([images(), reached.size]).toEqual([['db:1', 'db:1'], 1]);
      await run('stack rollback shop --yes');
      expect(images()).toEqual(OLD);
    });

    it('keeps the version of a member that is away while a second bad update comes', async () => {
      const [away] = nodes();
      await run('image worse start=5s unhealthy', 'advance 1m', `lose ${away}`, 'advance 1m');
      await run(...declare('worse'), 'deploy --detach --replace-running', 'advance 1m', `return ${away}`, 'advance 2m');
      expect(images()).toEqual(['db:1', 'db:1']);
    });

    it('gives the correction at once to members whose own version has stopped working too', async () => {
      await run('advance 1m', 'image db:1 start=5s unhealthy');
      for (const task of running()) crash(task);
      await run('advance 2m');
      expect(reached.size).toBe(1);
      // As members that need a quorum, none gets healthy before the others have started.
      const corrected = startsOf('slow');
      await run('image slow start=1m', ...declare('slow'), 'deploy --detach --replace-running', 'advance 20s');
      expect(corrected.size).toBe(3);
    });

    it('keeps the version of a member that moves while it restarts', async () => {
      await run('nodes w4', 'advance 1m');
      const [home = ''] = nodes();
      const volume = volumeOn(home);
      crash(onNode(home));
      await run('advance 1s');
      await answer(`data move ${volume} --to w4 --timeout 30s`);
      await run('advance 1m');
      expect([images(), nodes().at(-1), reached.size]).toEqual([['db:1', 'db:1'], 'w4', 1]);
    });

    it('tells that the awaited member has the new version, also before a stop', async () => {
      await run('advance 1m');
      const service = world().store.view((tx) => tx.get('service', running()[0]!.serviceId))!;
      const awaited = world().store.view((tx) => memberInTheWay(service, objectsIn(tx), world().clock.nowMs()));
      expect(awaited?.hasNewVersion).toBe(true);
      expect(await run('stack stop shop')).toMatch(/would start with the (new )?version.*stack rollback shop/);
    });
  });

  it('restarts a member that crashes while a drain of its node waits, and the drain goes on waiting', async () => {
    await run('node drain w1 --wait');
    await fail('node drain w2 --wait --timeout 5s');
    for (const before of ['advance 1s', 'change-leader']) {
      await run(before, 'advance 10s');
      crash(onNode('w2'));
      await run('advance 30s');
      expect([nodes(), hasDrained('w2')]).toEqual([['w2', 'w3'], false]);
    }
    await run('lose w2', 'advance 1m');
    expect(await fail('node drain w2 --wait --timeout 2s')).toMatch(/waits for member \S+ on node w1/);
    await run('return w2', 'advance 30s');
    watch();
    await run('node activate w1', 'advance 30s');
    expect([nodes(), hasDrained('w2'), fewest()]).toEqual([['w1', 'w3'], true, 2]);
  });

  it('refuses a move of several members to one node, whether or not they run', async () => {
    await run('nodes w4');
    watch();
    const refusal = /would leave shop_db\S+ and shop_db\S+ on w\d, and each member of db needs a node of its own/;
    expect(await fail('data move v1 v2 --to w4')).toMatch(refusal);
    expect(await fail('data move v1 v2 v3 --to w4')).toMatch(refusal);
    expect(fewest()).toBe(3);
    const volume = volumeOn('w1');
    await run('stack stop shop');
    expect(await fail('data move v1 v2 --to w4')).toMatch(refusal);
    expect(await fail(`data move ${volume} --to w2`)).toMatch(refusal);
    await run(`data move ${volume} --to w4`, 'stack start shop');
    expect(nodes()).toEqual(['w2', 'w3', 'w4']);
  });
});

describe('a version that has failed on another member', () => {
  it('is no repair for the last healthy one, but its rollback heals the group', async () => {
    await run(...members('db:1'), DEPLOY, 'advance 1m', 'image db:1 start=5s unhealthy');
    for (const task of running().slice(1)) crash(task);
    await run('advance 1m', ...members('bad'), 'deploy --detach', 'advance 3m');
    expect(images()).toEqual(['db:1']);
    await run('image db:1 start=5s', 'stack rollback shop --to 1 --yes');
    expect(images()).toEqual(OLD);
  });

  it('is not blamed for a member whose node is lost while it starts', async () => {
    await run(...members('db:1'), DEPLOY, 'advance 1m', 'image db:2 start=30s');
    const before = nodes();
    await run(...members('db:2'), 'deploy --detach', 'advance 15s');
    await run(`lose ${before.find((node) => !nodes().includes(node))}`, 'advance 3m');
    expect(images()).toEqual(['db:1', 'db:1']);
    expect(await findings()).toMatch(/update-waits: .* which is down: repair that member/);
    expect(await findings()).not.toContain('service logs');
  });

  it('is rolled back on the last healthy one, which may be the cause', async () => {
    await run(...members('db:1'), DEPLOY, 'advance 1m', ...members('db:2'), DEPLOY);
    await run('image db:1 start=5s unhealthy', 'image db:2 start=5s unhealthy');
    for (const task of running().slice(1)) crash(task);
    await run('advance 1m', 'stack rollback shop --yes --detach', 'advance 1m');
    expect(images()).toEqual([]);
    await run('image db:1 start=5s', 'advance 2m');
    expect(images()).toEqual(OLD);
  });

  it('stops there, although that one has rolled itself back', async () => {
    await run(...members('db:1', 3, 'goes-back'), DEPLOY, 'image crash start=5s unhealthy quits');
    const reached = startsOf('crash');
    await run(...members('crash', 3, 'goes-back'), 'deploy --detach', 'advance 3m');
    expect([images(), reached.size]).toEqual([OLD, 1]);
    expect(await findings()).toMatch(/update-waits: .* on which the new version has failed/);
    await run(...members('db:2', 3, 'goes-back'), DEPLOY);
    expect(images()).toEqual(NEW);
  });

  it('stops there, although that one is corrected alone', async () => {
    await run(...members('db:1'), DEPLOY);
    const reached = startsOf('bad');
    await run(...members('bad'), 'deploy --detach', 'advance 1m');
    const [failed = ''] = [...reached].map((name) => name.split('.')[0]);
    await run(`service update ${failed} --image db:2 --detach`, 'advance 2m');
    expect([images(), reached.size]).toEqual([['db:1', 'db:1', 'db:2'], 1]);
  });

  it('stops there, although a rollback has brought it back to the others', async () => {
    await run(...members('db:1'), DEPLOY);
    const reached = startsOf('bad');
    await run(...members('bad'), 'deploy --detach', 'advance 1m');
    const [failed = ''] = [...reached].map((name) => name.split('.')[0]);
    for (const name of running().map(serviceNameOf))
      await run(`service update ${name} --image db:2 --detach`, `service rollback ${name} --detach`);
    await run(`service update ${failed} --image db:2 --detach`, 'advance 2m');
    expect([images(), reached.size]).toEqual([['db:1', 'db:1', 'db:2'], 1]);
  });

  it('is not assumed of a member that was healthy in it, and has got a third one', async () => {
    await run(...members('db:1'), DEPLOY, 'image db:3 start=5s', ...members('db:2'), 'deploy --detach', 'advance 9s');
    const [first] = running().filter(({ spec }) => imageOfSpec(spec) === 'db:2');
    await run(`service update ${serviceNameOf(first!)} --image db:3 --detach`, 'advance 2m');
    expect(images()).toEqual(['db:2', 'db:2', 'db:3']);
  });

  it('stops there, although that one loses its node and a majority is left', async () => {
    await run('nodes w4 w5', ...members('db:1', 5), DEPLOY, ...members('bad', 5), 'deploy --detach', 'advance 1m');
    const lost = ['w1', 'w2', 'w3', 'w4', 'w5'].find((node) => !nodes().includes(node));
    await run(`lose ${lost}`, 'advance 2m');
    expect(images()).toEqual(['db:1', ...OLD]);
  });

  it('is not assumed of members that merely restart', async () => {
    await run(...members('db:1'), DEPLOY, 'advance 1m');
    const first = running('shop_db1');
    for (const name of ['shop_db2', 'shop_db3']) crash(running(name)[0]);
    await run('advance 1s', 'service update shop_db1 --image db:2', 'advance 3s');
    expect(running().map(({ id }) => id)).toEqual(first.map(({ id }) => id));
    await run('advance 1m');
    expect(images()).toEqual(['db:1', 'db:1', 'db:2']);
  });
});

describe('a drain that waits', () => {
  it('lets the services of a member, and a member without a volume, restart on its node', async () => {
    const withMates = (n: number) => [
      `declare db${n} db:1 volume=v${n} ${MEMBER} com.swarmkit.group=g${n}`,
      `declare agent${n} web:1 com.swarmkit.group=g${n}`,
      `declare etcd${n} db:1 healthy com.swarmkit.member-of=etcd`,
    ];
    await run(...[1, 2, 3].flatMap(withMates), DEPLOY, 'node drain w1 --wait');
    await fail('node drain w2 --wait --timeout 5s');
    const here = () => running('shop_').filter(({ nodeId }) => nodeId === 'w2');
    const before = here();
    for (const task of before) crash(task);
    await run('advance 30s');
    expect([before.length, here().length, hasDrained('w2')]).toEqual([3, 3, false]);
  });

  it('goes on waiting when both members that share its node are down', async () => {
    await run(...members('db:1'), DEPLOY);
    await run(`data assign ${volumeOn('w1')} --node w2 --yes`, 'advance 30s', 'image db:1 start=5s unhealthy');
    crash(onNode('w2'));
    await run('advance 1s');
    await fail('node drain w2 --wait --timeout 5s');
    await run('image db:1 start=5s');
    crash(onNode('w2'));
    await run('advance 3m');
    expect([nodes(), hasDrained('w2')]).toEqual([['w2', 'w2', 'w3'], false]);
  });

  it('gives its node no other task', async () => {
    await run(...members('db:1'), DEPLOY, 'node drain w1 --wait');
    await fail('node drain w2 --wait --timeout 5s');
    await run('service create --name other --image web:1 --constraint node.hostname==w2');
    await run(
      `declare db4 db:1 volume=v4 ${MEMBER} com.swarmkit.member-of=cache on=w2`,
      'deploy --detach',
      'advance 20s',
    );
    expect([running('other'), running('shop_db4')]).toEqual([[], []]);
  });
});

describe('a member that is scaled to 0', () => {
  beforeEach(() => run(...members('db:1'), DEPLOY));

  it('holds up updates and drains of the others until it is back', async () => {
    expect(await run('service scale shop_db3=0')).toContain('shop_db3 stays a member of db at 0 replicas');
    watch();
    await run('service update shop_db1 --image db:2', 'advance 3m');
    const words = 'waits for member shop_db3, which is scaled to 0';
    expect(await findings()).toContain(`the update of shop_db1 ${words}`);
    expect(await fail(`node drain ${nodeOf('db2')} --wait --timeout 5s`)).toContain(`shop_db2 ${words}`);
    await run(`node activate ${nodeOf('db2')}`, 'service scale shop_db3=1', 'advance 1m');
    expect([images(), fewest()]).toEqual([['db:1', 'db:1', 'db:2'], 2]);
  });

  it.each(['service rm shop_db3', 'service update shop_db3 --label-rm com.swarmkit.member-of'])(
    'leaves its group after "%s"',
    async (command) => {
      await run('service scale shop_db3=0', 'service update shop_db1 --image db:2', 'advance 20s', command);
      await run('advance 20s');
      expect(images()).toEqual(['db:1', 'db:2']);
    },
  );

  it('is no trouble if all are, and they come back together', async () => {
    await run(...members('db:1', 3, 'replicas=0'), DEPLOY, 'advance 5m');
    expect(await run(...members('db:2', 3, 'replicas=0'), DEPLOY)).not.toContain('warning');
    expect(await findings()).not.toMatch(/member/);
    await run('node drain w1 --wait --timeout 5s', 'node activate w1', ...members('db:2'), DEPLOY);
    expect(images()).toEqual(NEW);
  });
});

it('plans different nodes for stopped members that share the node to drain', async () => {
  await run(...members('db:1', 2, 'on=w1').map((line) => line.replace(/ \S+member-of=db/, '')), DEPLOY);
  await run(...members('db:1', 2), DEPLOY, 'stack stop shop');
  expect(await fail('node drain w1 --move-data --plan --to w2')).toContain('each member of db needs a node of its own');
  await run('node drain w1 --move-data --yes', 'stack start shop');
  expect(nodes()).toEqual(['w2', 'w3']);
});

it('warns of an assignment that would stop a member which its group needs', async () => {
  await run(...members('db:1'), DEPLOY, 'nodes w4', 'stack stop shop shop_db3');
  expect(await answer('data assign v3 --node w4')).not.toContain('would stop');
  expect(await answer('data assign v1 --node w4')).toContain(
    'would stop shop_db1, and its group lacks member shop_db3',
  );
});

it('shrinks a group of replicas by scaling', async () => {
  const scaled = (image: string, count: number) => replicas(image).replace('replicas=3', `replicas=${count}`);
  await run('nodes w4 w5', scaled('db:1', 5), DEPLOY);
  watch();
  await run(scaled('db:2', 3), DEPLOY);
  expect([images(), fewest()]).toEqual([NEW, 2]);
});
