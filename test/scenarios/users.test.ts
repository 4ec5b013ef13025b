import { X509Certificate } from 'node:crypto';

import { assert, expect, it } from 'vitest';

import { TestWorld } from '../../src/cli/swarmctl/world.test-helper.js';
import { userFindings } from '../../src/features/users/manager/user-findings.js';
import { Node } from '../../src/node/index.js';
import type { SimCluster } from '../../src/sim/cluster.js';
import { CONTROL_SOCKET, type SimMachine } from '../../src/sim/machine.js';
import { earlierProgram } from './earlier-program.js';
import { swarm } from './operated-swarm.js';

/** swarmctl with one home directory. */
function admin(cluster: SimCluster) {
  const shell = new TestWorld();
  const run = async (command: string, at = cluster.manager) => {
    shell.channel = cluster.network.host(at.host).dialSocket(CONTROL_SOCKET);
    // Making a key takes real time, so virtual time waits for the first call.
    const [called, unary] = [Promise.withResolvers<void>(), shell.channel.unary.bind(shell.channel)];
    shell.channel.unary = (...call) => {
      called.resolve();
      return unary(...call);
    };
    const outcome = shell.run(command);
    await Promise.race([outcome, called.promise]);
    return cluster.wait(outcome);
  };
  const fingerprint = async () => new X509Certificate(await shell.disk.readFile('/home/ci/cert.pem')).fingerprint256;
  return { run, fingerprint };
}

function admit({ life }: SimMachine, fingerprint?: string) {
  assert(life?.node instanceof Node);
  return life.node.users()?.passes.admit('ci', fingerprint);
}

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
  old.program = earlierProgram('0.5.0');
  for (const machine of [old, ours]) cluster.start(machine);
  await cluster.step(30_000);
  const pass = admit(ours);
  expect((await run('user update ci --role admin', ours)).err).toContain('older swarmd');
  expect(await run('user rm ci', ours)).toMatchObject({ code: 0, err: expect.stringContaining('serves no users') });
  expect(pass?.signal.aborted).toBe(true);
  expect((await run('audit', ours)).err).toContain('keeps no audit log');
});
