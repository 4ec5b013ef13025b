import { describe, expect, it } from 'vitest';

import { GRID_MS, MINUTE_MS, type Clock } from '../base/index.js';
import { TestCluster } from './cluster.test-helper.js';
import { hostOf } from './world.test-helper.js';

const PHASES_MS = [0, 130, 260, 390];

/** Members that have had time to rest. */
async function resting(size: number): Promise<TestCluster> {
  const cluster = await TestCluster.of(size);
  await cluster.clock.advance(5_000);
  return cluster;
}

async function datagramsPerMinute({ hosts, clock, all }: TestCluster): Promise<number> {
  const before = hosts.sent.datagrams;
  await clock.advance(MINUTE_MS);
  return (hosts.sent.datagrams - before) / all.length;
}

describe('a resting member', () => {
  it('has timers only on the grid, and sends one probe at each', async () => {
    const cluster = await TestCluster.of(3);
    const { clock } = cluster;
    const firedMs = new Set<number>();
    const noting: Clock = {
      ...cluster.hosts.clockOf(hostOf(3)),
      setTimer: (delayMs, callback) =>
        clock.setTimer(delayMs, () => {
          firedMs.add(clock.monotonicMs());
          callback();
        }),
    };
    cluster.start(3, { clock: noting });
    await clock.advance(10_100);
    firedMs.clear();
    expect(await datagramsPerMinute(cluster)).toBe((2 * MINUTE_MS) / GRID_MS);
    expect([...firedMs].map((ms) => Math.round(ms) % GRID_MS)).toEqual(Array(MINUTE_MS / GRID_MS).fill(0));
  });

  it.each(PHASES_MS)('avoids a dead host within 2.6 s (phase %i)', async (phaseMs) => {
    const cluster = await resting(6);
    await cluster.clock.advance(phaseMs);
    cluster.hosts.cut.add(hostOf(1));
    await cluster.clock.advance(2_600);
    expect(cluster.all.filter((gossip) => gossip.isSilent(cluster.at(1).name))).toHaveLength(5);
  });

  it.each(PHASES_MS)('gives a process that has ended 1.5 s to return (phase %i)', async (phaseMs) => {
    const cluster = await resting(4);
    await cluster.clock.advance(phaseMs);
    const { name } = await cluster.stop(1);
    const avoiding = (): number => cluster.all.filter((gossip) => gossip.isSilent(name)).length;
    await cluster.clock.advance(1_500);
    expect(avoiding()).toBe(0);
    await cluster.clock.advance(1_100);
    expect(avoiding()).toBe(3);
  });

  it('avoids nobody when 5 % of the packets get lost, and rests again afterwards', async () => {
    const cluster = await resting(5);
    const { hosts, clock } = cluster;
    const told: number[] = [];
    cluster.onChanged = (at) => told.push(at);
    const before = hosts.sent.keepAlives;
    hosts.loss = 0.05;
    await clock.advance(MINUTE_MS);
    hosts.loss = 0;
    await clock.advance(5_000);
    expect([told, hosts.sent.keepAlives > before]).toEqual([[], true]);
    expect(await datagramsPerMinute(cluster)).toBeLessThan(30);
  });

  it('avoids a process that hangs on a host that answers', async () => {
    const cluster = await resting(2);
    cluster.hosts.stall(hostOf(1), MINUTE_MS);
    const isSilent = (): boolean => cluster.at(0).isSilent(cluster.at(1).name);
    await cluster.clock.runUntil(isSilent, GRID_MS + 3_000);
    expect(isSilent()).toBe(true);
  });

  it('exchanges states after a stall, in which it may have missed updates', async () => {
    const cluster = await resting(2);
    const { hosts, clock } = cluster;
    const { frames } = hosts.sent;
    hosts.stall(hostOf(1), GRID_MS + 3_100);
    hosts.stall(hostOf(0), GRID_MS + 3_100);
    await clock.advance(GRID_MS + 3_000);
    expect(hosts.sent.frames).toBe(frames);
    await clock.advance(200);
    expect(hosts.sent.frames).toBeGreaterThan(frames);
  });
});
