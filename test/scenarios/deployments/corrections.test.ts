import { expect, it } from 'vitest';

import { Dice } from '../mistakes/dice.js';
import { lightSwarm } from '../mistakes/light-swarm.js';
import { judgeHistory, wayBackOf } from './rules.js';
import { resultOf, type Command } from './shell.js';
import { FIRST_FILE, type StackFile, type Style } from './stack-file.js';
import { Stage } from './stage.js';

const PLAIN: Style = {
  hasHealthChecks: false,
  onFailure: 'pause',
  isLarge: false,
  retries: false,
  failureAction: 'PAUSE',
  order: 'STOP_FIRST',
};

type Edit = Partial<Omit<StackFile, 'programs'> & StackFile['programs']>;

/** A swarm in which the first release runs. The rules of the simulator judge it after each command. */
async function shop(style: Partial<Style> = {}, first: Edit = {}) {
  const stage = new Stage(new Dice(1), { ...PLAIN, ...style }, (options) => lightSwarm({ ...options, seed: 1 }));
  let release = 0;
  const begin = (edit: Edit, prune = true): Command => {
    const file = { ...FIRST_FILE, ...edit, release: ++release, programs: { ...FIRST_FILE.programs, ...edit } };
    return stage.shell.deploy('ann', { file, prune, takeOver: false });
  };
  const end = async (command: Command): Promise<Command> => {
    await stage.until(() => command.exitCode !== undefined, 120_000);
    judgeHistory(stage.facts);
    return command;
  };
  const deploy = (edit: Edit, prune = true): Promise<Command> => end(begin(edit, prune));
  const run = (line = ''): Promise<Command> => end(stage.shell.run('ann', line));
  await stage.start();
  expect(resultOf(await deploy(first))).toContain('shop is deployed');
  return { stage, begin, end, deploy, run };
}

it('rolls a stack back in which a service has rolled itself back already', async () => {
  const { deploy, run } = await shop({ failureAction: 'ROLLBACK' });
  const failed = await deploy({ web: 'crashes' });
  expect(resultOf(await run(wayBackOf(failed)))).toContain('shop is rolled back');
});

it('goes back although a port has moved to another service', async () => {
  const { deploy, run } = await shop();
  const failed = await deploy({ portAt: 'worker', worker: 'crashes' });
  expect(resultOf(await run(wayBackOf(failed)))).toContain('port 80/tcp -> shop_web:80');
});

it('removes renamed services on the way back, and never starts a database beside its twin', async () => {
  const { deploy, run } = await shop({}, { portAt: 'worker' });
  const failed = await deploy({ dbName: 'pg', workerName: 'jobs', portAt: 'worker', migrate: 'fails' });
  expect(wayBackOf(failed)).toBe('stack rollback shop --to 1 --prune');
  expect(resultOf(await run(wayBackOf(failed)))).toContain('port 80/tcp -> shop_worker:80');
  await deploy({ dbName: 'pg' });
  expect(resultOf(await run('stack rollback shop'))).toContain(
    'shop_db would write to volume shop_data beside shop_pg',
  );
});

it('offers no way back to a revision with a service that has never run', async () => {
  const { deploy, run } = await shop();
  await deploy({ workerName: 'jobs', migrate: 'fails' }, false);
  expect(resultOf(await run('stack rollback shop'))).toContain('shop is rolled back');
  expect(wayBackOf(await deploy({ migrate: 'fails' }))).toBe('stack rollback shop --to 1');
});

it('waits for the second attempt of a migration, which runs on another node', async () => {
  const { deploy } = await shop({ retries: true });
  expect(resultOf(await deploy({ migrate: 'flaky' }))).toContain('shop is deployed');
});

it('moves a port to a service of an earlier part', async () => {
  const { deploy } = await shop({ isLarge: true }, { portAt: 'worker' });
  expect(resultOf(await deploy({ portAt: 'web' }))).toContain('port 80/tcp -> shop_web:80');
});

it('does not take a task for steady that has crashed while there was no leader', async () => {
  const { stage, begin, end } = await shop({}, { replicas: 1 });
  const command = begin({ workerName: 'jobs', worker: 'crashes', replicas: 1 });
  await stage.until(() => stage.facts.containers.of('shop_jobs').length > 0, 60_000);
  await stage.swarm.pass(100);
  await stage.swarm.changeLeader(10_000);
  expect((await end(command)).exitCode).toBe(1);
});

it('deploys the version to which a user has rolled a service back', async () => {
  const { stage, deploy, run } = await shop();
  await deploy({ dbRelease: 2 });
  await run('service rollback shop_db');
  expect((await run('stack follow shop')).exitCode).toBe(0);
  await stage.swarm.pass(20_000);
  expect(resultOf(await deploy({}))).toContain('shop is deployed');
});

it('says that a rollback may go on if Ctrl-C comes before its answer', async () => {
  const { stage, deploy, end } = await shop();
  await deploy({});
  const command = stage.shell.run('ann', 'stack rollback shop');
  await stage.until(() => stage.facts.witness.by(command.name).length > 0, 60_000);
  command.interrupt();
  expect(resultOf(await end(command))).toContain('the swarm may have received the deployment');
});

it('ends a deployment in which a service rolls itself back to a port that another one has taken', async () => {
  const { deploy } = await shop({ failureAction: 'ROLLBACK' });
  expect(resultOf(await deploy({ portAt: 'worker', web: 'crashes' }))).toContain('its old version cannot start');
  expect(resultOf(await deploy({ portAt: 'worker' }))).toContain('shop is deployed');
});

it('does not take over while a service that the file lacks waits for its own migration', async () => {
  const { stage, begin, end } = await shop();
  const first = begin({ workerName: 'jobs', migrate: 'slow' });
  await stage.until(() => stage.facts.witness.by(first.name).length > 0, 60_000);
  const takeOver = (prune: boolean): Command => stage.shell.deploy('ci', { file: FIRST_FILE, prune, takeOver: true });
  const refused = takeOver(false);
  await stage.until(() => refused.exitCode !== undefined, 60_000);
  expect(resultOf(refused)).toContain('shop_jobs is not in the file, and would start after another');
  expect(resultOf(await end(takeOver(true)))).toContain('shop is deployed');
  expect(stage.facts.containers.of('shop_jobs')).toEqual([]);
});

it('warns of a service that the file lacks, also while that waits for the database before its migration', async () => {
  const { stage, deploy } = await shop({ failureAction: 'ROLLBACK' });
  await deploy({ workerName: 'jobs', dbRelease: 2, db: 'crashes' });
  const command = stage.shell.deploy('ci', { file: FIRST_FILE, prune: false, takeOver: false });
  await stage.until(() => command.exitCode !== undefined, 120_000);
  expect(command.terminal.out).toMatch(/^service shop_jobs: .* will start after this version of it$/m);
});
