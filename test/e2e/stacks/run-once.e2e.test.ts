import { readFileSync, writeFileSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import type { Dockerd } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, containersOf, converged, runningTasks, tasksOf } from '../../support/lab/swarm.js';
import { waitFor } from '../../support/lab/wait.js';

/** More than the engine remembers. */
const EVENTS = 300;

requires({ root: true, dockerd: true, cli: true })('services that are restarted unless they complete', () => {
  const lab = useLab();
  const directory = lab.makeDirectory();
  let dockerd: Dockerd;
  let ours: ReturnType<typeof lab.swarmd>;
  let docker: DockerCli;
  let engine: DockerCli;

  const create = (name: string, script: string, ...flags: readonly string[]): Promise<string> =>
    docker.ok([
      ...words(`service create --detach --name ${name} --label com.swarmkit.restart=unless-completed`),
      ...words(`--restart-delay 100ms --mount type=bind,source=${directory},target=/d`),
      ...BRISK,
      ...flags,
      ...words('busybox sh -c'),
      script,
    ]);
  const linesIn = (name: string): number => readFileSync(`${directory}/${name}`, 'utf8').split('\n').length - 1;
  const states = async (name: string): Promise<readonly string[]> =>
    (await tasksOf(docker, name)).map(({ DesiredState, CurrentState }) => `${DesiredState} ${CurrentState}`).sort();
  /** A replacement would be stored together with the desired state. */
  const ranOnce = (name: string): Promise<unknown> =>
    waitFor(`${name} to complete`, async () => {
      expect([await states(name), linesIn(name)]).toEqual([['Shutdown Complete'], 1]);
      return true;
    });
  const cameBack = (times: number): Promise<unknown> =>
    waitFor(`the server to come back ${times} times`, async () => {
      expect(await states('server')).toEqual(['Running Running', ...Array<string>(times).fill('Shutdown Complete')]);
      return linesIn('server') === times + 1;
    });

  async function forgetEvents(): Promise<void> {
    for (let at = 0; at < EVENTS; at++) await engine.engine.json('POST', '/images/busybox/tag?repo=noise');
  }

  beforeAll(async () => {
    const cliPath = installedClis()[0]?.path ?? '';
    dockerd = await lab.dockerd('bare', { args: ['--storage-driver', 'vfs'] });
    engine = lab.cli(cliPath, dockerd);
    ours = lab.swarmd('ours', { executor: 'docker', args: ['--engine-addr', `unix://${dockerd.socketPath}`] });
    await ours.start();
    docker = lab.cli(cliPath, ours);
    await docker.ok(['swarm', 'init', ...(await lab.initFlags())]);
  });

  it('runs a seed once, however long it takes, and then starts what waits for it', async () => {
    await create('seed', 'echo row >>/d/seed');
    await ranOnce('seed');
    const server = 'trap "exit 0" TERM; echo up >>/d/server; sleep 9999 & wait';
    await create('server', server, '--label', 'com.swarmkit.after=seed');
    await create('slow', 'echo row >>/d/slow; until [ -e /d/go ]; do sleep 0.1; done');
    await converged(docker, 'slow', 1);
    await cameBack(0);
    await forgetEvents();
    writeFileSync(`${directory}/go`, '');
    await ranOnce('slow');
  });

  it('brings back a server that ends with 0 on docker stop', async () => {
    await engine.ok(['stop', ...(await containersOf(engine, 'server')).map(({ ID }) => ID)]);
    await cameBack(1);
  });

  it('tells the two apart if they end while swarmd is away', async () => {
    await create('late', 'echo row >>/d/late; until [ -e /d/away ]; do sleep 0.1; done');
    await converged(docker, 'late', 1);
    await ours.kill();
    writeFileSync(`${directory}/away`, '');
    await engine.ok(['stop', ...(await containersOf(engine, 'server')).map(({ ID }) => ID)]);
    await waitFor('the seed to end', async () => (await containersOf(engine, 'late')).length === 0);
    await ours.start();
    await cameBack(2);
    await ranOnce('late');
  });

  it('brings back the server, and no seed, after a restart of the engine', async () => {
    await dockerd.stop();
    await dockerd.start();
    await cameBack(3);
    await ranOnce('seed');
    await ranOnce('slow');
  });

  it('fails a job that ends with 0 because its engine stops, and completes one that outlasts swarmd', async () => {
    const flags = `--mode replicated-job --restart-condition none --mount type=bind,source=${directory},target=/d`;
    const createJob = async (name: string, script: string): Promise<void> => {
      await docker.ok([...words(`service create --detach --name ${name} ${flags} busybox sh -c`), script]);
      await waitFor(`${name} to run`, async () => (await states(name)).includes('Complete Running'));
    };
    await createJob('migration', 'trap "exit 0" TERM; sleep 9999 & wait');
    await dockerd.stop();
    await dockerd.start();
    await waitFor('the job to fail', async () => (await states('migration')).includes('Shutdown Failed'));

    await createJob('report', 'trap : USR1; until [ -e /d/done ]; do sleep 0.1; done');
    const [container = ''] = (await containersOf(engine, 'report')).map(({ ID }) => ID);
    await ours.kill();
    await forgetEvents();
    await ours.start();
    await engine.ok(['kill', '--signal', 'USR1', container]);
    writeFileSync(`${directory}/done`, '');
    await waitFor('the job to end', async () => !(await states('report')).includes('Complete Running'));
    expect(await states('report')).toEqual(['Complete Complete']);
  });

  it('keeps the old tasks if those of an update end with 0 before they are healthy', async () => {
    const flags = words('--replicas 2 --update-order start-first --health-interval 1s --health-retries 30 --env END=');
    await create('web', '$END; touch /up; trap exit TERM; sleep 9999 & wait', ...flags, '--health-cmd', 'test -e /up');
    const old = await converged(docker, 'web', 2);
    await docker.ok([...words('service update --detach --env-add'), 'END=exit 0', 'web']);
    await waitFor('the new task to complete', async () => (await states('web')).includes('Shutdown Complete'));
    const update = () => docker.ok(words('service inspect --format {{.UpdateStatus.State}} web'));
    await waitFor('the update to pause', async () => (await update()) === 'paused');
    expect(await runningTasks(docker, 'web')).toEqual(old);
  });
});
