import { assert, describe, expect, it } from 'vitest';

import { Explain, ResourceType, Watch, WatchActionKind } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { clusterEvent } from '../../../src/engine-api/routes/cluster-event.js';
import { HOOK, statesIn } from '../../../src/features/alerts/manager/world.test-helper.js';
import { findDependency } from '../../../src/manager/dispatcher/dependencies.js';
import { createClient } from '../../../src/rpc/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import { CONTROL_SOCKET, type SimMachine } from '../../../src/sim/machine.js';
import { by } from '../../../src/store/index.js';
import { STOCK } from '../releases/stock-program.js';
import { QuorumWorld } from '../quorum/quorum-world.js';

const CALL = { signal: NEVER };
const BREAK = 'service create --detach --name web --image web --constraint node.labels.zone==east';
const FIX = 'node update m3 --label zone=east';

function swarmctl(cluster: SimCluster, command: string, at = cluster.manager) {
  const shell = new TestWorld();
  shell.terminal.input = HOOK;
  shell.channel = cluster.network.host(at.host).dialSocket(CONTROL_SOCKET);
  return cluster.wait(shell.run(command));
}

async function withTarget(managers: number) {
  const world = await new QuorumWorld(1).begin(managers, 0);
  const { cluster } = world;
  expect(await swarmctl(cluster, 'alert add ops --url-file -', world.managers.at(-1))).toMatchObject({ code: 0 });
  return { world, cluster };
}

/** Who delivered what about the problems whose ids begin like this, such as `m1 firing`. */
function heard({ web }: SimCluster, id: string): readonly string[] {
  return web.posts
    .filter(({ status }) => status === 200)
    .flatMap(({ from, body }) =>
      statesIn(body)
        .filter((line) => line.includes(` ${id}`))
        .map((line) => `${from} ${line.split(' ')[0]}`),
    );
}

async function handOver(cluster: SimCluster, to: SimMachine): Promise<void> {
  const group = cluster.leader?.life?.node.group();
  assert(group !== undefined);
  const { raftId } = group.status().members.find(({ nodeId }) => nodeId === to.nodeId) ?? {};
  await cluster.wait(group.transferLeadership(NEVER, raftId));
  await cluster.until(() => cluster.leader === to, 30_000, 'the new leader');
}

describe('alerts in a cluster', () => {
  it('are neither forgotten nor repeated by new leaders', async () => {
    const { world, cluster } = await withTarget(3);
    const [first, [follower]] = world.leaderAndOthers();
    cluster.web.answer = () => 500;
    await swarmctl(cluster, BREAK);
    await cluster.step(65_000);
    expect((await swarmctl(cluster, 'cluster doctor', follower)).out).toContain('alerts for ops do not reach');
    cluster.crash(first, 'process');
    cluster.web.answer = () => 200;
    await cluster.step(10_000);
    cluster.start(first);
    await cluster.step(15_000);
    const second = cluster.manager;
    await handOver(cluster, first);
    await cluster.step(50_000);
    await swarmctl(cluster, FIX);
    await cluster.step(100_000);
    expect(heard(cluster, 'service:web')).toEqual([`${second.name} firing`, `${first.name} cleared`]);
    expect(cluster.errors).toEqual([]);
  });

  it('come from the lowest reachable id under a leader that knows none', async () => {
    const { world, cluster } = await withTarget(2);
    cluster.program = STOCK;
    const earlier = cluster.addPeerManager();
    await cluster.step(5_000);
    await handOver(cluster, earlier);
    const [low, high] = world.managers.toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
    assert(low !== undefined && high !== undefined);
    await swarmctl(cluster, BREAK);
    await cluster.step(65_000);
    expect((await swarmctl(cluster, 'alert mute 1h', high)).err).toContain('runs stock Docker');
    expect((await swarmctl(cluster, 'alert ls --json', high)).out).toContain('service:web');
    expect((await swarmctl(cluster, 'alert test ops', high)).code).toBe(0);
    cluster.crash(low, 'machine');
    await cluster.step(30_000);
    await swarmctl(cluster, FIX);
    await cluster.step(100_000);
    expect(heard(cluster, 'service:web')).toEqual([`${low.name} firing`, `${high.name} cleared`]);
  });

  it('come from each manager after a minute without a leader, also from one that has just started', async () => {
    const { world, cluster } = await withTarget(2);
    const [leader, [other]] = world.leaderAndOthers();
    assert(other !== undefined);
    await swarmctl(cluster, 'alert unmute');
    await cluster.step(5_000);
    cluster.crash(other, 'process');
    cluster.network.partition([leader.host], [other.host]);
    cluster.start(other);
    await cluster.step(59_000);
    expect(cluster.web.posts).toEqual([]);
    await cluster.step(25_000);
    expect(heard(cluster, '').toSorted()).toEqual(['m1 firing', 'm2 firing']);
    expect((await swarmctl(cluster, 'alert ls -q', leader)).out).toBe('ops\n');
    cluster.network.heal();
    await cluster.step(100_000);
    expect(heard(cluster, 'leaderless').slice(2).toSorted()).toEqual(['m1 cleared', 'm2 cleared']);
  });

  it('keep their URL from every user of secrets', async () => {
    const { cluster } = await withTarget(1);
    const [secret] = cluster.view((tx) => tx.find('secret', by.all()));
    assert(secret !== undefined);
    const { id: secretId, spec, meta } = secret;
    const control = cluster.control();
    const channel = cluster.network.host(cluster.manager.host).dialSocket(CONTROL_SOCKET);
    const target = { case: 'file', value: { name: 'url' } } as const;
    const secrets = [{ secretId, secretName: spec?.annotations?.name ?? '', target }];
    const annotations = { name: 'reader' };
    const service = (container: object, rest: object) => {
      const task = { runtime: { case: 'container', value: { image: 'web', ...container } }, ...rest } as const;
      return control.createService({ spec: { annotations, task, mode: { case: 'global', value: {} } } }, CALL);
    };
    const volume = {
      annotations,
      driver: { name: 'd' },
      accessMode: { accessType: { case: 'mount', value: {} } },
    } as const;
    const calls: readonly (() => Promise<unknown>)[] = [
      () => control.getSecret({ secretId }, CALL),
      () => control.updateSecret({ secretId, secretVersion: meta?.version, spec }, CALL),
      () => control.removeSecret({ secretId }, CALL),
      () => createClient(Explain, channel).compareSecret({ secretId }, CALL),
      () => service({ secrets }, {}),
      () => service({}, { resourceReferences: [{ resourceId: secretId, resourceType: ResourceType.SECRET }] }),
      () => control.createVolume({ spec: { ...volume, secrets: [{ key: 'url', secret: secretId }] } }, CALL),
    ];
    for (const call of calls) await expect(cluster.wait(call())).rejects.toThrow(/not found|could not find/);
    expect((await swarmctl(cluster, 'secret ls -q')).out).toBe('');
    expect(clusterEvent({ kind: 'create', table: 'secret', object: secret }, 0)).toBeUndefined();
    expect(cluster.view((tx) => findDependency(tx, { key: '', kind: 'secret', id: secretId }))).toBeUndefined();

    const entries = ['secret', 'resource'].map((kind) => ({ kind, action: WatchActionKind.WATCH_ACTION_CREATE }));
    const resumeFrom = { index: (meta?.version?.index ?? 0n) - 1n };
    const stream = createClient(Watch, channel).watch({ entries, resumeFrom }, CALL)[Symbol.asyncIterator]();
    const onlyLedger = { value: { events: [{ object: { Object: { case: 'resource' } } }] } };
    await cluster.wait(stream.next());
    expect(await cluster.wait(stream.next())).toMatchObject(onlyLedger);
    await swarmctl(cluster, 'alert add second --url-file -');
    expect(await cluster.wait(stream.next())).toMatchObject(onlyLedger);
  });
});
