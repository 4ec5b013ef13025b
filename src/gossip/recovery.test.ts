import { describe, expect, it } from 'vitest';

import { TestCluster } from './cluster.test-helper.js';
import { hostOf, snapshotOf } from './world.test-helper.js';

/** A member's view when it reports that it is synced. */
async function syncedView(cluster: TestCluster, at: number, limitMs: number): Promise<string | undefined> {
  let view: string | undefined;
  cluster.onChanged = (changed) => {
    if (changed === at && cluster.at(at).isSynced('net')) view ??= cluster.view(at);
  };
  await cluster.clock.advance(limitMs);
  return view;
}

describe('a network is synced', () => {
  it('at once when there is nobody to ask', async () => {
    const cluster = await TestCluster.of(0);
    cluster.start(0);
    expect(await syncedView(cluster, 0, 1)).toBe('0');
  });

  it('when the entries have arrived, also with a seed that hangs, and after each join', async () => {
    const cluster = await TestCluster.of(3);
    cluster.hosts.cut.add(hostOf(9));
    const gossip = cluster.start(3, {}, [hostOf(9), hostOf(0)]);
    expect(await syncedView(cluster, 3, 50)).toBe('0,1,2,3');
    gossip.leave('net');
    gossip.join('net');
    expect(gossip.isSynced('net')).toBe(false);
    expect(await syncedView(cluster, 3, 50)).toBe('0,1,2');
  });

  it.each([
    ['the seed', 0, '3'],
    ['a participant', 1, '0,1,2,3'],
  ])('when %s does not answer', async (_who, at, view) => {
    const cluster = await TestCluster.of(3);
    cluster.hosts.cut.add(hostOf(at));
    cluster.start(3);
    expect(await syncedView(cluster, 3, 2_100)).toBe(view);
  });

  it('also behind NAT, where seeds have other addresses and one is the node itself', async () => {
    const cluster = await TestCluster.of(2);
    const { hosts } = cluster;
    hosts.aliases.set('10.1.0.1', hostOf(0)).set('10.1.0.3', hostOf(2));
    hosts.stall(hostOf(0), 300);
    const gossip = cluster.start(2, {}, ['10.1.0.3', '10.1.0.1']);
    expect(await syncedView(cluster, 2, 1_000)).toBe('0,1,2');
    await cluster.clock.advance(3_000);
    const { frames } = hosts.sent;
    await cluster.clock.advance(5_000);
    expect([gossip.peers.length, hosts.sent.frames]).toEqual([2, frames]);
  });
});

describe('a handover', () => {
  it.each([100, 3_000, 10_000, 120_000])('keeps all entries and catches up after %i ms', async (ms) => {
    const cluster = await TestCluster.of(3);
    const resume = snapshotOf(await cluster.stop(0));
    cluster.put(1, 'new');
    cluster.at(2).remove('net', 'table', '2');
    let hadGap = false;
    cluster.onChanged = (at) => (hadGap ||= !cluster.view(at).startsWith('0,1'));
    await cluster.clock.advance(ms);
    const gossip = cluster.start(0, { resume });
    expect([gossip.name, gossip.networks(), gossip.isSynced('net')]).toEqual([resume.name, ['net'], true]);
    expect(cluster.view(0)).toBe('0,1,2');
    await cluster.clock.advance(100);
    expect(cluster.views()).toEqual(['0,1,new']);
    await cluster.clock.advance(10_000);
    expect(hadGap).toBe(ms > 5_000);
  });

  it('starts over from a snapshot of another format', async () => {
    const cluster = await TestCluster.of(1);
    const saved = snapshotOf(await cluster.stop(0));
    const gossip = cluster.start(0, { resume: { ...saved, format: 2 } });
    expect([gossip.name === saved.name, gossip.networks()]).toEqual([false, []]);
  });
});

describe('a restart without a snapshot', () => {
  it.each([0, -3_600_000])('replaces the entries without a gap, with the clock moved by %i ms', async (ms) => {
    const cluster = await TestCluster.of(5);
    cluster.put(4, 'old');
    await cluster.clock.advance(1_000);
    await cluster.stop(4);
    await cluster.clock.advance(2_500);
    cluster.clock.jump(ms);
    let hadGap = false;
    cluster.onChanged = (at) => (hadGap ||= !cluster.view(at).includes('4'));
    const { name } = cluster.start(4);
    await cluster.clock.advance(2_500);
    expect([cluster.views(), hadGap]).toEqual([['0,1,2,3,4'], false]);
    for (const gossip of cluster.all) expect(gossip.entries('net', 'table').get('4')?.node).toBe(name);
  });

  it.each([3_000, 6_000, 60_000])('does not revive the entries from before a reboot of %i ms', async (ms) => {
    const cluster = await TestCluster.of(5);
    cluster.put(4, 'old');
    await cluster.clock.advance(1_000);
    const { name } = await cluster.stop(4);
    await cluster.clock.advance(ms);
    const misled = new Set<number>();
    cluster.start(4);
    cluster.onChanged = (at) => {
      if (cluster.view(at).includes('old') && !cluster.at(at).isSilent(name)) misled.add(at);
    };
    await cluster.clock.advance(5_000);
    expect([cluster.views(), [...misled]]).toEqual([['0,1,2,3,4'], []]);
  });

  it('is not undone by late news of the old name', async () => {
    const cluster = await TestCluster.of(3);
    // This member sleeps through the restart, and then tells the others about the old run.
    cluster.hosts.stall(hostOf(1), 60_000);
    cluster.hosts.cut.add(hostOf(1));
    await cluster.stop(2);
    const { name } = cluster.start(2);
    await cluster.clock.advance(59_990);
    let hadGap = false;
    cluster.onChanged = () => (hadGap ||= !cluster.at(0).peers.includes(name) || !cluster.view(0).includes('2'));
    cluster.hosts.cut.clear();
    await cluster.clock.advance(10_000);
    expect([cluster.views(), hadGap]).toEqual([['0,1,2'], false]);
    expect(cluster.all.map(({ peers }) => peers.length)).toEqual([2, 2, 2]);
  });

  it.each([100, 10_000, 120_000])('lets the only manager find the others after %i ms', async (ms) => {
    const cluster = await TestCluster.of(3);
    await cluster.stop(0);
    await cluster.clock.advance(ms);
    cluster.start(0, { isRestart: true });
    expect(await syncedView(cluster, 0, 1_100)).toBe('0,1,2');
  });
});

describe('entries arrive', () => {
  it.each([900, 3_000, 7_000, 20_000, 120_000])('soon after a partition of %i ms, while a seed hangs', async (ms) => {
    const cluster = await TestCluster.of(5);
    const { hosts, clock } = cluster;
    hosts.stall(hostOf(9), 1_000_000);
    for (const gossip of cluster.all) gossip.setSeeds([hostOf(9), hostOf(0)]);
    hosts.cut.add(hostOf(3)).add(hostOf(4));
    cluster.put(1, 'a');
    cluster.put(4, 'b');
    let hadGap = false;
    cluster.onChanged = (at) => (hadGap ||= !cluster.view(at).includes(at < 3 ? '0,1,2' : '3,4'));
    await clock.advance(ms);
    hosts.cut.clear();
    await clock.advance(2_000);
    expect(cluster.views()).toEqual(['0,1,2,3,4,a,b']);
    await clock.advance(10_000);
    expect(hadGap).toBe(false);
  });

  it.each([7_100, 20_300, 20_900, 120_500])('before a member has caught up after a partition of %i ms', async (ms) => {
    const cluster = await TestCluster.of(4);
    cluster.hosts.cut.add(hostOf(3));
    cluster.put(1, 'a');
    await cluster.clock.advance(ms);
    cluster.hosts.cut.clear();
    const seen = cluster
      .at(3)
      .catchUp(new AbortController().signal)
      .then(() => cluster.view(3));
    await cluster.clock.advance(2_000);
    expect(await seen).toBe('0,1,2,3,a');
  });

  it('of a new run, while the run before it already counts as silent', async () => {
    const cluster = await TestCluster.of(3);
    const { name } = await cluster.stop(2);
    cluster.start(2);
    await cluster.clock.advance(1_000);
    expect([cluster.at(0).isSilent(name), cluster.at(0).isSilent(cluster.at(2).name)]).toEqual([true, false]);
  });

  it('at once when they fit no datagram, and so do their deletions', async () => {
    const cluster = await TestCluster.of(3);
    const long = 'x'.repeat(5_000);
    cluster.put(0, long);
    await cluster.clock.advance(50);
    expect(cluster.views()).toEqual([`0,1,2,${long}`]);
    cluster.at(0).remove('net', 'table', long);
    await cluster.clock.advance(50);
    expect(cluster.views()).toEqual(['0,1,2']);
  });
});
