import { spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';

import { runCommand, words } from '../../test/support/engines/docker-cli.js';
import { importPostgres } from '../../test/support/images/postgres-image.js';
import type { Host } from '../../test/support/traffic/host.js';
import { shell } from '../../test/support/traffic/shell.js';
import { waitFor } from '../../test/support/lab/wait.js';
import { volumeDirectory, type TunnelSwarm } from '../tunnels/swarm.js';

export const LONG = { timeoutMs: 1_800_000 };

const WRITE_PERIOD_MS = 10;
const RECONNECT_MS = 100;

/** Seven rows of 1,000 bytes fill a page. */
const ROWS_PER_MEGABYTE = 855;

/** A service that writes to its volume all the time. */
export interface Workload {
  readonly title: string;
  /** Also the name of the service. */
  readonly volume: string;
  /** In percent of the outage with rsync. */
  readonly goal: number;
  /** The end of `docker service create`. */
  readonly args: readonly string[];
  fill(host: Host): Promise<unknown>;
  /** The time between the last write on one host and the first on the other. Throws if the move loses data. */
  outageSeconds(from: Host, to: Host, move: () => Promise<unknown>): Promise<number>;
}

/** Each tenth of a second, the service appends the time to 100 files. */
export function smallFiles(count: number): Workload {
  const volume = 'files';
  const script = `trap exit TERM; while :; do read now _ </proc/uptime; i=0
    while [ $i -lt 100 ]; do echo $now >>/data/busy$i; i=$((i+1)); done; busybox usleep 100000; done`;
  const timesOn = (host: Host) =>
    readFileSync(`${volumeDirectory(host, volume)}/busy0`, 'utf8')
      .trim()
      .split('\n');
  return {
    title: `${count} small files`,
    volume,
    goal: 150,
    args: [...words(`--mount source=${volume},target=/data busybox sh -c`), script],
    fill(host) {
      const root = volumeDirectory(host, volume);
      for (let at = 100; at < count; at++) {
        if (at % 100 === 0) mkdirSync(`${root}/${at / 100}`);
        writeFileSync(`${root}/${Math.floor(at / 100)}/${at}`, randomBytes(2_000));
      }
      return shell('sync -f "$root"; sleep 5', { root });
    },
    async outageSeconds(from, to, move) {
      await move();
      const before = timesOn(from);
      const next = await waitFor('a write on the new host', () => timesOn(to)[before.length]);
      if (timesOn(to)[before.length - 1] !== before.at(-1)) throw new Error('the last write was lost');
      await shell('diff -r -x "busy*" "$a" "$b"', { a: volumeDirectory(from, volume), b: volumeDirectory(to, volume) });
      return Number(next) - Number(before.at(-1));
    },
  };
}

/** Each write inserts a row, and updates a random one of the large table, so all files of that table keep changing. */
export async function database({ hosts, directory }: TunnelSwarm, megabytes: number): Promise<Workload> {
  const script = "sed '$s/-c fsync=off//' /bin/start >/tmp/start; exec sh -e /tmp/start";
  await importPostgres(
    'postgres',
    directory,
    hosts.map(({ docker }) => docker),
    script,
  );
  const rows = megabytes * ROWS_PER_MEGABYTE;
  return {
    title: `PostgreSQL of ${megabytes} MB`,
    volume: 'pg',
    goal: 100,
    args: words('--env POSTGRES_PASSWORD=p --mount source=pg,target=/var/lib/postgresql/data postgres'),
    async fill(host) {
      await waitFor('the database', () => query(host, 'SELECT 1'));
      await query(
        host,
        `CREATE TABLE large AS SELECT id, 0 n, repeat(md5(id::text), 31) FROM generate_series(1, ${rows}) id`,
      );
      await query(host, 'ALTER TABLE large ADD PRIMARY KEY (id); CREATE TABLE numbers (n serial)');
      for (const sql of ['VACUUM ANALYZE', 'CHECKPOINT']) await query(host, sql);
    },
    async outageSeconds(from, to, move) {
      const follow = async () => {
        const before = await write(from, megabytes, Infinity);
        for (const untilMs = Date.now() + LONG.timeoutMs; Date.now() < untilMs; await delay(RECONNECT_MS)) {
          const after = await write(to, megabytes, 1);
          if (after.numbers.length > 0) return { numbers: before.numbers, ms: after.lastMs - before.lastMs };
        }
        throw new Error('the database has not started again');
      };
      const [{ numbers, ms }] = await Promise.all([follow(), delay(1_000).then(move)]);
      const kept = new Set((await query(to, 'SELECT n FROM numbers')).split('\n'));
      if (numbers.length === 0 || !numbers.every((n) => kept.has(n))) throw new Error('acknowledged rows were lost');
      return ms / 1_000;
    },
  };
}

interface Written {
  /** Those that were acknowledged. */
  readonly numbers: string[];
  lastMs: number;
  slowestMs: number;
}

/** Writes into a database of that size until the connection ends. */
export async function write(
  host: Host,
  megabytes: number,
  countMax: number,
  periodMs = WRITE_PERIOD_MS,
): Promise<Written> {
  const env = environmentFor(host);
  const client = spawn('psql', ['-XAtq', '--set=ON_ERROR_STOP=1'], { env, stdio: ['pipe', 'pipe', 'ignore'] });
  const update = () => `UPDATE large SET n = n + 1 WHERE id = ${randomInt(megabytes * ROWS_PER_MEGABYTE)}`;
  const send = () => client.stdin.write(`WITH u AS (${update()}) INSERT INTO numbers DEFAULT VALUES RETURNING n;\n`);
  const written: Written = { numbers: [], lastMs: 0, slowestMs: 0 };
  const startMs = performance.now();
  let sentMs = Infinity;
  client.stdin.on('error', () => undefined);
  send();
  for await (const line of createInterface(client.stdout)) {
    written.lastMs = performance.now();
    written.slowestMs = Math.max(written.slowestMs, written.lastMs - sentMs);
    if (written.numbers.push(line) === countMax) break;
    await delay(Math.max(0, startMs + written.numbers.length * periodMs - performance.now()));
    sentMs = performance.now();
    send();
  }
  client.stdin.end();
  return written;
}

export async function query(host: Host, sql: string): Promise<string> {
  const { code, stdout, stderr } = await runCommand('psql', ['-XAtqc', sql], { env: environmentFor(host), ...LONG });
  if (code !== 0) throw new Error(stderr);
  return stdout;
}

function environmentFor({ namespace }: Host): Record<string, string> {
  return { PATH: process.env['PATH'] ?? '', PGHOST: namespace.address, PGUSER: 'postgres', PGPASSWORD: 'p' };
}
