import { existsSync } from 'node:fs';
import { mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { beforeAll, expect, it } from 'vitest';

import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { runFolders } from '../../scenarios/folders/scenario.js';
import { homeWith } from '../../support/compose-comparison/project.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { EngineStage } from '../../support/compose/folder-stage.js';
import { useLab } from '../../support/lab/lab.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { COMPOSE_5, requires } from '../../support/runner/requirements.js';
import { nodeIs, runningTasks } from '../../support/lab/swarm.js';
import { SWARMCTL, swarmctl } from '../../support/lab/swarmctl.js';
import { installEarlier } from '../../support/traffic/builds.js';
import { waitFor } from '../../support/lab/wait.js';

const LONG = { timeout: 300_000 };

const QUICK = { stop_grace_period: '5s', deploy: { update_config: { monitor: '1ms' } } };

const DB = {
  ...QUICK,
  image: 'postgres:17',
  environment: { POSTGRES_PASSWORD: 'x' },
  volumes: ['./data:/var/lib/postgresql/data'],
  healthcheck: { test: 'pg_isready -h 127.0.0.1', interval: '300ms', start_period: '1m', start_interval: '300ms' },
};

const APP = {
  ...QUICK,
  image: 'busybox',
  command: ['sh', '-c', 'trap exit TERM; sleep 9999 & wait'],
  user: '33:33',
  volumes: ['./site:/site', './site/uploads:/uploads', './app.ini:/app.ini', './data:/seen:ro', './linked:/linked:ro'],
};

const ROWS = 'CREATE TABLE t AS SELECT generate_series(1, 1000); CHECKPOINT';

const SEEDS = (process.env['FOLDER_REAL_SEEDS'] ?? '1,2,3').split(',').map(Number);

const NEEDED = { ...MACHINES, newestClients: true, newestEngine: true, compose5: true, postgres: true };

requires({ ...NEEDED, earlierRelease: true })('the folders of a Compose project', () => {
  const lab = useLab();
  let [m1, w1] = [] as unknown as [OurMachine, OurMachine];
  let home: string;

  beforeAll(async () => {
    const network = await lab.network();
    const start = async (name: string): Promise<OurMachine> =>
      addSwarmd(lab, await startMachine(lab, network, name), words('--listen-users :2376'));
    [m1, w1, home] = await Promise.all([start('m1'), start('w1'), homeWith(lab, COMPOSE_5)]);
    await importPostgres('postgres:17', lab.makeDirectory(), [m1.engine, w1.engine]);
    await m1.docker.ok(words(`swarm init --advertise-addr ${m1.address}`));
    const token = await m1.docker.ok(words('swarm join-token --quiet worker'));
    await w1.docker.ok(words(`swarm join --token ${token} ${m1.address}:2377`));
    await nodeIs(m1.docker, 'w1', 'Ready');
    const stacks = SEEDS.map((seed) => `--stack seed${seed}`).join(' ');
    await swarmctl(m1.swarmd, words(`user add ci --role deploy --stack shop --stack blog ${stacks} --out ${home}/ci`));
    const keys = ['ca', 'cert', 'key'].map((file) => `${file}=${home}/ci/${file}.pem`).join();
    await run(home, `docker context create ci --docker host=tcp://${m1.address}:2376,${keys}`);
    await run(home, `docker context create prod --docker host=unix://${m1.swarmd.socketPath}`);
  }, LONG.timeout);

  /** `docker` reaches the engine of m1 itself, and `swarmctl` its swarm. */
  async function run(cwd: string, line: string, wanted = 0): Promise<string> {
    const [program = '', ...args] = words(line);
    const DOCKER_HOST = `unix://${(program === 'docker' ? m1.dockerd : m1.swarmd).socketPath}`;
    const PATH = `${home}:${process.env['PATH']}`;
    const env = { PATH, DOCKER_CONFIG: home, DOCKER_HOST, SWARM_SOCKET: m1.swarmd.controlSocket };
    const command = program === 'swarmctl' ? SWARMCTL : program;
    const { code, stdout, stderr } = await runCommand(command, args, { cwd, env, timeoutMs: LONG.timeout / 2 });
    expect(code, stdout + stderr).toBe(wanted);
    return stdout + stderr;
  }

  /** A fresh checkout, in which git tracks these files. */
  async function checkout(file: object, files: Readonly<Record<string, string>> = {}): Promise<string> {
    const directory = lab.makeDirectory();
    for (const [name, text] of Object.entries({ ...files, 'compose.yaml': JSON.stringify(file) })) {
      await mkdir(dirname(`${directory}/${name}`), { recursive: true });
      await writeFile(`${directory}/${name}`, text);
    }
    await run(directory, 'git init --quiet');
    await run(directory, 'git add .');
    return directory;
  }

  const inTask = (task: string, script: string) => swarmctl(m1.swarmd, [...words(`task exec ${task}.1 sh -c`), script]);
  const sql = (stack: string, text: string) => inTask(`${stack}_db`, `psql -U postgres -Atc '${text}'`);
  const count = (stack: string) => sql(stack, 'SELECT count(*) FROM t');
  const tasksOf = async (...names: readonly string[]) =>
    (await Promise.all(names.map((name) => runningTasks(m1.docker, name)))).flat();

  it('keeps PostgreSQL in ./data through other checkouts, a move and a rollback', LONG, async () => {
    const file = { services: { db: DB, app: APP } };
    const shop = async (version: string, more: Readonly<Record<string, string>> = {}): Promise<string> => {
      const files = { 'site/page': version, 'site/kept': 'sent', 'app.ini': version, 'data/.gitkeep': '', ...more };
      const directory = await checkout(file, { ...files, 'linked/empty': '' });
      await symlink('empty', `${directory}/linked/link`);
      return directory;
    };
    const laptop = await shop('1', { 'site/old': 'old' });
    await writeFile(`${laptop}/site/seed`, 'seed');
    const printed = await run(laptop, 'swarmctl --context ci stack deploy shop --yes');
    expect(printed.match(/^note: .*live in the swarm.*task cp shop_/gm), printed).toHaveLength(1);
    expect(printed).not.toContain('warning: label');
    await sql('shop', ROWS);
    const writing = 'for f in /site/seed /site/kept /app.ini /uploads/new; do echo -n + >>$f; done';
    const reading = 'cd /site; cat page kept seed uploads/new /app.ini /linked/link; ls; stat -c %u /seen';
    expect(await inTask('shop_app', `${writing}; ${reading}`)).toBe(
      '1sent+seed++1+kept\nold\npage\nseed\nuploads\n999\n',
    );

    const before = await tasksOf('shop_db', 'shop_app');
    await run(await shop('1', { 'site/old': 'old' }), 'swarmctl --context prod stack deploy shop --yes --prune');
    expect((await tasksOf('shop_db', 'shop_app')).map(({ ID }) => ID)).toEqual(before.map(({ ID }) => ID));

    const to = before[0]?.Node === 'm1' ? 'w1' : 'm1';
    await run(home, `swarmctl data move shop_folder.data --to ${to}`);
    expect(await run(home, 'swarmctl data ls')).toMatch(
      new RegExp(`shop_folder.data +${to} +ready +shop_app, shop_db`),
    );
    const onManager = await shop('2');
    await writeFile(`${onManager}/site/seed`, 'other');
    const ids = printedIds(await run(onManager, 'swarmctl stack deploy shop --yes', 1));
    expect(await run(onManager, `swarmctl stack deploy shop --yes --lose ${ids}`)).toMatch(
      /site\/seed has changed[^]*warning: .\/app.ini was replaced[^]*is deployed/,
    );
    expect(await inTask('shop_app', reading)).toBe('2sent+seed++2kept\npage\nseed\nuploads\n999\n');
    await run(home, 'swarmctl stack rollback shop --yes');
    expect(await inTask('shop_app', reading)).toBe('1sent+seed++1kept\nold\npage\nseed\nuploads\n999\n');
    expect(await count('shop')).toBe('1000\n');
    expect(await tasksOf('shop_db', 'shop_app')).toMatchObject([{ Node: to }, { Node: to }]);
  });

  it.each(SEEDS)(
    'loses nothing between a laptop, CI and the application (seed %i)',
    { ...LONG, timeout: 900_000 },
    async (seed) => {
      const stage = new EngineStage(`seed${seed}`, 'swarmctl --context ci', { lab, machines: [m1, w1], run });
      expect(await runFolders(stage, seed, 7)).toContain('  + ./app.ini');
    },
  );

  it('brings settings back after a failed migration, although the rollback replaces no task', LONG, async () => {
    const shared = { ...APP, volumes: ['./code:/code'] };
    const services = {
      migrate: { image: 'busybox', volumes: shared.volumes, command: ['sh', '/code/migrate'] },
      app: { ...shared, depends_on: { migrate: { condition: 'service_completed_successfully' } } },
    };
    const deploy = async (script: string, code: number) =>
      run(
        await checkout({ services }, { 'code/migrate': script }),
        'swarmctl --context prod stack deploy back --yes',
        code,
      );
    await deploy('true', 0);
    const [before] = await tasksOf('back_app');
    expect(await deploy('false', 1)).toContain('back is back on revision 1');
    await waitFor('the earlier file', async () => (await inTask('back_app', 'cat /code/migrate')) === 'true');
    expect(await tasksOf('back_app')).toMatchObject([{ ID: before?.ID }]);
  });

  it('lets an application that becomes user 1000 keep its files, whoever else mounts them', LONG, async () => {
    const mounts = ['./media:/media', './both:/both', './app.env:/app.env'];
    const app = { ...APP, user: '0', volumes: mounts };
    const side = (folder: string) => ({ ...APP, user: '65534', volumes: [`./${folder}:/srv`] });
    const deploy = async (services: object): Promise<void> => {
      const directory = await checkout({ services }, { 'media/a': '', 'both/a': '', 'app.env': 'a' });
      await run(directory, 'chown -R 1000:1000 media both app.env');
      await run(directory, 'chmod 600 app.env');
      await run(directory, 'swarmctl --context prod stack deploy owners --yes');
    };
    const script =
      'for f in /media/a /media/b /both/a /both/b /app.env; do echo >>$f || exit; done; stat -c %u /media /media/* /app.env';
    const write = () => swarmctl(m1.swarmd, [...words('task exec --user 1000:1000 owners_app.1 sh -c'), script]);
    await deploy({ app, first: side('both') });
    expect(await write()).toBe('1000\n'.repeat(4));
    expect(await inTask('owners_first', 'touch /srv/c && echo written')).toBe('written\n');
    await deploy({ app, first: side('both'), later: side('media') });
    expect(await write()).toBe('1000\n'.repeat(4));
  });

  it('keeps the files and the tasks of a project that the previous release has deployed', {
    ...LONG,
    timeout: 900_000,
  }, async () => {
    const earlier = await installEarlier(lab);
    const old = await addSwarmd(lab, await startMachine(lab, await lab.network(), 'old'), [], earlier);
    await old.docker.ok(words(`swarm init --advertise-addr ${old.address}`));
    await run(home, `docker context create old --docker host=unix://${old.swarmd.socketPath}`);
    const stageOf = (program: string) =>
      new EngineStage('old', `${program} --context old`, { lab, machines: [old], run });
    const [before, after] = [stageOf(`${dirname(earlier)}/swarmctl`), stageOf('swarmctl')];
    const tracked = { 'conf/a': '1', 'conf/b': '1', 'conf/logs/.gitkeep': '', 'site/empty': '', 'certs/ca': '1' };
    const ignored = { 'app.db': '\0', 'db.json': '[]', 'site/key': 'k', 'certs/key': 'k' };
    const project = (files: object) => ({
      mounts: { web: ['conf', 'app.db', 'db.json', 'site:ro', 'certs:ro'] },
      files: new Map(Object.entries({ ...tracked, ...files })),
      tracked: new Set(Object.keys(tracked)),
    });
    await before.deploy(project(ignored));
    for (const path of ['app.db', 'db.json', 'conf/b']) await before.write(path, 'rows');
    const [{ ID }, files] = [await before.task('web'), await before.read()];
    await after.deploy(project(ignored));
    await old.swarmd.stop();
    await old.installAnotherBuild();
    await old.swarmd.startActive();
    await nodeIs(old.docker, 'old', 'Ready');
    for (const own of [{ 'app.db': '', 'db.json': '' }, ignored]) await after.deploy(project(own));
    await before.deploy(project(ignored));
    expect([(await after.task('web')).ID, await after.read()]).toEqual([ID, files]);
    await after.deploy(project({ 'conf/a': '2', 'site/empty': '2' }));
    expect(await after.read()).toEqual(new Map([...files, ['conf/a', '2'], ['site/empty', '2']]));
    await after.rollBack(1);
    expect(await after.read()).toEqual(files);
  });

  it('takes over the rows that docker compose has left on the manager, and moves them', LONG, async () => {
    const file = { services: { db: DB } };
    const onManager = await checkout(file);
    await run(onManager, 'install -d -o 999 data');
    await run(onManager, 'docker compose -p blog up --wait');
    await m1.engine.ok([...words('exec blog-db-1 psql -U postgres -c'), ROWS]);
    await run(onManager, 'docker compose -p blog stop');
    const refused = await run(await checkout(file), 'swarmctl --context prod stack deploy blog --yes', 1);
    expect(refused).toContain(`{ ./data: { from: ${onManager}/data } }`);
    await run(onManager, 'docker compose -p blog down');

    const request = { 'x-swarmkit-folders': { './data': { from: `${onManager}/data` } } };
    await run(await checkout({ ...file, ...request }), 'swarmctl --context prod stack deploy blog --yes');
    await sql('blog', 'INSERT INTO t VALUES (0)');
    expect(existsSync(`${onManager}/data/postmaster.pid`)).toBe(true);
    expect(await run(onManager, 'swarmctl stack deploy blog --plan --verbose')).toContain('blog_db: stays as it is');

    await run(home, 'swarmctl data move blog_folder.data --to w1');
    expect(await readFile(`${onManager}/data/PG_VERSION`, 'utf8')).not.toBe('');
    await rm(`${onManager}/data`, { recursive: true });
    await run(await checkout(file), 'swarmctl --context ci stack deploy blog --yes');
    expect(await count('blog')).toBe('1001\n');
    expect(await tasksOf('blog_db')).toMatchObject([{ Node: 'w1' }]);
  });
});
