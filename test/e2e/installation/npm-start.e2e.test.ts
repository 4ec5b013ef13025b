import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs';

import { expect, it, onTestFinished } from 'vitest';

import { identify } from '../../../src/executors/process/system-process.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { NODE, ROOT } from '../../support/installation/package.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { waitFor } from '../../support/lab/wait.js';

/** Writes its process id and the place of its configs to a file in $0, and marks a clean stop beside it. */
const TASK = `trap ': >$0/$$.stopped; exit' TERM; echo $SWARM_CONFIGS_DIR >$0/$$.new; mv $0/$$.new $0/$$; sleep 600 & wait`;

requires({ cli: true })('npm start', () => {
  const lab = useLab();

  async function start() {
    const [temporary, marks] = [lab.makeDirectory('t'), lab.makeDirectory('marks')];
    const script = spawn(NODE, [`${ROOT}scripts/start.mjs`], { env: { ...process.env, TMPDIR: temporary } });
    const ended = once(script, 'exit');
    onTestFinished(async () => {
      script.kill('SIGINT');
      await ended;
    });
    let output = '';
    for (const stream of [script.stdout, script.stderr]) stream.on('data', (chunk) => (output += String(chunk)));
    const isReady = (): boolean => output.includes('Ctrl-C stops everything');
    await waitFor('the swarm', () => isReady() || script.exitCode !== null, { timeoutMs: 150_000 });
    expect(isReady(), output).toBe(true);
    const [manager] = globSync(`${temporary}/*/manager`);
    const docker = lab.cli(installedClis().at(-1)?.path ?? '', { socketPath: `${manager}/docker.sock` });
    const create = (flags: string): Promise<string> =>
      docker.ok([
        ...words(`service create --detach --no-resolve-image --stop-grace-period 1m ${flags} none sh -c`),
        TASK,
        marks,
      ]);
    const pids = (count: number): Promise<string[]> =>
      waitFor(`${count} tasks`, () => {
        const found = readdirSync(marks).filter((name) => /^\d+$/.test(name));
        return found.length >= count && found;
      });
    return { script, ended, temporary, marks, manager, docker, create, pids };
  }

  it('stops services and the runs of cron jobs at Ctrl-C', async () => {
    const { script, ended, temporary, marks, manager, create, pids } = await start();
    for (const job of ['a', 'b']) {
      await create(`--name ${job} --replicas 0 --label com.swarmkit.cron=@yearly`);
      const run = ['-s', `${manager}/swarmd.sock`, 'service', 'run', '--detach', job];
      expect(await runCommand(`${ROOT}bin/swarmctl`, run)).toMatchObject({ code: 0 });
    }
    await create('--name web');
    const tasks = await pids(3);
    script.kill('SIGINT');
    expect(await ended).toEqual([0, null]);
    expect(tasks.filter((pid) => !existsSync(`${marks}/${pid}.stopped`))).toEqual([]);
    expect(readdirSync(temporary)).toEqual([]);
  });

  it('ends tasks that have no manager any more, also when its terminal closes', async () => {
    const { script, ended, temporary, marks, docker, create, pids } = await start();
    await docker.ok(words('config create settings -'), { stdin: 'x' });
    await create('--name web --constraint node.role==worker --config settings');
    const [pid] = await pids(1);
    const configs = readFileSync(`${marks}/${pid}`, 'utf8').trim();
    await docker.ok(words('swarm leave --force'));
    expect(existsSync(configs)).toBe(true);
    script.stdout.destroy();
    script.kill('SIGHUP');
    expect(await ended).toEqual([0, null]);
    await waitFor('the end of the task', () => identify(Number(pid)) === undefined);
    expect([existsSync(configs), readdirSync(temporary)]).toEqual([false, []]);
  });
});

requires({ root: true, netns: true })('npm start without what only Linux has', () => {
  const lab = useLab();

  it('runs its swarm, and ends its tasks', async () => {
    const temporary = lab.makeDirectory('t');
    const args = [NODE, `${ROOT}scripts/start.mjs`, '--once'];
    const options = { env: { TMPDIR: temporary }, ...HEAVY };
    const { code, stdout, stderr } = await runCommand(`${ROOT}test/support/runner/without-linux.sh`, args, options);
    expect([code, stdout], stderr).toEqual([0, expect.stringContaining('all 3 replicas answered')]);
    for (const url of stdout.match(/http:\S+/g) ?? []) await expect(fetch(url)).rejects.toThrow('fetch failed');
    expect(globSync(`${temporary}/swarmkit-ts-*`)).toEqual([]);
  });
});
