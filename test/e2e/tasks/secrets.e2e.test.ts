import { readFileSync, rmSync, statfsSync, mkdirSync } from 'node:fs';
import { createServer, type Server } from 'node:http';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { runCommand, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, converged, tasksOf } from '../../support/lab/swarm.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { waitFor } from '../../support/lab/wait.js';

const PLUGINS = '/run/docker/plugins';
const TMPFS = 0x01021994;
const RAMFS = 0x858458f6;

requires({ root: true, cli: true })('secrets of tasks that are processes', () => {
  const lab = useLab();
  const driver = `swarmkit-test-${process.pid}`;
  const asked: Record<string, string>[] = [];
  let plugin: Server;
  let swarmd: Swarmd;
  let docker: DockerCli;
  const plain = 'plain-payload-5a1f';

  beforeAll(async () => {
    mkdirSync(PLUGINS, { recursive: true });
    plugin = createServer((request, response) => {
      let text = '';
      request.on('data', (chunk: Buffer) => (text += chunk.toString()));
      request.on('end', () => {
        if (request.url === '/Plugin.Activate') {
          response.end(JSON.stringify({ Implements: ['secretprovider'] }));
          return;
        }
        const body = JSON.parse(text) as Record<string, string>;
        asked.push(body);
        const answers: Record<string, object> = {
          shared: { Value: Buffer.from('for-all-77aa').toString('base64') },
          own: { Value: Buffer.from(`for-${body['TaskID']}`).toString('base64'), DoNotReuse: true },
          sealed: { Err: 'the vault is sealed' },
        };
        response.end(JSON.stringify(answers[body['SecretName'] ?? '']));
      });
    });
    await new Promise<void>((resolve) => plugin.listen(`${PLUGINS}/${driver}.sock`, resolve));
    swarmd = lab.swarmd('alone');
    await swarmd.start();
    docker = lab.cli(installedClis().at(-1)?.path ?? '', swarmd);
    await docker.ok(['swarm', 'init', ...(await lab.initFlags())]);
  });

  afterAll(async () => {
    await new Promise((resolve) => plugin.close(resolve));
    rmSync(`${PLUGINS}/${driver}.sock`, { force: true });
  });

  const run = async (name: string, secrets: readonly string[], replicas = 1): Promise<void> => {
    const flags = secrets.flatMap((secret) => ['--secret', secret]);
    const script =
      'echo "$SWARM_SECRETS_DIR"; for f in "$SWARM_SECRETS_DIR"/*; do cat "$f"; echo; done; exec sleep 1000';
    await docker.ok(
      ['service', 'create', '--detach', '--name', name, ...BRISK, '--replicas', `${replicas}`, ...flags].concat([
        '--restart-condition=none',
        'none',
        'sh',
        '-c',
        script,
      ]),
    );
  };
  const logged = (name: string, count: number): Promise<readonly string[]> =>
    waitFor(`the output of ${name}`, async () => {
      const found = await docker.lines(['service', 'logs', '--raw', name]);
      return found.length >= count && found;
    });

  it('come from plugins, one for all tasks or one for each', async () => {
    expect(await docker.refused(['secret', 'create', '--driver', 'no-such-driver', 'x'])).toContain(
      'secret driver no-such-driver is not available',
    );
    for (const name of ['shared', 'own', 'sealed']) await docker.ok(['secret', 'create', '--driver', driver, name]);
    await run('driven', ['shared', 'own'], 2);
    const tasks = await converged(docker, 'driven', 2);
    const lines = await logged('driven', 6);
    expect(lines.filter((line) => line === 'for-all-77aa')).toHaveLength(2);
    for (const { ID } of tasks) expect(lines).toContain(`for-${ID}`);
    expect(asked.filter(({ SecretName }) => SecretName === 'shared')).toHaveLength(1);
    expect(asked[0]).toMatchObject({ ServiceName: 'driven', TaskImage: expect.stringMatching(/^none/) });
  });

  it('reject the task if their driver returns no value', async () => {
    await run('unlucky', ['sealed']);
    const task = await waitFor('a rejected task', async () => {
      const [found] = await tasksOf(docker, 'unlucky');
      return found?.CurrentState.startsWith('Rejected') === true && found;
    });
    expect(task.Error).toContain('secret "sealed" was not assigned to this task');
    await docker.ok(['service', 'rm', 'unlucky']);
  });

  it('are only in memory, and deleted with the last task that uses them', async () => {
    await docker.ok(['secret', 'create', 'plain', '-'], { stdin: plain });
    await run('user', ['plain']);
    await converged(docker, 'user', 1);
    const [dir = ''] = await logged('user', 2);
    expect(readFileSync(`${dir}/plain`, 'utf8')).toBe(plain);
    expect([TMPFS, RAMFS]).toContain(statfsSync(dir).type >>> 0);
    // The task printed the secret, so it is in the task's log. No other file of the agent or executor may contain it.
    const logs = ['--exclude=log', '--exclude=*.stdout', '--exclude=logs.db*'];
    const agent = await runCommand('grep', ['-rl', ...logs, plain, swarmd.stateDir]);
    expect(agent.stdout.split('\n').filter((path) => path !== '' && !path.includes('/raft/'))).toEqual([]);
    expect(await docker.refused(['secret', 'rm', 'plain'])).toContain(
      "secret 'plain' is in use by the following service: user",
    );
    await docker.ok(['service', 'rm', 'user']);
    await waitFor('the file to be gone', async () => (await runCommand('ls', [dir])).code !== 0);
    await docker.ok(['secret', 'rm', 'plain']);
  });

  it('are rotated by mounting another one at the same path', async () => {
    await docker.ok(['secret', 'create', 'v1', '-'], { stdin: 'first' });
    await docker.ok(['secret', 'create', 'v2', '-'], { stdin: 'second' });
    await run('rotated', ['source=v1,target=key']);
    await converged(docker, 'rotated', 1);
    expect(await logged('rotated', 2)).toContain('first');
    await docker.ok([
      'service',
      'update',
      '--detach',
      '--secret-rm',
      'v1',
      '--secret-add',
      'source=v2,target=key',
      'rotated',
    ]);
    await waitFor('the new secret', async () =>
      (await docker.lines(['service', 'logs', '--raw', 'rotated'])).includes('second'),
    );
    await docker.ok(['service', 'rm', 'rotated']);
  });

  it('survive a restart of the agent', async () => {
    const before = await converged(docker, 'driven', 2);
    await swarmd.kill();
    await swarmd.startActive();
    const after = await converged(docker, 'driven', 2);
    expect(after.map(({ ID }) => ID).sort()).toEqual(before.map(({ ID }) => ID).sort());
    await docker.ok(['service', 'rm', 'driven']);
    await waitFor(
      'the tasks to be gone',
      async () => (await docker.lines(['secret', 'rm', 'shared', 'own'])).length === 2,
    );
  });
});
