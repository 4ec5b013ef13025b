import { beforeAll, describe, expect, it } from 'vitest';

import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import {
  BUSY_DATABASES,
  databaseOf,
  PG_DATA,
  startBackupHost,
  type BackupHost,
} from '../../support/backups/busy-databases.js';
import { importDatabase } from '../../support/images/database-images.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';

const LONG = { timeout: 600_000 };

/** `login` runs in the application's container, and `alter` in that of the database. */
const DATABASES = [
  {
    name: 'PostgreSQL',
    image: 'postgres:17',
    directory: PG_DATA,
    environment: { POSTGRES_PASSWORD: '${DB_PASSWORD}' },
    login: 'PGPASSWORD=$DB_PASSWORD psql -h db -Atc "SELECT 6 * 7"',
    alter: (password: string) => `psql -c "ALTER ROLE postgres PASSWORD '${password}'"`,
  },
  {
    name: 'MariaDB',
    image: 'mariadb:11',
    directory: '/var/lib/mysql',
    environment: {
      MARIADB_ROOT_PASSWORD: '${ROOT_PASSWORD:-root}',
      MARIADB_USER: 'app',
      MARIADB_PASSWORD: '${DB_PASSWORD}',
    },
    login: 'MYSQL_PWD=$DB_PASSWORD mariadb -h db -u app -Ne "SELECT 6 * 7"',
    alter: (password: string) => `mariadb -proot -e "ALTER USER app IDENTIFIED BY '${password}'"`,
  },
];

requires(BUSY_DATABASES)('changes of a password', () => {
  const lab = useLab();
  let host: BackupHost;

  beforeAll(async () => {
    host = await startBackupHost(lab);
  }, LONG.timeout);

  // Each order continues where the one before it has ended.
  describe.each(DATABASES)('of $name', ({ name, image, directory, environment, login, alter }) => {
    const stack = name.toLowerCase();
    const volume = `${stack}_data`;
    const run = (script: string, code = 0) =>
      host.run(`exec 2>&1; cd ${stack}; export DOCKER_HOST=unix://${host.swarmd.socketPath}; ${script}`, code);
    const deploy = (password: string, services = '', code = 0) =>
      run(`echo DB_PASSWORD=${password} >.env; swarmctl stack deploy ${stack} ${services} --yes`, code);
    const setInDatabase = (password: string) => host.run(`docker exec ${databaseOf(stack)} ${alter(password)}`);

    /** Runs the commands of a refusal, and types the password as often as they ask for it. */
    async function paste(refusal: string, password: string): Promise<void> {
      const commands = refusal.match(/(?<=^ +)swarmctl task exec .*/gm) ?? [];
      expect(commands).not.toEqual([]);
      for (const command of commands) await run(`${command} <<'END'\n${password}\n${password}\nEND`);
    }

    /** Returns what the command has printed before it has changed anything. */
    async function restore(flags = ''): Promise<string> {
      const [plan = ''] = (await run(`swarmctl data restore ${volume} --yes ${flags}`)).split('✔ restore');
      return plan;
    }

    async function application(): Promise<'works' | 'is locked out'> {
      let answer = '';
      await eventually(async () => {
        answer = await host.run(`docker exec $(docker ps -qf name=${stack}_web) sh -c '${login}' 2>&1 || true`);
        expect(answer).toMatch(/^42$|password authentication failed|Access denied/m);
      });
      return /^42$/m.test(answer) ? 'works' : 'is locked out';
    }

    beforeAll(async () => {
      if (image === 'mariadb:11') await importDatabase(image, lab.makeDirectory(), [host.engine]);
      const db = { image, environment, volumes: [`data:${directory}`] };
      const web = {
        image,
        command: ['sleep', '9999'],
        stop_signal: 'SIGKILL',
        depends_on: ['db'],
        environment: { DB_PASSWORD: '${DB_PASSWORD}' },
        configs: ['settings'],
      };
      const labels = {
        'com.swarmkit.backup': '@yearly',
        'com.swarmkit.backup.test': 'off',
        'com.swarmkit.backup.pause': '30s',
      };
      await host.write(stack, {
        services: { db, web },
        volumes: { data: { labels } },
        configs: { settings: { content: 'a' } },
      });
      expect(await deploy('first')).not.toMatch(/warning.*password/i);
      expect(await application()).toBe('works');
      expect(await run(`swarmctl data backup ${volume}`)).not.toContain('rejects');
    }, LONG.timeout);

    it('copies from a stopped service, and refuses to deploy it without its database', LONG, async () => {
      await run(`swarmctl stack stop ${stack}`);
      expect(await run(`swarmctl stack cp ${stack} web:/etc/passwd copy; cat copy`)).toContain('root:');
      expect(await run(`swarmctl stack cp ${stack} web:/settings copy`, 1)).toContain('only while it runs');
      expect(await deploy('second', 'web', 1)).toContain(`which is stopped: first run swarmctl stack start ${stack}`);
    });

    let dump = '';

    it('stop, backup, start, change, restore: warns, and names the dump', LONG, async () => {
      await run(`swarmctl data backup ${volume}; swarmctl stack start ${stack}`);
      expect(await application()).toBe('works');
      const refusal = await deploy('second', '', 1);
      expect(await application()).toBe('works');
      await paste(refusal, 'second');
      await deploy('second', `--lose ${printedIds(refusal)}`);
      expect(await application()).toBe('works');
      const plan = await restore();
      expect(plan).toMatch(/warning: .*may be locked out: --snapshot/);
      expect(await application()).toBe('is locked out');
      dump = /--snapshot \w+/.exec(plan)?.[0] ?? '';
    });

    it('backup, change, restore of the dump: works', LONG, async () => {
      expect((await restore(dump)).match(/warning: .*/g)).toEqual([expect.stringContaining('will be set aside')]);
      expect(await application()).toBe('works');
    });

    it('change, rollback: is refused', LONG, async () => {
      const rollBack = `swarmctl stack rollback ${stack} --to 1`;
      const refusal = await run(rollBack, 1);
      expect([refusal, await application()]).toEqual([expect.stringContaining('only at its first start'), 'works']);
      await run(`${rollBack} --lose ${printedIds(refusal)}`);
      expect(await application()).toBe('is locked out');
    });

    it('rollback, backup, repair, restore: warns of the files from before the repair', LONG, async () => {
      expect(await run(`swarmctl data backup ${volume}`)).toContain('the database rejects the password');
      await setInDatabase('first');
      expect(await application()).toBe('works');
      expect(await restore()).toMatch(/warning: .*rejected those of the service's variables/);
      expect(await application()).toBe('is locked out');
    });

    it('restore, undo: warns, and brings the earlier password back', LONG, async () => {
      expect(await restore('--undo')).toContain('passwords of its earlier files');
      expect(await application()).toBe('works');
    });

    it('change of .env, deployment of the application alone: is refused', LONG, async () => {
      expect(await deploy('third', 'web', 1)).toContain(`another password in DB_PASSWORD than ${stack}_db`);
      expect(await application()).toBe('works');
    });

    it('a password with quotes and a backslash: works after the printed commands', LONG, async () => {
      const password = String.raw`a"b\c$d%s`;
      const deployWith = (flags: string, code: number) =>
        run(
          `DB_PASSWORD='${password}' ROOT_PASSWORD='${password}' swarmctl stack deploy ${stack} --yes ${flags}`,
          code,
        );
      const refusal = await deployWith('', 1);
      await paste(refusal, password);
      await deployWith(`--lose ${printedIds(refusal)}`, 0);
      expect(await application()).toBe('works');
      expect(await run(`swarmctl data backup ${volume}`)).not.toContain('rejects');
      await run(`swarmctl stack rm ${stack}`);
    });
  });
});
