// The budget of an idle worker. Each wake-up costs it about a millisecond, and a request to the engine several.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setImmediate } from 'node:timers/promises';

import { expect, it, onTestFinished } from 'vitest';

import { create, Mount_Type, ServiceSpecSchema } from '../../../src/api/index.js';
import { MINUTE_MS, NEVER, SECOND_MS } from '../../../src/base/index.js';
import { DockerExecutor } from '../../../src/executors/docker/index.js';
import { SqliteHistoryFile } from '../../../src/platform/storage/history-file.js';
import { logFile } from '../../../src/platform/log-store/log-file.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { PRESENT, type SimMachine } from '../../../src/sim/machine.js';
import { Operator } from '../networks/operator.js';
import { World } from '../networks/world.js';
import { QuietEngine } from './quiet-engine.js';
import { watchMachine } from './quiet-machine.js';
import { countTimers, Tally } from './tally.js';

const SETTLING_MS = 3 * MINUTE_MS;
const COUNTED_MS = 10 * MINUTE_MS;

/**
 * Each limit is just above today's count. Half of the wake-ups are heartbeats. Each new volume gets one request, in a
 * search for files that need a backup, which backs off to once a day.
 */
const SWARMD_LIMITS = [
  { tasks: 5, wakeUps: 265, timers: 895, requests: 45, reads: 530 },
  { tasks: 50, wakeUps: 265, timers: 3_595, requests: 90, reads: 2_105 },
];

/** For the two nodes of a swarm together. Some periods vary by chance. */
const NETWORK_LIMITS = [
  { tasks: 5, wakeUps: 250, timers: 750, commands: 200 },
  { tasks: 50, wakeUps: 250, timers: 750, commands: 200 },
];

it.each(SWARMD_LIMITS)('swarmd with $tasks idle tasks stays within its budget for ten minutes', async (limits) => {
  const engine = new QuietEngine();
  const { reads, programs } = watchMachine(engine);
  const { cluster, worker } = await swarmWithDockerWorker();
  await cluster.wait(createServices(cluster, worker, limits.tasks));
  const { timers, wakeUps } = countTimers({ clock: worker.life?.clock });
  await stepWithRealFiles(cluster, SETTLING_MS);
  expect(engine.running).toHaveLength(limits.tasks);
  expect(engine.followedLogs).toBe(limits.tasks);

  for (const tally of [timers, wakeUps, engine.requests, reads, programs]) tally.clear();
  await stepWithRealFiles(cluster, COUNTED_MS);
  wakeUps.expectAtMost(limits.wakeUps);
  timers.expectAtMost(limits.timers);
  engine.requests.expectAtMost(limits.requests);
  reads.expectAtMost(limits.reads);
  programs.expectAtMost(0);
  expect(wakeUps.total).toBeGreaterThan(0);
});

it.each(NETWORK_LIMITS)(
  'the networks of $tasks idle tasks stay within their budget for ten minutes',
  async (limits) => {
    const world = new World(1, false);
    const operator = new Operator(world);
    for (const role of ['manager', 'worker'] as const) await world.addHost(role);
    const networkId = await world.cluster.wait(operator.createNetwork('shop'));
    for (let at = 0; at < limits.tasks; at++) await world.cluster.wait(operator.createGlobal(`s${at}`, networkId));
    await world.step(SETTLING_MS - MINUTE_MS);
    const { timers, wakeUps } = countTimers({ sources: /^(overlay|gossip)\// });
    await world.step(MINUTE_MS);
    expect(world.running).toHaveLength(2 * limits.tasks);

    for (const tally of [timers, wakeUps]) tally.clear();
    for (const { kernel } of world.hosts) kernel.commands = 0;
    await world.step(COUNTED_MS);
    const commands = new Tally('readings and changes of the kernel');
    for (const { kernel } of world.hosts) commands.add(kernel.host, kernel.commands);
    wakeUps.expectAtMost(limits.wakeUps);
    timers.expectAtMost(limits.timers);
    commands.expectAtMost(limits.commands);
    expect(wakeUps.total).toBeGreaterThan(0);
  },
);

/** The worker stores its logs, and the manager keeps a history, for which it asks for the worker's usage. */
async function swarmWithDockerWorker() {
  const directory = mkdtempSync(`${tmpdir()}/idle-worker-`);
  const cluster = new SimCluster({
    seed: 1,
    openHistory: (machine, clock) => new SqliteHistoryFile(`${directory}/${machine}.db`, clock),
  });
  await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
  const logs = logFile(`${directory}/logs`, cluster.clock, () => true);
  onTestFinished(async () => {
    await logs.close();
    rmSync(directory, { recursive: true });
  });
  const engine = { engineAddr: `unix://${directory}/engine.sock`, stateDir: directory, runtimeDir: `${directory}/run` };
  cluster.program = (options, deps) =>
    PRESENT(options, { ...deps, executor: new DockerExecutor(engine, deps), openLogs: () => logs });
  const worker = cluster.addWorker();
  await cluster.wait(worker.life?.node.ready ?? Promise.resolve());
  return { cluster, worker };
}

/** Services of a stack, each with one task and a volume, so that the features for data watch them too. */
async function createServices(cluster: SimCluster, worker: SimMachine, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    const name = `shop_s${at}`;
    const mounts = [{ type: Mount_Type.VOLUME, source: name, target: '/data' }];
    const spec = create(ServiceSpecSchema, {
      annotations: { name, labels: { 'com.docker.stack.namespace': 'shop' } },
      task: {
        runtime: { case: 'container', value: { image: 'image', mounts } },
        placement: { constraints: [`node.id==${worker.life?.node.view().nodeId}`] },
      },
      mode: { case: 'replicated', value: { replicas: 1n } },
    });
    await cluster.control().createService({ spec }, { signal: NEVER });
  }
}

/** The executor has a few real files. Virtual time waits for them, or their timeouts would run out. */
async function stepWithRealFiles(cluster: SimCluster, durationMs: number): Promise<void> {
  for (let passedMs = 0; passedMs < durationMs; passedMs += SECOND_MS) {
    await cluster.step(SECOND_MS);
    while (process.getActiveResourcesInfo().some((kind) => /^(FSReq|CloseReq|FileHandleCloseReq)/.test(kind))) {
      await setImmediate();
    }
  }
}
