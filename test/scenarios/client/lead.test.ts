import { expect, it } from 'vitest';

import { aborted } from '../../../src/base/index.js';
import type { Client, Leader } from '../../../src/client/index.js';
import { by, simulatedClient, type SimCluster } from '../../../src/simulation.js';
import { Program } from './program.js';
import { startSwarm } from './swarm.js';
import { failure } from './tour.js';

/** Holds the lease `timer` whenever it can, and takes `windDownMs` to end. */
function compete(cluster: SimCluster, client: Client, { windDownMs = 0, signal = new AbortController().signal } = {}) {
  const terms: Leader[] = [];
  const hold = async (leader: Leader): Promise<void> => {
    terms.push(leader);
    await aborted(leader.signal);
    await new Promise<void>((resolve) => cluster.clock.setTimer(windDownMs, resolve));
  };
  const ended = client.lead('timer', hold, { signal }).catch((error: unknown) => error);
  const holds = (count: number, withinMs: number) => cluster.until(() => terms.length === count, withinMs, 'it holds');
  return { terms, ended, holds };
}

const leases = (cluster: SimCluster) =>
  cluster.view((tx) => tx.find('resource', by.resourceKind('com.swarmkit.lease')));

it('ends as its function does, and releases the lease', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const first = await cluster.wait(swarm.lead('once', (leader) => leader));
  await expect(first.client.nodes.list()).rejects.toEqual(failure('overtaken', 'no longer holds the lease once'));
  const own = new Error('of the function');
  await expect(
    cluster.wait(
      swarm.lead('once', () => Promise.reject(own)),
      500,
    ),
  ).rejects.toBe(own);
  expect(
    await cluster.wait(
      swarm.lead('once', ({ token }) => token),
      500,
    ),
  ).toBeGreaterThan(first.token);
  expect(leases(cluster)).toEqual([]);
});

it.each([1, 2, 3])('passes on within 5 s when the holder dies with the leader (seed %d)', async (seed) => {
  const { cluster } = await startSwarm({ seed }, 3);
  const leader = cluster.leader!;
  const first = compete(cluster, simulatedClient(cluster, leader));
  await first.holds(1, 1_000);
  const second = compete(
    cluster,
    simulatedClient(
      cluster,
      cluster.serving.find((one) => one !== leader),
    ),
  );
  await cluster.step(20_000);
  expect([first.terms.length, second.terms.length]).toEqual([1, 0]);
  cluster.crash(leader, 'process');
  await second.holds(1, 5_000);
  expect(first.terms[0]!.signal.aborted).toBe(true);
});

it('stays with its holder through an election, and writes nothing to the log meanwhile', async () => {
  const { cluster } = await startSwarm({ seed: 1 }, 3);
  const holder = compete(
    cluster,
    simulatedClient(
      cluster,
      cluster.serving.find((one) => one !== cluster.leader),
    ),
  );
  await cluster.step(10_000);
  const { version } = cluster.store;
  await cluster.step(10_000);
  expect(cluster.store.version).toBe(version);
  cluster.crash(cluster.leader!, 'process');
  await cluster.step(10_000);
  expect(holder.terms.map(({ signal }) => signal.aborted)).toEqual([false]);
});

it('passes on at once after close, but not before the function has ended', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const first = compete(cluster, swarm, { windDownMs: 4_000 });
  await first.holds(1, 1_000);
  const second = compete(cluster, simulatedClient(cluster));
  const closed = swarm.close();
  await cluster.step(3_900);
  expect(second.terms).toEqual([]);
  await second.holds(1, 200);
  await cluster.wait(closed, 100);
  expect(await first.ended).toEqual(failure('refused', 'the client is closed'));
});

it('closes although a function goes on, whose lease then expires', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  await compete(cluster, swarm, { windDownMs: 1e9 }).holds(1, 1_000);
  await cluster.wait(swarm.close(), 5_100);
  await compete(cluster, simulatedClient(cluster)).holds(1, 3_500);
});

it('stops waiting by a signal', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const first = compete(cluster, swarm);
  await first.holds(1, 1_000);
  const stop = new AbortController();
  const second = compete(cluster, swarm, { signal: stop.signal });
  await cluster.step(1_000);
  stop.abort();
  expect(await cluster.wait(second.ended, 100)).toBe(stop.signal.reason);
  expect(leases(cluster)).toHaveLength(1);
});

it('refuses the write that a paused holder had begun, and lets it lead again later', async () => {
  const { cluster, swarm } = await startSwarm({ seed: 1 });
  const program = new Program(cluster);
  const first = compete(cluster, program.client);
  await first.holds(1, 1_000);
  const second = compete(cluster, swarm);
  program.pauseWithin('CreateConfig', 10_000);
  const late = first.terms[0]!.client.configs.create({ name: 'late', data: 'a' }).catch((error: unknown) => error);
  await second.holds(1, 3_500);
  expect(await cluster.wait(late)).toEqual(failure('overtaken', 'timer'));
  await cluster.step(1_000);
  expect(await cluster.wait(swarm.configs.list())).toEqual([]);
  await cluster.wait(swarm.close());
  await first.holds(2, 500);
  expect(first.terms[1]!.token).toBeGreaterThan(second.terms[0]!.token);
});

it('does not wake a paused holder from its sleep', async () => {
  const { cluster } = await startSwarm({ seed: 1 });
  const program = new Program(cluster);
  const first = compete(cluster, program.client);
  await first.holds(1, 1_000);
  const sleeping = first.terms[0]!.client.clock.sleep(10);
  program.pause(10_000);
  await expect(cluster.wait(sleeping)).rejects.toEqual(failure('overtaken', 'timer'));
});

it.each([1, 2, 3])('passes on within 0.5 s when the holder closes, and then the leader (seed %d)', async (seed) => {
  const { cluster } = await startSwarm({ seed }, 3);
  const leader = cluster.leader!;
  const client = simulatedClient(cluster, leader);
  await compete(cluster, client).holds(1, 1_000);
  const follower = cluster.serving.find((one) => one !== leader);
  const second = compete(cluster, simulatedClient(cluster, follower));
  await cluster.step(2_500);
  const stopped = client.close().then(() => leader.stop());
  await second.holds(1, 500);
  await cluster.wait(stopped);
});
