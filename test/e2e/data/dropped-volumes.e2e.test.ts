import { writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { RestoreProject } from '../../support/backups/restore-project.js';
import { startS3Server, type S3Server } from '../../support/backups/s3-server.js';
import { words } from '../../support/engines/docker-cli.js';
import { makePostgres, POSTGRES_LAYOUTS, REFUSE_OLD_LAYOUT } from '../../support/images/postgres-image.js';
import { importRestic } from '../../support/images/restic-image.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { useLab } from '../../support/lab/lab.js';
import { waitFor } from '../../support/lab/wait.js';
import { requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const LONG = { timeout: 420_000 };
const BACKED_UP = { 'com.swarmkit.backup': '@yearly', 'com.swarmkit.backup.test': 'off' };
const QUICK = { restart: 'always', deploy: { update_config: { monitor: '1s' } } };
const IDLE = { ...QUICK, command: ['sleep', '9999'], stop_signal: 'SIGKILL' };
const OLD_VOLUME = 'm_db-var-lib-postgresql-data';

requires({ ...MACHINES, newestClients: true, postgres: true, restic: true })('a VOLUME that an image drops', () => {
  const lab = useLab();
  let host: OurMachine;
  let s3: S3Server;

  beforeAll(async () => {
    const network = await lab.network();
    s3 = await startS3Server(lab, network.address);
    host = await addSwarmd(lab, await startMachine(lab, network, 'm1'));
    await host.docker.ok(words(`swarm init --advertise-addr ${host.address}`));
    await importRestic(lab.makeDirectory(), [host.engine]);
    const script = `${REFUSE_OLD_LAYOUT}\nmkdir -p "$PGDATA"; exec /bin/start`;
    const { tar, flags } = await makePostgres(lab.makeDirectory(), script);
    for (const [version, settings] of Object.entries(POSTGRES_LAYOUTS)) {
      const changes = settings.map((setting) => `--change=${setting}`);
      await host.engine.ok(['import', ...flags, ...changes, tar, `127.0.0.1:1/postgres:${version}`], HEAVY);
    }
  }, LONG.timeout);

  /** A project, whose `deploy` writes its file anew. */
  async function projectOf(stack: string) {
    const project = await RestoreProject.withFile(lab, {}, s3.resticEnv(`bucket-${stack}`));
    const control = (command: string, wanted = 0) => project.swarmctl(host.swarmd, command, wanted);
    const write = (file: object) => writeFile(`${project.directory}/compose.yaml`, JSON.stringify(file));
    const deploy = async (file: object, wanted = 0, flags = '') => {
      await write(file);
      return control(`stack deploy ${stack} --yes ${flags}`, wanted);
    };
    return { directory: project.directory, control, write, deploy };
  }

  const containerOf = (service: string) =>
    waitFor(
      `${service} to run`,
      async () => (await host.engine.ok(words(`ps -q -f label=com.docker.swarm.service.name=${service}`))) || false,
      HEAVY,
    );
  const inTask = async (service: string, ...command: string[]) =>
    host.engine.ok(['exec', await containerOf(service), ...command]);
  const sql = (service: string, query: string) =>
    waitFor('an answer', () => inTask(service, ...words('psql -h /var/run/postgresql -XAtqc'), query), HEAVY);
  const fill = (service: string) => sql(service, 'CREATE TABLE t AS SELECT generate_series(1, 50); SELECT 1');
  const state = (service: string) => sql(service, "SELECT count(*), current_setting('data_directory') FROM t");
  const db = (version: number, more = {}) => ({
    ...QUICK,
    image: `127.0.0.1:1/postgres:${version}`,
    environment: { POSTGRES_PASSWORD: 'p' },
    ...more,
  });

  it('no longer hides the files of the image, and comes back with the earlier one', LONG, async () => {
    const { directory, control, deploy } = await projectOf('site');
    const release = async (text: string, volume = '', flags = '') => {
      await writeFile(`${directory}/index`, text);
      const kept = {
        ...IDLE,
        build: { context: '.', dockerfile_inline: `FROM busybox\nCOPY index /www/\n${volume}` },
      };
      // Beside a volume with backups, the image's volume gets a name.
      const named = { ...kept, volumes: ['other:/other'] };
      return deploy({ services: { named, kept }, volumes: { other: { labels: BACKED_UP } } }, 0, flags);
    };
    const services = ['site_named', 'site_kept'];
    const served = () => Promise.all(services.map((service) => inTask(service, 'cat', '/www/index')));
    await release('one', 'VOLUME /www');
    for (const service of services) await inTask(service, 'sh', '-c', 'echo mine >/www/index');
    await release('two', 'VOLUME /www');
    expect(await served()).toEqual(['mine', 'mine']);
    const containers = await Promise.all(services.map(containerOf));
    await release('two', 'VOLUME /www');
    expect(await Promise.all(services.map(containerOf))).toEqual(containers);
    const printed = await release('three', '', '--lose PRINTED');
    expect(printed).toContain('site_named-www');
    expect(printed).toMatch(/site_kept does not\s+declare\s+VOLUME\s+\/www/);
    expect(await served()).toEqual(['three', 'three']);
    await control('stack rollback site --yes');
    expect(await served()).toEqual(['mine', 'mine']);
    await release('four', '', '--lose PRINTED');
    expect(await release('five')).not.toContain('VOLUME');
    await release('six', 'VOLUME /www');
    expect(await served()).toEqual(['mine', 'mine']);
    await control('stack rm site');
  });

  it('is refused for a database, with commands that upgrade it', LONG, async () => {
    const { control, deploy } = await projectOf('m');
    const file = (version: number) => ({
      services: { db: db(version, { volumes: ['pg:/var/lib/postgresql'] }), web: { ...IDLE, image: 'busybox' } },
      volumes: { pg: { labels: BACKED_UP } },
    });
    await deploy(file(17));
    await fill('m_db');
    const container = await containerOf('m_db');
    const refusal = await deploy(file(18), 1);
    expect([refusal, await containerOf('m_db')]).toEqual([expect.stringContaining(OLD_VOLUME), container]);
    const commands = refusal.match(/(?<=^ +swarmctl ).*/gm) ?? [];
    for (const command of commands) await control(/deploy|restore/.test(command) ? `${command} --yes` : command);
    expect([commands.length, await state('m_db')]).toEqual([6, '50|/var/lib/postgresql/18/docker']);
    await containerOf('m_web');
    expect(await control('data backup m_pg')).toContain('m_pg');
    await control('stack rollback m --to 1 --yes');
    expect(await state('m_db')).toBe('50|/var/lib/postgresql/data');
    await control('stack rm m');
  });

  it('is refused by the node if no deployment has seen the image, while the database keeps running', LONG, async () => {
    const { control, write, deploy } = await projectOf('k');
    await deploy({ services: { db: db(17) } });
    await fill('k_db');
    const container = await containerOf('k_db');
    const update = `service update k_db --image ${db(18).image}`;
    const ofLeader = await control(update, 1);
    const refusal = await control(`${update} --lose PRINTED`, 1);
    expect([await containerOf('k_db'), await state('k_db')]).toEqual([container, '50|/var/lib/postgresql/data']);
    const [, name] = /"name:\s+(\w{64})"/.exec(refusal) ?? [];
    expect(ofLeader).toContain(name);
    const file = (version: number, path: string) => ({
      services: { db: db(version, { volumes: [`pg:${path}`] }) },
      volumes: { pg: { name, labels: BACKED_UP } },
    });
    await deploy(file(17, '/var/lib/postgresql/data'));
    await control(`data backup ${name}`);
    await write(file(18, '/var/lib/postgresql'));
    await control('stack deploy k db --detach --yes --lose PRINTED');
    await control(`data restore ${name} --method dump --yes`);
    expect(await state('k_db')).toBe('50|/var/lib/postgresql/18/docker');
  });
});
