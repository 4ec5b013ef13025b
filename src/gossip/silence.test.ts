import { describe, expect, it } from 'vitest';

import { TestCluster } from './cluster.test-helper.js';
import { hostOf } from './world.test-helper.js';

describe('silence', () => {
  it.each([2, 3, 40])(
    'is noticed by all of %i members at a constant idle load, and ends with an answer',
    async (size) => {
      const cluster = await TestCluster.of(size);
      const { hosts, clock } = cluster;
      const before = hosts.sent.datagrams;
      await clock.advance(1_000);
      expect((hosts.sent.datagrams - before) / size).toBeLessThan(12);
      const told = new Set<number>();
      cluster.onChanged = (at) => told.add(at);
      const noticing = (): number => cluster.all.filter((gossip) => gossip.isSilent(cluster.at(1).name)).length;
      hosts.cut.add(hostOf(1));
      await clock.advance(2_400);
      expect([noticing(), told.size]).toEqual([size - 1, size]);
      expect(cluster.views().map((view) => view.split(',').length)).toEqual([size]);
      told.clear();
      hosts.cut.clear();
      await clock.advance(260);
      expect([noticing(), told.size]).toEqual([0, size]);
    },
  );

  it('is noticed when half of the members fail together', async () => {
    const cluster = await TestCluster.of(12);
    const gone = [0, 1, 2, 3, 4, 5].map((at) => cluster.at(at).name);
    for (const at of gone.keys()) cluster.hosts.cut.add(hostOf(at));
    await cluster.clock.advance(3_000);
    for (const gossip of cluster.all.slice(6)) expect(gone.filter((name) => gossip.isSilent(name))).toEqual(gone);
  });

  it('is not a stall of a second', async () => {
    const cluster = await TestCluster.of(8);
    const told: number[] = [];
    cluster.onChanged = (at) => told.push(at);
    for (let round = 0; round < 5; round++) {
      cluster.hosts.stall(hostOf(1), 1_300);
      await cluster.clock.advance(2_060);
    }
    expect(told).toEqual([]);
  });

  it.each([2_500, 20_000])('is not blamed on others by a member that stalled for %i ms', async (ms) => {
    const cluster = await TestCluster.of(4);
    const told: number[] = [];
    cluster.onChanged = (at) => told.push(at);
    cluster.hosts.stall(hostOf(1), ms);
    await cluster.clock.advance(ms + 3_000);
    expect(told).not.toContain(1);
    expect(cluster.views()).toEqual(['0,1,2,3']);
  });

  it('is not the loss of all datagrams, while connections work', async () => {
    const cluster = await TestCluster.of(3);
    const told: number[] = [];
    cluster.onChanged = (at) => told.push(at);
    cluster.hosts.loss = 1;
    await cluster.clock.advance(10_000);
    expect(told).toEqual([]);
  });

  it('does not change when a member is declared dead', async () => {
    const cluster = await TestCluster.of(3);
    await cluster.stop(2);
    await cluster.clock.advance(4_900);
    expect(cluster.views()).toEqual(['0,1,2']);
    await cluster.clock.advance(4_000);
    expect(cluster.views()).toEqual(['0,1']);
  });
});
