import { beforeAll, describe, expect, it } from 'vitest';

import { printedIds } from '../../../src/cli/swarmctl/losses.test-helper.js';
import type { Snapshot } from '../../../src/features/backups/model/index.js';
import {
  BUSY_DATABASES,
  busySqlite,
  databaseOf,
  keepPostgresBusy,
  PG_DATA,
  postgresWith,
  startBackupHost,
  type BackupHost,
} from '../../support/backups/busy-databases.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';

const ROUNDS = Number(process.env['BUSY_BACKUPS'] ?? 3);

const LONG = { timeout: 600_000 + ROUNDS * 120_000 };

/** Other tests may overload the machine. */
const LABELS = {
  'com.swarmkit.backup.pause': '30s',
  'com.swarmkit.backup.keep': 'last=2',
  'com.swarmkit.backup.test': 'off',
};

/** Both print `ok 0` and the number of transactions, if the database is consistent. */
const CHECK_SQLITE = `sqlite3 -bail -separator ' ' /data/app.db "SELECT (SELECT * FROM pragma_integrity_check), sum(amount) +
  (SELECT count(*) FROM log WHERE n % 10 = 1 AND CAST(readfile('/data/files/' || n) AS INTEGER) IS NOT n), (SELECT count(*) FROM log) FROM accounts"`;

const CHECK_POSTGRES = `pg_ctl -s -l /tmp/log -o '-c fsync=off -c jit=off' start 2>/dev/null; psql -qAt -F ' ' -v ON_ERROR_STOP=1 -c 'CREATE EXTENSION amcheck' \\
  -c "SELECT bt_index_parent_check(indexrelid, true) FROM pg_index WHERE indexrelid > 16384" \\
  -c "SELECT * FROM verify_heapam('accounts')" -c "SELECT 'ok', sum(amount), (SELECT count(*) FROM log) FROM accounts"`;

requires(BUSY_DATABASES)('backups of databases that are being written to', () => {
  const lab = useLab();
  let host: BackupHost;

  beforeAll(async () => {
    host = await startBackupHost(lab);
  }, LONG.timeout);

  const snapshots = async (stack: string) =>
    JSON.parse(await host.run(`swarmctl data snapshots ${stack}_data --json`)) as readonly Snapshot[];

  const restic = (stack: string, script: string) => host.run(`set -a; . ${stack}/restic.env; ${script}`);

  function transactionsIn(output: string): number {
    expect(output).toMatch(/^ok 0 \d+$/);
    return Number(output.split(' ')[2]);
  }

  const checkSqlite = async () => transactionsIn(await host.run(`docker exec ${databaseOf('lite')} ${CHECK_SQLITE}`));

  /** Restores each backup with restic alone, as the manual says, and lets the database check it. */
  async function backUpInRounds(stack: string, count: () => Promise<number>, target: string, check: string) {
    for (let round = 0; round < ROUNDS; round++) {
      const before = await count();
      expect(await host.run(`swarmctl data backup ${stack}_data`)).toContain('were paused for');
      const output = await restic(
        stack,
        `rm -rf ${stack}/out; for tag in split changes; do restic -q restore latest --tag $tag --target ${stack}/out >/dev/null; done
        docker run --rm -i --network none -v $PWD/${stack}/out/data/data:${target} sh -e <<'END'\n${check}\nEND`,
      );
      expect(transactionsIn(output)).toBeGreaterThanOrEqual(before);
    }
  }

  it('brings back SQLite with the files beside it, by the one label', LONG, async () => {
    await host.deploy('lite', busySqlite(5, 100), LABELS);
    const [container, before] = [await host.run(`echo ${databaseOf('lite')}`), await checkSqlite()];
    const quietFiles = () => host.run(`docker exec ${databaseOf('lite')} find /data/quiet | sort`);
    const quiet = await quietFiles();
    expect(await host.run('swarmctl data backup lite_data')).toContain('were paused for');
    await host.run(`docker exec ${container} rm -r /data/quiet /data/files/1`);
    await host.run('swarmctl data restore lite_data --yes');
    expect(await checkSqlite()).toBeGreaterThanOrEqual(before);
    expect(await quietFiles()).toBe(quiet);
    expect(await host.run('find "$(docker info --format {{.DockerRootDir}})/volumes" -name "*.swarmkit-partial"')).toBe(
      '',
    );
  });

  describe('in other situations', () => {
    it('makes only consistent backups of both, and expires all parts of each together', LONG, async () => {
      await host.deploy('post', postgresWith('old'), LABELS);
      await host.run(keepPostgresBusy('post', 5, 50));
      const logged = async () =>
        Number(await host.run(`docker exec ${databaseOf('post')} psql -Atc 'SELECT count(*) FROM log'`));
      await Promise.all([
        backUpInRounds('lite', checkSqlite, '/data sqlite:3', CHECK_SQLITE),
        backUpInRounds(
          'post',
          logged,
          `${PG_DATA} -v /usr/lib/postgresql:/usr/lib/postgresql:ro postgres:17`,
          CHECK_POSTGRES,
        ),
      ]);
      expect((await snapshots('post')).map(({ kind, state }) => `${kind} ${state}`).join()).toBe(
        'files complete,postgres complete,files complete,postgres complete',
      );
      expect(JSON.parse(await restic('post', 'restic snapshots --json'))).toHaveLength(6);
      expect(JSON.parse(await restic('lite', 'restic snapshots --json'))).toHaveLength(4);
      expect(Number(await host.run('ls -d lite/out/data/data/session* | wc -l'))).toBeLessThan(25);
    });

    it("takes PostgreSQL's files while they fit, and its dump after the password has changed", LONG, async () => {
      const ask = `docker exec ${databaseOf('post')} sh -c 'PGPASSWORD=$POSTGRES_PASSWORD psql -h 127.0.0.1 -Atc "SELECT count(*), sum(amount) FROM accounts"'`;
      expect(await host.run('swarmctl data restore post_data --test')).toContain('has started on these files');
      const refusal = await host.deploy(
        'post',
        postgresWith('new'),
        { ...LABELS, 'com.swarmkit.backup.pause': '1ms' },
        1,
      );
      await host.run(
        `cd post; DOCKER_HOST=unix://${host.swarmd.socketPath} swarmctl stack deploy post --yes --lose ${printedIds(refusal)}`,
      );
      expect(await host.run('swarmctl data restore post_data --yes --method files')).toContain(
        'keep the earlier passwords',
      );
      expect(await host.run('swarmctl data restore post_data --yes')).toContain('postgres dump');
      await eventually(async () => expect(await host.run(ask)).toBe('5000|0'));
      expect(await host.run('swarmctl data backup post_data')).toMatch(/has only a dump.*pause/);
      await host.run('swarmctl stack rm post');
    });

    it('says why it cannot pause, and stores the files beside a dump command', LONG, async () => {
      const deploy = (more: Record<string, string>, code = 0) =>
        host.deploy('lite', busySqlite(5, 100), { ...LABELS, ...more }, code);
      expect(await deploy({ 'com.swarmkit.backup.pause': '5' }, 1)).toContain('such as 500ms');
      const commands = {
        'com.swarmkit.backup.dump': 'sqlite3 /data/app.db .schema',
        'com.swarmkit.backup.load': 'false',
      };
      await deploy({ ...commands, 'com.swarmkit.backup.pause': 'off' });
      expect(await host.run('swarmctl data backup lite_data')).toMatch(/warning: .*only a dump.*allows no pause/);
      await deploy(commands);
      const before = await checkSqlite();
      await host.run('swarmctl data backup lite_data');
      expect(await host.run('swarmctl data restore lite_data --yes --method dump', 1)).toContain('--method files');
      await host.run('swarmctl data restore lite_data --yes');
      expect(await checkSqlite()).toBeGreaterThanOrEqual(before);
      await deploy({});
    });

    it('still replaces a task whose health check fails right after a pause', LONG, async () => {
      const container = await host.run(`echo ${databaseOf('lite')}`);
      await host.run(`docker exec ${container} rm /tmp/ready; docker pause ${container}; docker unpause ${container}`);
      await eventually(async () => expect(await host.run('docker ps --quiet')).not.toContain(container));
    });
  });
});
