import { mkdir, readdir, symlink, writeFile } from 'node:fs/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import type { Snapshot } from '../../../src/features/backups/model/index.js';
import { IMPORT_MS, importDatabase } from '../../support/images/database-images.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { importPostgres } from '../../support/images/postgres-image.js';
import { eventually } from '../../support/networks/probes.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';
import { importRestic } from '../../support/images/restic-image.js';
import { startS3Server, type S3Server } from '../../support/backups/s3-server.js';
import { containersOf } from '../../support/lab/swarm.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const LONG = { timeout: 420_000 };

const BACKED_UP = {
  'com.swarmkit.backup': '@yearly',
  'com.swarmkit.backup.pause': 'off',
  'com.swarmkit.backup.test': 'off',
};

const NEEDED = { ...MACHINES, newestClients: true, postgres: true, redis: true, restic: true, dumps: true };

requires(NEEDED)('dumps of databases, in an S3 server', () => {
  describe('on one node', () => {
    const lab = useLab();
    const home = lab.makeDirectory();
    let host: OurMachine;
    let s3: S3Server;

    beforeAll(async () => {
      const network = await lab.network();
      s3 = await startS3Server(lab, network.address);
      host = await addSwarmd(lab, await startMachine(lab, network, 'm1'), words('--listen-users :2376'));
      await importRestic(lab.makeDirectory(), [host.engine]);
      await host.docker.ok(words(`swarm init --advertise-addr ${host.address}`));
      await symlink(NEWEST_CLI, `${home}/docker`);
      await symlink(NEWEST_PLUGINS, `${home}/cli-plugins`);
    }, LONG.timeout);

    beforeAll(() => importPostgres('postgres:17', lab.makeDirectory(), [host.engine]), IMPORT_MS);
    for (const image of ['mariadb:11', 'redis:8', 'mongo:8'] as const)
      beforeAll(() => importDatabase(image, lab.makeDirectory(), [host.engine]), IMPORT_MS);

    /** Returns all that the command has printed. */
    async function control(command: string, wanted = 0, cwd = home): Promise<string> {
      const { socketPath, controlSocket } = host.swarmd;
      const PATH = `${home}:${process.env['PATH']}`;
      const env = { PATH, DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socketPath}`, SWARM_SOCKET: controlSocket };
      const { code, stdout, stderr } = await runCommand(SWARMCTL, words(command), { cwd, env, timeoutMs: 300_000 });
      expect(code, stdout + stderr).toBe(wanted);
      return stdout + stderr;
    }

    /** Deploys a project with the service `db` and the volume `data`. Each has a bucket of its own. */
    async function deploy(stack: string, db: object, more: object = {}, files: Record<string, string> = {}) {
      await writeProject(stack, db, more, files);
      await control(`stack deploy ${stack} --yes`, 0, `${home}/${stack}`);
    }

    async function changePassword(stack: string, db: object) {
      await writeProject(stack, db, {});
      await control(`stack deploy ${stack} --yes --lose PRINTED`, 0, `${home}/${stack}`);
    }

    async function writeProject(stack: string, db: object, more: object, files: Record<string, string> = {}) {
      const project = { services: { db }, volumes: { data: { labels: BACKED_UP } }, ...more };
      const all = { 'compose.yaml': JSON.stringify(project), 'restic.env': s3.resticEnv(stack), ...files };
      await mkdir(`${home}/${stack}`, { recursive: true });
      for (const [name, text] of Object.entries(all)) await writeFile(`${home}/${stack}/${name}`, text);
    }

    /** With a context of that name. */
    async function addUser(name: string, flags: string): Promise<void> {
      await control(`user add ${name} ${flags} --out ${home}/${name}`);
      const keys = ['ca', 'cert', 'key'].map((file) => `${file}=${home}/${name}/${file}.pem`).join();
      await runCommand(
        NEWEST_CLI,
        words(`--config ${home} context create ${name} --docker host=tcp://${host.address}:2376,${keys}`),
      );
    }

    /** Runs a script in the database's container, until it succeeds. */
    async function inDatabase(stack: string, script: string): Promise<string> {
      let output = '';
      await eventually(async () => {
        const [container] = await containersOf(host.engine, `${stack}_db`);
        output = await host.engine.ok(['exec', container?.ID ?? 'none', 'sh', '-ec', script]);
      });
      return output;
    }

    const dumps = async (volume: string) =>
      (JSON.parse(await control(`data snapshots ${volume} --json`)) as readonly Snapshot[]).filter(
        ({ kind }) => kind !== 'files',
      );

    /** Backs the volume up, lets the script spoil the database, and restores it. */
    async function roundTrip(stack: string, spoil: string, volume = `${stack}_data`): Promise<string> {
      await control(`data backup ${volume}`);
      await inDatabase(stack, spoil);
      const said = await control(`data restore ${volume} --method dump --yes`);
      expect(await host.engine.ok(words('ps --all --format {{.Names}}'))).not.toContain('scratch');
      return said;
    }

    it(
      'brings back all databases and roles of PostgreSQL in a folder, without its scripts for the first start',
      LONG,
      async () => {
        const db = {
          image: 'postgres:17',
          environment: { POSTGRES_USER: 'app', POSTGRES_PASSWORD_FILE: '/run/secrets/word' },
          secrets: ['word'],
          volumes: ['./data:/var/lib/postgresql/data', './first.sql:/docker-entrypoint-initdb.d/first.sql:ro'],
        };
        const more = {
          secrets: { word: { file: 'word' } },
          volumes: {},
          'x-swarmkit-folders': { './data': { labels: BACKED_UP } },
        };
        await deploy('pgs', db, more, {
          word: "it's $x",
          'first.sql': 'CREATE TABLE rows (n int PRIMARY KEY, t text)',
        });
        const sql = 'pg_isready -qh 127.0.0.1; psql -U app -At -v ON_ERROR_STOP=1';
        await inDatabase(
          'pgs',
          `${sql} -c "INSERT INTO rows SELECT n, md5(n::text) FROM generate_series(1, 200000) n" -c 'CREATE ROLE reader' -c 'CREATE DATABASE second OWNER reader'`,
        );
        await roundTrip(
          'pgs',
          `${sql} -c 'DELETE FROM rows' -c 'DROP DATABASE second' -c 'DROP ROLE reader'`,
          'pgs_folder.data',
        );
        const owner = "SELECT datdba::regrole FROM pg_database WHERE datname = 'second'";
        expect(await inDatabase('pgs', `${sql} -c 'SELECT count(*), max(n) FROM rows' -c "${owner}"`)).toBe(
          '200000|200000\nreader',
        );
        expect(await dumps('pgs_folder.data')).toMatchObject([{ kind: 'postgres', state: 'complete' }]);
      },
    );

    it(
      'brings back the rows, routines and users of MariaDB, and keeps the account of its health check',
      LONG,
      async () => {
        const environment = { MARIADB_ROOT_PASSWORD_FILE: '/run/secrets/word', MARIADB_PASSWORD: 'p' };
        const db = { image: 'mariadb:11', environment, secrets: ['word'], volumes: ['data:/var/lib/mysql'] };
        await deploy('maria', db, { secrets: { word: { file: 'word' } } }, { word: 'a b$c\n' });
        const sql = 'MYSQL_PWD=$(cat /run/secrets/word) mariadb -h 127.0.0.1 -N app -e';
        await inDatabase(
          'maria',
          `${sql} "CREATE TABLE t AS SELECT seq, unhex(md5(seq)) b FROM seq_1_to_50000; CREATE FUNCTION f() RETURNS int RETURN 7; GRANT SELECT, EXECUTE ON app.* TO reader IDENTIFIED BY 'r'"`,
        );
        await roundTrip('maria', `${sql} 'DROP TABLE t; DROP FUNCTION f; DROP USER reader'`);
        const read =
          "mariadb -h 127.0.0.1 -u reader -pr -N app -e 'SELECT count(*), f() FROM t WHERE b = unhex(md5(seq))'";
        const check = "mariadb --defaults-extra-file=/var/lib/mysql/.my-healthcheck.cnf -N -e 'SELECT 1'";
        expect(await inDatabase('maria', `${read}; ${check}`)).toBe('50000\t7\n1');
      },
    );

    it(
      "loads PostgreSQL's rows without an index that fails, for another user id and a new password",
      LONG,
      async () => {
        await host.engine.ok(
          words('run --rm --network none -v odd_data:/d busybox sh -c').concat('mkdir /d/pg; chown -R 1000:1000 /d'),
        );
        const db = (POSTGRES_PASSWORD: string) => ({
          image: 'postgres:17',
          user: '1000:1000',
          environment: { POSTGRES_USER: 'app', POSTGRES_PASSWORD, PGDATA: '/var/lib/postgresql/data/pg' },
          volumes: ['data:/var/lib/postgresql/data'],
        });
        const sql = (text: string) =>
          inDatabase('odd', `PGPASSWORD=$POSTGRES_PASSWORD psql -h 127.0.0.1 -U app -At -c "${text}"`);
        await deploy('odd', db('old'));
        await sql(`CREATE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1';
        CREATE FUNCTION g(n int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT f(n)';
        CREATE TABLE t AS SELECT generate_series(1, 100) n; CREATE INDEX near ON t (g(n))`);
        await control('data backup odd_data');
        await sql("DELETE FROM t; ALTER ROLE app PASSWORD 'new'");
        await changePassword('odd', db('new'));
        expect(await control('data restore odd_data --method dump --yes')).toMatch(
          /warning: odd_data: database app: not restored: CREATE INDEX near .*function f\(integer\) does not exist/,
        );
        expect(await sql('SELECT count(*) FROM t')).toBe('100');

        await sql('ALTER TABLE t ADD CHECK (g(n) = 1)');
        await control('data backup odd_data');
        expect(await control('data restore odd_data --method dump --yes', 1)).toMatch(
          /does not exist.* in: COPY public.t/,
        );
        expect(await control('data export odd_data')).toMatch(/\n99\n100\n[^]*cluster dump complete/);
        const load = `sed "/^SELECT pg_catalog.set_config('search_path'/d" | psql -U app -d postgres`;
        await deploy('odd', db('new'), {
          volumes: { data: { labels: { ...BACKED_UP, 'com.swarmkit.backup.load': load } } },
        });
        await sql('DELETE FROM t');
        expect(await control('data restore odd_data --method dump --yes')).toContain('loads this postgres dump');
        expect(await sql('SELECT count(*) FROM t')).toBe('100');
      },
    );

    it("keeps the passwords in MariaDB's variables, and the privileges in its dump", LONG, async () => {
      const db = (word: string) => ({
        image: 'mariadb:11',
        environment: { MARIADB_ROOT_PASSWORD: word, MARIADB_USER: 'app', MARIADB_PASSWORD: word },
        volumes: ['data:/var/lib/mysql'],
      });
      await deploy('words', db('old'));
      await inDatabase('words', "mariadb -h 127.0.0.1 -pold -e 'GRANT PROCESS ON *.* TO app'");
      await control('data backup words_data');
      await changePassword('words', db('new'));
      await control('data restore words_data --method dump --yes');
      const ask = "mariadb -pnew -e 'SELECT 1'; mariadb -h 127.0.0.1 -u app -pnew -e 'SHOW GRANTS'";
      expect(await inDatabase('words', ask)).toContain('GRANT PROCESS');
    });

    it("loads root's view into a MariaDB with a random password for root, and with MYSQL_HOST", LONG, async () => {
      const db = {
        image: 'mariadb:11',
        environment: {
          MARIADB_RANDOM_ROOT_PASSWORD: '1',
          MARIADB_DATABASE: 'app',
          MARIADB_USER: 'app',
          MARIADB_PASSWORD: 'p',
          MYSQL_HOST: 'db',
        },
        volumes: ['data:/var/lib/mysql', './first.sql:/docker-entrypoint-initdb.d/first.sql:ro'],
      };
      await deploy('random', db, {}, { 'first.sql': 'CREATE TABLE t AS SELECT 7 n; CREATE VIEW v AS SELECT n FROM t' });
      const sql = 'mariadb -u app -pp -N app -e';
      await inDatabase('random', `${sql} 'SELECT n FROM v'`);
      await roundTrip('random', `${sql} 'DELETE FROM t'`);
      expect(await inDatabase('random', `${sql} 'SELECT n FROM v'`)).toBe('7');
      const asRoot = "for host in localhost db; do mariadb -h $host -pOnly-4-the-load -e 'SELECT 1' 2>&1 || true; done";
      expect(await inDatabase('random', asRoot)).toMatch(/Access denied[^]*Access denied/);
    });

    /** Backs up the dump of a database after `sed` has changed it, as if another server had made it. */
    async function backUpEdited(stack: string, program: string, edit: string): Promise<void> {
      const wrapper = `#!/bin/sh\n/$(basename $0) "$@" | sed -E '${edit}'`;
      await inDatabase(
        stack,
        `path=$(command -v ${program}); [ -e /${program} ] || mv $path /; cat >$path <<'END'\n${wrapper}\nEND\nchmod +x $path`,
      );
      await control(`data backup ${stack}_data`);
    }

    it("loads MariaDB's rows without an index, trigger, routine or view that fails", LONG, async () => {
      const environment = { MARIADB_ROOT_PASSWORD: 'p' };
      await deploy('spare', { image: 'mariadb:11', environment, volumes: ['data:/var/lib/mysql'] });
      const sql = (text: string) => inDatabase('spare', `mariadb -h 127.0.0.1 -pp -N app -e '${text}'`);
      await sql(`CREATE TABLE t (n int, words text, FULLTEXT search (words), UNIQUE one (n)) SELECT 1 n;
        CREATE TABLE u SELECT 4711 m; CREATE VIEW v AS SELECT n + 4712 x FROM t; CREATE VIEW w AS SELECT m FROM u;
        CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 4712; CREATE FUNCTION f() RETURNS int RETURN 4712`);
      await backUpEdited('spare', 'mariadb-dump', 's/ 4712/ ,/; s/KEY .search[^,]*/& WITH PARSER gone/');
      await sql('DELETE FROM t');
      const said = await control('data restore spare_data --method dump --yes');
      expect(said.match(/(?<=database app: not restored: )\w+/g), said).toEqual([
        'ALTER',
        'TRIGGER',
        'FUNCTION',
        'VIEW',
      ]);
      expect(await sql('SELECT n, m FROM t FORCE INDEX (one), w')).toBe('1\t4711');

      await backUpEdited('spare', 'mariadb-dump', 's/[(]4711[)]/(1,2)/');
      expect(await control('data restore spare_data --method dump --yes', 1)).toContain("Column count doesn't match");
    });

    it.each([
      ['plain', ['--requirepass', "it's $$1", '--repl-diskless-sync-delay', '0']],
      ['logged', ['sh', '-c', 'exec redis-server --appendonly yes --requirepass "$$WORD"']],
    ])('brings back the keys of a %s Redis', LONG, async (stack, command) => {
      await deploy(stack, { image: 'redis:8', command, environment: { WORD: "it's $$1" }, volumes: ['data:/data'] });
      const ask = 'REDISCLI_AUTH=$WORD redis-cli -e';
      await inDatabase(stack, `${ask} eval "for n = 1, 20000 do redis.call('set', n, n) end" 0; ${ask} -n 3 set a b`);
      await roundTrip(stack, `${ask} flushall`);
      expect(await inDatabase(stack, `${ask} dbsize; ${ask} -n 3 get a`)).toBe('20000\nb');
      expect(await dumps(`${stack}_data`)).toMatchObject([{ kind: 'redis' }]);
    });

    it("changes no file that the service's command writes", LONG, async () => {
      const script =
        '[ -n "$$(ls /conf)" ] || echo "requirepass $$WORD" >/conf/redis.conf; exec redis-server /conf/redis.conf';
      const db = {
        image: 'redis:8',
        command: ['sh', '-c', script],
        environment: { WORD: 'plain' },
        volumes: ['data:/data', 'conf:/conf'],
      };
      await deploy('conf', db, { volumes: { conf: {}, data: { labels: BACKED_UP } } });
      await inDatabase('conf', 'redis-cli -e -a plain set k v');
      await roundTrip('conf', 'redis-cli -e -a plain flushall');
      expect(await inDatabase('conf', 'cat /conf/redis.conf; redis-cli -e -a plain get k')).toBe(
        'requirepass plain\nv',
      );
      expect(await dumps('conf_data')).toMatchObject([{ kind: 'redis' }]);
    });

    it('brings back the documents of MongoDB', LONG, async () => {
      await deploy('mongo', { image: 'mongo:8', volumes: ['data:/data/db'] });
      const put = (count: number) => `seq ${count} | sed 's/.*/{"_id":&}/' | mongoimport --quiet --drop -d app -c rows`;
      await inDatabase('mongo', `netstat -ltn | grep 0.0.0.0:27017; ${put(5000)}`);
      await roundTrip('mongo', put(1));
      expect(await inDatabase('mongo', 'mongoexport --quiet -d app -c rows >/tmp/rows; wc -l </tmp/rows')).toBe('5000');

      const shell = (code: string) => inDatabase('mongo', `mongosh --quiet app --eval '${code}'`);
      await shell('db.rows.createIndex({ a: 1 }, { sparse: true }); db.rows.createIndex({ b: 1 })');
      await backUpEdited('mongo', 'mongodump', 's/"sparse":true/"unique":true/');
      expect(await control('data restore mongo_data --method dump --yes')).toMatch(/not restored: index .*a_1.*E11000/);
      expect(await shell('db.rows.countDocuments({}, { hint: "b_1" })')).toBe('5000');

      const command = ['sh', '-c', 'exec mongod --replSet "$$SET" --bind_ip_all'];
      await deploy('mongo', { image: 'mongo:8', command, environment: { SET: 'rs0' }, volumes: ['data:/data/db'] });
      expect(await control('data restore mongo_data --method dump --test')).toMatch(/replica set rs0.*rs\.initiate/);
    });

    const SLEEPER = {
      image: 'busybox',
      command: ['sh', '-c', 'trap exit TERM; sleep 9999 & wait'],
      volumes: ['data:/d'],
    };
    const withCommands = (dump: string, load: string) => ({
      volumes: {
        data: { labels: { ...BACKED_UP, 'com.swarmkit.backup.dump': dump, 'com.swarmkit.backup.load': load } },
      },
    });

    it('runs the commands in the labels, and stores nothing of a dump that fails half way', LONG, async () => {
      const commands = withCommands(
        "cat /d/rows; test ! -e /d/broken || { echo '{{no}} luck' >&2; exit 3; }",
        'cat >/d/rows',
      );
      await deploy('own', SLEEPER, commands);
      const sum = await inDatabase('own', 'head -c 30000000 /dev/urandom >/d/rows; md5sum /d/rows');
      await roundTrip('own', ': >/d/rows');
      expect(await inDatabase('own', 'md5sum /d/rows; touch /d/broken')).toBe(sum);
      expect(await control('data backup own_data', 1)).toMatch(/the dump failed[^]*ended with code 3: \{\{no\}\} luck/);
      expect(await dumps('own_data')).toMatchObject([{ kind: 'custom', bytes: 30_000_000 }]);
      const env = { PATH: process.env['PATH'] ?? '', SWARM_SOCKET: host.swarmd.controlSocket };
      const slowly = '"$0" data export own_data | { dd bs=1000 count=29000 iflag=fullblock; sleep 4; cat; } | md5sum';
      const { stdout, stderr } = await runCommand('sh', ['-c', slowly, SWARMCTL], { env, timeoutMs: 300_000 });
      expect(stdout.slice(0, 32), stderr).toBe(sum.slice(0, 32));
      expect(await control('service ls')).not.toContain('export');
    });

    it('loads a dump with settings that were lost too, and tests it without those of the node', LONG, async () => {
      const { data } = withCommands(
        'cat /d/rows',
        'cat - /etc/app/key /etc/sent.conf >/d/rows && echo load >>/etc/app/key',
      ).volumes;
      const db = { ...SLEEPER, volumes: ['data:/d', 'config:/etc/app', './sent.conf:/etc/sent.conf'] };
      const volumes = () => host.engine.ok(words('volume ls --quiet --filter name=forge_'));
      await writeProject('forge', db, { volumes: { data, config: { labels: BACKED_UP } } }, { 'sent.conf': 'sent\n' });
      await addUser('ann', '--role admin');
      await control('--context ann stack deploy forge --yes', 0, `${home}/forge`);
      await inDatabase('forge', 'echo row >/d/rows');
      expect(await control('data backup forge_data')).toMatch(/warning: forge_config: .*holds no data/);
      await inDatabase('forge', 'echo key >/etc/app/key');
      const before = await volumes();
      expect(await control('data restore forge_data --method dump --test', 1)).toContain(
        'lacked the files of volume forge_config',
      );
      expect(await volumes()).toBe(before);
      await control('data backup forge_config');
      await control('data restore forge_data --method dump --test');
      await host.docker.ok(words('service scale --detach forge_db=0'));
      await eventually(async () => {
        await host.engine.ok(words('container prune --force'));
        await host.engine.ok(words('volume rm --force forge_data forge_config forge_file.sent.conf'));
      });
      await control('data restore --stack forge --method dump --yes --allow-empty');
      await host.docker.ok(words('service scale --detach forge_db=1'));
      expect(await inDatabase('forge', 'cat /d/rows /etc/app/key')).toBe('row\nkey\nsent\nkey');
    });

    it("runs no command of the role deploy in a service with an admin's bind mount", LONG, async () => {
      await addUser('ci', '--role deploy --stack shop');
      const asUser = (command: string, code = 0) => control(`--context ci ${command}`, code, `${home}/shop`);
      const commands = withCommands('touch /host/by-ci; echo x', 'cat >/d/x');
      await writeProject('shop', SLEEPER, commands);
      await asUser('stack deploy shop --yes');
      await asUser('data backup shop_data');
      expect(await asUser('stack deploy shop --yes --verbose')).not.toContain('BACKUP_AUTHOR');

      const mounted = lab.makeDirectory();
      await host.docker.ok(words(`service update -d --mount-add type=bind,src=${mounted},dst=/host shop_db`));
      await inDatabase('shop', 'test -d /host');
      await writeProject('shop', {}, { ...commands, services: { reader: { ...SLEEPER, volumes: ['data:/d:ro'] } } });
      const refusal = /user ci \(role deploy\): service shop_db.*a bind mount is only for the role admin/;
      expect(await asUser('stack deploy shop --yes', 1)).toMatch(refusal);
      expect(await asUser('data backup shop_data', 1)).toMatch(refusal);
      expect(await control('data backup shop_data', 1)).toMatch(refusal);
      expect(await control('data restore shop_data --method dump --test', 1)).toMatch(refusal);
      expect(await readdir(mounted)).toEqual([]);

      await host.docker.ok(words('service update -d --env-rm BACKUP_AUTHOR shop_data-backup'));
      await control('data backup shop_data');
      expect(await readdir(mounted)).toEqual(['by-ci']);
    });

    it('changes nothing if the load fails, or if swarmd restarts during a dump', LONG, async () => {
      const dump = 'cat /d/rows; if rm /d/slow; then touch /d/begun; sleep 9999; fi; echo end';
      await deploy('cut', SLEEPER, withCommands(dump, 'head -c 9 >/d/rows; echo full >&2; exit 4'));
      await inDatabase('cut', 'head -c 9000000 /dev/urandom >/d/rows; touch /d/slow');
      const run = (await control('data backup cut_data --detach')).trim();
      await inDatabase('cut', 'test -e /d/begun');
      await host.swarmd.kill();
      await host.swarmd.start();
      await eventually(async () => expect(await control(`service logs ${run}`)).toMatch(/has restarted meanwhile/));
      await eventually(async () => expect(await dumps('cut_data')).toMatchObject([{ bytes: 9_000_004 }]), HEAVY);
      expect(await control('data restore cut_data --method dump --yes', 1)).toContain(
        'the load ended with code 4: full',
      );
      expect(await inDatabase('cut', 'wc -c </d/rows')).toBe('9000000');
    });

    it.each([
      ['keyless', { AWS_SECRET_ACCESS_KEY: 'wrong' }, 'the storage refuses the keys'],
      ['nameless', { AWS_ACCESS_KEY_ID: 'wrong' }, 'the storage refuses the keys'],
    ])('says what is wrong with the %s restic.env', LONG, async (stack, changes, text) => {
      await deploy(stack, SLEEPER, {}, { 'restic.env': s3.resticEnv(stack, changes) });
      await inDatabase(stack, 'echo one >/d/file');
      expect(await control(`data backup ${stack}_data`, 1)).toContain(text);
    });
  });
});
