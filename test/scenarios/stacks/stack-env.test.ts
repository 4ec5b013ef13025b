import { expect, it } from 'vitest';

import { hookReport } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import { CONTROL_SOCKET } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';

async function begin(script: () => SimScript = () => ({})) {
  const cluster = new SimCluster({ seed: 1, script });
  await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
  const run = async (command: string, expected = 0): Promise<string> => {
    const channel = cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
    const world = Object.assign(new TestWorld(), { clock: cluster.clock, channel });
    const { code, out, err } = await cluster.wait(world.run(command), 600_000);
    expect(code, out + err).toBe(expected);
    return out + err;
  };
  return { cluster, run };
}

it('refuses mistyped variables without quoting or storing them', async () => {
  const { run } = await begin();
  const mistakes = { 'shop A sesame': 2, 'A=sesame B=1': 2, 'shop B=1 sesame!=': 1, 'shop A': 1, 'a/b A=sesame': 1 };
  for (const [words, code] of Object.entries(mistakes))
    expect(await run(`stack env set ${words}`, code)).not.toContain('sesame');
  expect(await run(`stack env set shop A=${'x'.repeat(300_000)}`, 1)).toContain('256 KiB');
  expect(await run('stack env rm shop A', 1)).toContain('has no variable A');
  await run('stack env rm shop', 2);
  expect(await run('stack env ls shop --print')).toBe('');
});

it('keeps variables out of lists, and as long as the volumes of their stack', async () => {
  const { run } = await begin();
  await run('stack env set shop A=sesame,b=c');
  expect(await run('secret ls -q')).toBe('');
  expect(await run('stack env ls shop --json')).not.toContain('sesame');
  expect(await run('stack rm shop')).toContain('kept the stored variables');
  expect(await run('stack env ls shop --print')).toBe('A="sesame,b=c"\n');
  expect(await run('stack rm shop --volumes --yes')).toContain('delete the stored variables');
  expect(await run('stack env ls shop --print')).toBe('');
});

it('refuses to store a variable where the services do not read it, and names the right file', async () => {
  const { run } = await begin();
  await run('stack env set shop --for app.env SMTP_KEY=old');
  const said = await run('stack env set shop A=1 SMTP_KEY=sesame', 1);
  expect(said).toContain('swarmctl stack env set shop --for app.env SMTP_KEY=VALUE');
  expect(said).not.toContain('sesame');
  expect(await run('stack env ls shop')).toMatch(/^Name +For +Deployed\nSMTP_KEY +app.env +unknown\n$/i);
  expect(await run('stack env set shop --for .env SMTP_KEY=new')).toContain('warning: the services get SMTP_KEY');
});

it('keeps values out of the progress and the error of a service', async () => {
  const { cluster, run } = await begin(() => ({ startError: 'exec: "worker sesame-env sesame-stored": not found' }));
  await run('stack env set shop TOKEN=sesame-stored');
  const flags = '--env KEY=sesame-env --label com.docker.stack.namespace=shop --restart-condition none';
  const said = await run(`service create --name shop_web --image web ${flags}`, 1);
  expect(said).toContain('exec: "worker (hidden) (hidden)": not found');
  expect([said.includes('sesame'), cluster.errors]).toEqual([false, []]);
});

it('stores no secret that a hook has printed', async () => {
  const { cluster, run } = await begin(() => ({ startError: `hook 1 ended with 1${hookReport('key: sesame-file')}` }));
  const spec = { annotations: { name: 'key' }, data: Buffer.from('sesame-file\n') };
  await cluster.wait(cluster.control().createSecret({ spec }, { signal: NEVER }));
  await run('service create --name web --image web --secret key --restart-condition none', 1);
  const errors = cluster.view((tx) => tx.find('task', by.all()).map(({ status }) => status?.err));
  expect(errors).toEqual(['hook 1 ended with 1; the hook printed: key: (hidden)']);
});

it.each([
  ['starts', '--label com.swarmkit.after.start-only=db', 0],
  ['is healthy', '', 1],
])('judges a hotfix that waits until a service on a lost node %s', async (_, label, code) => {
  const { cluster, run } = await begin();
  const worker = cluster.addWorker();
  await cluster.step(10_000);
  await run('service create --name db --image db --constraint node.role==worker');
  await run(
    `service create --name web --image web:1 --constraint node.role==manager --label com.swarmkit.after=db ${label}`,
  );
  await cluster.step(60_000);
  worker.crash('machine');
  await cluster.step(120_000);
  await run('service update web --image web:2 --timeout 2m', code);
});
