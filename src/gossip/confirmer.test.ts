import { describe, expect, it } from 'vitest';

import { aborted, sleep, within } from '../base/index.js';
import { TestCluster } from './cluster.test-helper.js';
import { hostOf, snapshotOf } from './world.test-helper.js';

/** Lets the first member ask, and runs until it has the result. */
async function confirmed(cluster: TestCluster, limitMs: number): Promise<boolean> {
  let isOver = false;
  const result = within(cluster.clock, limitMs, new AbortController().signal, (signal) =>
    cluster.at(0).confirm('net', signal),
  );
  const over = Promise.allSettled([result]).then(() => (isOver = true));
  await cluster.clock.runUntil(() => isOver, limitMs + 1);
  await over;
  return result;
}

describe('a confirmation', () => {
  it.each([0, 0.3])('comes when all act on the entries, with a share of %d of the datagrams lost', async (loss) => {
    const cluster = await TestCluster.of(5);
    const acted: string[] = [];
    cluster.applied = async (at, signal) => {
      const view = cluster.view(at);
      await sleep(cluster.clock, 100 * at, signal);
      acted.push(view);
    };
    cluster.hosts.loss = loss;
    cluster.put(0, 'new');
    cluster.at(0).remove('net', 'table', '0');
    expect(await confirmed(cluster, 2_000)).toBe(true);
    expect(acted).toEqual(Array.from({ length: 4 }, () => '1,2,3,4,new'));
  });

  it.each([
    [5, 0],
    [100, 2],
  ])('serves %i calls at once, with %i connections', async (count, connections) => {
    const cluster = await TestCluster.of(3);
    const acted: number[] = [];
    cluster.applied = async (at) => void acted.push(at);
    const { frames } = cluster.hosts.sent;
    const calls = Array.from({ length: count }, (_, at) => {
      cluster.put(0, `task ${at}`);
      return cluster.at(0).confirm('net', new AbortController().signal);
    });
    await cluster.clock.advance(20);
    expect([acted.length, cluster.hosts.sent.frames - frames, cluster.views().length]).toEqual([2, connections, 1]);
    expect(await Promise.all(calls)).not.toContain(false);
  });

  it('covers changes of an earlier call that never arrived', async () => {
    const cluster = await TestCluster.of(2);
    cluster.hosts.loss = 1;
    for (const text of 'abcdef') {
      cluster.put(0, text);
      await expect(confirmed(cluster, 30)).rejects.toThrow('no answer');
    }
    cluster.hosts.loss = 0;
    expect(await confirmed(cluster, 1_000)).toBe(true);
    expect(cluster.views()).toEqual(['0,1,a,b,c,d,e,f']);
  });

  it('waits for a participant that fails to apply the entries', async () => {
    const cluster = await TestCluster.of(2);
    let tries = 0;
    cluster.applied = () => (++tries < 3 ? Promise.reject(new Error('not now')) : Promise.resolve());
    expect([await confirmed(cluster, 1_000), tries]).toEqual([true, 3]);
  });

  it('leaves no wait behind at a participant that never applies the entries', async () => {
    const cluster = await TestCluster.of(2);
    const waits: AbortSignal[] = [];
    cluster.applied = async (_at, signal) => {
      waits.push(signal);
      await aborted(signal);
    };
    await expect(confirmed(cluster, 1_000)).rejects.toThrow('no answer');
    await cluster.clock.advance(5_000);
    expect(waits.map((signal) => signal.aborted)).toEqual([true]);
  });

  it('is asked for until it comes, also after the caller has given up, and then no more', async () => {
    const cluster = await TestCluster.of(2);
    let tries = 0;
    cluster.applied = () => (++tries < 3 ? Promise.reject(new Error('not now')) : Promise.resolve());
    await expect(confirmed(cluster, 30)).rejects.toThrow('no answer');
    await cluster.clock.advance(2_000);
    expect(tries).toBe(1);
    await cluster.clock.advance(60_000);
    expect(tries).toBe(3);
  });

  it('does not wait for a silent participant', async () => {
    const cluster = await TestCluster.of(3);
    cluster.hosts.cut.add(hostOf(2));
    expect(await confirmed(cluster, 2_000)).toBe(true);
    expect(await confirmed(cluster, 30)).toBe(true);
  });

  it('fails with a participant that lacks our additions, and is not asked of it', async () => {
    const cluster = await TestCluster.of(3);
    const saved = snapshotOf(await cluster.stop(0));
    const members = saved.members.map((one) => (one.name === cluster.at(2).name ? { ...one, meta: '' } : one));
    cluster.start(0, { resume: { ...saved, members } });
    const acted: number[] = [];
    cluster.applied = async (at) => void acted.push(at);
    expect([await confirmed(cluster, 100), acted]).toEqual([false, [1]]);
  });

  it('fails when the gossip ends', async () => {
    const cluster = await TestCluster.of(2);
    const result = cluster.at(0).confirm('net', new AbortController().signal);
    await cluster.stop(0);
    expect(await result).toBe(false);
  });
});
