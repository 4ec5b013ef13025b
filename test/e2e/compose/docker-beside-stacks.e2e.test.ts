import { symlink, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it, onTestFinished } from 'vitest';

import { NEVER, SILENT_LOGGER } from '../../../src/base/index.js';
import { Engine } from '../../../src/executors/docker/engine/engine.js';
import { EngineVolumes } from '../../../src/executors/docker/volumes/local-volumes.js';
import { DockerClient } from '../../../src/platform/docker-client/index.js';
import { SystemClock } from '../../../src/platform/clock.js';
import { runCommand, words, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { COMPOSE, COMPOSE_5, NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Host } from '../../support/traffic/host.js';
import { waitFor } from '../../support/lab/wait.js';

/** Nothing listens at its registry. */
const IMAGE = '127.0.0.1:1/postgres:17';
const DATA = '/var/lib/postgresql/data';
const RUN = 'run --rm --network none';
const REFUSAL = 'service prod_db has the PostgreSQL files in volume erp_pg';
const COMPOSE_2 = `${NEWEST_PLUGINS}/docker-compose`;
const NEEDS = { ...MACHINES, newestClients: true, postgres: true, compose: true, compose5: true };

requires(NEEDS)('habits from Compose, on a worker whose database has become a service', () => {
  const lab = useLab();
  let manager: Host;
  let worker: Host;
  let directory: string;

  function run(program: string, line: string, { swarmd }: Host) {
    const env = {
      PATH: `${directory}:${process.env['PATH']}`,
      DOCKER_CONFIG: directory,
      DOCKER_HOST: `unix://${swarmd.socketPath}`,
      SWARM_SOCKET: swarmd.controlSocket,
    };
    return runCommand(program, words(line), { env, cwd: directory, timeoutMs: HEAVY.timeoutMs });
  }
  async function ok(running: ReturnType<typeof run>): Promise<void> {
    const { code, stderr } = await running;
    expect(code, stderr).toBe(0);
  }
  const control = (line: string) => run(SWARMCTL, line, manager);
  const compose = (line: string, program = COMPOSE_2) => run(program, `--project-name erp ${line}`, worker);
  const query = (docker: DockerCli, sql: string): Promise<string> =>
    waitFor('the database to answer', () => docker.ok([...words('exec erp-db psql -tAc'), sql]), HEAVY);
  const taskContainer = () => worker.docker.ok(words('ps --quiet --filter name=prod_db'));

  beforeAll(async () => {
    const network = await lab.network();
    manager = await Host.start(lab, 'm1', await network.namespace(), SWARMD);
    worker = await Host.start(lab, 'w1', await network.namespace(), SWARMD);
    await importPostgres(IMAGE, lab.makeDirectory(), [manager.docker, worker.docker]);
    await manager.docker.ok(words(`swarm init --advertise-addr ${manager.namespace.address}`));
    const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
    await worker.docker.ok(words(`swarm join --token ${token} ${manager.namespace.address}:2377`));
    directory = lab.makeDirectory();
    await symlink(NEWEST_CLI, `${directory}/docker`);
    await writeFile(`${directory}/config.json`, JSON.stringify({ cliPluginsExtraDirs: [NEWEST_PLUGINS] }));
    const db = {
      image: IMAGE,
      container_name: 'erp-db',
      environment: { POSTGRES_PASSWORD: 'p' },
      volumes: [`pg:${DATA}`],
      deploy: { placement: { constraints: ['node.role==worker'] }, update_config: { monitor: '1s' } },
    };
    await writeFile(
      `${directory}/compose.yaml`,
      JSON.stringify({ services: { db }, volumes: { pg: { name: 'erp_pg' } } }),
    );
    await ok(compose('up --detach'));
    await query(worker.docker, 'CREATE TABLE t AS SELECT 7');
    await ok(compose('down'));
    await ok(control('stack deploy prod --yes'));
    await query(worker.docker, 'INSERT INTO t VALUES (8)');
  }, 2 * HEAVY.timeoutMs);

  it('start no second server, however it mounts the files', async () => {
    const { docker } = worker;
    expect(await compose('up --detach')).toMatchObject({ code: 1, stderr: expect.stringContaining(REFUSAL) });
    expect(await docker.refused(words('start erp-db'))).toContain('swarmctl stack rm prod');
    expect(await docker.refused(words('restart erp-db'))).toContain(REFUSAL);
    const path = await docker.ok(words('volume inspect --format {{.Mountpoint}} erp_pg'));
    await symlink(path, `${directory}/link`);
    await docker.ok(words(`volume create -o type=none -o o=bind -o device=${path} bound`));
    await docker.ok(words(`tag ${IMAGE} built`));
    for (const rest of [
      `-v ${directory}/link:${DATA} ${IMAGE}`,
      `-v bound:${DATA} ${IMAGE}`,
      `--volumes-from ${await taskContainer()} ${IMAGE}`,
      `-v erp_pg:${DATA} built`,
      '-v erp_pg:/other built postgres -D /other',
    ]) {
      expect(await docker.run(words(`${RUN} ${rest}`)), rest).toMatchObject({
        code: 125,
        stderr: expect.stringContaining(REFUSAL),
      });
    }
  });

  it('run shells and clients on the volume', async () => {
    const onVolume = `run --rm --network container:${await taskContainer()} -e PGPASSWORD=p -v erp_pg:${DATA} ${IMAGE}`;
    expect(await worker.docker.ok([...words(`${onVolume} sh -c`), 'cat $PGDATA/PG_VERSION'])).toMatch(/^\d+$/);
    expect(await worker.docker.ok(words(`${onVolume} pg_dump -h 127.0.0.1 -U postgres postgres`))).toContain('7\n8');
  });

  it('reach the task by its container_name, unless a container of that name runs', async () => {
    for (const { docker, name } of [worker, manager]) {
      expect(await docker.ok(words('exec erp-db pg_dump'))).toContain('7\n8');
      expect((await docker.run(words('logs erp-db'))).stderr).toContain('ready to accept connections');
      expect(await docker.run(words('logs --until 1h erp-db'))).toMatchObject({ code: 0, stdout: '', stderr: '' });
      await docker.ok(words(`cp erp-db:/etc/group ${directory}/${name}`));
      await docker.ok(words(`cp ${directory}/${name} erp-db:/tmp`));
      expect(await docker.ok(words(`exec erp-db cat /tmp/${name}`))).toContain('postgres:x:999');
      expect(await docker.refused(words('exec db sync'))).toContain('No such container');
    }
    await worker.docker.ok(words('rm erp-db'));
    await worker.docker.ok(words(`run --detach --network none --name erp-db --hostname plain ${IMAGE} sleep 600`));
    expect(await worker.docker.ok(words('exec erp-db cat /etc/hostname'))).toBe('plain');
    await worker.docker.ok(words('rm --force erp-db'));
  });

  it('reach a task on a manager whose container_name is the key of its service', async () => {
    const tool = {
      image: IMAGE,
      container_name: 'tool',
      command: 'sleep 600',
      stop_signal: 'SIGKILL',
      deploy: { placement: { constraints: ['node.role==manager'] }, update_config: { monitor: '1s' } },
    };
    await writeFile(`${directory}/tools.yaml`, JSON.stringify({ services: { tool } }));
    await ok(control('stack deploy tools --yes --file tools.yaml'));
    expect(await manager.docker.ok(words('exec tool cat /proc/1/comm'))).toBe('sleep');
  });

  it('remove a volume while its container is being removed', async () => {
    const client = new DockerClient(`unix://${worker.dockerd.socketPath}`);
    const engine = new Engine(client, directory, false, new SystemClock(), SILENT_LOGGER);
    onTestFinished(() => engine.close());
    const volumes = new EngineVolumes(engine, directory);
    await worker.docker.ok(words(`create --name going -v going:/files ${IMAGE}`));
    const remove = () => volumes.removeContainer('going', NEVER).then(() => volumes.remove('going', NEVER));
    await Promise.all(Array.from({ length: 4 }, remove));
    expect(await worker.docker.ok(words('volume ls --quiet'))).not.toContain('going');
  });

  it('delete no volume of a service that has no task', async () => {
    await ok(control('service scale prod_db=0'));
    await waitFor('the container to go', async () => (await worker.docker.ok(words('ps -aq -f volume=erp_pg'))) === '');
    for (const program of [COMPOSE, COMPOSE_2, COMPOSE_5]) {
      expect((await compose('down --volumes', program)).stderr, program).toContain('in use');
    }
    await ok(control('service scale prod_db=1'));
    expect(await query(worker.docker, 'TABLE t')).toBe('7\n8');
  });

  it('keep an anonymous volume that a service has taken over, until somebody names it', async () => {
    const { docker } = worker;
    await docker.ok(words(`create --name old -v /files ${IMAGE}`));
    const volume = await docker.ok(['inspect', '--format', '{{(index .Mounts 0).Name}}', 'old']);
    await manager.docker.ok(
      words(`service create -d --no-resolve-image --replicas 0 --mount src=${volume},dst=/files ${IMAGE}`),
    );
    await docker.ok(words('rm --volumes old'));
    expect(await docker.ok(words(`volume rm ${volume}`))).toBe(volume);
  });

  it('work again as soon as the stack is gone', async () => {
    await ok(control('stack rm prod'));
    await waitFor('the task to stop', async () => (await taskContainer()) === '');
    await ok(compose('up --detach'));
    expect(await query(worker.docker, 'TABLE t')).toBe('7\n8');
    await ok(compose('down --volumes'));
    expect(await worker.docker.ok(words('volume ls --quiet'))).not.toContain('erp_pg');
  });

  it('are a finding for as long as a second server runs at the engine itself', async () => {
    await ok(control('data forget erp_pg'));
    await ok(control('stack deploy prod --yes'));
    await query(worker.docker, 'SELECT 1');
    const engine = lab.cli(NEWEST_CLI, worker.dockerd);
    const isFound = async () =>
      /container twin on \S+ and service prod_db both write/.test((await control('cluster doctor --verbose')).stdout);
    await engine.ok(words(`run --detach --network none --name twin -v erp_pg:${DATA} ${IMAGE}`));
    await waitFor('the finding', isFound, { timeoutMs: 60_000 });
    await engine.ok(words('rm --force twin'));
    await waitFor('the finding to end', async () => !(await isFound()));
    await ok(control('stack rm --volumes --yes prod'));
    expect(await worker.docker.ok(words('volume ls --quiet'))).not.toContain('erp_pg');
  });
});
