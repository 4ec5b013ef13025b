import { writeFileSync } from 'node:fs';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { Lab } from '../../support/lab/lab.js';
import { Program } from '../../support/lab/program.js';
import { requires, volumeCli } from '../../support/runner/requirements.js';
import { containersOf, converged, nodeIs, nodes, tasksOf } from '../../support/lab/swarm.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { Application, NODE, SCRIPTS } from '../../support/traffic/application.js';
import { Host } from '../../support/traffic/host.js';
import { describeFailures, RequestLog } from '../../support/traffic/requests.js';
import { waitFor } from '../../support/lab/wait.js';

const REPLICAS = 2;
const ANSWERS_MIN = 20;
const TIMEOUT_MS = 600_000;
const FAILED = 'waits for job shop_migrate, which failed';

/** A migration that completes when the test creates the file. */
const untilFile = (name: string): string => `until [ -e /app/${name} ]; do sleep 0.2; done`;

function stackFile(directory: string, version: number, migration: string): string {
  const app = { image: `shop:${version}`, volumes: [`${directory}:/app:ro`] };
  const migrate = {
    ...app,
    command: ['sh', '-c', migration],
    deploy: {
      mode: 'replicated-job',
      restart_policy: { condition: 'on-failure', max_attempts: 1, delay: '100ms' },
      labels: { 'com.swarmkit.after': 'db' },
    },
  };
  const web = {
    ...app,
    command: [...NODE, '/app/server.mjs'],
    environment: { ANSWER: `${version} {{.Task.ID}}` },
    ports: ['8080:80'],
    healthcheck: { test: 'until echo | nc 127.0.0.1 80; do sleep 0.1; done', interval: '2s' },
    deploy: {
      replicas: REPLICAS,
      restart_policy: { delay: '100ms' },
      update_config: { order: 'start-first', parallelism: REPLICAS, monitor: '200ms' },
      labels: { 'com.swarmkit.after': 'db, migrate' },
    },
  };
  const db = { image: 'busybox', command: ['sleep', '1d'] };
  return JSON.stringify({ version: '3.8', services: { db, migrate, web } });
}

requires({ root: true, dockerd: true, netns: true, volumeCli: true })('a stack with a migration', () => {
  const lab = new Lab();
  let hosts: readonly Host[];
  let docker: DockerCli;
  let directory: string;
  let log: RequestLog;
  let counter: Program;

  const deploy = (version: number, migration: string): Promise<string> =>
    docker.ok(words('stack deploy --resolve-image never --compose-file - shop'), {
      stdin: stackFile(directory, version, migration),
    });
  const updateSays = (message: string): Promise<unknown> =>
    waitFor(message, async () => {
      const service = await docker.engine.json<{ UpdateStatus?: { Message: string } }>('GET', '/services/shop_web');
      expect(service.UpdateStatus?.Message).toBe(message);
      return true;
    });
  const listed = (): Promise<readonly string[]> =>
    docker.lines([
      ...words('service ps --no-trunc --filter desired-state=running shop_web --format'),
      '{{.Image}} {{.Error}}',
    ]);

  /** Waits until the running tasks, and nothing else, answer through every host. Returns the time of that. */
  async function answering(version: number): Promise<number> {
    const wanted = new Set((await converged(docker, 'shop_web', REPLICAS)).map(({ ID }) => `${version} ${ID}`));
    const fromMs = Date.now();
    return waitFor(`version ${version} to answer`, () => {
      for (const { name } of hosts) {
        const last = log
          .since(fromMs)
          .filter(({ host }) => host === name)
          .slice(-ANSWERS_MIN);
        expect(last).toHaveLength(ANSWERS_MIN);
        expect(new Set(last.map(({ task, failure }) => task ?? failure))).toEqual(wanted);
      }
      return Date.now();
    });
  }

  async function killTaskAndLeader(): Promise<void> {
    const [task] = await converged(docker, 'shop_web', REPLICAS);
    const leaderName = (await nodes(docker)).find(({ ManagerStatus }) => ManagerStatus === 'Leader')?.Hostname;
    const [host, leader] = [task?.Node, leaderName].map((wanted) => hosts.find(({ name }) => name === wanted)) as [
      Host,
      Host,
    ];
    await host.docker.ok(['kill', (await host.containers()).get(task?.ID ?? '') ?? '']);
    await leader.swarmd.kill();
    docker = lab.cli(volumeCli()?.path ?? '', (hosts.find((each) => each !== leader) as Host).swarmd);
    await waitFor('another leader', async () =>
      (await nodes(docker)).some(
        ({ ManagerStatus, Hostname }) => ManagerStatus === 'Leader' && Hostname !== leaderName,
      ),
    );
    await leader.swarmd.start();
    await waitFor('a replacement', async () => (await tasksOf(docker, 'shop_web')).length > REPLICAS);
    for (const { name } of hosts) await nodeIs(docker, name, 'Ready');
  }

  beforeAll(async () => {
    const network = await lab.network();
    ({ directory } = await Application.install(lab));
    log = new RequestLog(lab.makeDirectory('requests'));
    hosts = await Promise.all(
      ['m1', 'm2', 'm3'].map(async (name) => Host.start(lab, name, await network.namespace(), SWARMD)),
    );
    const [{ swarmd, namespace }, ...others] = hosts as [Host, ...Host[]];
    docker = lab.cli(volumeCli()?.path ?? '', swarmd);
    // The killed leader is back long before it counts as down.
    await docker.ok(words(`swarm init --advertise-addr ${namespace.address} --dispatcher-heartbeat 20s`));
    const token = await docker.ok(words('swarm join-token --quiet manager'));
    for (const host of others) await host.docker.ok(words(`swarm join --token ${token} ${namespace.address}:2377`));
    for (const host of hosts) {
      for (const image of ['shop:1', 'shop:2']) await host.docker.ok(['tag', 'busybox', image]);
      await nodeIs(docker, host.name, 'Ready');
    }
    const ports = hosts.map((host) => `${host.name}=${host.namespace.address}:8080`);
    const args = [`${SCRIPTS}/counter.mjs`, log.directory, '10', '20000', ...ports];
    counter = lab.keepKilled(new Program({ name: 'counter', command: process.execPath, args }));
  }, TIMEOUT_MS);

  afterAll(async () => {
    await lab.dispose();
    log.close();
  });

  it('holds its first tasks until the migration has completed', { timeout: TIMEOUT_MS }, async ({ onTestFailed }) => {
    onTestFailed(() => lab.showLogs());
    await deploy(1, untilFile('first'));
    await waitFor(
      'the migration to run',
      async () => (await tasksOf(docker, 'shop_migrate'))[0]?.CurrentState === 'Running',
    );
    await waitFor('web to say why it waits', async () =>
      (await docker.ok(words('stack ps --no-trunc shop'))).includes('"waits for job shop_migrate"'),
    );
    for (const host of hosts) expect(await containersOf(host.docker, 'shop_web')).toEqual([]);
    writeFileSync(`${directory}/first`, '');
    await converged(docker, 'shop_web', REPLICAS);
    expect(await listed()).toEqual([expect.stringMatching(/^shop:1 ?$/), expect.stringMatching(/^shop:1 ?$/)]);
  });

  it('answers with the old version until a fixed migration has completed', { timeout: TIMEOUT_MS }, async ({
    onTestFailed,
  }) => {
    onTestFailed(() => lab.showLogs());
    counter.start();
    const beganMs = await answering(1);
    await deploy(2, 'exit 1');
    await updateSays(`update paused: it ${FAILED}`);
    await answering(1);
    expect(describeFailures(log.since(beganMs))).toEqual([]);

    await killTaskAndLeader();
    const recoveredMs = await answering(1);
    expect(await listed()).toEqual([`shop:1 "${FAILED}"`, `shop:1 "${FAILED}"`]);

    await deploy(2, untilFile('second'));
    await waitFor('the migration to run', async () =>
      (await tasksOf(docker, 'shop_migrate')).some(({ CurrentState }) => CurrentState === 'Running'),
    );
    await updateSays('update waits for job shop_migrate');
    const migratedMs = Date.now();
    writeFileSync(`${directory}/second`, '');
    await updateSays('update completed');
    await answering(2);
    expect(log.since(0).filter(({ task, endedAtMs }) => endedAtMs < migratedMs && task?.startsWith('2 '))).toEqual([]);
    expect(describeFailures(log.since(recoveredMs))).toEqual([]);
  });
});
