import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import {
  ClusterSchema,
  durationFromMs,
  Health,
  HealthCheckResponse_ServingStatus,
  IssuanceStatus_State,
  msFromDuration,
  msFromTimestamp,
  NodeSchema,
  NodeStatus_State,
  Operator,
  timestampFromMs,
  type ExamineResponse,
} from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { bindService, createClient, LocalChannel } from '../../../rpc/index.js';
import { DiskMeter } from './disk-meter.js';
import type { ManagerFigures, SecurityFacts } from './examine.js';
import { LoopDelayWindow } from './loop-delay-window.js';
import { operatorService } from './operator-service.js';
import { CLUSTER_ID, member, NEVER, operatorWorld } from './world.test-helper.js';

const SECURITY: SecurityFacts = {
  certificateBeginsMs: 1_000,
  certificateExpiresMs: 2_000,
  rootExpiresMs: 3_000,
  lockedAtRest: true,
  issuerOf: (bundle) => ({ subject: new Uint8Array([7]), publicKey: bundle }),
};
const FIGURES: ManagerFigures = { sync: { count: 3, medianMs: 4, maxMs: 9 }, freeBytes: 77n, loopDelayMaxMs: 12 };

let world: Awaited<ReturnType<typeof operatorWorld>>;
beforeEach(async () => {
  world = await operatorWorld();
});

function examine(askMembers = true): Promise<ExamineResponse> {
  const service = operatorService({
    ...world.deps,
    store: world.store,
    security: () => SECURITY,
    figures: async () => FIGURES,
  });
  const client = createClient(Operator, new LocalChannel([service], () => undefined));
  return world.wait(client.examine({ askMembers }, { signal: NEVER }));
}

describe('an examination', () => {
  it('returns the status of this manager', async () => {
    world.group.set({ committedIndex: 8n, appliedIndex: 7n, lastIndex: 9n, snapshotIndex: 2n, hasLostQuorum: true });
    world.group.set({ members: [member(1n), member(2n, { reachable: false, program: 'stock', matchIndex: 6n })] });
    const { self, members } = await examine(false);
    expect(members).toEqual([]);
    expect(self).toMatchObject({ nodeId: 'node-1', clusterId: CLUSTER_ID, addr: '10.0.0.1:2377', version: '1.2.3' });
    expect(self).toMatchObject({ raftId: 1n, role: 'leader', leaderId: 1n, term: 3n, lostQuorum: true });
    expect(self).toMatchObject({ committedIndex: 8n, appliedIndex: 7n, lastIndex: 9n, snapshotIndex: 2n });
    expect(
      self?.seen.map(({ raftId, reachable, program, matchIndex }) => [raftId, reachable, program, matchIndex]),
    ).toEqual([
      [1n, true, 'ours', 0n],
      [2n, false, 'stock', 6n],
    ]);
    const times = [self?.certificateBegins, self?.certificateExpires, self?.rootExpires].map(msFromTimestamp);
    expect(times).toEqual([1_000, 2_000, 3_000]);
    expect(self).toMatchObject({ lockedAtRest: true, autolock: false, rootRotation: false });
    expect(self).toMatchObject({ diskSyncs: 3n, diskFreeBytes: 77n });
    expect([self?.diskSyncMedian, self?.diskSyncMax, self?.loopDelayMax].map((each) => msFromDuration(each))).toEqual([
      4, 9, 12,
    ]);
    expect(msFromTimestamp(self?.now)).toBe(world.clock.nowMs());
  });

  it('counts nodes that are not ready, and those that a root rotation waits for', async () => {
    const node = (id: string, hostname: string, state: NodeStatus_State, publicKey: number[]) =>
      create(NodeSchema, {
        id,
        status: { state },
        description: {
          hostname,
          tlsInfo: { certIssuerSubject: new Uint8Array([7]), certIssuerPublicKey: new Uint8Array(publicKey) },
        },
      });
    await world.store.update((tx) => {
      const cluster = tx.get('cluster', CLUSTER_ID) ?? create(ClusterSchema);
      const rootCa = { ...cluster.rootCa, rootRotation: { caCert: new Uint8Array([9]) } };
      tx.update(
        'cluster',
        create(ClusterSchema, { ...cluster, rootCa, spec: { encryptionConfig: { autoLockManagers: true } } } as never),
      );
      tx.remove('node', 'node-1');
      const certificate = { status: { state: IssuanceStatus_State.RENEW } };
      const renewing = create(NodeSchema, { ...node('n1', 'beta', NodeStatus_State.READY, [9]), certificate } as never);
      tx.create('node', renewing);
      tx.create('node', node('n2', 'alpha', NodeStatus_State.DOWN, [8]));
      tx.create('node', node('n3', '', NodeStatus_State.UNKNOWN, [9]));
    });
    const { self } = await examine(false);
    expect(self?.nodes).toMatchObject({
      total: 3,
      notReady: 2,
      notReadyNames: ['alpha', 'n3'],
      awaitingRotation: 1,
      awaitingRotationNames: ['alpha'],
      awaitingCertificate: 1,
      awaitingCertificateNames: ['beta'],
    });
    expect(self).toMatchObject({ autolock: true, rootRotation: true });
  });

  it('names members by their hostname', async () => {
    await world.store.update((tx) => {
      const description = { hostname: 'alpha' };
      const { nodeId } = member(2n);
      tx.create('node', create(NodeSchema, { id: nodeId, description }));
    });
    world.group.set({ members: [member(1n), member(2n)] });
    const { self } = await examine(false);
    expect(self?.seen.map(({ hostname }) => hostname)).toEqual(['Name-a', 'alpha']);
  });

  it('names twenty nodes at the most', async () => {
    await world.store.update((tx) => {
      for (let at = 0; at < 30; at++) tx.create('node', create(NodeSchema, { id: `down-${at}` }));
    });
    const { self } = await examine(false);
    expect(self?.nodes?.notReady).toBe(31);
    expect(self?.nodes?.notReadyNames).toHaveLength(20);
  });
});

describe('asking the other members', () => {
  const OURS = '10.0.0.2:2377';
  const STOCK = '10.0.0.3:2377';

  beforeEach(() => {
    world.group.set({ members: [member(1n), member(2n), member(3n, { program: 'stock' }), member(4n)] });
  });

  it('asks all at once, knows stock ones by their health, and says who does not answer', async () => {
    const remoteMs = 5_300;
    const handler = bindService(Operator, {
      examine: async () => ({ self: { nodeId: 'node-2', now: timestampFromMs(world.clock.nowMs() + remoteMs) } }),
    });
    const health = bindService(Health, { check: async () => ({ status: HealthCheckResponse_ServingStatus.SERVING }) });
    world.network.servers.set(OURS, [handler]).set(STOCK, [health]);
    const { self, members } = await examine();
    expect(self?.nodeId).toBe('node-1');
    expect(members.map(({ raftId, program, error, health }) => [raftId, program, error, health])).toEqual([
      [2n, 'ours', '', ''],
      [3n, 'stock', '', 'SERVING'],
      [4n, 'ours', '10.0.0.4:2377: connection refused', ''],
    ]);
    expect(members[0]?.examination?.nodeId).toBe('node-2');
    expect(msFromDuration(members[0]?.clockDifference)).toBe(remoteMs);
    expect(world.network.open).toBe(0);
  });

  it('corrects the clock difference by half of the round trip', async () => {
    const slow = bindService(Operator, {
      examine: async () => {
        const now = timestampFromMs(world.clock.nowMs());
        await new Promise<void>((resolve) => void world.clock.setTimer(800, resolve));
        return { self: { now } };
      },
    });
    world.network.servers.set(OURS, [slow]);
    const [answer] = (await examine()).members;
    expect(msFromDuration(answer?.roundTrip)).toBe(800);
    // The member read its clock at once and answered 800 ms later. Half of the round trip is added, so it seems 400 ms
    // behind.
    expect(msFromDuration(answer?.clockDifference)).toBe(-400);
  });

  it('waits two seconds for all of them together', async () => {
    const hangs = bindService(Operator, { examine: () => new Promise<never>(() => undefined) });
    world.network.servers.set(OURS, [hangs]).set('10.0.0.4:2377', [hangs]);
    const startMs = world.clock.nowMs();
    const { members } = await examine();
    expect(world.clock.nowMs() - startMs).toBe(2_000);
    expect(members[0]?.error).toBe('no answer within 2000 ms');
    expect(world.network.open).toBe(0);
  });

  it('tells of a stock manager that serves no Raft, or does not answer', async () => {
    const NOT_SERVING = HealthCheckResponse_ServingStatus.NOT_SERVING;
    world.network.servers.set(STOCK, [bindService(Health, { check: async () => ({ status: NOT_SERVING }) })]);
    expect((await examine()).members[1]).toMatchObject({ program: 'stock', health: 'NOT_SERVING', error: '' });
    const refuses = bindService(Health, { check: () => Promise.reject(new SwarmError(Code.UNAVAILABLE, 'away')) });
    world.network.servers.set(STOCK, [refuses]);
    expect((await examine()).members[1]).toMatchObject({ program: 'stock', health: '', error: 'away' });
  });
});

describe('performance figures', () => {
  it('count the syncs of files opened through the disk meter', async () => {
    const meter = new DiskMeter(world);
    expect(meter.figures()).toEqual({ count: 0, medianMs: 0, maxMs: 0 });
    let delayMs = 0;
    world.disk.intercept = ({ kind }) =>
      kind === 'sync' ? new Promise<void>((resolve) => void world.clock.setTimer(delayMs, resolve)) : undefined;
    const file = await meter.watch(world.disk).open('/f', { create: true, mode: 0o600 });
    for (delayMs of [5, 50, 7]) await world.wait(file.sync());
    expect(meter.figures()).toEqual({ count: 3, medianMs: 7, maxMs: 50 });
    await world.clock.advance(5 * 60_000);
    expect(meter.figures()).toEqual({ count: 3, medianMs: 7, maxMs: 7 });
    delayMs = 1;
    for (let at = 0; at < 512; at++) await world.wait(file.sync());
    expect(meter.figures()).toEqual({ count: 512, medianMs: 1, maxMs: 1 });
    expect(await meter.watch(world.disk).freeBytes('/')).toBe(world.disk.free);
  });

  it('keep the longest delay of the event loop for a minute', async () => {
    const delays = [300, 20, 10, 5];
    const source = { read: () => ({ maxMs: delays.shift() ?? 0 }) };
    const window = new LoopDelayWindow({ clock: world.clock, source });
    expect(window.maxMs()).toBe(300);
    await world.clock.advance(59_000);
    expect(window.maxMs()).toBe(300);
    await world.clock.advance(2_000);
    expect(window.maxMs()).toBe(20);
  });
});

describe('links into the dashboard', () => {
  const link = async (
    request: { name: string; operate?: boolean; minutes: number },
    isServed = true,
  ): Promise<string> => {
    const service = operatorService({
      ...world.deps,
      store: world.store,
      security: () => SECURITY,
      figures: async () => FIGURES,
      ...(isServed ? { dashboardLink: (grant) => JSON.stringify(grant) } : {}),
    });
    const client = createClient(Operator, new LocalChannel([service], () => undefined));
    const { minutes, ...rest } = request;
    const given = { ...rest, session: durationFromMs(minutes * 60_000) };
    return (await world.wait(client.createDashboardLink(given, { signal: NEVER }))).url;
  };

  it('are made for a person, a role and a time', async () => {
    expect(await link({ name: 'ann', minutes: 1 })).toBe('{"name":"ann","role":"view","forMs":60000}');
    expect(await link({ name: 'ann', operate: true, minutes: 1 })).toContain('"operate"');
  });

  it('are refused without a name, a time or a dashboard', async () => {
    await expect(link({ name: '', minutes: 1 })).rejects.toMatchObject({ code: Code.INVALID_ARGUMENT });
    await expect(link({ name: 'ann', minutes: 0 })).rejects.toMatchObject({ code: Code.INVALID_ARGUMENT });
    await expect(link({ name: 'ann', minutes: 1 }, false)).rejects.toThrow('--listen-dashboard');
  });
});
