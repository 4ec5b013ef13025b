import { beforeAll, describe, expect, it } from 'vitest';

import { RESTIC_IMAGE, type Snapshot } from '../../../src/features/backups/model/index.js';
import {
  BUSY_DATABASES,
  databaseOf,
  postgresWith,
  startBackupHost,
  type BackupHost,
} from '../../support/backups/busy-databases.js';
import { useLab } from '../../support/lab/lab.js';
import { eventually } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';

const LONG = { timeout: 600_000 };

const LABELS = { 'com.swarmkit.backup.pause': '30s', 'com.swarmkit.backup.test': 'off' };

/** What is wrong with the files, the command that does it, and what the user reads. */
const DAMAGES = [
  ['no WAL', 'rm pg_wal/0*', 'could not locate a valid checkpoint'],
  ['a link to a WAL that is gone', 'rm -r pg_wal; ln -s /srv/wal pg_wal', '"pg_wal" does not exist'],
  [
    'a garbled control file',
    'printf garbage | dd of=global/pg_control bs=1 seek=32 conv=notrunc',
    'incorrect checksum',
  ],
  ['another major version', 'echo 9.6 >PG_VERSION', 'incompatible with server'],
  ['broken settings', 'echo "no such = thing" >>postgresql.conf', 'syntax error'],
  ['no control file', 'rm global/pg_control', 'could not find the database system'],
  ['no file of a table', 'rm $TABLE', 'could not stat file'],
  ['a garbled catalog', 'yes | head -c 8192 | dd of=base/1/1259 conv=notrunc', 'invalid page'],
  ['no folder of a database', 'rm -r base/1', '"base/1" is missing'],
] as const;

requires(BUSY_DATABASES)('damaged backups', () => {
  describe('get the same verdict from a test and from a restore', () => {
    const lab = useLab();
    let host: BackupHost;
    let [origin, table] = ['', ''];

    const sql = (text: string) => host.run(`docker exec ${databaseOf('shop')} psql -qAtc "${text}"`);

    /** Stores what the script makes of the good backup as the newest. */
    function store(script: string, flags = '/data/data'): Promise<string> {
      return host.run(`set -a; . shop/restic.env
        docker run --rm -i --network host $(grep -o '^[A-Z_]*' shop/restic.env | sed 's/^/-e /') -e TABLE=${table} -v good:/good:ro --tmpfs /data --entrypoint sh ${RESTIC_IMAGE} -e <<'END'
        cp -a /good /data/data; cd /data/data
        { ${script}; } >/tmp/out
        restic --no-cache backup --force --host ${origin} --tag complete,volume:shop_data ${flags} </tmp/out
END`);
    }

    async function expectBothToFail(words: string): Promise<void> {
      const container = await host.run(`echo ${databaseOf('shop')}`);
      const outputs = await Promise.all(
        ['--test', '--yes'].map((flag) => host.run(`swarmctl data restore shop_data ${flag}`, 1)),
      );
      for (const output of outputs) expect(output).toContain(words);
      expect([await host.run(`echo ${databaseOf('shop')}`), await sql('SELECT count(*) FROM numbers')]).toEqual([
        container,
        '100',
      ]);
    }

    beforeAll(async () => {
      host = await startBackupHost(lab);
      await host.deploy('shop', postgresWith('pw'), LABELS);
      await eventually(async () => expect(await sql('SELECT 1')).toBe('1'));
      await sql('CREATE TABLE numbers AS SELECT generate_series(1, 100)');
      await sql('VACUUM ANALYZE');
      table = await sql("CHECKPOINT; SELECT pg_relation_filepath('numbers')");
      await host.run('swarmctl data backup shop_data; swarmctl data restore shop_data --as good --method files');
      const [first] = JSON.parse(await host.run('swarmctl data snapshots shop_data --json 2>/dev/null')) as Snapshot[];
      origin = `${first?.host}@${first?.swarm}`;
    }, LONG.timeout);

    it('pass without a cache that the server builds again', LONG, async () => {
      await store('rm global/pg_internal.init');
      for (const flag of ['--test', '--yes']) {
        expect(await host.run(`swarmctl data restore shop_data ${flag}`)).toContain('accepts a query and a write');
      }
      await eventually(async () => expect(await sql('SELECT count(*) FROM numbers')).toBe('100'));
    });

    it.each(DAMAGES)('fail with %s', LONG, async (_what, script, words) => {
      await store(script);
      await expectBothToFail(words);
    });

    it('fail with a dump that loads, but after which the server cannot start', LONG, async () => {
      await store(
        `echo "ALTER SYSTEM SET shared_preload_libraries = gone;"`,
        '--tag dump:postgres --stdin --stdin-filename /data/data',
      );
      await expectBothToFail('could not access file "gone"');
    });

    it('and a restore that skips the start shows the log of its crashing service', LONG, async () => {
      expect(await host.run('swarmctl data restore shop_data --yes --skip-start', 1)).toMatch(
        /service shop_db keeps failing[^]*last lines of shop_db:[^]*could not access file "gone"/,
      );
    });
  });
});
