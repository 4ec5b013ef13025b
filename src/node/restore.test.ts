import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import {
  BackupBasis,
  CAConfigSchema,
  ClusterSchema,
  ClusterSpecSchema,
  NodeRole,
  NodeSchema,
  NodeStatus_State,
  Operator,
  ServiceSpecSchema,
  TaskState,
  type BackupPiece,
  type StoreSnapshot,
} from '../api/index.js';
import { Code, makeDurableDirectory, SILENT_LOGGER, SwarmError } from '../base/index.js';
import { issueLocally, RootCa, type HttpsClient } from '../ca/index.js';
import { externalCas, testWorld } from '../ca/world.test-helper.js';
import { readBackup, writeBackup } from '../features/operator/manager/index.js';
import { createClient } from '../rpc/index.js';
import { SIM_AEAD } from '../sim/aead.js';
import { SIM_BACKUP_CRYPTO } from '../sim/backup-crypto.js';
import { SimCluster } from '../sim/cluster.js';
import { SIM_CRYPTO } from '../sim/crypto.js';
import { SeededRandom, type SimDisk } from '../sim/index.js';
import { CONTROL_SOCKET, STATE_DIR, type Life, type SimMachine } from '../sim/machine.js';
import { by, SNAPSHOT_LISTS, TABLE_NAMES } from '../store/index.js';
import { restore, type RestoreOptions } from './restore.js';
import { restoredStore } from './restored-store.js';

const CALL = { signal: new AbortController().signal };
const NEVER = CALL.signal;
const FILE = '/backup';
const SECRET = new TextEncoder().encode('a secret of some length');
const PEER = { nodeId: 'm', role: 'swarm-manager', clusterId: 'c' } as const;
const CHEAP = { log2N: 1, r: 1, p: 1 };

let cluster: SimCluster;
let manager: SimMachine;
beforeEach(async () => {
  cluster = new SimCluster({ seed: 3 });
  manager = cluster.addManager();
  await ready(manager.life);
});

async function ready(life: Life | undefined): Promise<void> {
  if (life === undefined) throw new Error('it does not run');
  await cluster.wait(life.node.ready);
}

/** Writes a backup of the cluster to this disk. */
async function backup(disk: SimDisk) {
  const channel = cluster.network.host(manager.host).dialSocket(CONTROL_SOCKET);
  const pieces = createClient(Operator, channel).backup({}, CALL);
  const files = { disk, random: new SeededRandom(9), crypto: SIM_BACKUP_CRYPTO };
  const written = await cluster.wait(writeBackup(FILE, pieces, { secret: SECRET, cost: CHEAP }, files, NEVER));
  channel.close();
  return written;
}

function restoreOn(
  machine: SimMachine,
  secret = SECRET,
  https?: HttpsClient,
  options: Pick<RestoreOptions, 'layOutMore'> = {},
) {
  return restore(
    FILE,
    { secret, stateDir: STATE_DIR, advertiseAddr: machine.addr, ...options },
    {
      disk: machine.disk,
      clock: cluster.clock,
      random: new SeededRandom(11),
      log: SILENT_LOGGER,
      crypto: SIM_CRYPTO,
      aead: SIM_AEAD,
      backupCrypto: SIM_BACKUP_CRYPTO,
      ...(https === undefined ? {} : { https }),
    },
    NEVER,
  );
}

async function createService(name: string, replicas: bigint): Promise<void> {
  const spec = create(ServiceSpecSchema, {
    annotations: { name },
    task: { runtime: { case: 'container', value: { image: 'steady' } } },
    mode: { case: 'replicated', value: { replicas } },
  });
  await cluster.wait(cluster.control().createService({ spec }, CALL));
}

const running = (on?: string): number =>
  cluster
    .view((tx) => tx.find('task', by.all()))
    .filter(
      ({ status, nodeId, desiredState }) =>
        status?.state === TaskState.RUNNING &&
        desiredState === TaskState.RUNNING &&
        (on === undefined || nodeId === on),
    ).length;

/** Sorted by id, as the store returns them. */
function byId<T extends { readonly id: string }>(objects: readonly T[]): T[] {
  return [...objects].sort((a, b) => (a.id < b.id ? -1 : 1));
}

describe('a restored manager', () => {
  it('keeps the cluster, tokens, objects and workers, but has a new node id', async () => {
    const worker = cluster.addWorker();
    await ready(worker.life);
    await createService('web', 4n);
    const secret = { annotations: { name: 's' }, data: new Uint8Array([1, 2, 3]) };
    await cluster.wait(cluster.control().createSecret({ spec: secret }, CALL));
    await cluster.until(() => running() === 4, 60_000, 'the service runs');
    const before = manager.life?.node.cluster();
    const oldId = manager.nodeId;
    const file = cluster.addHost();
    const written = await backup(file.disk);
    const version = cluster.store.version;
    const ofWorker = running(worker.nodeId);
    expect(ofWorker).toBeGreaterThan(0);
    // The same machine with a new disk. The worker knows its address.
    cluster.crash(manager, 'machine');
    manager.disk = file.disk;
    await cluster.step(1_000);
    const restored = await restoreOn(manager);
    expect(restored).toMatchObject({ clusterId: before?.id, index: version, basis: BackupBasis.LEADER });
    expect(written.header.index).toBe(version);
    expect(restored.nodeId).not.toBe(oldId);
    await ready(cluster.start(manager));
    expect(manager.nodeId).toBe(restored.nodeId);
    const after = manager.life?.node.cluster();
    expect(after?.rootCa).toEqual(before?.rootCa);
    expect(cluster.view((tx) => tx.find('secret', by.name('s')))[0]?.spec?.data).toEqual(secret.data);
    expect(cluster.view((tx) => tx.get('node', oldId))).toMatchObject({
      role: NodeRole.WORKER,
      spec: { desiredRole: NodeRole.WORKER },
    });
    expect(cluster.view((tx) => tx.get('node', oldId))?.managerStatus).toBeUndefined();
    const isReady = (id: string): boolean =>
      cluster.view((tx) => tx.get('node', id))?.status?.state === NodeStatus_State.READY;
    await cluster.until(() => isReady(worker.nodeId), 120_000, 'the worker returns by itself');
    // Tasks of the lost manager are rescheduled once it counts as down. Tasks on the worker keep running.
    await cluster.until(
      () => running() >= 4 && running(oldId) === 0,
      300_000,
      'the tasks of the lost manager run elsewhere',
    );
    expect(running()).toBe(4);
    expect(running(worker.nodeId)).toBeGreaterThanOrEqual(ofWorker);
    await createService('more', 1n);
    await cluster.until(() => running() === 5, 60_000, 'new services run');
  });

  it('has the state at the index of the backup, without later writes', async () => {
    await createService('web', 3n);
    await cluster.until(() => running() === 3, 60_000, 'the service runs');
    await cluster.step(5_000);
    const all = (): object[] => TABLE_NAMES.map((table) => cluster.view((tx) => tx.find(table, by.all())));
    const [before, { version }] = [all(), cluster.store];
    const channel = cluster.network.host(manager.host).dialSocket(CONTROL_SOCKET);
    let writes = 0;
    async function* slowly(): AsyncGenerator<BackupPiece, void, undefined> {
      for await (const piece of createClient(Operator, channel).backup({}, CALL)) {
        const spec = { annotations: { name: `late-${++writes}` }, data: new Uint8Array(1) };
        await cluster.control().createSecret({ spec }, CALL);
        yield piece;
      }
    }
    const host = cluster.addHost();
    const files = { disk: host.disk, random: new SeededRandom(9), crypto: SIM_BACKUP_CRYPTO };
    const options = { secret: SECRET, cost: CHEAP };
    const written = await cluster.wait(writeBackup(FILE, slowly(), options, files, NEVER));
    expect(writes).toBeGreaterThan(3);
    expect(cluster.view((tx) => tx.count('secret'))).toBe(writes);
    expect(written.header.index).toBeGreaterThanOrEqual(version);
    expect(TABLE_NAMES.map((table) => byId<{ readonly id: string }>(written.store[SNAPSHOT_LISTS[table]]))).toEqual(
      before,
    );
    await cluster.stop(manager);
    manager.disk = host.disk;
    await restoreOn(manager);
    await ready(cluster.start(manager));
    expect(cluster.view((tx) => tx.count('secret'))).toBe(0);
    expect(cluster.view((tx) => tx.find('service', by.all()))).toEqual(byId(written.store.services));
  });

  it('is restarted like any other, and backed up and restored again', async () => {
    await createService('web', 2n);
    const host = cluster.addHost();
    await backup(host.disk);
    await cluster.stop(manager);
    manager.disk = host.disk;
    await restoreOn(manager);
    await ready(cluster.start(manager));
    await createService('second', 1n);
    await cluster.stop(manager);
    expect(manager.lastEnd?.error).toBeUndefined();
    await ready(cluster.start(manager));
    expect(cluster.view((tx) => tx.find('service', by.all()))).toHaveLength(2);
    await manager.disk.remove(FILE);
    const again = await backup(manager.disk);
    expect(again.store.services).toHaveLength(2);
    // The member in the backup has been removed permanently.
    expect(again.membership.removed).toHaveLength(1);
  });

  it('is locked with the unlock key of the cluster', async () => {
    const locked = new SimCluster({ seed: 5 });
    cluster = locked;
    manager = cluster.addManager({ autoLockManagers: true });
    await ready(manager.life);
    const host = cluster.addHost();
    await backup(host.disk);
    await cluster.stop(manager);
    manager.disk = host.disk;
    const { unlockKey } = await restoreOn(manager);
    expect(unlockKey).toHaveLength(32);
    cluster.start(manager);
    await cluster.until(() => manager.life === undefined, 60_000, 'it ends');
    expect(manager.lastEnd?.error).toMatchObject({ details: { tlsProblem: 'locked' } });
    await ready(cluster.start(manager, unlockKey === undefined ? {} : { unlockKey }));
    expect(cluster.manager.life?.node.cluster()?.spec?.encryptionConfig?.autoLockManagers).toBe(true);
  });

  it('gets its certificate from the external CA when the backup has no CA key, or says why not', async () => {
    const { rootCa, id } = manager.life?.node.cluster() ?? {};
    if (rootCa === undefined || id === undefined) throw new Error('there is a cluster');
    const signing = { certificate: rootCa.caCert, key: rootCa.caKey };
    const deps = { crypto: SIM_CRYPTO, random: new SeededRandom(4) };
    const root = await RootCa.load(deps, { bundle: rootCa.caCert, signing }, cluster.clock.nowMs());
    const services = externalCas({ ...testWorld(), clock: cluster.clock });
    const url = services.add({ root, keyPem: new TextDecoder().decode(rootCa.caKey) });
    const caConfig = create(CAConfigSchema, { externalCas: [{ url }] });
    const changed = manager.life?.node.store()?.update((tx) => {
      const present = tx.get('cluster', id) ?? create(ClusterSchema);
      const spec = { ...(present.spec ?? create(ClusterSpecSchema)), caConfig };
      tx.update('cluster', { ...present, spec, rootCa: { ...rootCa, caKey: new Uint8Array() } });
    });
    await cluster.wait(changed ?? Promise.reject(new Error('there is no store')));
    const host = cluster.addHost();
    await backup(host.disk);
    await expect(restoreOn(host)).rejects.toMatchObject({ code: Code.FAILED_PRECONDITION });
    const down: HttpsClient = {
      postJson: () => Promise.reject(new SwarmError(Code.UNAVAILABLE, 'refused')),
      probe: () => Promise.reject(new SwarmError(Code.UNAVAILABLE, 'refused')),
    };
    await expect(restoreOn(host, SECRET, down)).rejects.toThrow(/external CA signs for this cluster.*refused/);
    expect(await host.disk.exists(STATE_DIR)).toBe(false);
    const { https } = services.external(
      root,
      await issueLocally(root, PEER, { ...deps, nowMs: cluster.clock.nowMs() }),
    );
    const restored = await restoreOn(host, SECRET, https);
    expect(services.requests).toMatchObject([{ subject: { CN: restored.nodeId } }]);
    await cluster.stop(manager);
    cluster.start(host);
    await ready(host.life);
    expect(host.nodeId).toBe(restored.nodeId);
  });

  it('needs an undamaged backup, the right key and an empty directory, or nothing is written', async () => {
    const host = cluster.addHost();
    await backup(host.disk);
    const good = await host.disk.readFile(FILE);
    const refused = async (expected: object, secret = SECRET): Promise<void> => {
      await expect(restoreOn(host, secret)).rejects.toMatchObject(expected);
    };
    await refused({ code: Code.FAILED_PRECONDITION }, new TextEncoder().encode('another secret'));
    await host.disk.writeFileAtomic(FILE, good.subarray(0, -1), 0o600);
    await refused({ code: Code.DATA_LOSS });
    await host.disk.writeFileAtomic(FILE, new Uint8Array(100), 0o600);
    await refused({ code: Code.INVALID_ARGUMENT });
    await host.disk.remove(FILE);
    await refused({ code: Code.NOT_FOUND });
    expect(await host.disk.exists(STATE_DIR)).toBe(false);
    await host.disk.writeFileAtomic(FILE, good, 0o600);
    await makeDurableDirectory(host.disk, `${STATE_DIR}/worker`, 0o700);
    await refused({ code: Code.FAILED_PRECONDITION, message: expect.stringContaining('is not empty (worker)') });
    expect((await host.disk.list(STATE_DIR)).map(({ name }) => name)).toEqual(['worker']);
  });

  it('is not overwritten by another restore, even if a "restoring" directory is left', async () => {
    const host = cluster.addHost();
    await backup(host.disk);
    await restoreOn(host);
    await ready(cluster.start(host));
    await cluster.stop(host);
    await makeDurableDirectory(host.disk, `${STATE_DIR}/restoring`, 0o700);
    await expect(restoreOn(host)).rejects.toMatchObject({ message: expect.stringContaining('is not empty') });
    await ready(cluster.start(host));
  });

  it('does not start a new cluster after an incomplete restore', async () => {
    const host = cluster.addHost();
    await makeDurableDirectory(host.disk, `${STATE_DIR}/restoring`, 0o700);
    cluster.start(host);
    await cluster.until(() => host.life === undefined, 60_000, 'it ends');
    expect(host.lastEnd?.error).toMatchObject({
      code: Code.FAILED_PRECONDITION,
      message: expect.stringContaining('--restore'),
    });
    await backup(host.disk);
    await restoreOn(host);
  });

  it('can be restored again when the caller fails to write its own files', async () => {
    const host = cluster.addHost();
    await backup(host.disk);
    const failing = { layOutMore: () => Promise.reject(new Error('disk full')) };
    await expect(restoreOn(host, SECRET, undefined, failing)).rejects.toThrow('disk full');
    await restoreOn(host);
  });

  it('can be restored again after a crash at any disk operation', async () => {
    const host = cluster.addHost();
    await backup(host.disk);
    const good = await host.disk.readFile(FILE);
    const state = { isComplete: false };
    for (let at = 1; !state.isComplete; at++) {
      expect(at).toBeLessThan(500);
      const machine = cluster.addHost();
      await machine.disk.writeFileAtomic(FILE, good, 0o600);
      let operations = 0;
      machine.disk.intercept = () => (++operations >= at ? new Promise<void>(() => undefined) : undefined);
      const attempt = restoreOn(machine).then(() => (state.isComplete = true));
      await cluster.clock.settle();
      await cluster.clock.settle();
      attempt.catch(() => undefined);
      if (state.isComplete) break;
      machine.disk = machine.disk.crash({ kind: 'lost' });
      // With certificates but no log, an ordinary start would create a new cluster.
      const isThere = (part: string): Promise<boolean> => machine.disk.exists(`${STATE_DIR}/${part}`);
      if (await isThere('certificates')) expect(await isThere('raft'), `operation ${at}`).toBe(true);
      await restoreOn(machine).catch((error: unknown) => {
        // The only possible refusal is that the first restore was already complete.
        expect(error).toMatchObject({ message: expect.stringMatching(/is not empty \(certificates, raft\)/) });
      });
      const names = (await machine.disk.list(STATE_DIR)).map(({ name }) => name);
      expect(names.filter((name) => name !== 'lock')).toEqual(['certificates', 'raft']);
    }
  });
});

describe('a restored store', () => {
  it('turns all previous managers into workers, and never reuses their member ids', () => {
    const node = (id: string, role: NodeRole, extra: object = {}) =>
      create(NodeSchema, { id, role, spec: { desiredRole: role, annotations: { labels: { a: 'b' } } }, ...extra });
    const store = {
      nodes: [
        node('m1', NodeRole.MANAGER, { managerStatus: { raftId: 5n } }),
        node('m2', NodeRole.WORKER, { spec: { desiredRole: NodeRole.MANAGER } }),
        node('m3', NodeRole.WORKER),
        node('w1', NodeRole.WORKER),
      ],
    } as unknown as StoreSnapshot;
    const membership = {
      members: [
        { raftId: 5n, nodeId: 'm1' },
        { raftId: 2n, nodeId: 'm3' },
      ],
      removed: [9n, 2n],
    };
    const state = restoredStore({ store, membership: membership as never });
    expect(state.removed).toEqual([2n, 5n, 9n]);
    for (const { id, role, spec, managerStatus } of state.store.nodes) {
      expect([id, role, spec?.desiredRole, managerStatus]).toEqual([id, NodeRole.WORKER, NodeRole.WORKER, undefined]);
    }
    expect(state.store.nodes[0]?.spec?.annotations?.labels).toEqual({ a: 'b' });
    expect(state.store.nodes[3]).toBe(store.nodes[3]);
  });
});

it('a backup can be read in full, with the key of the root CA', async () => {
  const host = cluster.addHost();
  await backup(host.disk);
  const { store } = await readBackup(FILE, SECRET, { disk: host.disk, crypto: SIM_BACKUP_CRYPTO }, NEVER);
  expect(store.clusters[0]?.rootCa?.caKey).toHaveLength(manager.life?.node.cluster()?.rootCa?.caKey.length ?? -1);
});
