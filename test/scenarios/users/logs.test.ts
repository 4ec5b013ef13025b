import { expect, it } from 'vitest';

import { create, Logs, PreviewSchema } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { previews } from '../../../src/features/previews/model/records.js';
import { createClient } from '../../../src/rpc/index.js';
import { by } from '../../../src/store/index.js';
import { begin, textsOf } from '../monitoring/logging-swarm.js';
import { admin, channelOf } from './user-access.js';

/** The stack `shop` has printed `ours`, and the user ci has these flags. */
async function beginWith(flags: string) {
  const swarm = await begin();
  const { cluster, ok, print } = swarm;
  expect(await admin(cluster).run(`user add ci ${flags} --out ci`)).toMatchObject({ code: 0 });
  await print('web', 'ours');
  const asCi = async (command: string): Promise<string> => {
    const shell = Object.assign(new TestWorld(), { clock: cluster.clock, channel: channelOf(cluster.manager) });
    const { code, out, err } = await cluster.wait(shell.run(command), 120_000);
    return code === 0 ? textsOf(out) : `refused: ${out}${err}`;
  };
  /** Creates the service `shop_NAME` in another stack, or in none. */
  const printIn = async (stack: string | undefined, name: string, text: string): Promise<void> => {
    const label = stack === undefined ? '' : `--label com.docker.stack.namespace=${stack}`;
    await ok(`service create --name shop_${name} --image a ${label} --detach`);
    await print(name, text);
  };
  return { ...swarm, asCi, printIn };
}

it('gives the role deploy the logs of its stacks, and of no other', async () => {
  const { asCi, printIn, ok } = await beginWith('--role deploy --stack shop');
  await printIn('office', 'payroll', 'salary');
  await printIn(undefined, 'lone', 'salary');
  for (const command of ['stack logs shop', 'service logs shop_web', 'service logs shop_web --grep o'])
    expect(await asCi(command)).toBe('ours');
  expect(await asCi('task logs shop_web.1')).toBe('ours');

  for (const command of [
    'stack logs office',
    'service logs shop_payroll',
    'service logs shop_web shop_payroll',
    'service logs shop_payroll --grep s',
    'task logs shop_payroll.1',
  ]) {
    expect(await asCi(command)).toMatch(/^refused: [^❯]*user update ci --stack-add office/);
  }
  expect(await asCi('service logs shop_lone')).toMatch(/^refused: [^❯]*in no stack/);

  await ok('service rm shop_payroll shop_web');
  expect(await asCi('stack logs office')).toMatch(/^refused: [^❯]*--stack-add office/);
  expect(await asCi('stack logs shop web')).toBe('ours');
});

it('keeps the stored lines of another stack from the role deploy, which can give a service the same name', async () => {
  const { asCi, printIn, ok } = await beginWith('--role deploy --stack shop');
  await printIn('office', 'payroll', 'salary');
  await ok('service rm shop_payroll');
  await printIn('shop', 'payroll', 'own');
  expect((await ok('stack logs shop payroll')).out).toBe('salary own');
  expect(await asCi('stack logs shop payroll')).toBe('own');
  expect(await asCi('stack logs shop')).toBe('ours own');
});

it('filters a subscription to whole nodes', async () => {
  const { cluster, printIn } = await beginWith('--role deploy --stack shop');
  await printIn('office', 'payroll', 'salary');
  const nodeIds = cluster.store.view((tx) => tx.find('node', by.all())).map(({ id }) => id);
  const logs = createClient(Logs, channelOf(cluster.manager));
  const replies = await cluster.wait(Array.fromAsync(logs.subscribeLogs({ selector: { nodeIds } }, { signal: NEVER })));
  const lines = replies.flatMap(({ messages }) => messages.map(({ data }) => Buffer.from(data).toString().trim()));
  expect(lines).toEqual(['ours']);
});

it("gives a preview's key only the lines of previews, and none of an earlier stack with that name", async () => {
  const { cluster, asCi, printIn, print, ok } = await beginWith('--role deploy --previews pr-*');
  await printIn('pr-1', 'site', 'before');
  expect(await asCi('stack logs shop')).toMatch(/^refused: [^❯]*only for previews/);
  expect(await asCi('stack logs pr-1')).toMatch(/^refused: [^❯]*only for previews/);

  await ok('service rm shop_site');
  expect(await asCi('stack logs pr-1')).not.toContain('before');
  await printIn('pr-1', 'page', 'early');
  const preview = create(PreviewSchema, { stack: 'pr-1', expiresMs: cluster.clock.nowMs() + 3_600_000 });
  await cluster.wait(cluster.store.update((tx) => previews.put(tx, cluster.random, preview)));
  await print('page', 'preview');
  expect(await asCi('stack logs pr-1')).toBe('preview');
});

it('gives the role view the logs of all stacks', async () => {
  const { asCi, printIn } = await beginWith('--role view');
  await printIn('office', 'payroll', 'salary');
  expect([await asCi('stack logs office'), await asCi('service logs shop_web')]).toEqual(['salary', 'ours']);
});
