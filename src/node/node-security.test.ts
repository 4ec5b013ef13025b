import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import {
  CAConfigSchema,
  durationFromMs,
  IssuanceStatus_State,
  NodeStatus_State,
  type ClusterSpec,
} from '../api/index.js';
import { Code, makeDurableDirectory } from '../base/index.js';
import { createRootCa } from '../ca/index.js';
import { SimCluster } from '../sim/cluster.js';
import { SIM_CRYPTO } from '../sim/crypto.js';
import { STATE_DIR, type Life, type SimMachine } from '../sim/machine.js';

const CALL = { signal: new AbortController().signal };
const HOUR_MS = 3_600_000;

let cluster: SimCluster;
beforeEach(() => {
  cluster = new SimCluster({ seed: 2 });
});

async function ready(life: Life | undefined): Promise<void> {
  if (life === undefined) throw new Error('it does not run');
  await cluster.wait(life.node.ready);
}

async function failureOf(machine: SimMachine): Promise<unknown> {
  await cluster.until(() => machine.life === undefined, 60_000, `${machine.name} ends`);
  return machine.lastEnd?.error;
}

async function file(machine: SimMachine, name: string): Promise<string> {
  const bytes = await cluster.wait(machine.disk.readFile(`${STATE_DIR}/certificates/${name}`));
  return new TextDecoder().decode(bytes);
}

/** Changes the cluster's settings through the control API. */
async function updateCluster(change: (spec: ClusterSpec) => ClusterSpec, rotateUnlockKey = false): Promise<void> {
  const present = cluster.manager.life?.node.cluster();
  const { spec, meta } = present ?? {};
  if (present === undefined || spec === undefined || meta?.version === undefined)
    throw new Error('there is no cluster');
  const request = {
    clusterId: present.id,
    clusterVersion: meta.version,
    spec: change(spec),
    rotation: { managerUnlockKey: rotateUnlockKey },
  };
  await cluster.wait(cluster.control().updateCluster(request, CALL));
  await cluster.step(1_000);
}

function unlockKey(): Uint8Array | undefined {
  return cluster.manager.life?.node.cluster()?.unlockKeys[0]?.key;
}

const autoLock =
  (autoLockManagers: boolean) =>
  (spec: ClusterSpec): ClusterSpec => ({
    ...spec,
    encryptionConfig: { $typeName: 'docker.swarmkit.v1.EncryptionConfig', autoLockManagers },
  });

describe('manager autolock', () => {
  it('a locked manager starts only with its unlock key', async () => {
    const manager = cluster.addManager({ autoLockManagers: true });
    await ready(manager.life);
    await cluster.step(1_000);
    const key = unlockKey();
    const { nodeId } = manager;
    expect(key).toHaveLength(32);
    expect(await file(manager, 'swarm-node.key')).toContain('ENCRYPTED PRIVATE KEY');
    expect(await file(manager, 'swarm-node.key')).not.toContain(Buffer.from(key ?? []).toString('base64'));
    await cluster.stop(manager);
    cluster.start(manager);
    expect(await failureOf(manager)).toMatchObject({
      code: Code.FAILED_PRECONDITION,
      message: expect.stringContaining('needs a valid unlock key'),
      details: { tlsProblem: 'locked' },
    });
    cluster.start(manager, { unlockKey: new Uint8Array(32).fill(7) });
    expect(await failureOf(manager)).toMatchObject({ details: { tlsProblem: 'locked' } });
    await ready(cluster.start(manager, key === undefined ? {} : { unlockKey: key }));
    expect(manager.nodeId).toBe(nodeId);
  });

  it('a running manager can be locked, get another key and be unlocked, including its log', async () => {
    const manager = cluster.addManager();
    await ready(manager.life);
    const restart = async (key: Uint8Array | undefined): Promise<void> => {
      cluster.crash(manager, 'machine');
      await ready(cluster.start(manager, key === undefined ? {} : { unlockKey: key }));
      await cluster.step(100);
    };
    await updateCluster(autoLock(true));
    const first = unlockKey();
    expect(first).toHaveLength(32);
    expect(manager.life?.node.unlockKey()).toEqual(first);
    await restart(first);
    await updateCluster(autoLock(true), true);
    const second = unlockKey();
    expect(second).not.toEqual(first);
    expect(manager.life?.node.unlockKey()).toEqual(second);
    await restart(second);
    cluster.crash(manager, 'machine');
    cluster.start(manager, first === undefined ? {} : { unlockKey: first });
    expect(await failureOf(manager)).toMatchObject({ details: { tlsProblem: 'locked' } });
    await ready(cluster.start(manager, second === undefined ? {} : { unlockKey: second }));
    await updateCluster(autoLock(false));
    await restart(undefined);
    expect(await file(manager, 'swarm-node.key')).not.toContain('ENCRYPTED');
  });

  it('a worker deletes the Raft log that a crash during its demotion left behind', async () => {
    await ready(cluster.addManager().life);
    const worker = cluster.addWorker();
    await ready(worker.life);
    await cluster.stop(worker);
    await makeDurableDirectory(worker.disk, `${STATE_DIR}/raft/wal`, 0o700);
    await ready(cluster.start(worker));
    expect(await worker.disk.exists(`${STATE_DIR}/raft`)).toBe(false);
  });

  it('a manager that is killed during a key change starts with the old or the new key', async () => {
    for (let operations = 0; operations < 14; operations++) {
      cluster = new SimCluster({ seed: 3 + operations });
      const manager = cluster.addManager();
      await ready(manager.life);
      await updateCluster(autoLock(true));
      const first = unlockKey();
      cluster.crashAtDiskOperation(manager, operations, 'machine', { kind: 'random', random: cluster.random.fork() });
      using events = cluster.store.watch({ tables: ['cluster'], commits: false });
      await updateCluster(autoLock(true), true).catch(() => undefined);
      await cluster.step(5_000);
      const seen = events
        .take()
        .flatMap((event) => (event.kind !== 'commit' && event.table === 'cluster' ? [event.object] : []));
      const keys = [first, seen.at(-1)?.unlockKeys[0]?.key];
      if (manager.life !== undefined) cluster.crash(manager, 'machine');
      let started = false;
      for (const key of keys) {
        if (started || key === undefined) continue;
        const life = cluster.start(manager, { unlockKey: key });
        await cluster.step(2_000);
        started = manager.life === life && life.node.view().controlReady;
      }
      expect(started, `killed at operation ${operations}`).toBe(true);
    }
  });
});

describe('the certificate of a node', () => {
  it('is renewed before it ends, and used from then on', async () => {
    await ready(cluster.addManager().life);
    await updateCluster((spec) => ({
      ...spec,
      caConfig: {
        $typeName: 'docker.swarmkit.v1.CAConfig',
        externalCas: [],
        signingCaCert: new Uint8Array(),
        signingCaKey: new Uint8Array(),
        forceRotate: 0n,
        nodeCertExpiry: durationFromMs(4 * HOUR_MS),
      },
    }));
    const worker = cluster.addWorker();
    await ready(worker.life);
    const before = await file(worker, 'swarm-node.crt');
    // The certificate is backdated by an hour. The renewal window is 50 to 80 % of its validity.
    await cluster.step(1.4 * HOUR_MS);
    expect(await file(worker, 'swarm-node.crt')).toBe(before);
    await cluster.step(1.7 * HOUR_MS);
    expect(await file(worker, 'swarm-node.crt')).not.toBe(before);
    // After the first certificate has expired, the node still works and can restart.
    await cluster.step(1.2 * HOUR_MS);
    cluster.crash(worker, 'process', { kind: 'kept' });
    await ready(cluster.start(worker));
  });

  it('is replaced at once when the managers ask for it', async () => {
    await ready(cluster.addManager().life);
    const worker = cluster.addWorker();
    await ready(worker.life);
    for (const machine of [worker, cluster.manager]) {
      const before = await file(machine, 'swarm-node.crt');
      await cluster.wait(
        cluster.store.update((tx) => {
          const node = tx.get('node', machine.nodeId);
          if (node?.certificate === undefined) throw new Error('the node has no certificate');
          const status = {
            $typeName: 'docker.swarmkit.v1.IssuanceStatus' as const,
            state: IssuanceStatus_State.ROTATE,
            err: '',
          };
          tx.update('node', { ...node, certificate: { ...node.certificate, status } });
        }),
      );
      await cluster.step(5_000);
      expect(await file(machine, 'swarm-node.crt')).not.toBe(before);
      const node = cluster.view((tx) => tx.get('node', machine.nodeId));
      expect(node?.certificate?.status?.state).toBe(IssuanceStatus_State.ISSUED);
    }
  });
});

describe('a changed root CA', () => {
  it('is used and written to disk if the certificate of this node is still valid under it', async () => {
    await ready(cluster.addManager().life);
    const worker = cluster.addWorker();
    await ready(worker.life);
    const old = await file(worker, 'swarm-root-ca.crt');
    const made = await createRootCa({ crypto: SIM_CRYPTO, random: cluster.random }, cluster.clock.nowMs());
    const bundle = new TextEncoder().encode(old + new TextDecoder().decode(made.root.bundle));
    await setRoot(bundle);
    expect(await file(worker, 'swarm-root-ca.crt')).toBe(new TextDecoder().decode(bundle));
    await setRoot(made.root.bundle);
    expect(await file(worker, 'swarm-root-ca.crt')).toBe(new TextDecoder().decode(bundle));
    expect(cluster.errors.map(({ message }) => message)).toContain('cannot take over the root CA that a manager sent');
  });

  async function setRoot(caCert: Uint8Array): Promise<void> {
    await cluster.wait(
      cluster.store.update((tx) => {
        const present = tx.get('cluster', cluster.manager.life?.node.view().clusterId ?? '');
        if (present?.rootCa === undefined) throw new Error('there is no cluster');
        tx.update('cluster', { ...present, rootCa: { ...present.rootCa, caCert } });
      }),
    );
    await cluster.step(1_000);
  }
});

describe('a root rotation', () => {
  const force =
    (forceRotate: bigint) =>
    (spec: ClusterSpec): ClusterSpec => ({
      ...spec,
      caConfig: { ...(spec.caConfig ?? create(CAConfigSchema)), forceRotate },
    });
  const rootCa = () => cluster.manager.life?.node.cluster()?.rootCa;

  it('gives every node a new certificate and then the new root, while all keep running', async () => {
    await ready(cluster.addManager().life);
    const workers = [cluster.addWorker(), cluster.addWorker(), cluster.addWorker()];
    for (const worker of workers) await ready(worker.life);
    const tokens = rootCa()?.joinTokens;
    const old = await file(cluster.manager, 'swarm-root-ca.crt');
    await updateCluster(force(1n));
    await cluster.step(10_000);
    expect(rootCa()?.rootRotation).toBeUndefined();
    const root = new TextDecoder().decode(rootCa()?.caCert);
    expect(root).not.toBe(old);
    for (const machine of [cluster.manager, ...workers]) {
      expect(await file(machine, 'swarm-root-ca.crt')).toBe(root);
      const { description, status } = cluster.view((tx) => tx.get('node', machine.nodeId)) ?? {};
      expect(new TextDecoder().decode(description?.tlsInfo?.trustRoot)).toBe(root);
      expect(status?.state).toBe(NodeStatus_State.READY);
    }
    expect(rootCa()?.joinTokens?.worker).not.toBe(tokens?.worker);
    await ready(cluster.addWorker().life);
    for (const machine of [cluster.manager, ...workers]) {
      cluster.crash(machine, 'process', { kind: 'kept' });
      await ready(cluster.start(machine));
    }
  });

  it.each([
    ['worker', () => cluster.addWorker()],
    [
      'manager',
      () => {
        cluster.addPeerManager();
        return cluster.addPeerManager();
      },
    ],
  ])('reaches a %s that missed the end of the previous rotation', async (_role, add) => {
    await ready(cluster.addManager().life);
    const worker = add();
    await ready(worker.life);
    await cluster.step(5_000);
    const path = `${STATE_DIR}/certificates/swarm-root-ca.crt`;
    const old = await worker.disk.readFile(path);
    await updateCluster(force(1n));
    await cluster.step(10_000);
    expect(rootCa()?.rootRotation).toBeUndefined();
    await cluster.stop(worker);
    await worker.disk.writeFileAtomic(path, old, 0o644);
    await updateCluster(force(2n));
    await cluster.step(60_000);
    expect(rootCa()?.rootRotation).toBeDefined();
    await ready(cluster.start(worker));
    await cluster.step(10_000);
    expect(rootCa()?.rootRotation).toBeUndefined();
    expect(await file(worker, 'swarm-root-ca.crt')).toBe(new TextDecoder().decode(rootCa()?.caCert));
  });

  it('waits for a node that is down, over a restart of the manager, and ends when it is back', async () => {
    await ready(cluster.addManager().life);
    const worker = cluster.addWorker();
    await ready(worker.life);
    cluster.crash(worker, 'process', { kind: 'kept' });
    await updateCluster(force(1n));
    await cluster.step(60_000);
    expect(rootCa()?.rootRotation).toBeDefined();
    cluster.crash(cluster.manager, 'process', { kind: 'kept' });
    await ready(cluster.start(cluster.manager));
    await ready(cluster.start(worker));
    await cluster.step(10_000);
    expect(rootCa()?.rootRotation).toBeUndefined();
    expect(await file(worker, 'swarm-root-ca.crt')).toBe(new TextDecoder().decode(rootCa()?.caCert));
  });
});

describe('a node that restarts after its certificate has expired', () => {
  it('fails and reports the expired certificate', async () => {
    await ready(cluster.addManager().life);
    await updateCluster((spec) => ({
      ...spec,
      caConfig: { ...(spec.caConfig ?? create(CAConfigSchema)), nodeCertExpiry: durationFromMs(HOUR_MS) },
    }));
    const worker = cluster.addWorker();
    await ready(worker.life);
    cluster.crash(worker, 'process', { kind: 'kept' });
    await cluster.step(1.1 * HOUR_MS);
    cluster.start(worker);
    expect(await failureOf(worker)).toMatchObject({ details: { tlsProblem: 'expired' } });
  });

  it('starts as a manager with forceNewCluster, and renews its certificate at once', async () => {
    const manager = cluster.addManager();
    await ready(manager.life);
    const { nodeId } = manager;
    const before = await file(manager, 'swarm-node.crt');
    cluster.crash(manager, 'process', { kind: 'kept' });
    await cluster.step(91 * 24 * HOUR_MS);
    cluster.start(manager);
    expect(await failureOf(manager)).toMatchObject({ details: { tlsProblem: 'expired' } });
    await ready(cluster.start(manager, { forceNewCluster: true }));
    // The first attempt may fail, if the manager is not leader yet.
    await cluster.step(60_000);
    expect(manager.nodeId).toBe(nodeId);
    expect(await file(manager, 'swarm-node.crt')).not.toBe(before);
    cluster.crash(manager, 'process', { kind: 'kept' });
    await ready(cluster.start(manager));
  });
});
