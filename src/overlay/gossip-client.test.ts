import { describe, expect, it, onTestFinished } from 'vitest';

import { canceled, SILENT_LOGGER } from '../base/index.js';
import { TestCluster } from '../gossip/cluster.test-helper.js';
import { hostOf, KEYS } from '../gossip/world.test-helper.js';
import { OWN_HOST, testPlan, testSpec } from './facts.test-helper.js';
import { GossipClient } from './gossip-client.js';
import { macOf } from './plan.js';
import { peerEntry, PEERS } from './records.js';

const COMMANDS_MS = 500;

/** A node with slow commands joins so many others. Returns a function that lets time pass and reads its view. */
async function joinCluster(size: number): Promise<[TestCluster, (ms: number) => Promise<readonly string[]>]> {
  const cluster = await TestCluster.of(size);
  const { clock, random, cipher } = cluster.hosts;
  const client = new GossipClient(undefined, {
    clock,
    random,
    cipher,
    log: SILENT_LOGGER,
    transport: () => cluster.hosts.transport(OWN_HOST),
    isRestart: false,
    onChanged: () => undefined,
    applied: async () => undefined,
    restMs: (_networkId, factor) => factor * COMMANDS_MS,
  });
  const keys = KEYS.map(({ subsystem, key, lamportTime }) => ({
    subsystem,
    key: Buffer.from(key).toString('base64'),
    time: String(lamportTime),
  }));
  const spec = { ...testSpec([testPlan('net', 1)]), keys, managers: [hostOf(0)] };
  client.follow(spec);
  client.announce(new Map([['net', []]]));
  const life = new AbortController();
  const running = client.run(life.signal).catch(() => undefined);
  onTestFinished(() => Promise.resolve(life.abort(canceled('the test'))).then(() => running));
  const viewAfter = async (ms: number): Promise<readonly string[]> => {
    await clock.advance(ms);
    client.follow(spec);
    return client.views.get('net')?.endpoints ?? [];
  };
  await viewAfter(5_000);
  return [cluster, viewAfter];
}

function locate(cluster: TestCluster, address: string): void {
  cluster.at(0).put('net', PEERS, address, peerEntry(`${address}/24`, macOf(address), hostOf(0)));
}

describe('on a node with slow commands', () => {
  it('new endpoints of a small swarm count at once', async () => {
    const [cluster, viewAfter] = await joinCluster(3);
    locate(cluster, '10.0.1.5');
    expect(await viewAfter(100)).toEqual(['10.0.1.5']);
  });

  it('new endpoints of a large swarm gather, until the rest is over or one stops', async () => {
    const [cluster, viewAfter] = await joinCluster(10);
    locate(cluster, '10.0.1.5');
    expect([await viewAfter(600), await viewAfter(900)]).toEqual([[], ['10.0.1.5']]);
    locate(cluster, '10.0.1.6');
    await viewAfter(300);
    cluster.at(0).remove('net', PEERS, '10.0.1.5');
    expect(await viewAfter(300)).toEqual(['10.0.1.6']);
  });
});
