/** Backs PostgreSQL up to S3 and restores it, with swarmctl and by hand, and sends the rows to its parent. */
import { readFile, symlink, writeFile } from 'node:fs/promises';

import { RESTIC_IMAGE } from '../../src/features/backups/model/index.js';
import { runCommand, words } from '../../test/support/engines/docker-cli.js';
import { Lab } from '../../test/support/lab/lab.js';
import { addSwarmd, MACHINES, startMachine } from '../../test/support/installation/machines.js';
import { importPostgres } from '../../test/support/images/postgres-image.js';
import { missing, NEWEST_CLI, NEWEST_PLUGINS } from '../../test/support/runner/requirements.js';
import { importRestic } from '../../test/support/images/restic-image.js';
import { startS3Server } from '../../test/support/backups/s3-server.js';
import { SWARMCTL } from '../../test/support/lab/swarmctl.js';
import { setting } from '../harness/quick.js';
import { rowOf } from '../harness/row.js';

const MEGABYTES = setting('BENCH_DUMP_MB', { usual: 1_000, quick: 20 });

/** Rows of 1,000 bytes, which restic can neither deduplicate nor compress much. */
const ROWS = `CREATE TABLE rows AS SELECT n, (SELECT string_agg(md5(n || '-' || m), '') FROM generate_series(1, 31) m) t
  FROM generate_series(1, ${MEGABYTES * 1_000}) n; ALTER TABLE rows ADD PRIMARY KEY (n); CHECKPOINT`;

const DATA = '/var/lib/postgresql/data';
const DATABASE = '$(docker ps --quiet --filter name=shop_db)';
const RESTIC = `docker run --rm --interactive --log-driver none --env-file hand.env ${RESTIC_IMAGE}`;
const awaiting = (container: string): string =>
  `until docker exec ${container} pg_isready -qh 127.0.0.1; do sleep 0.3; done`;

const DUMP_BY_HAND = `docker exec ${DATABASE} pg_dumpall | ${RESTIC} backup --stdin`;
const LOAD_BY_HAND = `docker run --detach --name hand --env POSTGRES_PASSWORD=p --volume hand:${DATA} postgres:17
  ${awaiting('hand')}
  ${RESTIC} dump latest stdin </dev/null | docker exec --interactive hand psql --quiet
  docker stop --timeout 120 hand; sync`;

const lacking = missing({ ...MACHINES, newestClients: true, postgres: true, restic: true, dumps: true });
if (lacking.length > 0) {
  process.stderr.write(`skipped: dumps: ${lacking.join('; ')}\n`);
  process.exit(0);
}
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(130));

const lab = new Lab();
try {
  const network = await lab.network();
  const s3 = await startS3Server(lab, network.address);
  const { swarmd, dockerd, docker, engine, address } = await addSwarmd(lab, await startMachine(lab, network, 'm1'));
  await Promise.all([
    importRestic(lab.makeDirectory(), [engine]),
    importPostgres('postgres:17', lab.makeDirectory(), [engine]),
  ]);
  await docker.ok(words(`swarm init --advertise-addr ${address}`));
  const [home, cwd] = [lab.makeDirectory(), lab.makeDirectory()];
  await symlink(NEWEST_CLI, `${home}/docker`);
  await symlink(NEWEST_PLUGINS, `${home}/cli-plugins`);
  await symlink(SWARMCTL, `${home}/swarmctl`);
  const db = { image: 'postgres:17', environment: { POSTGRES_PASSWORD: 'p' }, volumes: [`pg:${DATA}`] };
  const volumes = {
    pg: {
      labels: {
        'com.swarmkit.backup': '@yearly',
        'com.swarmkit.backup.pause': 'off',
        'com.swarmkit.backup.test': 'off',
      },
    },
  };
  await writeFile(`${cwd}/compose.yaml`, JSON.stringify({ services: { db }, volumes }));
  await writeFile(`${cwd}/restic.env`, s3.resticEnv('ours'));
  await writeFile(`${cwd}/hand.env`, s3.resticEnv('hand'));
  const timed = async (script: string): Promise<number> => {
    const socket = script.startsWith('swarmctl') ? swarmd.socketPath : dockerd.socketPath;
    const PATH = `${home}:${process.env['PATH']}`;
    const env = { PATH, DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socket}`, SWARM_SOCKET: swarmd.controlSocket };
    const startMs = performance.now();
    const { code, stderr } = await runCommand('bash', ['--norc', '-eo', 'pipefail', '-c', script], {
      cwd,
      env,
      timeoutMs: 1_800_000,
    });
    if (code !== 0) throw new Error(`${script}: ${stderr}`);
    return (performance.now() - startMs) / 1_000;
  };
  const peakMiB = async (): Promise<number> =>
    Number(/VmHWM:\s*(\d+)/.exec(await readFile(`/proc/${swarmd.program.pid}/status`, 'latin1'))?.[1]) / 1_024;
  await timed('swarmctl stack deploy shop --yes');
  // Both repositories exist before the clock runs.
  await timed(`${awaiting(DATABASE)}; ${RESTIC} init </dev/null`);
  await timed('swarmctl data backup shop_pg');
  await timed(`docker exec ${DATABASE} psql -c "${ROWS}"; docker exec ${DATABASE} psql -c 'VACUUM FREEZE'`);
  const before = await peakMiB();
  const dump = [await timed('swarmctl data backup shop_pg'), await timed(DUMP_BY_HAND)] as const;
  const load = [await timed('swarmctl data restore shop_pg --as loaded --node m1'), await timed(LOAD_BY_HAND)] as const;
  const rows = [
    ...Object.entries({ dump, load }).flatMap(([name, [ours, byHand]]) => [
      rowOf(`${name} of ${MEGABYTES} MB, beside a pipe by hand`, 's', ours, byHand),
      rowOf(`${name}: ratio (goal: 1.5)`, '×', ours / byHand, undefined),
    ]),
    rowOf("swarmd's peak memory before", 'MiB', before, undefined),
    rowOf("swarmd's peak memory after both", 'MiB', await peakMiB(), undefined),
  ];
  await new Promise((resolve) => process.send?.(rows, resolve));
} finally {
  await lab.dispose();
}
process.exit();
