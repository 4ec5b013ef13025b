// A program that simulates a month, and writes heap snapshots after its second and its last week to the two given paths.
import assert from 'node:assert';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { writeHeapSnapshot } from 'node:v8';

import { create, Deployments, NAMESPACE_LABEL, serviceNameOf, ServiceSpecSchema } from '../../src/api/index.js';
import { NEVER } from '../../src/base/index.js';
import { createClient } from '../../src/rpc/index.js';
import { CONTROL_SOCKET } from '../../src/sim/machine.js';
import { by } from '../../src/store/index.js';
import { Stage } from '../scenarios/bugs/stage.js';

const ROUNDS_A_DAY = 6;
const SCHEDULE = '0 */4 * * *';
const ROUND_MS = 4 * 3_600_000;
/** Idle hours would take as long to simulate as busy ones, so the wall clock skips the rest of a round. */
const BUSY_MS = 65_000;
const SNAPSHOTS = new Map([14, 30].map((day, at) => [day * ROUNDS_A_DAY, process.argv[2 + at]]));

const stage = new Stage(1, undefined);
const { swarm } = stage;
const { cluster } = swarm;

async function runMonth(): Promise<void> {
  await stage.start(1);
  stage.addHostName();
  await shortenLog();
  for (const volume of ['shop_pg', 'shop_uploads'])
    await swarm.succeed(`data backup ${volume} --secret keys --schedule @daily`);
  const runs = { backups: 0, reports: 0 };
  for (let round = 1; round <= 30 * ROUNDS_A_DAY; round++) {
    cluster.clock.jump(Math.ceil(ROUND_MS - (cluster.clock.nowMs() % ROUND_MS)));
    await deploy(round);
    await cluster.step(BUSY_MS);
    assert.equal(stage.running(`blog_preview${round}`).length, 1, `deployment ${round} does not run`);
    runs.backups += swarm.jobs.filter((job) => serviceNameOf(job).includes('-backup-20')).length;
    runs.reports += swarm.jobs.filter((job) => serviceNameOf(job).startsWith('blog_report-')).length;
    assert.deepEqual(cluster.errors, []);
    await forgetRecords();
    await nextTurn();
    if (SNAPSHOTS.has(round)) writeHeapSnapshot(SNAPSHOTS.get(round));
  }
  process.stdout.write(JSON.stringify(runs));
}

/** A manager keeps the entries since its last snapshot in memory, which are up to 10,000 by default. */
async function shortenLog(): Promise<void> {
  const [stored] = cluster.view((tx) => tx.find('cluster', by.all()));
  assert(stored?.spec?.raft);
  const spec = { ...stored.spec, raft: { ...stored.spec.raft, snapshotInterval: 30n, logEntriesForSlowFollowers: 1n } };
  await cluster.wait(cluster.store.update((tx) => tx.update('cluster', { ...stored, spec })));
}

/** Each version has a new image and a new secret, and replaces one service by another. */
async function deploy(version: number): Promise<void> {
  const named = (name: string, labels = {}) => ({
    name: `blog_${name}`,
    labels: { [NAMESPACE_LABEL]: 'blog', ...labels },
  });
  // Tasks on one node share objects, so their number would vary with the placement.
  const placement = { constraints: [`node.id==${swarm.spare.nodeId}`] };
  const service = (name: string, replicas: bigint, labels = {}, container = {}) => {
    const value = create(ServiceSpecSchema, {
      annotations: named(name, labels),
      mode: { case: 'replicated', value: { replicas } },
      task: { runtime: { case: 'container', value: { image: `a.org/blog:${version}`, ...container } }, placement },
    });
    return { object: { case: 'service', value } } as const;
  };
  const key = { annotations: named('key', { 'com.swarmkit.versions': '2' }), data: Buffer.from(`${version}`) };
  const secrets = [{ secretName: 'blog_key', target: { case: 'file', value: { name: 'key', uid: '0', gid: '0' } } }];
  const items = [
    { object: { case: 'secret', value: key } } as const,
    service('web', 2n, { 'com.swarmkit.host': stage.hostName }, { secrets }),
    service('report', 0n, { 'com.swarmkit.cron': SCHEDULE }, { args: ['report'] }),
    service(`preview${version}`, 1n),
  ];
  const request = { stack: 'blog', order: { id: `order${version}`, account: 'ann' }, declared: { items, prune: true } };
  const channel = cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
  await cluster.wait(createClient(Deployments, channel).deployStack(ReadableStream.from([request]), { signal: NEVER }));
  channel.close();
}

/** The simulator records these for other tests. */
async function forgetRecords(): Promise<void> {
  for (const { database, executor } of cluster.machines.values()) {
    await database.load();
    for (const { files, mounts } of executor.localVolumes.volumes.values())
      for (const list of [files, mounts]) list.splice(1);
  }
  for (const list of [cluster.trace.lines, cluster.web.posts, swarm.jobs, swarm.starts, swarm.loads]) list.length = 0;
}

void runMonth().then(() => process.exit());
