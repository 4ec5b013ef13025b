import { assert, describe, expect, it } from 'vitest';

import { Control, SiteCertificates } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { userFindings } from '../../../src/features/users/manager/user-findings.js';
import { createClient } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { STOCK } from '../releases/stock-program.js';
import { swarm } from '../harness/operated-swarm.js';
import { admin, admit, channelOf } from './user-access.js';

it('refuses wrong users with the remedy, and changes nothing then', async () => {
  const { cluster } = await swarm();
  const { run, fingerprint } = admin(cluster);
  expect((await run('user add ci --role deploy --out ci')).err).toContain('needs a stack');
  expect((await run('audit')).err).toContain('begins with the first user');
  expect((await run('user add ci --role deploy --stack shop --ports 80,81-90 --network proxy --out ci')).err).toMatch(
    /no network named proxy.*as processes.*--listen-users.*DOCKER_CERT_PATH=\/home\/ci/s,
  );
  for (const [command, text] of [
    ['add CI --role view --out ci', 'already exists'],
    ['add ann --role view --out ci', 'not of user ann'],
    ['add socket --role view --out a', 'audit log uses it'],
    ['add a,O=b --role view --out a', 'letters, digits'],
    ['add ann --role view --stack shop --out a', 'only for --role deploy'],
    ['add ann --role deploy --stack shop_eu --out a', 'those of stack shop'],
    ['update ci --ports-add 90-80', 'such as 8000-8099'],
    ['update ci --ports-rm 85', 'ci has 80, 81-90'],
    ['update ci --network-add host', 'role admin'],
    ['rm ann', 'user ls'],
  ] as const) {
    expect(await run(`user ${command}`)).toMatchObject({ code: 1, err: expect.stringContaining(text) });
  }
  await run('user update ci --ports-rm 80 --stack-add blog');
  expect((await run('user ls')).out).toMatch(/ci +deploy .*stacks shop,blog; ports 81-90; networks proxy\n$/);
  expect(admit(cluster.manager, await fingerprint())?.user.role).toBe('deploy');
  const findings = (days: number) =>
    cluster.store.view((tx) => userFindings(tx, cluster.clock.nowMs() + days * 86_400_000));
  expect([findings(330), findings(340)]).toMatchObject([[], [{ id: 'user:ci' }]]);
});

it('knows a user at every manager, across leaders, until a minute after the last', async () => {
  const { cluster } = await swarm(3);
  const { run, fingerprint } = admin(cluster);
  const leader = cluster.manager;
  const [second, third] = cluster.serving.filter((machine) => machine !== leader);
  assert(second && third);
  await run('user add ci --role view --out ci', second);
  const old = await fingerprint();
  const first = admit(third, old);
  await run('service create --name web --image a --detach', third);
  cluster.crash(leader, 'machine');
  await cluster.step(15_000);
  expect(first?.signal.aborted).toBe(false);
  expect((await run('user renew ci --out ci', second)).err).toContain('does not answer');
  expect(first?.signal.aborted).toBe(true);
  expect(() => admit(third, old)).toThrow('was replaced');
  expect(await run('audit --user socket', third)).toMatchObject({
    out: expect.stringMatching(/user add +ci +ok\n.*service create +web +ok\n.*user renew +ci +ok\n$/),
    err: expect.stringContaining('its entries are missing'),
  });
  const pass = admit(third, await fingerprint());
  cluster.crash(second, 'machine');
  await cluster.step(55_000);
  expect(pass?.signal.aborted).toBe(false);
  await cluster.step(25_000);
  expect(pass?.signal.aborted).toBe(true);
  expect(() => admit(third)).toThrow('no leader for a minute');
  cluster.start(leader);
  await cluster.step(30_000);
  expect(admit(third)?.signal.aborted).toBe(false);
});

it('removes a user while an earlier release leads', async () => {
  const { cluster } = await swarm(2);
  const { run } = admin(cluster);
  const old = cluster.manager;
  await run('user add ci --role view --out ci');
  const ours = cluster.serving.find((machine) => machine !== old);
  assert(ours);
  cluster.crash(ours, 'process');
  // With the longer log, only the old manager can be elected.
  await run('user add ann --role view --out ann');
  cluster.crash(old, 'process');
  old.program = STOCK;
  for (const machine of [old, ours]) cluster.start(machine);
  await cluster.step(30_000);
  const pass = admit(ours);
  expect((await run('user update ci --role admin', ours)).err).toContain('runs stock Docker');
  expect(await run('user rm ci', ours)).toMatchObject({ code: 0, err: expect.stringContaining('serves no users') });
  expect(pass?.signal.aborted).toBe(true);
  expect((await run('audit', ours)).err).toContain('keeps no audit log');
});

async function withStack(grant: string) {
  const { cluster } = await swarm();
  const { run } = admin(cluster);
  await run(`user add ci ${grant} --out ci`);
  await run('service create --name shop_web --image a --label com.docker.stack.namespace=shop --detach');
  const names = () => cluster.view((tx) => tx.find('service', by.all()).map(({ spec }) => spec?.annotations?.name));
  return { cluster, run, names };
}

it.each(['--role view', '--role deploy --stack shop'])(
  'keeps the certificates of host names from %s',
  async (grant) => {
    const { cluster } = await withStack(grant);
    for (const call of Object.values(createClient(SiteCertificates, channelOf(cluster.manager)))) {
      await expect(cluster.wait<unknown>(call({}, { signal: NEVER }))).rejects.toThrow('needs the role admin');
    }
  },
);

describe('the one-off command of a user', () => {
  const DEPLOY = '--role deploy --stack shop,blog';

  async function started(grant: string) {
    const world = await withStack(grant);
    const { cluster } = world;
    const job = (name: string) => ({
      // A client cannot pass its command off as that of another user.
      annotations: { name, labels: { 'com.swarmkit.one-off.of': 'shop_web', 'com.swarmkit.one-off.by': 'ann' } },
      mode: { case: 'replicatedJob', value: { maxConcurrent: 1n, totalCompletions: 1n } } as const,
      task: { runtime: { case: 'container', value: { image: 'a' } } } as const,
    });
    const control = createClient(Control, channelOf(cluster.manager));
    await cluster.wait(control.createService({ spec: job('shop_web-run-a') }, { signal: NEVER }));
    await cluster.step(5_000);
    const running = () => [...cluster.machines.values()].flatMap(({ executor }) => executor.running()).length;
    expect(running()).toBe(2);
    return { ...world, running };
  }

  it.each([
    [DEPLOY, 'user rm ci', 1],
    [DEPLOY, 'user renew ci --out ci', 1],
    [DEPLOY, 'user update ci --role view', 1],
    [DEPLOY, 'user update ci --stack-rm shop', 1],
    [DEPLOY, 'user update ci --stack-rm blog', 2],
    [DEPLOY, 'user update ci --role admin', 2],
    [DEPLOY, 'user add ann --role view --out ann', 2],
    ['--role admin', 'user rm ci', 1],
    ['--role admin', 'user update ci --role deploy --stack-add shop', 2],
  ])('with %s, after %s, leaves %i tasks', async (grant, command, tasks) => {
    const { cluster, run, running, names } = await started(grant);
    expect(await run(command)).toMatchObject({ code: 0 });
    await cluster.step(5_000);
    expect([running(), names().length]).toEqual([tasks, tasks]);
  });
});

it("removes nothing of a stack that has a service with an admin's rights, and all of it afterwards", async () => {
  const { cluster, run, names } = await withStack('--role deploy --stack shop');
  await run('service create --name shop_zoo --image a --label com.docker.stack.namespace=shop --bind /a:/a --detach');
  const shell = new TestWorld();
  shell.channel = channelOf(cluster.manager);
  expect(await cluster.wait(shell.run('stack rm shop'))).toMatchObject({
    code: 1,
    out: '',
    err: expect.stringMatching(/nothing was removed; an admin can run: swarmctl stack rm shop.*shop_zoo.*bind mount/),
  });
  expect(names()).toHaveLength(2);
  await run('service rm shop_zoo');
  shell.channel = channelOf(cluster.manager);
  const removal = shell.run('stack rm shop');
  await cluster.step(5_000);
  await shell.clock.advance(5_000);
  expect(await cluster.wait(removal)).toMatchObject({ code: 0, out: 'removed stack shop\n' });
  expect(names()).toEqual([]);
});

it("gives the role deploy no foreign secret or name through the proxy's labels, and no --volumes", async () => {
  const { cluster, run, names } = await withStack('--role deploy --stack shop --host shop.test');
  const as = (channel: TestWorld['channel'], command: string) => {
    const shell = Object.assign(new TestWorld(), { channel });
    shell.terminal.input = 'ann:tea';
    return cluster.wait(shell.run(command));
  };
  const ci = async (command: string) => (await as(channelOf(cluster.manager), command)).err;
  await run('proxy enable --acme-directory none --detach');
  for (const stack of ['shop', 'blog']) {
    await as(
      cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET),
      `secret create ${stack}_users --label com.docker.stack.namespace=${stack}`,
    );
  }
  const create =
    'service create -d --name shop_site --image a --label com.docker.stack.namespace=shop --label com.swarmkit.host=shop.test --label com.swarmkit.host';
  expect(await ci(`${create}.auth=blog_users`)).toContain('no secret of that name');
  expect(await ci(`${create}.auth=blog_users --secret blog_users`)).toContain('is not granted');
  expect(await ci(`${create}.redirect=bank.test`)).toContain('--host-add bank.test');
  expect(await ci(`${create}.auth=users --secret shop_users`)).toBe('');
  const reader = 'service create -d --name shop_reader --image a --label com.docker.stack.namespace=shop';
  expect(await ci(`${reader} --volume shop_app.swarmkit-old-20270101-000000:/old`)).toContain('is not granted');
  expect(await ci('stack rm --volumes --yes shop')).toContain('nothing was removed');
  expect(await ci('data prune --yes')).toContain('nothing was deleted: data prune needs the role admin');
  expect(names()).toEqual(expect.arrayContaining(['shop_site', 'shop_web']));
});
