/** Backs up SQLite and PostgreSQL under writes, and sends the rows to its parent. */
import {
  BUSY_DATABASES,
  busySqlite,
  databaseOf,
  keepPostgresBusy,
  postgresWith,
  startBackupHost,
} from '../../test/support/backups/busy-databases.js';
import { Lab } from '../../test/support/lab/lab.js';
import { missing } from '../../test/support/runner/requirements.js';
import { setting } from '../harness/quick.js';
import { rowOf } from '../harness/row.js';

const MEGABYTES = setting('BENCH_DUMP_MB', { usual: 1_000, quick: 20 });

const LABELS = { 'com.swarmkit.backup.test': 'off' };

const lacking = missing(BUSY_DATABASES);
if (lacking.length > 0) {
  process.stderr.write(`skipped: pauses: ${lacking.join('; ')}\n`);
  process.exit(0);
}
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));

const lab = new Lab();
try {
  const host = await startBackupHost(lab);
  const pauseOf = async (stack: string): Promise<number> => {
    const container = await host.run(`echo ${databaseOf(stack)}`);
    const output = await host.run(`swarmctl data backup ${stack}_data; docker exec ${container} sh -c :`);
    const [, seconds] = /paused for ([\d.]+) s/.exec(output) ?? [];
    if (seconds === undefined) throw new Error(`no pause: ${output}`);
    process.stderr.write(`${stack}: paused for ${seconds} s\n`);
    return Number(seconds);
  };
  const restoreBy = async (method: string): Promise<number> => {
    await host.run('sync');
    const startMs = performance.now();
    await host.run(`swarmctl data restore post_data --yes --method ${method}
      until docker exec ${databaseOf('post')} psql -h /var/run/postgresql -c 'SELECT max(id) FROM accounts'; do sleep 0.2; done`);
    return (performance.now() - startMs) / 1_000;
  };
  await host.deploy('lite', busySqlite(MEGABYTES / 10, 10_000), LABELS);
  const sqlite = await pauseOf('lite');
  await host.run('swarmctl stack rm lite');
  await host.deploy('post', postgresWith('p'), LABELS);
  await host.run(keepPostgresBusy('post', MEGABYTES, 100));
  const postgres = await pauseOf('post');
  const [files, dump] = [await restoreBy('files'), await restoreBy('dump')];
  const rows = [
    rowOf(`pause: SQLite of ${MEGABYTES / 10} MB beside 10,000 files (goal: 1)`, 's', sqlite, undefined),
    rowOf(`pause: PostgreSQL of ${MEGABYTES} MB, 100 writes a second (goal: 3)`, 's', postgres, undefined),
    rowOf('restore from files, beside that from the dump', 's', files, dump),
    rowOf('restore: ratio (goal: 0.5)', '×', files / dump, undefined),
  ];
  await new Promise((resolve) => process.send?.(rows, resolve));
} finally {
  await lab.dispose();
}
process.exit();
