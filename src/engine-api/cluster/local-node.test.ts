import { describe, expect, test } from 'vitest';

import { NodeSpec_Availability } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { createRootCa, formatUnlockKey, issueLocally } from '../../ca/index.js';
import { tlsProblem } from '../../ca/tls-problem.js';
import { MANAGER, testWorld } from '../../ca/world.test-helper.js';
import { SimDisk } from '../../sim/index.js';
import { ApiError } from '../http/index.js';
import { LocalNodeWorld, STATE_DIR } from './local-node.test-helper.js';
import { setbackText, TEXTS } from './texts.js';

const NEVER = new AbortController().signal;
const LOCKED = tlsProblem('locked', 'the key is encrypted');
const EXPIRED = tlsProblem('expired', 'x');
const KEY = formatUnlockKey(new Uint8Array(32).fill(7));

/** Status and text of the error that a promise rejects with. */
async function refusal(promise: Promise<unknown>): Promise<readonly [number, string]> {
  try {
    await promise;
  } catch (error) {
    if (error instanceof ApiError) return [error.status, error.message];
    throw error;
  }
  throw new Error('it was not refused');
}

/** Text of the error if this node cannot act as a manager. */
function notManager({ node }: LocalNodeWorld): string {
  try {
    node.manager();
    return '';
  } catch (error) {
    return (error as ApiError).message;
  }
}

describe('the state of the node', () => {
  test('is inactive without a node', () => {
    const world = new LocalNodeWorld();
    expect(world.node.status()).toMatchObject({ state: 'inactive', error: '', nodeAddr: '', isManager: false });
    expect(notManager(world)).toBe(TEXTS.noSwarm);
  });

  test('is pending while a node starts', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ hangs: true, control: false }];
    const init = world.init();
    await world.clock.settle();
    expect(world.node.status()).toMatchObject({ state: 'pending', error: '' });
    expect(notManager(world)).toBe(TEXTS.noControl);
    world.last.becomeReady();
    await init;
  });

  test('is active once the node is ready, and a manager answers', async () => {
    const world = new LocalNodeWorld();
    await world.init();
    expect(world.node.status()).toMatchObject({ state: 'active', isManager: true, nodeAddr: '192.0.2.10' });
    expect(world.node.manager().nodeId).toBe('n1');
    expect(world.node.store()).toBeDefined();
  });

  test('is active for a worker, which manages nothing', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ role: 'swarm-worker' }];
    await world.join();
    expect(world.node.status()).toMatchObject({ state: 'active', isManager: false });
    expect(notManager(world)).toBe(TEXTS.worker);
    expect(world.node.store()).toBeUndefined();
  });

  test.each([
    ['locked', LOCKED, TEXTS.locked, TEXTS.locked],
    ['error', EXPIRED, TEXTS.certificatesExpired, TEXTS.certificatesExpired],
    ['error', new SwarmError(Code.INTERNAL, 'disk on fire'), 'disk on fire', setbackText('disk on fire')],
  ] as const)('is %s after a node failed to start', async (state, failure, error, refused) => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure }];
    await saveState(world);
    await world.node.resume(NEVER);
    expect(world.node.status()).toMatchObject({ state, error, view: undefined });
    expect(notManager(world)).toBe(refused);
  });

  test('names the full disk that stopped a manager in every refusal, also during a restart', async () => {
    const world = new LocalNodeWorld();
    await world.init();
    const full = new SwarmError(
      Code.RESOURCE_EXHAUSTED,
      'cannot write the log to /swarm/raft: no space left on device',
    );
    world.scripts = [{ hangs: true, control: false }];
    world.last.fail(full);
    for (const state of ['error', 'pending']) {
      await world.clock.runUntil(() => world.node.status().state === state, 60_000);
      const refused = await Promise.all([world.init(), world.join(), world.node.leave(false)].map(refusal));
      for (const text of [notManager(world), ...refused.map(String)]) {
        expect(text).toContain(full.message);
        expect(text).not.toMatch(/swarm (init|join|leave)|force-new-cluster/);
      }
    }
    world.last.becomeReady();
    await world.clock.settle();
    expect(await refusal(world.init())).toEqual([503, TEXTS.alreadyInSwarm]);
  });
});

describe('init', () => {
  test('starts a node with the given options, and saves them', async () => {
    const world = new LocalNodeWorld();
    const nodeId = await world.init({
      listenAddr: 'eth0:3000',
      advertiseAddr: '198.51.100.1',
      dataPathAddr: 'eth0',
      dataPathPort: 5000,
      autoLockManagers: true,
      availability: 'DRAIN',
      defaultAddressPool: [' 10.1.0.0/16'],
      subnetSize: 26,
    });
    expect(nodeId).toBe('n1');
    expect(world.last.options).toMatchObject({
      stateDir: STATE_DIR,
      listenControlApi: '/control.sock',
      listenRemoteApi: '192.0.2.10:3000',
      advertiseRemoteApi: '198.51.100.1:3000',
      autoLockManagers: true,
      availability: NodeSpec_Availability.DRAIN,
      defaultAddressPool: ['10.1.0.0/16'],
      subnetSize: 26,
      dataPathPort: 5000,
    });
    expect(await world.saved()).toEqual({
      LocalAddr: '192.0.2.10',
      RemoteAddr: '',
      ListenAddr: '192.0.2.10:3000',
      AdvertiseAddr: '198.51.100.1:3000',
      DataPathAddr: '192.0.2.10',
      DefaultAddressPool: ['10.1.0.0/16'],
      SubnetSize: 26,
      DataPathPort: 5000,
      JoinInProgress: false,
    });
    expect(world.node.status()).toMatchObject({ nodeAddr: '198.51.100.1', dataPathAddr: '192.0.2.10' });
  });

  test('is refused if there is a node, before the request is checked', async () => {
    const world = new LocalNodeWorld();
    await world.init();
    expect(await refusal(world.init({ listenAddr: '' }))).toEqual([503, TEXTS.alreadyInSwarm]);
    expect(await refusal(world.join({ listenAddr: '' }))).toEqual([503, TEXTS.alreadyInSwarm]);
  });

  test('checks its parameters in the same order as stock Docker', async () => {
    const world = new LocalNodeWorld();
    const bad = {
      listenAddr: '',
      name: 'other',
      advertiseAddr: 'nowhere',
      dataPathAddr: 'nowhere',
      defaultAddressPool: ['x'],
      dataPathPort: 80,
      availability: 'boss',
    };
    const texts: string[] = [];
    for (const fixed of [
      {},
      { listenAddr: 'nowhere' },
      { name: 'default' },
      { listenAddr: '0.0.0.0' },
      { advertiseAddr: '' },
      { dataPathAddr: '' },
      { defaultAddressPool: [] },
      { dataPathPort: 0 },
    ]) {
      Object.assign(bad, fixed);
      texts.push((await refusal(world.init(bad)))[1]);
    }
    expect(texts.map((text) => text.slice(0, 24))).toEqual([
      'invalid ListenAddr "": i',
      'swarm spec must be named',
      'listen address must be a',
      'advertise address must b',
      'data path address must b',
      'invalid base pool x: inv',
      'Datapath port number is ',
      'invalid Availability: "b',
    ]);
    expect(world.nodes).toEqual([]);
    expect(await world.saved()).toBeUndefined();
  });

  test('leaves nothing behind if the first start fails', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure: new SwarmError(Code.FAILED_PRECONDITION, 'address 0.0.0.0:2377 is already in use') }];
    expect(await refusal(world.init())).toEqual([500, 'address 0.0.0.0:2377 is already in use']);
    expect(world.node.status()).toMatchObject({ state: 'inactive', nodeAddr: '' });
    expect(await world.disk.list(STATE_DIR)).toEqual([]);
    world.scripts = [{}];
    await world.init();
  });

  test('waits for another init, join, leave or unlock', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ hangs: true }];
    const first = world.init();
    const second = refusal(world.init());
    await world.clock.settle();
    expect(world.nodes).toHaveLength(1);
    world.last.becomeReady();
    await first;
    expect(await second).toEqual([503, TEXTS.alreadyInSwarm]);
  });

  test('by force stops a manager and starts from its data', async () => {
    const world = new LocalNodeWorld();
    await world.init();
    await world.write('raft/data', 'x');
    await world.init({ forceNewCluster: true });
    expect(world.nodes.map(({ stopped, options }) => [stopped, options.forceNewCluster])).toEqual([
      [true, false],
      [false, true],
    ]);
    expect(await world.disk.exists(`${STATE_DIR}/raft/data`)).toBe(true);
  });

  test('by force is refused to a worker, and does not stop a manager if the request is invalid', async () => {
    const worker = new LocalNodeWorld();
    worker.scripts = [{ role: 'swarm-worker' }];
    await worker.join();
    expect(await refusal(worker.init({ forceNewCluster: true }))).toEqual([503, TEXTS.worker]);
    const manager = new LocalNodeWorld();
    await manager.init();
    await refusal(manager.init({ forceNewCluster: true, listenAddr: 'nowhere' }));
    expect(manager.node.status().state).toBe('active');
  });

  test('by force keeps the data of a manager whose certificate has expired', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure: EXPIRED }, {}];
    await saveState(world);
    await world.write('raft/data', 'x');
    await world.node.resume(NEVER);
    expect(world.node.status().state).toBe('error');
    await world.init({ forceNewCluster: true });
    expect(world.last.options.forceNewCluster).toBe(true);
    expect(world.node.status().state).toBe('active');
  });

  test('by force uses the unlock key of the running manager', async () => {
    const unlockKey = new Uint8Array(32).fill(7);
    const world = new LocalNodeWorld();
    world.scripts = [{ unlockKey }];
    await world.init();
    await world.init({ forceNewCluster: true });
    expect(world.last.options).toMatchObject({ forceNewCluster: true, unlockKey });
  });

  test('by force keeps the data if it fails, and can be repeated', async () => {
    const unlockKey = new Uint8Array(32).fill(7);
    const world = new LocalNodeWorld();
    world.scripts = [{ unlockKey }, { failure: new Error('address in use') }, {}];
    await world.init();
    await world.write('raft/data', 'x');
    await expect(world.init({ forceNewCluster: true })).rejects.toThrow('address in use');
    expect(world.node.status()).toMatchObject({ state: 'error', error: 'address in use' });
    const refused = [503, 'This node is already part of a swarm, but has an error: address in use'];
    expect(await refusal(world.init())).toEqual(refused);
    expect(await refusal(world.join())).toEqual(refused);
    expect(await world.disk.exists(`${STATE_DIR}/raft/data`)).toBe(true);
    await world.init({ forceNewCluster: true });
    expect(world.last.options).toMatchObject({ forceNewCluster: true, unlockKey });
  });

  test('by force keeps the data of a locked manager, which can then be unlocked', async () => {
    const world = new LocalNodeWorld();
    await world.init();
    world.scripts = [{ failure: LOCKED }, {}];
    expect(await refusal(world.init({ forceNewCluster: true }))).toEqual([503, TEXTS.locked]);
    expect(world.node.status().state).toBe('locked');
    await world.node.unlock(KEY);
    expect(world.node.status().state).toBe('active');
    expect(world.last.options).toMatchObject({ forceNewCluster: true, listenRemoteApi: '0.0.0.0:2377' });
  });
});

describe('join', () => {
  test('starts a node that connects to the first remote address, and records its success', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ role: 'swarm-worker', hangs: true }];
    const join = world.join({
      remoteAddrs: ['192.0.2.1', '192.0.2.2:2377'],
      advertiseAddr: 'eth0',
      dataPathAddr: 'eth0',
      availability: 'pause',
    });
    await world.clock.settle();
    expect(world.last.options).toMatchObject({
      joinAddr: '192.0.2.1:2377',
      joinToken: '',
      listenRemoteApi: '0.0.0.0:2377',
      advertiseRemoteApi: '192.0.2.10:2377',
      availability: NodeSpec_Availability.PAUSE,
    });
    expect(await world.saved()).toMatchObject({ RemoteAddr: '192.0.2.1:2377', JoinInProgress: true });
    world.last.becomeReady();
    await join;
    await world.clock.settle();
    expect(await world.saved()).toMatchObject({ LocalAddr: '', JoinInProgress: false });
  });

  test('by a token for managers makes a manager', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ role: 'swarm-manager', managers: ['REACHABLE', 'REACHABLE'] }];
    await world.join({ joinToken: `SWMTKN-1-${'0'.repeat(50)}-${'1'.repeat(25)}` });
    expect(world.last.options.joinToken).toMatch(/^SWMTKN-1-/);
    expect(world.node.status()).toMatchObject({ state: 'active', isManager: true });
    expect(world.node.manager().nodeId).toBe('n1');
  });

  test('uses the source address of its connections, unless an address is advertised', async () => {
    const world = new LocalNodeWorld();
    world.sourceAddress = async (remote) => (remote === '192.0.2.1:2377' ? '192.0.2.77' : '');
    await world.join();
    expect(world.node.status().nodeAddr).toBe('192.0.2.77');
    const advertising = new LocalNodeWorld();
    await advertising.join({ advertiseAddr: '198.51.100.1' });
    expect(advertising.node.status().nodeAddr).toBe('198.51.100.1');
  });

  test.each([
    [{ listenAddr: '' }, 400, 'invalid ListenAddr "": invalid empty address'],
    [{ remoteAddrs: [] }, 400, TEXTS.remoteNeeded],
    [{ remoteAddrs: ['192.0.2.1', ''] }, 400, 'invalid remoteAddr "": invalid empty address'],
    [{ joinToken: 'nonsense' }, 500, 'invalid join token'],
    [{ availability: 'boss' }, 500, 'invalid Availability: "boss"'],
    [
      { dataPathAddr: '0.0.0.0' },
      400,
      'data path address must be a non-zero IP address or network interface (without a port number)',
    ],
  ])('%j is refused before anything starts', async (changes, status, text) => {
    const world = new LocalNodeWorld();
    expect(await refusal(world.join(changes))).toEqual([status, text]);
    expect(world.nodes).toEqual([]);
  });

  test('ignores an advertise address that does not resolve', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ role: 'swarm-worker' }];
    await world.join({ advertiseAddr: 'nowhere' });
    expect(world.last.options.advertiseRemoteApi).toBeUndefined();
    expect(world.node.status().nodeAddr).toBe('192.0.2.10');
  });

  test('fails without a route to the remote address, unless the node listens on one address', async () => {
    const world = new LocalNodeWorld();
    world.sourceAddress = () => Promise.reject(new Error('network is unreachable'));
    expect(await refusal(world.join())).toEqual([500, 'could not find local IP address: network is unreachable']);
    await world.join({ listenAddr: 'eth0' });
    expect(world.node.status().nodeAddr).toBe('192.0.2.10');
  });

  test('leaves nothing behind if it fails within 20 seconds, and returns the remote error', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure: new SwarmError(Code.UNAVAILABLE, 'connection error: refused') }];
    await expect(world.join()).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    expect(world.node.status().state).toBe('inactive');
    expect(await world.disk.list(STATE_DIR)).toEqual([]);
  });

  test('returns an error after 20 seconds, but continues in the background', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ role: 'swarm-worker', hangs: true }];
    const answered = refusal(world.join());
    await world.clock.advance(19_999);
    expect(world.node.status().state).toBe('pending');
    await world.clock.advance(1);
    expect(await answered).toEqual([503, TEXTS.joinTimeout]);
    expect(world.node.status().state).toBe('pending');
    expect(await world.saved()).toMatchObject({ JoinInProgress: true });
    world.last.becomeReady();
    await world.clock.settle();
    expect(world.node.status().state).toBe('active');
    expect(await world.saved()).toMatchObject({ JoinInProgress: false });
  });
});

describe('leave', () => {
  test('leaves no files behind, even if a join is being recorded at that time', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ role: 'swarm-worker', hangs: true }];
    const joining = refusal(world.join());
    await world.clock.advance(20_000);
    await joining;
    const { promise: held, resolve: release } = Promise.withResolvers<void>();
    world.disk.intercept = ({ kind }) => (kind === 'open' ? held : undefined);
    world.last.becomeReady();
    await world.clock.settle();
    const leaving = world.node.leave(true);
    await world.clock.settle();
    release();
    await leaving;
    await world.clock.settle();
    expect(await world.disk.list(STATE_DIR)).toEqual([]);
  });

  test('without a swarm is refused, by force as well', async () => {
    const { node } = new LocalNodeWorld();
    expect(await refusal(node.leave(false))).toEqual([503, TEXTS.notInSwarm]);
    expect(await refusal(node.leave(true))).toEqual([503, TEXTS.notInSwarm]);
  });

  test('stops a worker, removes its tasks and what is in its directory', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ role: 'swarm-worker' }];
    await world.join();
    await world.write('worker/tasks.db', 'x');
    await world.node.leave(false);
    expect(world.last.stopped).toBe(true);
    expect(world.removedTasksOf).toEqual(['n1']);
    expect(await world.disk.exists(STATE_DIR)).toBe(true);
    expect(await world.disk.list(STATE_DIR)).toEqual([]);
    expect(world.node.status()).toMatchObject({ state: 'inactive', nodeAddr: '', dataPathAddr: '' });
  });

  test('waits for the cluster volumes to be unpublished, but not forever', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ role: 'swarm-worker' }];
    await world.join();
    world.last.unpublishVolumes = () => new Promise(() => undefined);
    const leaving = world.node.leave(true);
    await world.clock.advance(119_000);
    expect(world.last.stopped).toBe(false);
    await world.clock.advance(1_000);
    await leaving;
    expect(world.last.stopped).toBe(true);
  });

  test('erases the state even if its tasks cannot be removed', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ role: 'swarm-worker' }];
    await world.join();
    await world.write('certificates/swarm-node.crt', 'x');
    world.removeTasks = () => Promise.reject(new Error('no container engine answers'));
    await world.node.leave(false);
    expect(await world.disk.list(STATE_DIR)).toEqual([]);
    expect(world.errors).toEqual(['cannot remove what the tasks of this node left behind']);
  });

  const RESTORE = TEXTS.restoreHint;
  test.each([
    ['the last manager', { managers: ['REACHABLE'] }, TEXTS.lastManager],
    [
      'one of two',
      { managers: ['REACHABLE', 'REACHABLE'] },
      `Removing this node leaves 1 managers out of 2. Without a Raft quorum your swarm will be inaccessible. ${RESTORE}`,
    ],
    [
      'one of three with one away',
      { managers: ['REACHABLE', 'REACHABLE', 'UNREACHABLE'] },
      `Removing this node leaves 1 managers out of 3. Without a Raft quorum your swarm will be inaccessible. ${RESTORE}`,
    ],
    ['one of three', { managers: ['REACHABLE', 'REACHABLE', 'REACHABLE'] }, RESTORE],
    ['one that is not reachable itself', { managers: ['UNREACHABLE', 'REACHABLE'] }, RESTORE],
    ['one among those of unknown state', { managers: ['REACHABLE', 'REACHABLE', 'REACHABLE', 'UNKNOWN'] }, RESTORE],
    ['one without a control connection', { control: false }, `${TEXTS.mayLoseConsensus}${RESTORE}`],
    ['one that does not answer', { silent: true }, RESTORE],
  ] as const)('of %s needs force', async (_what, script, text) => {
    const world = new LocalNodeWorld();
    world.scripts = [script];
    await world.init();
    const answer = refusal(world.node.leave(false));
    await world.clock.advance(5_000);
    expect(await answer).toEqual([503, `${TEXTS.managerLeave}${text}`]);
    expect(world.node.status().state).toBe('active');
    await world.node.leave(true);
    expect(world.node.status().state).toBe('inactive');
  });

  test('of a locked manager needs force', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure: LOCKED }];
    await saveState(world);
    await world.node.resume(NEVER);
    expect(await refusal(world.node.leave(false))).toEqual([503, TEXTS.lockedLeave]);
    await world.node.leave(true);
    expect(world.node.status().state).toBe('inactive');
  });

  test.each([
    ['is locked', LOCKED],
    ['has expired', EXPIRED],
  ])('by force removes the tasks of a node that %s', async (_what, failure) => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure }];
    const { clock, deps } = testWorld();
    const nowMs = clock.nowMs();
    const { root } = await createRootCa(deps, nowMs);
    const { pair } = await issueLocally(root, MANAGER, { ...deps, nowMs });
    await saveState(world);
    await world.write('certificates/swarm-node.crt', pair.certificatePem);
    await world.node.resume(NEVER);
    await world.node.leave(true);
    expect(world.removedTasksOf).toEqual([MANAGER.nodeId]);
  });

  test('needs force on a node with an expired certificate only if it was a manager', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure: EXPIRED }];
    await saveState(world);
    await world.write('raft/data', 'x');
    await world.node.resume(NEVER);
    expect(await refusal(world.node.leave(false))).toEqual([
      503,
      `${TEXTS.managerLeave}${TEXTS.mayLoseConsensus}${RESTORE}`,
    ]);
    await world.disk.remove(`${STATE_DIR}/raft`);
    await world.node.leave(false);
    expect(world.node.status().state).toBe('inactive');
  });

  test('cancels a pending restart of the node', async () => {
    const world = new LocalNodeWorld();
    await world.init();
    world.last.fail(new Error('lost'));
    await world.clock.settle();
    expect(world.node.status()).toMatchObject({ state: 'error', error: 'lost' });
    await world.node.leave(true);
    await world.clock.advance(60_000);
    expect(world.nodes).toHaveLength(1);
    expect(world.clock.pendingTimers).toBe(0);
  });
});

describe('unlock', () => {
  test('is refused if the node is not locked, whatever the key', async () => {
    const world = new LocalNodeWorld();
    expect(await refusal(world.node.unlock('nonsense'))).toEqual([503, TEXTS.noSwarm]);
    await world.init();
    expect(await refusal(world.node.unlock('nonsense'))).toEqual([409, TEXTS.notLocked]);
    const worker = new LocalNodeWorld();
    worker.scripts = [{ role: 'swarm-worker' }];
    await worker.join();
    expect(await refusal(worker.node.unlock(KEY))).toEqual([503, TEXTS.worker]);
  });

  test('starts the node with the key, and refuses malformed keys without a try', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure: LOCKED }, { failure: LOCKED }, { failure: new Error('disk on fire') }];
    await saveState(world);
    await world.node.resume(NEVER);
    expect(await refusal(world.node.unlock('nonsense'))).toEqual([400, 'invalid key string']);
    expect(await refusal(world.node.unlock(''))).toEqual([400, 'invalid key string']);
    expect(world.nodes).toHaveLength(1);
    expect(await refusal(world.node.unlock(KEY))).toEqual([401, TEXTS.invalidKey]);
    expect(world.node.status().state).toBe('locked');
    expect(await refusal(world.node.unlock(KEY))).toEqual([500, 'swarm component could not be started: disk on fire']);
    expect(Array.from(world.last.options.unlockKey ?? [])).toEqual(Array.from({ length: 32 }, () => 7));
  });
});

describe('unlock of one manager among several', () => {
  test('resumes a join that was interrupted, instead of creating a new swarm', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure: LOCKED }, {}];
    await saveState(world, { RemoteAddr: '192.0.2.1:2377', JoinInProgress: true });
    await world.node.resume(NEVER);
    await world.node.unlock(KEY);
    expect(world.last.options.joinAddr).toBe('192.0.2.1:2377');
  });

  test('returns after 20 seconds without the other managers, and the node keeps starting', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure: LOCKED }, { hangs: true, control: false }];
    await saveState(world);
    await world.node.resume(NEVER);
    let unlocked = false;
    const unlock = world.node.unlock(KEY).then(() => (unlocked = true));
    await world.clock.advance(19_999);
    expect(unlocked).toBe(false);
    await world.clock.advance(1);
    await unlock;
    expect(world.node.status().state).toBe('pending');
    expect(await refusal(world.node.unlock(KEY))).toEqual([503, TEXTS.noControl]);
    world.last.becomeReady();
    await world.clock.settle();
    expect(world.node.status().state).toBe('active');
  });
});

describe('stopping the engine', () => {
  test.each([
    ['an init', (world: LocalNodeWorld) => world.init(), false],
    ['a join, which goes on at the next start', (world: LocalNodeWorld) => world.join(), true],
  ])('does not wait for %s', async (_what, begin, keepsState) => {
    const world = new LocalNodeWorld();
    world.scripts = [{ hangs: true }];
    const begun = begin(world).then(
      () => 'done',
      () => 'given up',
    );
    await world.clock.settle();
    await world.node.stop();
    expect(await begun).toBe('given up');
    expect(world.last.stopped).toBe(true);
    expect((await world.saved()) !== undefined).toBe(keepsState);
    expect(world.clock.pendingTimers).toBe(0);
  });

  test('does not wait for an unlock, and prevents further starts', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure: LOCKED }, { hangs: true }];
    await saveState(world);
    await world.node.resume(NEVER);
    const unlock = refusal(world.node.unlock(KEY));
    await world.clock.settle();
    const stop = world.node.stop();
    const late = refusal(world.join());
    await stop;
    expect((await unlock)[0]).toBe(500);
    expect((await late)[0]).toBe(503);
    expect(world.nodes).toHaveLength(2);
  });

  test.each([
    [['REACHABLE', 'REACHABLE'], 1],
    [['REACHABLE', 'REACHABLE', 'UNREACHABLE'], 1],
    [['REACHABLE', 'REACHABLE', 'REACHABLE'], 0],
    [['REACHABLE'], 0],
  ] as const)('logs an error if the quorum is lost with it: %j', async (managers, count) => {
    const world = new LocalNodeWorld();
    world.scripts = [{ managers }];
    await world.init();
    await world.node.stop();
    expect(world.errors).toHaveLength(count);
  });

  test('waits at most one second for the list of managers', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ silent: true }];
    await world.init();
    const stop = world.node.stop();
    await world.clock.advance(1_000);
    await stop;
    expect(world.last.stopped).toBe(true);
  });
});

describe('a restarted engine', () => {
  test('stays inactive if there is no saved node', async () => {
    const world = new LocalNodeWorld();
    await world.node.resume(NEVER);
    expect(world.node.status().state).toBe('inactive');
    expect(world.nodes).toEqual([]);
  });

  test('erases a state without a certificate', async () => {
    const world = new LocalNodeWorld();
    await world.write('docker-state.json', '{}');
    await world.write('raft/data', 'x');
    await world.node.resume(NEVER);
    expect(world.nodes).toEqual([]);
    expect(await world.disk.list(STATE_DIR)).toEqual([]);
  });

  test('starts the node with its saved options, without tokens', async () => {
    const world = new LocalNodeWorld();
    await world.init({
      listenAddr: 'eth0:3000',
      dataPathPort: 5000,
      subnetSize: 26,
      defaultAddressPool: ['10.1.0.0/16'],
    });
    await world.write('certificates/swarm-node.crt', 'x');
    const next = new LocalNodeWorld({ disk: world.disk });
    await next.node.resume(NEVER);
    expect(next.node.status()).toMatchObject({ state: 'active', nodeAddr: '192.0.2.10' });
    expect(next.last.options).toEqual({
      stateDir: STATE_DIR,
      listenControlApi: '/control.sock',
      listenRemoteApi: '192.0.2.10:3000',
      advertiseRemoteApi: '192.0.2.10:3000',
      defaultAddressPool: ['10.1.0.0/16'],
      subnetSize: 26,
      dataPathPort: 5000,
    });
  });

  test('keeps the addresses of a worker, which it needs after a promotion', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ role: 'swarm-worker' }];
    await world.join({ listenAddr: 'eth0:3000', advertiseAddr: '198.51.100.1' });
    await world.clock.settle();
    await world.write('certificates/swarm-node.crt', 'x');
    const next = new LocalNodeWorld({ disk: world.disk });
    next.scripts = [{ role: 'swarm-worker' }];
    await next.node.resume(NEVER);
    expect(next.last.options).toMatchObject({
      listenRemoteApi: '192.0.2.10:3000',
      advertiseRemoteApi: '198.51.100.1:3000',
    });
    expect(next.last.options).not.toHaveProperty('joinAddr');
  });

  test('finds its own address again, and starts without one if there is no route', async () => {
    const world = new LocalNodeWorld();
    await saveState(world, { LocalAddr: '', AdvertiseAddr: '', RemoteAddr: '192.0.2.1:2377' });
    world.sourceAddress = async () => '192.0.2.99';
    await world.node.resume(NEVER);
    expect(world.node.status().nodeAddr).toBe('192.0.2.99');
    const cutOff = new LocalNodeWorld({ disk: world.disk });
    cutOff.sourceAddress = () => Promise.reject(new Error('network is unreachable'));
    await cutOff.node.resume(NEVER);
    expect(cutOff.node.status()).toMatchObject({ state: 'active', nodeAddr: '' });
  });

  test('goes on with a join that was in progress', async () => {
    const world = new LocalNodeWorld();
    await saveState(world, { JoinInProgress: true, RemoteAddr: '192.0.2.1:2377' });
    await world.node.resume(NEVER);
    expect(world.last.options.joinAddr).toBe('192.0.2.1:2377');
    await world.clock.settle();
    expect(await world.saved()).toMatchObject({ JoinInProgress: false });
  });

  test('waits up to 20 seconds until the node is ready', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ hangs: true }];
    await saveState(world);
    let resumed = false;
    const resume = world.node.resume(NEVER).then(() => (resumed = true));
    await world.clock.advance(19_999);
    expect(resumed).toBe(false);
    await world.clock.advance(1);
    await resume;
    expect(world.node.status().state).toBe('pending');
  });

  test('retries if the node cannot start yet, for example if its address is not up', async () => {
    const world = new LocalNodeWorld();
    const unavailable = new SwarmError(Code.FAILED_PRECONDITION, 'cannot assign requested address');
    world.scripts = [{ failure: unavailable }, { failure: unavailable }, {}];
    await saveState(world);
    await world.node.resume(NEVER);
    expect(world.node.status()).toMatchObject({ state: 'error', error: 'cannot assign requested address' });
    await world.clock.advance(1_000);
    expect(world.node.status().state).toBe('active');
  });

  test('waits for the key where the node is locked', async () => {
    const world = new LocalNodeWorld();
    world.scripts = [{ failure: LOCKED }];
    await saveState(world);
    await world.node.resume(NEVER);
    await world.clock.advance(120_000);
    expect(world.node.status().state).toBe('locked');
    expect(world.nodes).toHaveLength(1);
  });

  test('reports a state that it cannot read, and does not touch it', async () => {
    const world = new LocalNodeWorld({ disk: new SimDisk() });
    await saveState(world);
    await world.write('docker-state.json', '{"ListenAddr":');
    await world.node.resume(NEVER);
    expect(world.node.status()).toMatchObject({ state: 'error', error: expect.stringContaining('is damaged') });
    await expect(world.init()).rejects.toThrow('is damaged');
    expect(world.nodes).toEqual([]);
    expect(await world.disk.exists(`${STATE_DIR}/certificates/swarm-node.crt`)).toBe(true);
  });
});

test('a restart uses the unlock key and --force-new-cluster of the command line', async () => {
  const world = new LocalNodeWorld();
  await saveState(world);
  const resumption = { unlockKey: new Uint8Array(32).fill(7), forceNewCluster: true };
  await world.node.resume(NEVER, resumption);
  expect(world.last.options).toMatchObject(resumption);
});

test('a call that the manager does not answer ends after 20 seconds', async () => {
  const world = new LocalNodeWorld();
  world.scripts = [{ silent: true }];
  await world.init();
  const { control } = world.node.manager();
  const call = control.listNodes({}, { signal: NEVER, timeoutMs: 20_000 });
  const outcome = expect(call).rejects.toMatchObject({
    code: Code.DEADLINE_EXCEEDED,
    rpcText: 'rpc error: code = DeadlineExceeded desc = context deadline exceeded',
  });
  await world.clock.advance(20_000);
  await outcome;
  expect(world.clock.pendingTimers).toBe(0);
});

test('stopping the engine keeps the state', async () => {
  const world = new LocalNodeWorld();
  await world.init();
  await world.node.stop();
  expect(world.last.stopped).toBe(true);
  expect(await world.saved()).toBeDefined();
});

/** Saves a state as a previous process would. */
async function saveState(world: LocalNodeWorld, changes: Readonly<Record<string, unknown>> = {}): Promise<void> {
  const state = { LocalAddr: '192.0.2.10', ListenAddr: '0.0.0.0:2377', AdvertiseAddr: '192.0.2.10:2377', ...changes };
  await world.write('docker-state.json', JSON.stringify(state));
  await world.write('certificates/swarm-node.crt', 'x');
}
