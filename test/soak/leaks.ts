import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync } from 'node:fs';
import { promisify } from 'node:util';

import { rolldown } from 'rolldown';
import { expect, it } from 'vitest';

import { words } from '../support/engines/docker-cli.js';
import { useLab } from '../support/lab/lab.js';
import { requires } from '../support/runner/requirements.js';
import { runningTasks } from '../support/lab/swarm.js';
import { SWARMD } from '../support/lab/swarmd.js';
import { PUBLISHED_PORT, startEmptyCluster, type Cluster } from '../support/traffic/cluster.js';
import type { Host } from '../support/traffic/host.js';
import { REQUIREMENTS } from '../support/traffic/runner.js';
import { waitFor } from '../support/lab/wait.js';
import { ARRAYS_KIB, BUFFERS_KIB, growth, retainedObjects } from './heap.js';
import { keepShortLog } from './short-log.js';

/** The snapshots stay here, for Chrome's developer tools. */
const DIRECTORY = `${import.meta.dirname}/../../.tmp/heaps`;
const REPLACEMENTS = Number(process.env['SOAK_REPLACEMENTS'] ?? 1_000);
/** Only `web` has a published port, which doubles the engine's work for a task. */
const REPLICAS = { web: 2, work: 18 };
const WARM_UP_ROUNDS = 3;
/** A node remembers the last MAC address of each address in a subnet. In a large one, that would look like a leak. */
const NETWORKS = { default: { ipam: { config: [{ subnet: '10.9.0.0/25' }] } } };
/** These vary with the compiler's work, and with the entries that the Raft log holds at the moment. */
const LEAST_SLACK = new Map(
  Object.entries({ [ARRAYS_KIB]: 1_024, [BUFFERS_KIB]: 1_024, string: 300, Array: 90, '{}': 90, bigint: 90 }),
);
/** It only ends the wait for something that never happens. */
const STEP_MS_MAX = 300_000;
/** Gossip keeps deleted entries for half an hour, as Docker does. */
const SKIP_AN_HOUR = 'const now = performance.now.bind(performance); performance.now = () => now() + 3_600_000';

const run = promisify(execFile);

export function describeLeaks(): void {
  it('leaks nothing in a simulated month', { timeout: 0 }, async () => {
    // In a process of its own, the heap holds nothing of the test runner.
    const bundle = await rolldown({ input: `${import.meta.dirname}/month.ts`, platform: 'node', logLevel: 'silent' });
    await bundle.write({ dir: `${DIRECTORY}/dist/month` });
    await bundle.close();
    copyFileSync('package.json', `${DIRECTORY}/package.json`);
    const { stdout } = await run(process.execPath, [
      `${DIRECTORY}/dist/month/month.js`,
      pathOf('month', 'before'),
      pathOf('month', 'after'),
    ]);
    const runs = JSON.parse(stdout) as { backups: number; reports: number };
    expect.soft(runs.backups).toBeGreaterThanOrEqual(60);
    expect.soft(runs.reports).toBeGreaterThanOrEqual(179);
    // There are 96 deployments and 32 backups between the snapshots.
    // The simulated disks are buffers too, so only the real processes are judged by the size of theirs.
    expect(leaksOf('month', 30).filter((line) => !line.includes(BUFFERS_KIB))).toEqual([]);
  });

  requires(REQUIREMENTS)('a manager and a worker', () => {
    const lab = useLab();

    it(`leak nothing in ${REPLACEMENTS} task replacements`, { timeout: 0 }, async () => {
      const cluster = await startEmptyCluster(lab, [SWARMD, SWARMD]);
      await configure(cluster);
      let version = 0;
      while (version < WARM_UP_ROUNDS) await replaceTasks(cluster, ++version);
      const pids = await writeHeaps(cluster, 'before');
      for (let count = 0; count < REPLACEMENTS; count += REPLICAS.web + REPLICAS.work)
        await replaceTasks(cluster, ++version);
      expect(await writeHeaps(cluster, 'after')).toEqual(pids);
      expect([...pids.keys()].flatMap((name) => leaksOf(name, REPLACEMENTS / 2))).toEqual([]);
    });
  });
}

/** Short histories are full after the warm-up. The heartbeat is slow, because a heap snapshot stops its process. */
async function configure({ docker }: Cluster): Promise<void> {
  await docker.ok(words('swarm update --task-history-limit 1 --dispatcher-heartbeat 1m'));
  await keepShortLog(docker, 50, 1);
}

async function replaceTasks({ docker }: Cluster, version: number): Promise<void> {
  const service = (replicas: number) => ({
    image: 'busybox',
    command: ['sh', '-c', `echo version ${version}; exec httpd -f`],
    stop_signal: 'SIGKILL',
    deploy: { replicas, update_config: { parallelism: 0, monitor: '1ms' } },
  });
  const services = { web: { ...service(REPLICAS.web), ports: [`${PUBLISHED_PORT}:80`] }, work: service(REPLICAS.work) };
  const running = async () =>
    [...(await runningTasks(docker, 'shop_web')), ...(await runningTasks(docker, 'shop_work'))].map(({ ID }) => ID);
  const old = version === 1 ? [] : await running();
  await docker.ok(words('stack deploy --detach --resolve-image never --compose-file - shop'), {
    stdin: JSON.stringify({ services, networks: NETWORKS }),
  });
  const areNew = async () =>
    (await running()).filter((id) => !old.includes(id)).length === REPLICAS.web + REPLICAS.work;
  await waitFor(`the tasks of version ${version}`, areNew, { timeoutMs: STEP_MS_MAX });
  process.stdout.write(`version ${version} runs\n`);
}

/** Returns the process ids by the names of the snapshots. */
async function writeHeaps({ hosts }: Cluster, moment: 'before' | 'after') {
  mkdirSync(DIRECTORY, { recursive: true });
  // A host may get the entries back from one whose hour has not passed yet, so it takes two rounds.
  for (const host of [...hosts, ...hosts]) await evaluate(host, host.networkPids()[0], SKIP_AN_HOUR);
  const pids = new Map<string, number | undefined>();
  for (const host of hosts) {
    for (const [program, pid] of Object.entries({ swarmd: host.swarmd.program.pid, network: host.networkPids()[0] })) {
      const name = `${host.name}-${program}`;
      await evaluate(
        host,
        pid,
        `process.getBuiltinModule('v8').writeHeapSnapshot(${JSON.stringify(pathOf(name, moment))})`,
      );
      pids.set(name, pid);
    }
  }
  return pids;
}

async function evaluate({ namespace }: Host, pid: number | undefined, code: string): Promise<void> {
  const command = [process.execPath, `${import.meta.dirname}/evaluate.mjs`, `${pid}`, code];
  await run('nsenter', [`--net=/run/netns/${namespace.name}`, ...command], { timeout: STEP_MS_MAX });
}

function leaksOf(name: string, slack: number): readonly string[] {
  const [before, after] = [retainedObjects(pathOf(name, 'before')), retainedObjects(pathOf(name, 'after'))];
  process.stdout.write(
    `largest growth in ${name}: ${growth(before, after, () => 0)
      .slice(0, 8)
      .join('; ')}\n`,
  );
  return growth(before, after, (kind) => Math.max(slack, LEAST_SLACK.get(kind) ?? 0)).map((line) => `${name}: ${line}`);
}

function pathOf(name: string, moment: 'before' | 'after'): string {
  return `${DIRECTORY}/${name}-${moment}.heapsnapshot`;
}
