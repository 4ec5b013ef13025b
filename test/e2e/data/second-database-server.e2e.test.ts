import { beforeAll, expect, it } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { BRISK, containersOf, converged, runningTasks, tasksOf } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { waitFor } from '../../support/lab/wait.js';

/** Neither its name nor its command, /bin/start, shows that it is PostgreSQL. */
const IMAGE = 'shop-store:1';

const USUAL = '/var/lib/postgresql/data';

requires({ root: true, dockerd: true, cli: true, postgres: true })(
  'the files of a database, with the docker CLI',
  () => {
    const lab = useLab();
    let docker: DockerCli;
    let engine: DockerCli;

    const create = (name: string, flags: string, ...args: readonly string[]): Promise<string> =>
      docker.ok([
        ...words(`service create --detach --no-resolve-image --name ${name} --env POSTGRES_PASSWORD=p`),
        ...BRISK,
        ...words(flags),
        ...args,
      ]);
    const waitsFor = (service: string, holder: string): Promise<unknown> =>
      waitFor(`a task of ${service} to wait`, async () => {
        expect((await tasksOf(docker, service)).map(({ Error }) => Error).join()).toContain(`waits until ${holder}`);
        return true;
      });
    const query = (service: string, sql: string): Promise<string> =>
      waitFor(`${service} to answer`, async () => {
        const ids = (await containersOf(engine, service)).map(({ ID }) => ID);
        return engine.ok(['exec', ...ids, 'psql', '--tuples-only', '--no-align', '--command', sql]);
      });

    beforeAll(async () => {
      const cliPath = installedClis().at(-1)?.path ?? '';
      const dockerd = await lab.dockerd('bare');
      engine = lab.cli(cliPath, dockerd);
      const ours = lab.swarmd('ours', { executor: 'docker', args: ['--engine-addr', `unix://${dockerd.socketPath}`] });
      await Promise.all([ours.start(), importPostgres(IMAGE, lab.makeDirectory(), [engine])]);
      docker = lab.cli(cliPath, ours);
      await docker.ok(['swarm', 'init', ...(await lab.initFlags())]);
    }, HEAVY.timeoutMs);

    it('get no second server from a task while a plain container serves them', async () => {
      await engine.ok(
        words(`run --detach --name plain --network none --env POSTGRES_PASSWORD=p -v pg:${USUAL} ${IMAGE}`),
      );
      await waitFor('the plain server', () => engine.ok(['exec', 'plain', 'psql', '-c', 'CREATE TABLE t AS SELECT 7']));
      // Only the files show the database, and only the processes of the plain container show its server.
      await create(
        'db',
        `--update-order start-first --mount src=pg,dst=/tmp/files ${IMAGE} sh -c`,
        'PGDATA=/tmp/files exec postgres',
      );
      await create('same', `--mount src=pg,dst=${USUAL} ${IMAGE}`);
      await waitsFor('same', 'container plain');
      await docker.ok(words('service rm same'));
      await waitsFor('db', 'container plain');
      await engine.ok(words('stop plain'));
      expect(await query('db', 'TABLE t')).toBe('7');
    });

    it('get none from a second replica', async () => {
      const before = await converged(docker, 'db', 1);
      await docker.ok(words('service scale --detach db=2'));
      await waitsFor('db', 'task db.1.');
      await docker.ok(words('service scale --detach db=1'));
      expect(await converged(docker, 'db', 1)).toEqual(before);
    });

    it('are handed over in an update with start-first', async () => {
      const [old] = await runningTasks(docker, 'db');
      await docker.ok(words('service update --detach --env-add A=1 db'));
      await waitFor('the new task', async () => (await converged(docker, 'db', 1))[0]?.ID !== old?.ID);
      expect(await query('db', 'TABLE t')).toBe('7');
    });

    it('have one server in a directory of the node too', async () => {
      await create('bound', `--replicas 2 --mount type=bind,src=${lab.makeDirectory()},dst=${USUAL} busybox sleep 999`);
      await waitsFor('bound', 'task bound.');
      await waitFor('one task to run', async () => (await runningTasks(docker, 'bound')).length === 1);
    });
  },
);
