import { mkdir, symlink, writeFile } from 'node:fs/promises';

import { runCommand, words } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import { addSwarmd, MACHINES, startMachine, type MachineOptions, type OurMachine } from '../installation/machines.js';
import type { TestNetwork } from '../lab/network.js';
import { importPostgres } from '../images/postgres-image.js';
import { NEWEST_CLI, NEWEST_PLUGINS, RESTIC } from '../runner/requirements.js';
import { importRestic } from '../images/restic-image.js';
import { startS3Server } from './s3-server.js';
import { SWARMCTL } from '../lab/swarmctl.js';

export const BUSY_DATABASES = {
  ...MACHINES,
  newestClients: true,
  postgres: true,
  restic: true,
  dumps: true,
  sqlite: true,
};

export const PG_DATA = '/var/lib/postgresql/data';

const IMPORT_SQLITE = `mkdir -p sqlite/bin && cd sqlite && mkdir -m 1777 tmp
cp --parents --dereference /usr/bin/sqlite3 $(ldd /usr/bin/sqlite3 | grep -o '/[^ ]*') . && cp /bin/busybox bin
for name in $(bin/busybox --list | grep -vx busybox); do ln -s busybox "bin/$name"; done
tar -c . | docker import - sqlite:3`;

export interface BackupHost extends OurMachine {
  readonly network: TestNetwork;
  /** Runs bash with swarmctl, restic and the engine's docker, and returns all that it has printed. */
  run(script: string, exitCode?: number): Promise<string>;
  /** Writes a project with its `restic.env` into a folder with the stack's name. */
  write(stack: string, project: object): Promise<void>;
  /** Deploys a project with the service `db` and the volume `data`, in a folder with the stack's name. */
  deploy(stack: string, db: object, labels?: Readonly<Record<string, string>>, exitCode?: number): Promise<string>;
}

/** A swarm of one node with PostgreSQL, SQLite and an S3 server. */
export async function startBackupHost(lab: Lab, machine?: MachineOptions): Promise<BackupHost> {
  const network = await lab.network();
  const s3 = await startS3Server(lab, network.address);
  const host = await addSwarmd(lab, await startMachine(lab, network, 'm1', machine));
  const { swarmd, dockerd, docker, engine, address } = host;
  const cwd = lab.makeDirectory();
  const links = { docker: NEWEST_CLI, 'cli-plugins': NEWEST_PLUGINS, swarmctl: SWARMCTL, restic: RESTIC };
  for (const [name, target] of Object.entries(links)) await symlink(target, `${cwd}/${name}`);
  const env = {
    PATH: `${cwd}:${process.env['PATH']}`,
    DOCKER_CONFIG: cwd,
    DOCKER_HOST: `unix://${dockerd.socketPath}`,
    SWARM_SOCKET: swarmd.controlSocket,
    RESTIC_CACHE_DIR: `${cwd}/cache`,
  };
  const run: BackupHost['run'] = async (script, exitCode = 0) => {
    const options = { cwd, env, timeoutMs: 1_800_000 };
    const { code, stdout, stderr } = await runCommand('bash', ['--norc', '-eo', 'pipefail', '-c', script], options);
    if (code !== exitCode) throw new Error(`${script} has ended with ${code}: ${stdout}${stderr}`);
    return (stdout + stderr).trim();
  };
  const write: BackupHost['write'] = async (stack, project) => {
    await mkdir(`${cwd}/${stack}`, { recursive: true });
    await writeFile(`${cwd}/${stack}/compose.yaml`, JSON.stringify(project));
    await writeFile(`${cwd}/${stack}/restic.env`, s3.resticEnv(stack));
  };
  const deploy: BackupHost['deploy'] = async (stack, db, labels = {}, exitCode = 0) => {
    const volumes = { data: { labels: { 'com.swarmkit.backup': '@yearly', ...labels } } };
    await write(stack, JSON.parse(JSON.stringify({ services: { db }, volumes }).replaceAll('$', '$$$$')) as object);
    return run(`cd ${stack}; DOCKER_HOST=unix://${swarmd.socketPath} swarmctl stack deploy ${stack} --yes`, exitCode);
  };
  await Promise.all([
    importRestic(lab.makeDirectory(), [engine]),
    importPostgres('postgres:17', lab.makeDirectory(), [engine]),
    run(IMPORT_SQLITE),
    docker.ok(words(`swarm init --advertise-addr ${address}`)),
  ]);
  return { ...host, network, run, write, deploy };
}

/** For bash: the running container of a stack's service `db`. */
export function databaseOf(stack: string): string {
  return `$(docker ps --quiet --filter name=${stack}_db)`;
}

/**
 * Keeps a SQLite database in WAL mode busy, and ends at its first error. Each transaction moves an amount between two
 * accounts, and each tenth has an attachment that was written before. Other files come and go.
 */
export function busySqlite(megabytes: number, quietFiles: number): object {
  const rows = megabytes * 1_000;
  const script = `cd /data
    if [ ! -e app.db ]; then
      mkdir quiet files; for n in $(seq ${quietFiles}); do echo $n >quiet/$n; done
      for name in 'a\\nb' '\\377' '\\033[0m' '$x *' 'ä\\t'; do mkdir "quiet/$(printf "$name")"; done
      sqlite3 app.db "PRAGMA journal_mode=WAL; CREATE TABLE log (n INTEGER PRIMARY KEY);
        CREATE TABLE accounts AS SELECT 0 amount, randomblob(960) filler FROM generate_series(1, ${rows});
        CREATE INDEX amounts ON accounts (amount)"
    fi
    n=$(sqlite3 app.db 'SELECT count(*) FROM log'); touch /tmp/ready
    { echo 'PRAGMA wal_autocheckpoint=50;'; while sleep 0.05; do
      n=$((n + 1)); [ $((n % 10)) != 1 ] || echo $n >files/$n
      echo x >"session [$n] "; rm -f "session [$((n - 20))] "
      echo "BEGIN; UPDATE accounts SET amount = amount + $n WHERE rowid = $((n * 7919 % ${rows} + 1));
        UPDATE accounts SET amount = amount - $n WHERE rowid = $((n * 104729 % ${rows} + 1));
        INSERT INTO log VALUES ($n); COMMIT;"
    done; } | sqlite3 -bail -cmd '.timeout 60000' app.db`;
  const healthcheck = { test: 'test -e /tmp/ready', interval: '5s', retries: 2, start_period: '5m' };
  return {
    image: 'sqlite:3',
    command: ['sh', '-ec', script],
    volumes: ['data:/data'],
    healthcheck,
    stop_signal: 'SIGKILL',
  };
}

export function postgresWith(password: string): object {
  return { image: 'postgres:17', environment: { POSTGRES_PASSWORD: password }, volumes: [`data:${PG_DATA}`] };
}

/** For bash. Gives PostgreSQL accounts of 1,000 bytes each, and starts a client that makes the same transactions. */
export function keepPostgresBusy(stack: string, megabytes: number, writesPerSecond: number): string {
  const rows = megabytes * 1_000;
  return `db=${databaseOf(stack)}
    until docker exec $db pg_isready -qh 127.0.0.1; do sleep 0.3; done
    docker exec $db psql -c "CREATE TABLE log (n serial PRIMARY KEY);
      CREATE TABLE accounts AS SELECT id, 0 amount, (SELECT string_agg(md5(id || '-' || m), '') FROM generate_series(1, 31) m) filler
      FROM generate_series(1, ${rows}) id; ALTER TABLE accounts ADD PRIMARY KEY (id); CREATE INDEX amounts ON accounts (amount)" \\
      -c 'VACUUM ANALYZE' -c CHECKPOINT
    docker exec --detach $db sh -c 'echo "$0" | psql >/dev/null' "WITH l AS (INSERT INTO log DEFAULT VALUES RETURNING n, n::bigint * 7919 % ${rows / 2} + 1 a)
      UPDATE accounts SET amount = amount + CASE id WHEN a THEN n ELSE -n END FROM l WHERE id IN (a, a + ${rows / 2}) \\watch ${1 / writesPerSecond}"
    docker exec --detach $db sh -c 'echo "$0" | psql >/dev/null' 'CHECKPOINT \\watch 2'`;
}
