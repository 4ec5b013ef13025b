import { create } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import {
  ClusterSchema,
  EncryptionKeySchema,
  NodeSchema,
  NodeStatus_State,
  timestampFromMs,
  type Cluster,
  type EncryptionKey,
} from '../../api/index.js';
import { Code, SILENT_LOGGER, SwarmError } from '../../base/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { withLostNode } from '../../specs/lost-nodes.js';
import { MemoryStore } from '../../store/index.js';
import { FakeLog } from '../../store/log.test-helper.js';
import { KEY_SUBSYSTEMS, KeyManager, completeKeys, rotateKeys, type KeyRing } from './index.js';

const HOUR_MS = 3_600_000;
const EMPTY: KeyRing = { networkBootstrapKeys: [], encryptionKeyLamportClock: 0n };

function times(ring: KeyRing, subsystem: string): bigint[] {
  return ring.networkBootstrapKeys.filter((key) => key.subsystem === subsystem).map((key) => key.lamportTime);
}

function hex(keys: readonly EncryptionKey[]): string[] {
  return keys.map(({ key }) => Buffer.from(key).toString('hex'));
}

function expectSound(ring: KeyRing): void {
  const all = ring.networkBootstrapKeys.map((key) => key.lamportTime);
  expect(new Set(all).size).toBe(all.length);
  expect(new Set(hex(ring.networkBootstrapKeys)).size).toBe(all.length);
  expect(ring.networkBootstrapKeys).toHaveLength(6);
  for (const subsystem of KEY_SUBSYSTEMS) expect(times(ring, subsystem)).toHaveLength(3);
  for (const key of ring.networkBootstrapKeys) {
    expect(key.key).toHaveLength(16);
    expect(key.algorithm).toBe(0);
    expect(key.lamportTime <= ring.encryptionKeyLamportClock).toBe(true);
  }
}

describe('completeKeys', () => {
  it('makes three keys for gossip and three for IPsec, on a clock that starts at random', () => {
    const ring = completeKeys(EMPTY, new SeededRandom(1));
    expectSound(ring);
    expect(KEY_SUBSYSTEMS).toEqual(['networking:gossip', 'networking:ipsec']);
    expect(ring.encryptionKeyLamportClock).toBeLessThan(65_536n + 7n);
    expect(completeKeys(EMPTY, new SeededRandom(2)).encryptionKeyLamportClock).not.toBe(ring.encryptionKeyLamportClock);
  });

  it('leaves a sound ring as it is', () => {
    const ring = completeKeys(EMPTY, new SeededRandom(1));
    expect(completeKeys(ring, new SeededRandom(2))).toBe(ring);
  });

  it('fixes a ring with missing, surplus or repeated keys, keeping the newest and foreign ones', () => {
    const ring = completeKeys(EMPTY, new SeededRandom(1));
    const [first, ...rest] = ring.networkBootstrapKeys;
    expectSound(completeKeys({ ...ring, networkBootstrapKeys: rest }, new SeededRandom(2)));
    const surplus = create(EncryptionKeySchema, {
      subsystem: 'networking:gossip',
      lamportTime: ring.encryptionKeyLamportClock + 9n,
      key: new Uint8Array(16),
    });
    const repaired = completeKeys(
      { ...ring, networkBootstrapKeys: [...ring.networkBootstrapKeys, surplus] },
      new SeededRandom(2),
    );
    expectSound(repaired);
    expect(repaired.networkBootstrapKeys).toContain(surplus);
    expect(repaired.networkBootstrapKeys).not.toContain(first);
    const repeated = [...rest.slice(0, 2), rest[0]!, ...rest.slice(2)];
    expectSound(completeKeys({ ...ring, networkBootstrapKeys: repeated }, new SeededRandom(3)));
    const foreign = create(EncryptionKeySchema, { subsystem: 'other', lamportTime: 3n });
    expect(
      completeKeys({ ...EMPTY, networkBootstrapKeys: [foreign] }, new SeededRandom(1)).networkBootstrapKeys,
    ).toContain(foreign);
  });
});

describe('rotateKeys', () => {
  it('drops the oldest key of each subsystem, whatever its place, and adds a newer one', () => {
    const oldestAnywhere = fc.constantFrom(0, 1, 2, 3, 4, 5);
    fc.assert(
      fc.property(fc.array(oldestAnywhere, { minLength: 1, maxLength: 8 }), (places) => {
        const random = new SeededRandom(1);
        let ring = completeKeys(EMPTY, random);
        for (const place of places) {
          const { networkBootstrapKeys: keys } = ring;
          const turned = { ...ring, networkBootstrapKeys: [...keys.slice(place), ...keys.slice(0, place)] };
          const next = rotateKeys(turned, random);
          expectSound(next);
          for (const subsystem of KEY_SUBSYSTEMS) {
            const before = times(ring, subsystem);
            const after = times(next, subsystem);
            expect(after.slice(0, 2)).toEqual(before.slice(1));
            expect(after[2]! > before[2]!).toBe(true);
          }
          ring = next;
        }
      }),
    );
  });

  it('replaces all keys in three rotations', () => {
    const random = new SeededRandom(1);
    const ring = completeKeys(EMPTY, random);
    const later = rotateKeys(rotateKeys(rotateKeys(ring, random), random), random);
    const old = new Set(hex(ring.networkBootstrapKeys));
    expect(hex(later.networkBootstrapKeys).some((key) => old.has(key))).toBe(false);
  });

  it('gives a new key a later time than all others, even when the stored clock is behind', () => {
    const ring = completeKeys(EMPTY, new SeededRandom(1));
    expectSound(rotateKeys({ ...ring, encryptionKeyLamportClock: 0n }, new SeededRandom(2)));
  });
});

describe('KeyManager', () => {
  let clock: SimClock;
  let store: MemoryStore;
  let stopping: AbortController;
  let proposer: FakeLog;

  beforeEach(() => {
    clock = new SimClock();
    stopping = new AbortController();
    proposer = new FakeLog({ automatic: true });
    store = new MemoryStore({}, { clock, proposer });
  });

  afterEach(() => stopping.abort(new Error('stop')));

  function manager(): KeyManager {
    return new KeyManager({ store, clock, random: new SeededRandom(5), log: SILENT_LOGGER });
  }

  async function createCluster(): Promise<void> {
    const cluster = create(ClusterSchema, { id: 'c1', spec: { annotations: { name: 'default' } } });
    await store.update((tx) => tx.create('cluster', cluster));
  }

  function ring(): KeyRing {
    return store.view((tx) => tx.get('cluster', 'c1'))!;
  }

  it('makes the keys at once, also where the cluster appears later, and rotates them every 12 hours', async () => {
    const run = manager().run(stopping.signal);
    await clock.advance(1_000);
    await createCluster();
    await clock.settle();
    await clock.advance(0);
    const first = ring();
    expectSound(first);
    await clock.advance(12 * HOUR_MS - 1);
    expect(ring()).toBe(first);
    await clock.advance(1);
    const second = ring();
    expectSound(second);
    expect(times(second, 'networking:gossip').slice(0, 2)).toEqual(times(first, 'networking:gossip').slice(1));
    await clock.advance(48 * HOUR_MS);
    expect(ring().encryptionKeyLamportClock).toBe(second.encryptionKeyLamportClock + 8n);
    stopping.abort(new Error('stop'));
    await run;
  });

  it('does not rotate when a leader takes over', async () => {
    await createCluster();
    const first = new AbortController();
    const run = manager().run(first.signal);
    await clock.advance(0);
    const before = ring();
    first.abort(new Error('stop'));
    await run;
    void manager().run(stopping.signal);
    await clock.advance(11 * HOUR_MS);
    expect(ring()).toBe(before);
  });

  /** Lets a new leader run for this time. Returns the number of its rotations. */
  async function lead(ms: number): Promise<number> {
    const term = new AbortController();
    const run = manager().run(term.signal);
    await clock.advance(0);
    const before = ring().encryptionKeyLamportClock;
    await clock.advance(ms);
    term.abort(new Error('stop'));
    await run;
    return Number(ring().encryptionKeyLamportClock - before) / KEY_SUBSYSTEMS.length;
  }

  it('keeps the schedule while leaders change every five hours', async () => {
    await createCluster();
    const rotations = [];
    for (let term = 0; term < 8; term++) rotations.push(await lead(5 * HOUR_MS));
    expect(rotations).toEqual([0, 0, 1, 0, 1, 0, 0, 1]);
  });

  it('makes up for missed rotations with one, after nodes had ten minutes to connect', async () => {
    await createCluster();
    await clock.advance(100 * HOUR_MS);
    expect(await lead(HOUR_MS / 6 - 1)).toBe(0);
    expect(await lead(HOUR_MS / 6)).toBe(1);
    expect(await lead(11 * HOUR_MS)).toBe(0);
  });

  it('waits no longer than 12 hours after a leader whose clock ran ahead', async () => {
    await createCluster();
    const keysRotatedAt = timestampFromMs(clock.nowMs() + 1_000 * HOUR_MS);
    await store.update((tx) => tx.update('cluster', { ...tx.get('cluster', 'c1')!, keysRotatedAt }));
    expect(await lead(12 * HOUR_MS)).toBe(1);
  });

  describe('after the removal of a node', () => {
    const { READY, DOWN } = NodeStatus_State;

    async function setWorker(state: NodeStatus_State): Promise<void> {
      await store.update((tx) => {
        const old = tx.get('node', 'w');
        const node = create(NodeSchema, { id: 'w', status: { state } });
        if (old === undefined) tx.create('node', node);
        else tx.update('node', { ...node, meta: old.meta });
      });
    }

    /** Returns a function that counts the keys of the removed node that still work. */
    async function removeNode(workerState: NodeStatus_State): Promise<() => number> {
      await createCluster();
      await lead(0);
      await setWorker(workerState);
      const stolen = new Set(hex(ring().networkBootstrapKeys));
      const lost = withLostNode(ring() as Cluster, create(NodeSchema, { id: 'gone' }), [], clock.nowMs());
      await store.update((tx) => tx.update('cluster', lost));
      return () => hex(ring().networkBootstrapKeys).filter((key) => stolen.has(key)).length;
    }

    it('rotates three times, with pauses, and then forgets the node', async () => {
      const stolen = await removeNode(READY);
      void manager().run(stopping.signal);
      const counts = [];
      for (let step = 0; step < 4; step++) counts.push(await clock.advance(step === 0 ? 29_000 : 30_000).then(stolen));
      expect(counts).toEqual([6, 4, 2, 0]);
      const last = ring();
      await clock.advance(HOUR_MS);
      expect(ring()).toMatchObject({ networkBootstrapKeys: last.networkBootstrapKeys, lostNodes: [] });
    });

    it('waits for a node that is down, and gives it time after its return', async () => {
      const stolen = await removeNode(DOWN);
      void manager().run(stopping.signal);
      await clock.advance(300_000);
      await setWorker(READY);
      expect(await clock.advance(29_000).then(stolen)).toBe(6);
      expect(await clock.advance(61_000).then(stolen)).toBe(0);
    });

    it('is done within ten minutes although a node stays down and leaders change', async () => {
      const stolen = await removeNode(DOWN);
      for (let term = 0; term < 7; term++) await lead(60_000);
      expect(stolen()).toBe(6);
      await lead(180_000);
      expect(stolen()).toBe(0);
    });
  });

  it('tries again where the keys could not be written', async () => {
    await createCluster();
    proposer.refusal = new SwarmError(Code.UNAVAILABLE, 'busy');
    void manager().run(stopping.signal);
    await clock.advance(60_000);
    expect(ring().networkBootstrapKeys).toEqual([]);
    proposer.refusal = undefined;
    await clock.advance(10_000);
    expectSound(ring());
  });
});
