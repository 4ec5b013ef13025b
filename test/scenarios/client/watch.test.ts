import { expect, it } from 'vitest';

import { ClientError, type Client, type Resource, type WatchEvent } from '../../../src/client/index.js';
import { simulatedClient, type SimCluster } from '../../../src/simulation.js';
import { restart, startSwarm, Watcher } from './swarm.js';

const SEEDS = Array.from({ length: Number(process.env['WATCH_SEEDS'] ?? 2) }, (_, at) => at + 1);

const textOf = ({ name, payload }: Resource<number>): string => `${name} ${payload}`;

/** Creates, changes and removes counters without a pause, and returns what it has done. */
async function keepWriting(swarm: Client, isOver: () => boolean): Promise<string[]> {
  const counters = swarm.resources<number>('counter');
  const done: string[] = [];
  for (let at = 0; !isOver(); at++) {
    done.push(`create ${textOf(await counters.create({ name: `c${at}`, payload: 0 }))}`);
    done.push(`update ${textOf(await counters.update(`c${at}`, (spec) => void spec.payload++))}`);
    if (at % 3 === 0) continue;
    await counters.remove(`c${at}`);
    done.push(`remove c${at} 1`);
    await swarm.clock.sleep(300);
  }
  return done;
}

async function settled<T>(cluster: SimCluster, ...watchers: readonly Watcher<T>[]): Promise<void> {
  await cluster.until(() => watchers.every(({ events }) => events.length > 0), 60_000, 'the first event');
  await cluster.step(5_000);
}

it.each(SEEDS)('yields every change once and in order while leaders die (seed %d)', async (seed) => {
  const { cluster, swarm } = await startSwarm({ seed }, 3);
  const clients = [simulatedClient(cluster), ...cluster.serving.map((machine) => simulatedClient(cluster, machine))];
  const watch = (client: Client) => new Watcher(client.resources<number>('counter').watch());
  const early = clients.map(watch);
  // These have seen no change when the first leader dies, so only the first message has told them their place.
  await settled(cluster, ...early);
  let isOver = false;
  const writing = keepWriting(swarm, () => isOver);
  const late: Watcher<Resource<number>>[] = [];
  for (let round = 0; round < 4; round++) {
    const leader = cluster.leader!;
    cluster.crash(leader, round % 2 === 0 ? 'process' : 'machine');
    await cluster.until(() => cluster.leader !== undefined, 60_000, 'another leader');
    await cluster.step(3_000 * cluster.random.float());
    await restart(cluster, leader);
    late.push(...clients.map(watch));
    await cluster.step(1_000 * cluster.random.float());
  }
  isOver = true;
  const done = await cluster.wait(writing);
  await settled(cluster, ...late);

  expect(done.length).toBeGreaterThan(20);
  for (const watcher of early) expect(watcher.changes(textOf)).toEqual(done);
  const stored = new Set(await cluster.wait(swarm.resources('counter').list()));
  for (const watcher of [...early, ...late]) {
    expect(watcher.error).toBeUndefined();
    expect(watcher.events.some(({ hasGap }) => hasGap)).toBe(false);
    expect(new Set(watcher.objects)).toEqual(stored);
  }
  for (const watcher of late) {
    const afterFirst = watcher.changes(textOf).slice(watcher.events[0]!.changes.length);
    expect(afterFirst).toEqual(done.slice(done.length - afterFirst.length));
  }
});

it('yields the difference, and says so, when the log was compacted while it was away', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 }, 3);
  const raft = { snapshotInterval: 10, logEntriesForSlowFollowers: 2 };
  await cluster.wait(swarm.cluster.update((spec) => void Object.assign(spec.raft!, raft)));
  const counters = swarm.resources<number>('counter');
  for (const name of ['kept', 'changed', 'removed']) await cluster.wait(counters.create({ name, payload: 0 }));
  const follower = cluster.machines.get('m3')!;
  const watcher = new Watcher(simulatedClient(cluster, follower).resources<number>('counter').watch());
  await settled(cluster, watcher);
  cluster.crash(follower, 'process');
  await cluster.wait(counters.remove('removed'));
  await cluster.wait(counters.create({ name: 'new', payload: 0 }));
  for (let count = 0; count < 40; count++)
    await cluster.wait(counters.update('changed', (spec) => void spec.payload++));
  // Once it has caught up, it has neither the old state nor the entries since.
  await cluster.step(10_000);
  await restart(cluster, follower);
  await cluster.step(10_000);
  expect(watcher.changes(textOf).slice(3).sort()).toEqual(['create new 0', 'remove removed 0', 'update changed 40']);
  expect(watcher.events.map(({ hasGap }) => hasGap)).toEqual([false, true]);
  expect(watcher.objects?.map(textOf).sort()).toEqual(['changed 40', 'kept 0', 'new 0']);
});

it('treats an object that begins or ceases to fit the filter as created or removed, and shows no secret', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const watcher = new Watcher(swarm.secrets.watch({ labels: { team: 'a' } }));
  await settled(cluster, watcher);
  await cluster.wait(swarm.secrets.create({ name: 'key', data: 'sesame' }));
  for (const team of ['a', 'b'])
    await cluster.wait(swarm.secrets.update('key', (spec) => void (spec.labels = { team })));
  await settled(cluster, watcher);
  expect(watcher.changes(({ spec }) => `${spec.labels['team']} ${spec.data?.length}`)).toEqual([
    'create a 0',
    'remove b 0',
  ]);
});

it('gives a slow controller the newest state with all changes, repeats it each period, and ends by a signal', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const counters = swarm.resources<number>('counter');
  const stop = new AbortController();
  const seen: string[] = [];
  const control = async (): Promise<void> => {
    for await (const { objects, changes } of counters.watch({}, { periodMs: 60_000, signal: stop.signal })) {
      seen.push(`${objects.map(textOf).join()} after ${changes.length}`);
      await swarm.clock.sleep(10_000);
    }
  };
  const ended = control().catch((error: unknown) => error);
  await cluster.step(1_000);
  await cluster.wait(counters.create({ name: 'a', payload: 0 }));
  for (let count = 0; count < 2; count++) await cluster.wait(counters.update('a', (spec) => void spec.payload++));
  await cluster.step(100_000);
  expect(seen).toEqual([' after 0', 'a 2 after 3', 'a 2 after 0']);
  const reason = new ClientError('refused', 'enough');
  stop.abort(reason);
  expect(await cluster.wait(ended)).toBe(reason);
});

it('repeats its objects only while the leader confirms them', async () => {
  const { cluster } = await startSwarm({ seed: 1 }, 3);
  const [follower, ...others] = cluster.serving.toSorted((a) => (a === cluster.leader ? 1 : -1));
  const watcher = new Watcher(
    simulatedClient(cluster, follower).resources<number>('counter').watch({}, { periodMs: 1_000 }),
  );
  await settled(cluster, watcher);
  cluster.network.partition(
    [follower!.host],
    others.map(({ host }) => host),
  );
  await cluster.step(100);
  const count = watcher.events.length;
  expect(count).toBeGreaterThan(3);
  await cluster.step(5_000);
  await cluster.wait(simulatedClient(cluster).resources('counter').create({ name: 'a', payload: 0 }));
  await cluster.step(40_000);
  cluster.network.heal();
  await cluster.step(20_000);
  expect(watcher.events.length).toBeGreaterThan(count + 3);
  expect(watcher.events.slice(count).filter(({ objects }) => objects.length === 0)).toEqual([]);
});

it('holds a limited number of bytes for a loop that does not read, and loses no change', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const texts = swarm.resources<string>('text');
  await cluster.wait(texts.create({ name: 'a', payload: '' }));
  const events = texts.watch()[Symbol.asyncIterator]();
  await cluster.wait(events.next());
  for (let count = 0; count < 24; count++)
    await cluster.wait(texts.update('a', () => ({ name: 'a', payload: String(count).padEnd(2 ** 20) })));
  const taken = async () => ((await cluster.wait(events.next())).value as WatchEvent<unknown>).changes.length;
  expect(await taken()).toBe(16);
  await cluster.step(1_000);
  expect(await taken()).toBe(8);
});

it('returns while a call of next waits', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const events = swarm.configs.watch()[Symbol.asyncIterator]();
  await cluster.wait(events.next());
  const waiting = events.next();
  expect(await cluster.wait(Promise.all([waiting, events.return?.()]), 100)).toMatchObject([
    { done: true },
    { done: true },
  ]);
});
