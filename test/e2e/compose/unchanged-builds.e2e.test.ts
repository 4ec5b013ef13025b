import { appendFile, chmod, mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { beforeAll, expect } from 'vitest';

import { runCommand, words } from '../../support/engines/docker-cli.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { Laptop } from '../../support/lab/laptop.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { eventually } from '../../support/networks/probes.js';
import { NEWEST_CLI, requires } from '../../support/runner/requirements.js';
import { containersOf, runningTasks } from '../../support/lab/swarm.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const IDLE = { command: ['sleep', '9999'], stop_signal: 'SIGKILL', deploy: { update_config: { monitor: '1ms' } } };
const SERVICES = ['db', 'web'];

requires({ ...MACHINES, newestClients: true, ssh: true, registry: true })('builds on a machine without a cache', () => {
  const lab = useLab(words('--insecure-registry 10.213.0.0/16'));
  const step = useSteps();
  const origin = lab.makeDirectory();
  let manager: OurMachine;
  let runner: Laptop;

  /** `web` copies the whole checkout with its .git. `db` copies one folder, from a stage whose base a registry has. */
  function projectFiles(greeting: string): Record<string, string> {
    const web = { ...IDLE, build: { context: '.', network: 'none' } };
    const db = { ...IDLE, build: { context: '.', dockerfile: 'db.Dockerfile', args: { GREETING: greeting } } };
    const stage = `FROM ${runner.registry}/base AS tools`;
    return {
      'compose.yaml': JSON.stringify({ services: { web, db } }),
      '.dockerignore': '*.log\ncompose.yaml\n',
      Dockerfile: 'FROM busybox\nCOPY . /app\nRUN cat /proc/sys/kernel/random/uuid >/built\n',
      'db.Dockerfile': `${stage}\nFROM busybox\nARG GREETING\nENV G=$GREETING\nCOPY --from=tools /base /\nCOPY db /db\n`,
      'db/init': 'one',
      README: 'one',
    };
  }

  async function write(folder: string, files: Record<string, string>): Promise<void> {
    for (const [name, text] of Object.entries(files)) {
      await mkdir(dirname(`${folder}/${name}`), { recursive: true });
      await writeFile(`${folder}/${name}`, text);
    }
  }

  async function git(args: string): Promise<void> {
    const identity = '-c user.name=ann -c user.email=ann@example.test';
    const { code, stderr } = await runCommand('git', words(`${identity} ${args}`), { cwd: origin });
    expect(code, stderr).toBe(0);
  }

  async function onRunner(args: string, program?: string): Promise<string> {
    const { code, stdout, stderr } = await runner.run(args, program);
    expect(code, stdout + stderr).toBe(0);
    return stdout + stderr;
  }

  async function pushBase(version: string, more = ''): Promise<void> {
    const folder = lab.makeDirectory();
    await write(folder, { Dockerfile: `FROM scratch\nCOPY base /\n${more}`, base: version });
    await onRunner(`build --tag ${runner.registry}/base ${folder}`, NEWEST_CLI);
    await onRunner(`push ${runner.registry}/base`, NEWEST_CLI);
    await onRunner(`rmi ${runner.registry}/base`, NEWEST_CLI);
  }

  /** Leaves the runner as a hosted one begins: with a new clone, and without a cache or earlier builds. */
  async function resetRunner(): Promise<void> {
    await rm(runner.checkout, { recursive: true, force: true });
    await git(`clone --quiet --no-local . ${runner.checkout}`);
    const images = (await onRunner('images --format {{.Repository}}:{{.Tag}}', NEWEST_CLI)).match(/\S*shop\S*/g);
    if (images !== null) await onRunner(`rmi ${images.join(' ')}`, NEWEST_CLI);
    await onRunner('builder prune --all --force', NEWEST_CLI);
  }

  async function taskIds(): Promise<readonly string[]> {
    const tasks = await Promise.all(SERVICES.map((name) => runningTasks(manager.docker, `shop_${name}`)));
    return tasks.map((ofService) => ofService.map(({ ID }) => ID).join());
  }

  async function expectReplaced(wanted: readonly string[], flags = '--context ci'): Promise<string> {
    const before = await taskIds();
    const output = await onRunner(`stack deploy shop --yes ${flags}`);
    const after = await taskIds();
    const replaced = SERVICES.filter((_, at) => before[at] !== after[at]);
    expect(replaced, output).toEqual(wanted);
    return output;
  }

  async function inDatabase(command: string): Promise<string> {
    const [container] = await containersOf(manager.engine, 'shop_db');
    return manager.engine.ok(words(`exec ${container?.ID} ${command}`));
  }

  beforeAll(async () => {
    const network = await lab.network();
    const [server, own] = await Promise.all([
      startMachine(lab, network, 'm1'),
      startMachine(lab, network, 'runner', { imageStore: 'containerd' }),
    ]);
    manager = await addSwarmd(lab, server, words('--listen-users :2376'));
    await manager.docker.ok(words(`swarm init --advertise-addr ${manager.address}`));
    runner = await Laptop.start(lab, own, manager);
    await runner.addUser('ci', '--role deploy --stack shop');
    await write(origin, projectFiles('hello'));
    for (const args of ['init --quiet', 'add .', 'commit --quiet --message=first']) await git(args);
    await git(`clone --quiet . ${runner.checkout}`);
    await pushBase('one');
    await onRunner('stack deploy shop --yes --context ci');
  }, STEP_TIMEOUT_MS);

  step('replace no task for a fresh clone of the same commit', async () => {
    await resetRunner();
    await write(runner.checkout, { 'test.log': 'ignored' });
    const output = await expectReplaced([], '--context ci --verbose');
    expect(output).toContain('the sources of web are unchanged');
    expect(output).not.toContain('sending');
    expect(await onRunner('images --quiet swarmkit.invalid/building', NEWEST_CLI)).toBe('');
  });

  step('replace only the service that copies a changed file', async () => {
    await appendFile(`${origin}/README`, 'two');
    await git('commit --quiet --all --message=second');
    await resetRunner();
    expect(await expectReplaced(['web'])).toContain('new image (its files have changed)');
  });

  step('follow an argument', async () => {
    await write(runner.checkout, { 'compose.yaml': projectFiles('goodbye')['compose.yaml'] ?? '' });
    expect(await expectReplaced(['db'])).toContain('new image (its build arguments have changed)');
    expect(await inDatabase('env')).toContain('G=goodbye');
  });

  step('follow the base image of an earlier stage', async () => {
    await pushBase('two');
    expect(await expectReplaced(['db'])).toContain('new image (its base image has changed)');
    expect(await inDatabase('cat /base')).toBe('two');
  });

  step("follow a file's permissions", async () => {
    await chmod(`${runner.checkout}/db/init`, 0o755);
    await expectReplaced(['db'], 'db --context ci');
  });

  step('send a new image if the manager has lost the deployed one', async () => {
    const format = '{{.Spec.TaskTemplate.ContainerSpec.Image}}';
    const image = await manager.docker.ok(words(`service inspect --format ${format} shop_db`));
    await manager.engine.ok(words(`rmi --force ${image}`));
    await onRunner(`rmi ${image}`, NEWEST_CLI);
    await onRunner('builder prune --all --force', NEWEST_CLI);
    const history = () => swarmctl(manager.swarmd, words('cluster history'));
    await eventually(async () => expect(await history()).toContain('shop_db cannot start on another node'), HEAVY);
    await expectReplaced(['db'], 'db --context ci');
  });

  step('replace the tasks with --no-cache', async () => {
    await expectReplaced(['web'], 'web --context ci');
    await expectReplaced(['web'], 'web --context ci --no-cache');
  });

  step('replace no task if an admin builds the same commit on the manager', async () => {
    await expectReplaced([], '--context prod');
  });

  step('follow a file that only the ONBUILD instruction of a base image copies', async () => {
    await pushBase('three', 'ONBUILD COPY . /all\n');
    const dockerfile = `FROM ${runner.registry}/base AS tools\nFROM busybox\nCOPY --from=tools /all/README /\n`;
    for (const README of ['three', 'four']) {
      await write(runner.checkout, { 'db.Dockerfile': dockerfile, README });
      await expectReplaced(['db'], 'db --context ci');
      expect(await inDatabase('cat /README')).toBe(README);
    }
  });
});
