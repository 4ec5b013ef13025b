import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import { ClusterSchema, ClusterSpecSchema, RaftConfigSchema, ServiceSpecSchema, TaskState } from '../api/index.js';
import { Code, SILENT_LOGGER } from '../base/index.js';
import { SIM_AEAD } from '../sim/aead.js';
import { SimCluster } from '../sim/cluster.js';
import { SIM_CRYPTO } from '../sim/crypto.js';
import { SeededRandom, type SimDisk } from '../sim/index.js';
import { STATE_DIR, type Life, type SimMachine, type StartOptions } from '../sim/machine.js';
import { by, TABLE_NAMES } from '../store/index.js';
import { asDocker, DOCKER, DOCKER_LOG } from './docker-state/docker-directory.test-helper.js';
import { importDocker, type ImportOptions } from './import-docker.js';

const NEVER = new AbortController().signal;
const YEAR_MS = 365 * 24 * 3_600_000;

let cluster: SimCluster;
let manager: SimMachine;

async function begin(seed: number, options: StartOptions = {}): Promise<void> {
  cluster = new SimCluster({ seed });
  manager = cluster.addManager(options);
  await ready(manager.life);
}

beforeEach(() => begin(3));

async function ready(life: Life | undefined): Promise<void> {
  if (life === undefined) throw new Error('it does not run');
  await cluster.wait(life.node.ready);
}

async function createService(name: string, replicas: bigint): Promise<void> {
  const spec = create(ServiceSpecSchema, {
    annotations: { name },
    task: { runtime: { case: 'container', value: { image: 'steady' } } },
    mode: { case: 'replicated', value: { replicas } },
  });
  await cluster.wait(cluster.control().createService({ spec }, { signal: NEVER }));
}

const running = (): readonly string[] =>
  cluster
    .view((tx) => tx.find('task', by.all()))
    .filter(({ status, desiredState }) => status?.state === TaskState.RUNNING && desiredState === TaskState.RUNNING)
    .map(({ id }) => id)
    .sort();

const memberIds = () =>
  manager.life?.node
    .group()
    ?.status()
    .members.map(({ raftId }) => raftId);

/** Sets the snapshot interval, and keeps no entries before the snapshot. */
async function keepSnapshots(snapshotInterval: bigint): Promise<void> {
  const { id = '', spec } = manager.life?.node.cluster() ?? {};
  const raft = { ...(spec?.raft ?? create(RaftConfigSchema)), snapshotInterval, logEntriesForSlowFollowers: 0n };
  const changed = cluster.store.update((tx) => {
    const present = tx.get('cluster', id) ?? create(ClusterSchema);
    tx.update('cluster', { ...present, spec: { ...(spec ?? create(ClusterSpecSchema)), raft } });
  });
  await cluster.wait(changed);
}

/** All files below a directory, with their contents. */
async function filesBelow(disk: SimDisk, directory: string): Promise<readonly (readonly [string, Uint8Array])[]> {
  const entries = await disk.list(directory);
  const found = entries.map(async ({ name, kind }) => {
    const path = `${directory}/${name}`;
    return kind === 'directory' ? filesBelow(disk, path) : [[path, await disk.readFile(path)] as const];
  });
  return (await Promise.all(found)).flat();
}

const optionsFor = ({ addr }: SimMachine): ImportOptions => ({
  directory: DOCKER,
  stateDir: STATE_DIR,
  forceNewCluster: false,
  engineApi: false,
  advertiseAddr: addr,
});

const depsOf = ({ disk }: SimMachine, isLocked = () => false) => ({
  disk,
  clock: cluster.clock,
  random: new SeededRandom(11),
  log: SILENT_LOGGER,
  crypto: SIM_CRYPTO,
  aead: SIM_AEAD,
  isLocked,
});

/** Imports the Docker state on this machine's disk. */
function take(machine: SimMachine, changes: Partial<ImportOptions> = {}, isLocked?: () => boolean): Promise<void> {
  return importDocker({ ...optionsFor(machine), ...changes }, depsOf(machine, isLocked), NEVER);
}

/** Stops the manager and replaces its disk with that of a Docker engine. */
async function becomeDocker(machine = manager, unlockKey?: Uint8Array): Promise<void> {
  await cluster.stop(machine);
  machine.disk = await asDocker(machine, cluster.clock, unlockKey);
}

describe('the state of a stopped Docker manager', () => {
  it.each([
    ['that has made snapshots', 10n],
    ['that is too young for a snapshot', 10_000n],
  ])('%s is imported with the same node, objects, workers and tasks', async (_name, snapshotInterval) => {
    await keepSnapshots(snapshotInterval);
    const worker = cluster.addWorker();
    await ready(worker.life);
    await createService('web', 4n);
    await cluster.until(() => running().length === 4, 60_000, 'the service runs');
    const tasks = running();
    const { nodeId } = manager;
    const { rootCa, id } = manager.life?.node.cluster() ?? {};
    const raftIds = memberIds();
    const counts = cluster.view((tx) => TABLE_NAMES.map((table) => tx.count(table)));
    await becomeDocker();
    const files = await filesBelow(manager.disk, DOCKER);
    expect(files.some(([path]) => path.endsWith('.snap'))).toBe(snapshotInterval === 10n);
    await take(manager);
    expect(await filesBelow(manager.disk, DOCKER)).toEqual(files);
    await ready(cluster.start(manager));
    expect(manager.nodeId).toBe(nodeId);
    expect(memberIds()).toEqual(raftIds);
    const imported = manager.life?.node.cluster();
    expect([imported?.id, imported?.rootCa]).toEqual([id, rootCa]);
    expect(cluster.view((tx) => TABLE_NAMES.map((table) => tx.count(table)))).toEqual(counts);
    await createService('more', 2n);
    await cluster.until(() => running().length === 6, 120_000, 'all run');
    expect(running()).toEqual(expect.arrayContaining([...tasks]));
  });

  it('that is locked opens only with its unlock key, and stays locked with it', async () => {
    await begin(5, { autoLockManagers: true });
    const unlockKey = manager.life?.node.cluster()?.unlockKeys[0]?.key ?? new Uint8Array();
    await becomeDocker(manager, unlockKey);
    for (const wrong of [{}, { unlockKey: new Uint8Array(32) }]) {
      await expect(take(manager, wrong)).rejects.toMatchObject({ details: { tlsProblem: 'locked' } });
    }
    expect(await manager.disk.exists(STATE_DIR)).toBe(false);
    await take(manager, { unlockKey });
    cluster.start(manager);
    await cluster.until(() => manager.life === undefined, 60_000, 'it ends');
    expect(manager.lastEnd?.error).toMatchObject({ details: { tlsProblem: 'locked' } });
    await ready(cluster.start(manager, { unlockKey }));
  });

  it('waits for the other managers of its group, or continues alone with forceNewCluster', async () => {
    const others = [cluster.addPeerManager(), cluster.addPeerManager()];
    for (const other of others) await ready(other.life);
    await createService('web', 1n);
    await cluster.until(() => running().length === 1, 60_000, 'the service runs');
    for (const machine of [manager, ...others]) await cluster.stop(machine);
    manager.disk = await asDocker(manager, cluster.clock);
    await take(manager);
    const waiting = cluster.start(manager);
    await cluster.step(60_000);
    expect(waiting.node.group()?.isLeading ?? false).toBe(false);
    await cluster.stop(manager);
    await ready(cluster.start(manager, { forceNewCluster: true }));
    expect(manager.life?.node.group()?.status().members).toHaveLength(1);
    expect(cluster.view((tx) => tx.find('service', by.name('web')))).toHaveLength(1);
  });

  it('with an expired certificate is imported only with forceNewCluster', async () => {
    await becomeDocker();
    await cluster.step(YEAR_MS);
    await expect(take(manager)).rejects.toMatchObject({
      details: { tlsProblem: 'expired' },
      message: expect.stringContaining('add --force-new-cluster'),
    });
    await take(manager, { forceNewCluster: true });
    await ready(cluster.start(manager, { forceNewCluster: true }));
  });

  it('is refused with the reason, and nothing is written then', async () => {
    await becomeDocker();
    const good = manager.disk;
    const refused = async (message: string, ...how: readonly [Partial<ImportOptions>?, (() => boolean)?]) => {
      await expect(take(manager, ...how)).rejects.toThrow(message);
      expect(await manager.disk.exists(STATE_DIR)).toBe(false);
      manager.disk = good.copy();
    };
    manager.disk = good.copy();
    await refused('is in use: stop the Docker engine', {}, () => true);
    await refused('holds no node of a swarm', { directory: '/var/lib/docker' });
    await refused('docker-state.json', { engineApi: true });
    const flipped = (await good.readFile(DOCKER_LOG)).map((byte, at) => (at === 300 ? byte ^ 1 : byte));
    await manager.disk.writeFileAtomic(DOCKER_LOG, flipped, 0o600);
    await refused('is damaged at offset');
    await manager.disk.remove(DOCKER_LOG);
    await refused('holds no log');
    const { advertiseAddr: _unsaid, ...silent } = optionsFor(manager);
    const { addr } = manager;
    await expect(importDocker(silent, depsOf(manager), NEVER)).rejects.toThrow(`--advertise-remote-api ${addr}`);
    await manager.disk.makeDirectory(`${STATE_DIR}/worker`, 0o700);
    await expect(take(manager)).rejects.toThrow('is not empty (worker): --import-docker needs an empty directory');
  });

  it('is refused when it belongs to a worker', async () => {
    const worker = cluster.addWorker();
    await ready(worker.life);
    await cluster.stop(worker);
    for (const name of ['swarm-root-ca.crt', 'swarm-node.crt', 'swarm-node.key']) {
      const bytes = await worker.disk.readFile(`${STATE_DIR}/certificates/${name}`);
      await worker.disk.makeDirectory(`${DOCKER}/certificates`, 0o700);
      await worker.disk.writeFileAtomic(`${DOCKER}/certificates/${name}`, bytes, 0o600);
    }
    await worker.disk.remove(STATE_DIR);
    await expect(take(worker)).rejects.toMatchObject({
      code: Code.FAILED_PRECONDITION,
      message: expect.stringContaining('belongs to a worker'),
    });
  });
});
