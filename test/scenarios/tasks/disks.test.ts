import { expect, it } from 'vitest';

import type { EngineStorage, FetchWatcher } from '../../../src/agent/exec/index.js';
import { Tunnels, withLabels } from '../../../src/api/index.js';
import { errorText, NEVER } from '../../../src/base/index.js';
import { KEEP_IMAGES_LABEL } from '../../../src/features/disks/model/index.js';
import { createClient, openTask, tunnelEnd, type TaskAction } from '../../../src/rpc/index.js';
import { CONTROL_SOCKET, STATE_DIR } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { swarm } from '../harness/operated-swarm.js';

const GIB = 2 ** 30;
const HOUR_MS = 3_600_000;

/** A swarm with a worker whose disk has 100 GiB. Each image takes 5. */
async function withWorker(managers = 1) {
  const world = await swarm(managers);
  const { cluster } = world;
  const worker = cluster.addWorker();
  const images = new Set<string>();
  const disk = { otherGib: 0, freeInodes: 1e6 };
  const stored = (id: string) => ({ id, names: [id], sizeBytes: 5 * GIB, layers: [id], createdMs: 0, taggedMs: 0 });
  let watcher: FetchWatcher;
  worker.executor.storage = {
    watchPulls: (given) => void (watcher = given),
    listImages: async () => [...images].map(stored),
    findImage: async (id) => (images.has(id) ? stored(id) : undefined),
    listContainers: async () => [],
    removeImage: async ({ id }) => void images.delete(id),
    removeContainer: async () => undefined,
  } satisfies EngineStorage;
  worker.executor.space = async () => ({
    freeBytes: (100 - disk.otherGib - 5 * images.size) * GIB,
    totalBytes: 100 * GIB,
    freeInodes: disk.freeInodes,
    totalInodes: 1e6,
  });
  await cluster.step(5_000);
  const pull = async (...names: readonly string[]): Promise<void> => {
    for (const name of names) await cluster.wait(watcher(name, async () => void images.add(name), NEVER));
  };
  const left = async (seconds: number): Promise<string> => {
    await cluster.step(seconds * 1_000);
    return [...images].join(' ');
  };
  return { ...world, worker, images, disk, pull, left };
}

it('removes what no spec or revision names, but not on hold or without a leader', async () => {
  const { cluster, run, service, worker, images, pull, left } = await withWorker(3);
  images.add('mine').add('swarmkit.invalid/built:1');
  await pull('mine', 'v1', 'v2', 'v3', 'v4');
  await service('create --name s_web --image v1 --label com.docker.stack.namespace=s,com.swarmkit.stack.revisions=5');
  await cluster.step(20_000);
  for (const image of ['v2', 'v3']) await service(`update s_web --image ${image}`);
  await service('create --name other --image w1');
  await service('update other --image w2');
  // Only a version whose update has completed becomes the previous one.
  await cluster.step(7_000);
  await service('update s_web --image v4');
  await service('update other --image w3');
  await pull('w1', 'w2', 'w3');
  const all = await left(0);
  await run('cluster hold');
  await run('cluster update --keep-images 5s');
  expect(await left(20)).toBe(all);
  cluster.crash(worker, 'machine');
  await run('cluster release');
  const lost = [...cluster.machines.values()].slice(0, 2);
  for (const machine of lost) cluster.crash(machine, 'machine');
  cluster.start(worker);
  expect(await left(20)).toBe(all);
  for (const machine of lost.slice(1)) cluster.start(machine);
  expect(await left(60)).toBe('mine v1 v3 v4 w2 w3');
});

it('removes no image by a clock that is wrong after a reboot', async () => {
  const { cluster, run, worker, pull, left } = await withWorker();
  await pull('v1');
  await run('cluster update --keep-images 2m');
  // The second round notes that the image is idle.
  expect(await left(130)).toBe('v1');
  await cluster.stop(worker);
  worker.jumpClock(24 * HOUR_MS);
  cluster.start(worker);
  expect(await left(60)).toBe('v1');
  expect(await left(300)).toBe('');
});

it('makes room above 85 %, oldest first and down to 75 %, after the first hour', async () => {
  const { worker, disk, pull, left } = await withWorker();
  await pull('v1', 'v2', 'v3', 'v4');
  disk.otherGib = 66;
  expect(await left(70)).toBe('v1 v2 v3 v4');
  disk.otherGib = 64;
  worker.jumpClock(HOUR_MS);
  expect(await left(70)).toBe('v1 v2 v3 v4');
  disk.otherGib = 66;
  expect(await left(10)).toBe('v4');
});

it('is full if either of two disks is, and removes images early only for their own', async () => {
  const { after, worker, disk, pull, left } = await withWorker();
  let freeGib = 50;
  worker.executor.imageSpace = async () => ({
    freeBytes: freeGib * GIB,
    totalBytes: 100 * GIB,
    freeInodes: 0,
    totalInodes: 0,
  });
  await pull('v1');
  worker.jumpClock(HOUR_MS);
  disk.otherGib = 94;
  expect(await after(70)).toEqual([expect.stringContaining('disk full: 1.0 GiB free')]);
  expect(await left(0)).toBe('v1');
  disk.otherGib = 0;
  expect(await after(20)).toEqual([]);
  freeGib = 1.5;
  expect(await after(70)).toEqual([expect.stringContaining('disk full: 1.5 GiB free')]);
  expect(await left(0)).toBe('');
});

it('removes nothing unasked in a swarm without the setting, or with a damaged file', async () => {
  const { cluster, run, worker, disk, pull, left } = await withWorker();
  await cluster.wait(
    cluster.store.update((tx) => {
      for (const { spec, ...rest } of tx.find('cluster', by.all())) {
        tx.update('cluster', { ...rest, spec: spec && withLabels(spec, { [KEEP_IMAGES_LABEL]: undefined }) });
      }
    }),
  );
  await pull('v1');
  disk.otherGib = 90;
  worker.jumpClock(HOUR_MS);
  expect(await left(70)).toBe('v1');
  await cluster.stop(worker);
  worker.disk.intercept = undefined;
  await worker.disk.writeFileAtomic(
    `${STATE_DIR}/worker/images.json`,
    Buffer.from('{"sinceMs":0,"images":[1]}'),
    0o600,
  );
  cluster.start(worker);
  await run('cluster update --keep-images 1s');
  expect(await left(10)).toBe('v1');
  expect((await run(`node prune ${worker.name} --foreign`)).out).toContain('removed 1 image (5 GiB)');
});

it('keeps the setting when a client replaces all labels, and refuses a wrong one', async () => {
  const { cluster, run } = await swarm();
  const update = (labels: Record<string, string>) => {
    const [old] = cluster.view((tx) => tx.find('cluster', by.all()));
    const request = {
      clusterId: old?.id ?? '',
      clusterVersion: old?.meta?.version,
      spec: { annotations: { name: 'default', labels } },
    };
    return cluster.wait(cluster.control().updateCluster(request, { signal: NEVER }));
  };
  await update({ a: 'b' });
  expect((await run('cluster inspect')).out).toMatch(/Keep images\W+168h/);
  await expect(update({ [KEEP_IMAGES_LABEL]: '0' })).rejects.toThrow('write forever, or a time');
  expect((await run('cluster update --keep-images 7')).err).toMatch(/--keep-images.*168h or 7d/);
});

it('gives a full node only replacements that fit nowhere else, until twice the room is free', async () => {
  const { cluster, run, service, after, reboot, worker, disk } = await withWorker();
  const running = async (): Promise<number> => {
    await cluster.step(20_000);
    return worker.executor.running().length;
  };
  await service('create --name db --image sound --constraint node.role==worker');
  await service('create --name each --image sound --mode global');
  await service('create --name web --image sound --replicas 2');
  disk.otherGib = 98.8;
  expect(await running()).toBe(3);
  expect(await after(0)).toEqual([`warning: node ${worker.name} gets no new tasks: disk full: 1.2 GiB free`]);
  expect((await run('service plan db --image other')).out).toContain(`then start on ${worker.name}`);
  await reboot();
  expect(await running()).toBe(3);
  await service('update db --replicas 2');
  for (const id of worker.executor.running()) worker.executor.crash(id, 1);
  disk.otherGib = 97;
  expect(await running()).toBe(2);
  expect((await run('task why db.2')).out).toContain('disk full: 3.0 GiB free');
  disk.otherGib = 95;
  expect(await running()).toBe(3);
  disk.freeInodes = 0;
  expect(await after(10)).toEqual([expect.stringContaining('disk full: 0 inodes free')]);
});

it('finishes a move although the disk of its source fills up meanwhile, and reports that afterwards', async () => {
  const { cluster, run, service, after, worker, disk } = await withWorker();
  await run(`node pause ${cluster.manager.name}`);
  await service('create --name db --image sound --label com.swarmkit.data=stay --volume rows:/d');
  await cluster.step(5_000);
  await run(`node activate ${cluster.manager.name}`);
  // The copy takes longer than a shell may hold the news back.
  worker.executor.localVolumes.volumes
    .get('rows')
    ?.files.push(...Array.from({ length: 3_500 }, (_, at) => `file-${at}`));
  cluster.clock.setTimer(10_000, () => (disk.otherGib = 98.8));
  const { code, err } = await run(
    `data move rows --to ${cluster.manager.name} --detach --stall-timeout 1h`,
    cluster.manager,
    HOUR_MS,
  );
  expect(code, err).toBe(0);
  expect(await after(20)).toEqual([expect.stringContaining('disk full: 1.2 GiB free')]);
});

it('lets a shell hold the news of a full disk back for five minutes', async () => {
  const { cluster, service, after, worker, disk } = await withWorker();
  await service('create --name web --image sound --constraint node.role==worker');
  await cluster.step(5_000);
  const tunnels = createClient(Tunnels, cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET));
  const shell: TaskAction = { case: 'exec', value: { command: ['sh'], takesInput: true } };
  const end = tunnelEnd(await cluster.wait(openTask(tunnels, worker.executor.running()[0] ?? '', shell, NEVER)));
  const reason = end.catch(errorText);
  disk.otherGib = 98.8;
  expect(await after(290)).toEqual([]);
  expect(await after(30)).toEqual([expect.stringContaining('disk full')]);
  expect(await cluster.wait(reason)).toContain('was lost');
});

it('names a build cache that helps to fill the disk', async () => {
  const { run, cluster, worker } = await withWorker();
  let cacheGib = 6;
  Object.assign(worker.executor.storage ?? {}, { buildCacheBytes: async () => cacheGib * GIB });
  const { storage } = worker.executor;
  cluster.crash(worker, 'process');
  const diskUse = { diskBytes: 94 * GIB, diskBytesTotal: 100 * GIB };
  const machine = { cpuMs: 0, processors: 1, memoryBytes: 0, memoryBytesTotal: GIB, ...diskUse };
  Object.assign(worker.executor, { storage, usage: async () => ({ tasks: new Map(), machine }) });
  cluster.start(worker);
  await cluster.step(180_000);
  expect((await run('cluster doctor --verbose')).out).toMatch(
    /the build cache uses 6 GiB\n.*\n.*docker builder prune --all --force/,
  );
  cacheGib = 0;
  await cluster.step(180_000);
  expect((await run('cluster doctor --verbose')).out).toMatch(/nearly full.*\n.*tasks fail\n/);
});
