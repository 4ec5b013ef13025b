import { randomUUID } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { zstdCompressSync } from 'node:zlib';

import { BlockWriter } from '../../src/features/logs/model/block.js';
import { logFile } from '../../src/platform/log-store/log-file.js';
import { runCommand, words } from '../../test/support/engines/docker-cli.js';
import type { Lab } from '../../test/support/lab/lab.js';
import { SWARMCTL } from '../../test/support/lab/swarmctl.js';
import { HEAVY } from '../../test/support/runner/time-limits.js';
import { installEarlier } from '../../test/support/traffic/builds.js';
import type { Host } from '../../test/support/traffic/host.js';
import { waitFor } from '../../test/support/lab/wait.js';
import { numberIn, processorMs } from '../harness/processes.js';
import { IDLE_MS, setting } from '../harness/quick.js';
import type { Row } from '../harness/row.js';

export const IMAGE = '127.0.0.1:1/printer';

/** The time includes one of the node's rounds over its stored logs. */
const IDLE_SECONDS = setting('BENCH_IDLE_SECONDS', { usual: 60, quick: 5 });

/** Prints numbered lines of 140 bytes in 50 portions a second. */
const PRINT = `my ($rate, $seconds) = @ARGV; $| = 1;
sub now { open my $file, '<', '/proc/uptime'; 0 + <$file> }
my ($start, $n) = (now(), 0);
for my $portion (1 .. 50 * $seconds) {
  print join '', map { sprintf "%d %08x%08x %s\\n", ++$n, rand 2**32, rand 2**32, 'x' x 115 } 1 .. $rate / 50;
  select undef, undef, undef, 0.005 while now() < $start + $portion / 50;
}`;

interface Swarm {
  readonly lab: Lab;
  readonly manager: Host;
  readonly worker: Host;
  readonly program: string;
}

export async function* search(swarm: Swarm, megabytes: number): AsyncGenerator<Row, void> {
  const { lab, worker } = swarm;
  const plain = `${lab.makeDirectory()}/lines.zst`;
  await worker.swarmd.stop();
  const id = await fill(`${worker.swarmd.stateDir}/swarm/worker/logs.db`, plain, megabytes);
  await worker.swarmd.startActive();
  const seconds = async (command: string): Promise<number> => {
    const startMs = performance.now();
    const { stdout } = await shell(swarm, command);
    if (stdout.split(id).length !== 2) throw new Error(`${command} has printed ${stdout}`);
    return (performance.now() - startMs) / 1000;
  };
  await seconds(`"$0" stack logs shop --tail 1 --grep ${id}`);
  const baseline = await seconds(`zstdcat ${plain} | grep -F ${id}`);
  const searching = seconds(`"$0" stack logs shop --grep ${id}`);
  const { pingMs, megabytes: peak } = await watch(worker, searching);
  yield { name: `zstdcat and grep, ${megabytes} MB`, value: baseline, unit: 's' };
  yield { name: 'stack logs --grep', value: await searching, unit: 's' };
  yield { name: 'beside zstdcat and grep (goal: 3)', value: (await searching) / baseline, unit: 'times' };
  yield { name: "the worker's slowest answer meanwhile", value: pingMs, unit: 'ms' };
  yield { name: 'its peak memory', value: peak, unit: 'MB' };
}

export async function* flood(swarm: Swarm, rate: number, seconds: number): AsyncGenerator<Row, void> {
  const { manager, worker } = swarm;
  const [stack, { pid }] = [`rate${rate}`, worker.swarmd.program];
  await create(swarm, stack, '--restart-condition none', ['perl', '-e', PRINT, String(rate), String(seconds)]);
  await runs(worker, 1);
  const [startMs, usedMs] = [performance.now(), processorMs([pid])];
  const { pingMs, megabytes } = await watch(
    worker,
    sleep((seconds - 1) * 1000).then(() => runs(worker, 0)),
  );
  const [tookMs, spentMs] = [performance.now() - startMs, processorMs([pid]) - usedMs];
  await manager.docker.ok(['service', 'rm', `${stack}_app`]);
  await waitFor('the removal', async () => (await worker.docker.ok(words('ps --all --quiet'))) === '', HEAVY);
  const count = `awk '{ n = $(NF-2); if (n <= last) exit 1; last = n } END { print NR }'`;
  const { stdout, stderr } = await shell(swarm, `"$0" stack logs ${stack} | ${count}`);
  const row = (name: string, value: number, unit: string): Row => ({ name: `${rate} lines/s: ${name}`, value, unit });
  yield row('reached rate', (rate * seconds * 1000) / tookMs, 'lines/s');
  yield row('lost', rate * seconds - Number(stdout), 'lines');
  yield row('named', stderr.split('may be missing').length - 1, 'gaps');
  yield row("the worker's peak memory", megabytes, 'MB');
  yield row('its processor time', (100 * spentMs) / tookMs, '%');
  yield row('its slowest answer', pingMs, 'ms');
}

export async function* idle(swarm: Swarm, tasks: number): AsyncGenerator<Row, void> {
  const { lab, worker, program } = swarm;
  const builds = { 'the previous release': await installEarlier(lab), 'this build': program };
  await create(swarm, 'idle', `--replicas ${tasks}`, ['sh', '-c', 'seq 20; exec sleep 9999']);
  await runs(worker, tasks);
  for (const [build, path] of Object.entries(builds)) {
    await worker.swarmd.stop();
    worker.install(path);
    await worker.swarmd.startActive();
    await sleep(IDLE_MS);
    const pids = Object.entries({ swarmd: worker.swarmd.program.pid, dockerd: worker.dockerd.program.pid });
    const before = pids.map(([, pid]) => processorMs([pid]));
    await sleep(IDLE_SECONDS * 1000);
    for (const [at, [what, pid]] of pids.entries()) {
      const name = `${tasks} idle tasks, ${build}: ${what}`;
      yield { name: `${name}, memory`, value: megabytesOf(pid), unit: 'MB' };
      yield {
        name: `${name}, processor time`,
        value: (processorMs([pid]) - (before[at] ?? 0)) / IDLE_SECONDS,
        unit: 'ms/s',
      };
    }
  }
}

/** Writes the same requests of the last day into both files. Returns the id of the last one. */
async function fill(path: string, plain: string, megabytes: number): Promise<string> {
  const store = logFile(path, { nowMs: Date.now });
  const task = { id: 'task', name: 'shop_web', stack: 'shop', service: 'shop_web', slot: 1 };
  let [id, atMs] = ['', Date.now() - 86_400_000];
  for (let bytes = 0; bytes < megabytes * 1e6; ) {
    const [block, lines] = [new BlockWriter(), [] as Buffer[]];
    for (; block.hasRoom(atMs); atMs += 7) {
      id = randomUUID();
      const request = `method=GET path=/products/${atMs % 9973} status=200 duration=${atMs % 311}ms client=10.0.${atMs % 251}.7`;
      const data = Buffer.from(`time=${atMs} level=info id=${id} ${request}\n`);
      block.add({ seconds: Math.floor(atMs / 1000), nanos: (atMs % 1000) * 1e6, isError: false, data });
      lines.push(data);
      bytes += data.length;
    }
    await store.append(task, block, {});
    appendFileSync(plain, zstdCompressSync(Buffer.concat(lines)));
  }
  await store.close();
  return id;
}

/** Pings are answered by the thread that sends the heartbeats. */
async function watch({ swarmd }: Host, work: Promise<unknown>): Promise<{ pingMs: number; megabytes: number }> {
  let [pingMs, megabytes] = [0, 0];
  while (await Promise.race([work.then(() => false), sleep(50, true)])) {
    const startMs = performance.now();
    await swarmd.engine.request('GET', '/_ping');
    pingMs = Math.max(pingMs, performance.now() - startMs);
    megabytes = Math.max(megabytes, megabytesOf(swarmd.program.pid));
  }
  return { pingMs, megabytes };
}

function megabytesOf(pid: number): number {
  return (numberIn(pid, 'status', 'VmRSS') * 1024) / 1e6;
}

/** The containers' logs have the limit that `node add` sets. */
function create({ manager }: Swarm, stack: string, flags: string, command: readonly string[]): Promise<string> {
  const names = `--name ${stack}_app --label com.docker.stack.namespace=${stack}`;
  const logging = '--log-driver json-file --log-opt max-size=10m --log-opt max-file=3';
  const line = `service create --detach --no-resolve-image --stop-signal KILL ${names} ${logging} ${flags} ${IMAGE}`;
  return manager.docker.ok([...words(line), ...command]);
}

function runs(worker: Host, count: number): Promise<unknown> {
  return waitFor(`${count} containers`, async () => (await worker.containers()).size === count, HEAVY);
}

/** `$0` is swarmctl. */
async function shell({ manager }: Swarm, command: string) {
  const env = { SWARM_SOCKET: manager.swarmd.controlSocket };
  const result = await runCommand('bash', ['--norc', '-o', 'pipefail', '-c', command, SWARMCTL], { env, ...HEAVY });
  if (result.code !== 0) throw new Error(`${command} has failed: ${result.stderr}`);
  return result;
}
