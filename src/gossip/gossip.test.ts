import { describe, expect, it } from 'vitest';

import type { Gossip } from './gossip.js';
import { runGossip } from './gossip-simulation.test-helper.js';
import { runOverload } from './overload-simulation.test-helper.js';
import { end, gossipKey, hostOf, KEYS, startMember, textsOf, startMembers } from './world.test-helper.js';

/** Number of runs with random faults. `SIM_SEED` replays a single seed. */
const SEEDS = Number(process.env['SIM_SEEDS'] ?? 4);
const REPLAYED = process.env['SIM_SEED'];

const seeds = REPLAYED === undefined ? Array.from({ length: SEEDS }, (_, at) => at + 1) : [Number(REPLAYED)];

describe('the gossip', () => {
  it('connects members through one of them, and sends entries to the members of their network', async () => {
    const { hosts, all } = await startMembers(1, 8);
    for (const { gossip } of all.slice(0, 5)) gossip.join('net');
    all.forEach(({ gossip }, at) => gossip.put('net', 'table', `key${at}`, Buffer.from(`value ${at}`)));
    const expected = [0, 1, 2, 3, 4].map((at) => `value ${at}`);
    await hosts.clock.runUntil(
      () => all.slice(0, 5).every(({ gossip }) => textsOf(gossip, 'net').length === expected.length),
      20_000,
    );
    for (const { gossip } of all.slice(0, 5)) expect(textsOf(gossip, 'net')).toEqual(expected);
    expect(textsOf(all[7]?.gossip as Gossip, 'net')).toEqual([]);
    await end({ hosts, all });
  });

  it('sends all entries to a member that joins a network later, and then all changes', async () => {
    const { hosts, all } = await startMembers(2, 4);
    const [first, second] = all.map(({ gossip }) => gossip) as [Gossip, Gossip];
    first.join('net');
    first.put('net', 'table', 'a', Buffer.from('one'));
    first.put('net', 'table', 'b', Buffer.from('two'));
    await hosts.clock.advance(10_000);
    second.join('net');
    await hosts.clock.runUntil(() => textsOf(second, 'net').length === 2, 5_000);
    first.put('net', 'table', 'a', Buffer.from('changed'));
    first.remove('net', 'table', 'b');
    await hosts.clock.runUntil(() => textsOf(second, 'net').join() === 'changed', 5_000);
    first.leave('net');
    await hosts.clock.runUntil(() => textsOf(second, 'net').length === 0, 5_000);
    await end({ hosts, all });
  });

  it('drops the entries of a member that died, and restores them when it comes back', async () => {
    const { hosts, all } = await startMembers(3, 5);
    for (const { gossip } of all) gossip.join('net');
    all[4]?.gossip.put('net', 'table', 'a', Buffer.from('here'));
    const others = all.slice(0, 4);
    const knows = (count: number) => () => others.every(({ gossip }) => textsOf(gossip, 'net').length === count);
    await hosts.clock.runUntil(knows(1), 20_000);
    hosts.cut.add(hostOf(4));
    await hosts.clock.runUntil(knows(0), 60_000);
    expect(others.every(({ gossip }) => gossip.peers.length === 3)).toBe(true);
    hosts.cut.clear();
    await hosts.clock.runUntil(knows(1), 120_000);
    await end({ hosts, all });
  });

  it('drops the entries of a dead member also if one that has not noticed its death sends them again', async () => {
    const { hosts, all } = await startMembers(3, 5);
    for (const { gossip } of all) gossip.join('net');
    all[4]?.gossip.put('net', 'table', 'a', Buffer.from('here'));
    const [unaware, first] = all.map(({ gossip }) => gossip) as [Gossip, Gossip];
    await hosts.clock.runUntil(() => all.every(({ gossip }) => textsOf(gossip, 'net').length === 1), 20_000);
    hosts.cut.add(hostOf(1));
    await hosts.clock.runUntil(() => first.peers.length === 0, 60_000);
    // From now on, these two are alone together.
    hosts.cut.add(hostOf(0));
    first.setSeeds([hostOf(0)]);
    await hosts.clock.runUntil(() => first.peers.length === 1, 20_000);
    expect(textsOf(unaware, 'net')).toEqual(['here']);
    await hosts.clock.advance(120_000);
    expect([first, unaware].map((gossip) => textsOf(gossip, 'net'))).toEqual([[], []]);
    await end({ hosts, all });
  });

  it('drops the entries of a member that left a network and joined it again, unnoticed', async () => {
    const { hosts, all } = await startMembers(3, 3);
    const [first, second] = all.map(({ gossip }) => gossip) as [Gossip, Gossip];
    for (const gossip of [first, second]) gossip.join('net');
    first.put('net', 'table', 'a', Buffer.from('old'));
    await hosts.clock.runUntil(() => textsOf(second, 'net').join() === 'old', 20_000);
    hosts.cut.add(hostOf(0));
    first.leave('net');
    first.join('net');
    first.put('net', 'table', 'b', Buffer.from('new'));
    await hosts.clock.advance(2_000);
    hosts.cut.clear();
    await hosts.clock.runUntil(() => textsOf(second, 'net').join() === 'new', 120_000);
    await end({ hosts, all });
  });

  it('recognizes a member at once after its restart', async () => {
    const { hosts, all } = await startMembers(4, 4);
    for (const { gossip } of all) gossip.join('net');
    all[3]?.gossip.put('net', 'table', 'a', Buffer.from('old'));
    await hosts.clock.runUntil(() => textsOf(all[0]?.gossip as Gossip, 'net').join() === 'old', 20_000);
    await end({ hosts, all: all.splice(3, 1) });
    const again = startMember(hosts, hostOf(3), [hostOf(0)]);
    all.push(again);
    again.gossip.join('net');
    again.gossip.put('net', 'table', 'a', Buffer.from('new'));
    await hosts.clock.runUntil(() => all.every(({ gossip }) => textsOf(gossip, 'net').join() === 'new'), 10_000);
    await end({ hosts, all });
  });

  it('does not remove members because of lost datagrams', async () => {
    const { hosts, all } = await startMembers(5, 10);
    hosts.loss = 0.3;
    for (let second = 0; second < 60; second++) {
      await hosts.clock.advance(1_000);
      for (const { gossip } of all) expect(gossip.peers).toHaveLength(9);
    }
    await end({ hosts, all });
  });

  it('ignores members with other keys, and keeps all members while keys change', async () => {
    const { hosts, all } = await startMembers(6, 3);
    const stranger = startMember(hosts, hostOf(50), [hostOf(0)]);
    stranger.gossip.setKeys(KEYS.map((key) => ({ ...key, key: new Uint8Array(16).fill(99) })));
    await hosts.clock.advance(20_000);
    expect(stranger.gossip.peers).toEqual([]);
    all[0]?.gossip.setKeys([...KEYS.slice(1), gossipKey(4)]);
    await hosts.clock.advance(30_000);
    expect(all.every(({ gossip }) => gossip.peers.length === 2)).toBe(true);
    await end({ hosts, all: [...all, stranger] });
  });

  it.each(seeds)('delivers every entry to every node of a network after random faults (seed %i)', async (seed) => {
    await runGossip({ seed });
  });

  it("notices a silent member in time if it became suspect just before its neighbour's doubt", async () => {
    await runGossip({ seed: 18_630_656 });
  });
});

describe('after an overload', () => {
  it.each([
    [3, 1],
    [8, 2],
    [24, 3],
  ])('%i nodes soon reach all tasks, and are idle again', async (nodes, seed) => {
    await runOverload({ seed, nodes });
  });
});
