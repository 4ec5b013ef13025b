import { assert, describe, expect, it } from 'vitest';

import { DeployedService_State, serviceNameOf } from '../../src/api/index.js';
import { deploymentsOf } from '../../src/features/stacks/model/index.js';
import { drainedNode } from '../../src/features/rebalance/model/index.js';
import { DEPLOY, memberDialogues, members, replicas } from './members.test-helper.js';

const { run, answer, world, running, images, nodes, nodeOf } = memberDialogues();

describe('while a bad update waits', () => {
  it('a restart leaves a failing member in its own version', async () => {
    await run(...members('db:1'), DEPLOY, ...members('bad'), 'deploy --detach', 'advance 1m');
    const [task] = running();
    await run('image db:1 start=5s unhealthy');
    const { executor } = world().host(task!.nodeId);
    executor.crash(task!.id, 1);
    await run('advance 1m', `service restart ${serviceNameOf(task!)} --detach`, 'advance 10s');
    await run('image db:1 start=5s');
    for (const id of executor.running()) executor.crash(id, 1);
    await run('advance 30s');
    expect(images()).toEqual(['db:1', 'db:1']);
  });

  it('a restart does not forget that the version has failed on a member which has got another', async () => {
    await run(...members('db:1'), DEPLOY, ...members('bad'), 'deploy --detach', 'advance 1m');
    const healthy = running().map(serviceNameOf);
    const failed = ['shop_db1', 'shop_db2', 'shop_db3'].find((name) => !healthy.includes(name));
    await run(`service update ${failed} --image db:2 --detach`, 'advance 1m');
    await run(`service restart ${healthy[0]} --detach`, 'advance 2m');
    expect(images()).toEqual(['db:1', 'db:1', 'db:2']);
  });

  it.each(['stopped', 'corrected and stopped'])(
    'a crashing member keeps its version if the failed one is %s',
    async (how) => {
      await run(...members('db:1'), DEPLOY, ...members('bad'), 'deploy --detach', 'advance 1m');
      const healthy = running().map(serviceNameOf);
      const failed = ['shop_db1', 'shop_db2', 'shop_db3'].find((name) => !healthy.includes(name));
      if (how !== 'stopped') await run(`service update ${failed} --image db:2 --detach`, 'advance 20s');
      await run(`stack stop shop ${failed}`);
      const { executor } = world().host(running()[0]!.nodeId);
      for (let count = 0; count < 3; count++) {
        for (const id of executor.running()) executor.crash(id, 1);
        await run('advance 15s');
      }
      expect(images()).toEqual(['db:1', 'db:1']);
    },
  );

  it('scaling away the replica that has failed gives the others no turn, and the correction is taken', async () => {
    const two = (image: string): string => replicas(image).replace('replicas=3', 'replicas=2');
    await run(two('db:1'), DEPLOY, replicas('bad'), 'deploy --detach', 'advance 1m');
    await run('service scale shop_db=2 --detach', 'advance 1m');
    expect(images()).toEqual(['db:1', 'db:1']);
    await run(replicas('db:2'), `${DEPLOY} --replace-running`);
    expect(images()).toEqual(['db:2', 'db:2', 'db:2']);
  });

  it('a drain moves the volume of a replica that waits with two tasks', async () => {
    await run(replicas('db:1'), DEPLOY, replicas('bad'), 'deploy --detach', 'advance 3s');
    const [node] = nodes();
    // A stock leader accepts this drain, which takes the majority.
    await world().store.update((tx) => {
      const stored = tx.get('node', node ?? '');
      assert(stored?.spec);
      tx.update('node', { ...stored, spec: drainedNode(stored.spec) });
    });
    await run('nodes w4', 'advance 1s');
    expect(await run(`node drain ${node} --move-data --plan`)).toMatch(/ w4 +shop_db/);
  });
});

it('gives members that were unhealthy before a deployment the time to rejoin', async () => {
  await run('image slow healthy=999h', ...members('slow', 3, 'patient'), 'deploy --detach', 'advance 12m');
  await run(...members('db:1', 1, 'patient'), 'deploy --detach --replace-running', 'advance 3s');
  const states = () =>
    world().store.view((tx) =>
      deploymentsOf(tx, 'shop')
        .at(-1)
        ?.services.map(({ state }) => state),
    );
  expect(states()).not.toContain(DeployedService_State.FAILED);
  await run('advance 3m');
  expect(states()).toContain(DeployedService_State.FAILED);
});

it('warns the other members of an outdated copy that no record knows as such', async () => {
  await run(...members('db:1'), DEPLOY);
  const former = nodeOf('db1');
  await run('nodes w4', 'data move v1 --to w4', 'service rm shop_db1', 'advance 20s', 'wipe w4 v1', 'data forget v1');
  await run(...members('db:1', 1, `on=${former}`), 'deploy --detach', 'advance 20s');
  expect(await answer(`data assign v1 --node ${former}`)).toMatch(/warning: v2 on w\d LOSES its data too/);
});

it('warns of an assignment that brings two members to a free node', async () => {
  await run(...members('db:1'), DEPLOY, 'nodes w4');
  expect(await answer('data assign v1 v2 --node w4 --yes')).toContain(
    'warning: w4 would get shop_db1 and shop_db2, which are members of db',
  );
});

it('warns of a replica that returns to a node which another member has got meanwhile', async () => {
  await run(replicas('db:1'), DEPLOY);
  const before = nodes();
  await run('service scale shop_db=2', 'advance 10s');
  const free = before.find((node) => !nodes().includes(node));
  await run(`data move v1 --to ${free}`);
  expect(await run('service scale shop_db=3 --detach')).toContain(
    `shop_db.1 and shop_db.3 have their volumes on ${free}, and are members of db`,
  );
});

it('offers no move off a drained node while the group would refuse it', async () => {
  await run(...members('db:1'), DEPLOY, 'nodes w4', 'stack stop shop shop_db1');
  const drain = `node drain ${nodeOf('db2')} --wait --timeout 2s`;
  const waiting = await answer(drain);
  expect(waiting).toMatch(/its volumes can move once the group no longer lacks member shop_db1, which is stopped/);
  expect(waiting).not.toContain('--move-data');
  await run(`node activate ${nodeOf('db2')}`, 'stack start shop');
  expect(await answer(drain)).toContain('--move-data');
});

it('warns of an assignment that brings the volume of a removed replica to the node of another', async () => {
  await run(replicas('db:1'), DEPLOY, 'service scale shop_db=2', 'advance 10s');
  const [node] = nodes();
  expect(await answer(`data assign v3 --node ${node} --yes`)).toMatch(`warning: ${node} has shop_db.`);
});

it('offers to move members off the node that they share only if each has a free one', async () => {
  await run(...members('db:1'), DEPLOY);
  const node = nodeOf('db3');
  await run(`data assign v2 --node ${node} --yes`, 'advance 20s');
  expect(await answer(`node drain ${node} --wait`)).toContain('add nodes until each member can move');
  await run('nodes w4');
  expect(await answer(`node drain ${node} --wait`)).toContain('--move-data');
});

it('warns of an assignment if another member turns out to be lost while it is checked', async () => {
  await run(...members('db:1'), DEPLOY, 'nodes w4');
  await run(`lose ${nodeOf('db1')}`, 'advance 8s');
  expect(await answer('data assign v2 --node w4 --yes')).toContain('the assignment would stop shop_db2');
});
