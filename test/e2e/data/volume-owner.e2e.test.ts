import { readFile, symlink, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { runCommand, words, type CommandResult, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { containersOf } from '../../support/lab/swarm.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Host } from '../../support/traffic/host.js';
import { waitFor } from '../../support/lab/wait.js';

/** Nothing listens at its registry. */
const IMAGE = '127.0.0.1:1/postgres:17';

const USUAL = '/var/lib/postgresql/data';

requires({ ...MACHINES, newestClients: true, postgres: true })('the volume of a database', () => {
  const lab = useLab();
  let docker: DockerCli;
  let directory: string;
  let env: Record<string, string>;

  const control = (line: string): Promise<CommandResult> =>
    runCommand(SWARMCTL, words(line), { env, timeoutMs: HEAVY.timeoutMs });
  const deploy = (stack: string) => control(`stack deploy ${stack} --yes --file ${directory}/compose.yaml`);
  const deployWithDocker = (stack: string) =>
    docker.run(words(`stack deploy --detach=true --resolve-image never -c ${directory}/compose.yaml ${stack}`));
  const query = (service: string, sql: string): Promise<string> =>
    waitFor(`${service} to answer`, async () => {
      const ids = (await containersOf(docker, service)).map(({ ID }) => ID);
      return docker.ok(['exec', ...ids, 'psql', '--tuples-only', '--no-align', '--command', sql]);
    });

  function writeProject(pg: object, service = 'db', target = USUAL, labels = {}): Promise<void> {
    const db = {
      image: IMAGE,
      environment: { POSTGRES_PASSWORD: 'p' },
      volumes: [`pg:${target}`],
      deploy: { labels: { 'com.swarmkit.data': 'stay', ...labels }, update_config: { monitor: '1s' } },
    };
    return writeFile(`${directory}/compose.yaml`, JSON.stringify({ services: { [service]: db }, volumes: { pg } }));
  }

  beforeAll(async () => {
    const cliPath = NEWEST_CLI;
    const host = await Host.start(lab, 'm1', await (await lab.network()).namespace(), SWARMD);
    const ours = host.swarmd;
    docker = lab.cli(cliPath, ours);
    await importPostgres(IMAGE, lab.makeDirectory(), [docker]);
    await docker.ok(words(`swarm init --advertise-addr ${host.namespace.address}`));
    directory = lab.makeDirectory();
    await symlink(cliPath, `${directory}/docker`);
    await writeFile(`${directory}/config.json`, JSON.stringify({ cliPluginsExtraDirs: [NEWEST_PLUGINS] }));
    env = {
      PATH: `${directory}:${process.env['PATH']}`,
      DOCKER_CONFIG: directory,
      DOCKER_HOST: `unix://${ours.socketPath}`,
      SWARM_SOCKET: ours.controlSocket,
    };
    await writeProject({ name: 'notes_pg2' });
    const first = await deploy('notes');
    expect(first.code, first.stderr).toBe(0);
    await query('notes_db', 'CREATE TABLE t AS SELECT 7');
  }, HEAVY.timeoutMs);

  it('is refused to a second copy of its project by every command, unless it is external', async () => {
    const refused = { code: 1, stderr: expect.stringContaining('volume notes_pg2 belongs to stack notes') };
    expect(await deploy('staging')).toMatchObject(refused);
    expect(await deployWithDocker('staging')).toMatchObject(refused);
    await writeProject({ name: 'staging_pg2' });
    expect(await deployWithDocker('staging')).toMatchObject({ code: 0 });
    const update = `service update --detach --mount-add src=notes_pg2,dst=${USUAL} staging_db`;
    expect(await docker.run(words(update))).toMatchObject(refused);
    await writeProject({ name: 'notes_pg2', external: true });
    expect(await deployWithDocker('viewer')).toMatchObject({
      code: 0,
      stderr: expect.not.stringContaining('belongs'),
    });
    await writeProject({ name: 'notes_pg2' }, 'reports');
    // The docker command prints the warnings of an update, but not those of a new service.
    await deployWithDocker('other');
    expect(await deployWithDocker('other')).toMatchObject({ ...refused, code: 0 });
    await docker.ok(words('stack rm staging other'));
  });

  it('gets no second server from a one-off command, which says so at once', async () => {
    const { code, stderr } = await control('stack run -T notes db');
    expect([code, stderr]).toEqual([1, expect.stringContaining('would start a second server')]);
  });

  it('is left only by a change that names the loss, whichever command makes it', async () => {
    const refused = { code: 1, stderr: expect.stringMatching(/notes_pg2 on m1 has the current files[^]*notes_pg2@/) };
    await docker.ok(words('stack rm viewer'));
    await writeProject({ name: 'notes_pg2' }, 'db', '/var/lib/postgres/data');
    expect(await deploy('notes')).toMatchObject(refused);
    await writeProject({ name: 'notes_pg3' });
    expect(await deployWithDocker('notes')).toMatchObject(refused);
    const renamed = await deploy('notes');
    expect(renamed).toMatchObject(refused);
    expect(await query('notes_db', 'TABLE t')).toBe('7');

    const lose = `--lose ${printedIds(renamed.stderr)}`;
    expect(await deploy(`notes ${lose}`)).toMatchObject({ code: 0 });
    await query('notes_db', 'CREATE TABLE later AS SELECT 8');
    const rollback = await control(`stack rollback notes ${lose}`);
    expect(rollback).toMatchObject({ code: 1, stderr: expect.stringContaining('--lose notes_pg3@') });
    await writeProject({ name: 'notes_pg2' }, 'db', USUAL, { 'com.swarmkit.lose': printedIds(rollback.stderr) });
    expect(await deployWithDocker('notes')).toMatchObject({ code: 0 });
    expect(await query('notes_db', 'TABLE t')).toBe('7');
    expect(await docker.ok(words('service inspect notes_db'))).not.toContain('com.swarmkit.lose');
    expect(await control('data forget notes_pg3')).toMatchObject({ code: 0 });
    expect((await control('data ls')).stdout).not.toContain('notes_pg3');
  });

  it('has neighbours that keep their passwords when a pipeline lacks its variables', async () => {
    const idle = { image: IMAGE, stop_signal: 'SIGKILL', deploy: { update_config: { monitor: '1s' } } };
    const cache = { ...idle, entrypoint: 'sh -c "sleep 999" --requirepass ${REDIS_PASSWORD} --appendonly yes' };
    const web = { ...idle, entrypoint: 'sleep 999', environment: { ADMIN_PASSWORD: '${AUTH}' } };
    const file = `${directory}/site.yaml`;
    await writeFile(file, JSON.stringify({ services: { cache, web } }));
    const run = (program: string, line: string, variables = {}) =>
      runCommand(program, words(line), { env: { ...env, ...variables }, timeoutMs: HEAVY.timeoutMs });
    const line = `stack deploy site --yes --detach --file ${file}`;
    const first = await run(SWARMCTL, line, { AUTH: '' });
    expect([first.code, printedIds(first.stderr)?.replaceAll(/@\w+/g, '')], first.stderr).toEqual([
      1,
      'REDIS_PASSWORD,AUTH',
    ]);
    expect(await run(SWARMCTL, line, { AUTH: 'users', REDIS_PASSWORD: 'sesame' })).toMatchObject({
      code: 0,
      stderr: expect.any(String),
    });
    const specs = () => docker.ok([...words('service inspect site_cache site_web --format'), '{{json .Spec}}']);
    const before = await specs();

    const { code, stderr } = await run(SWARMCTL, line);
    const names = printedIds(stderr)?.replaceAll(/@\w+/g, '').split(',').sort();
    expect([code, names], stderr).toEqual([
      1,
      ['AUTH', 'REDIS_PASSWORD', 'site_cache.command', 'site_web.ADMIN_PASSWORD'],
    ]);
    const withDocker = await run(NEWEST_CLI, `stack deploy --detach=true --resolve-image never -c ${file} site`);
    expect(withDocker).toMatchObject({ code: 1, stderr: expect.stringContaining('removes the password') });
    expect(await specs()).toBe(before);
  });

  it("keeps a stack file's rows although it is mounted above the volume of the image", async () => {
    const file = `${directory}/high.yaml`;
    const image = `${IMAGE}.1`;
    await docker.ok(['commit', '--change', `VOLUME ${USUAL}`, await docker.ok(['create', IMAGE]), image]);
    const deployIn = async (TZ: string) => {
      const db = { image, environment: { POSTGRES_PASSWORD: 'p', TZ }, volumes: ['pg:/var/lib/postgresql'] };
      await writeFile(file, JSON.stringify({ services: { db }, volumes: { pg: {} } }));
      await docker.ok(words(`stack deploy --detach=false --resolve-image never -c ${file} high`), HEAVY);
    };
    await deployIn('UTC');
    await query('high_db', 'CREATE TABLE t AS SELECT 7');
    await deployIn('CET');
    expect(await docker.ok(words('service ps --quiet high_db'))).toContain('\n');
    expect(await query('high_db', 'TABLE t')).toBe('7');
    await docker.ok(words('stack rm high'));
  });

  it('takes no other password after its stack was removed', async () => {
    await docker.ok(words('stack rm notes'));
    await writeProject({ name: 'notes_pg2' });
    const file = `${directory}/compose.yaml`;
    const original = await readFile(file, 'utf8');
    await writeFile(file, original.replace('"POSTGRES_PASSWORD":"p"', '"POSTGRES_PASSWORD":"q"'));
    await waitFor('the network to go', async () => !(await docker.ok(words('network ls'))).includes('notes_default'));
    const refused = { code: 1, stderr: expect.stringContaining('notes_pg2 has had another value') };
    expect(await deploy('notes')).toMatchObject(refused);
    expect(await deployWithDocker('notes')).toMatchObject(refused);
    await writeFile(file, original);
    expect(await deploy('notes')).toMatchObject({ code: 0 });
    expect(await query('notes_db', 'TABLE t')).toBe('7');
  });
});
