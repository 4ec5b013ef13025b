import { beforeEach, describe, expect, it } from 'vitest';

import { Control, Dispatcher, Heartbeats, LogBroker, Raft, RaftMembership, Watch } from '../../api/index.js';
import { AsyncQueue, Code, SwarmError, aborted } from '../../base/index.js';
import { lostLeadership, RAFT_TEXTS } from '../../consensus/group/index.js';
import { bindService, createClient } from '../../rpc/index.js';
import { servicesFor } from './leader-proxy.js';
import { withReadBarrier } from './read-barrier.js';
import { ProxyWorld } from './world.test-helper.js';

const NEVER = new AbortController().signal;

let world: ProxyWorld;
beforeEach(async () => {
  world = new ProxyWorld();
  for (const manager of world.managers) await manager.listen();
  world.elect(1n);
});

const heartbeat = (channel = world.two.dialWorker(), options = {}): Promise<unknown> =>
  world.settled(createClient(Dispatcher, channel).heartbeat({}, { signal: NEVER, ...options }));

describe('a leader that is elected again', () => {
  it.each([
    ['a worker', () => createClient(Dispatcher, world.one.dialWorker()).heartbeat({}, { signal: NEVER })],
    ['its socket', () => createClient(Control, world.one.dialSocket()).getNode({}, { signal: NEVER })],
    ["a follower's socket", () => createClient(Control, world.two.dialSocket()).getNode({}, { signal: NEVER })],
  ])('handles a call from %s only after it has migrated', async (_from, call) => {
    world.elect(3n);
    world.one.hasMigrated = false;
    world.elect(1n);
    const answer: Promise<unknown> = call();
    await world.clock.advance(3_500);
    expect(world.one.seen).toEqual([]);
    world.one.leader.beginServing();
    await world.clock.advance(100);
    expect(world.one.seen).toHaveLength(1);
    await answer;
  });
});

describe('a remote call', () => {
  it('is handled here by the leader', async () => {
    await heartbeat(world.one.dialWorker());
    expect(world.one.seen).toMatchObject([{ peer: { nodeId: 'worker-1' } }]);
    expect(world.one.seen[0]?.headers.size).toBe(0);
  });

  it('is forwarded by a follower with the identity of the caller', async () => {
    await heartbeat();
    expect(world.two.seen).toEqual([]);
    expect(world.one.seen).toMatchObject([
      {
        peer: { nodeId: 'worker-1', role: 'swarm-worker', clusterId: 'cluster-1', forwardedBy: 'node-2' },
        remoteAddr: expect.stringMatching(/^10\.0\.0\.100:/),
      },
    ]);
    expect(world.one.seen[0]?.headers.get('redirect')).toMatch(/^10\.0\.0\.100:/);
  });

  it('is handled by a follower when its service does not need the leader', async () => {
    const { getNode } = createClient(Control, world.two.dialManager());
    expect(await world.settled(getNode({}, { signal: NEVER }))).toMatchObject({ node: { id: 'node-2' } });
  });

  it('is passed on once only', async () => {
    world.one.group.follow(3n);
    const failure = await heartbeat();
    expect(failure).toMatchObject({
      code: Code.RESOURCE_EXHAUSTED,
      message: expect.stringMatching(/^more than one redirect to leader from: \[10\.0\.0\.100:\d+\]$/),
    });
    expect(world.three.seen).toEqual([]);
  });

  it('shares one connection with all others, and makes a new one for a new leader', async () => {
    const { getNode } = createClient(Control, world.two.dialSocket());
    for (let i = 0; i < 5; i++) await world.settled(getNode({}, { signal: NEVER }));
    const connections = new Set(world.one.seen.map(({ remoteAddr }) => remoteAddr));
    expect(connections.size).toBe(1);
    world.elect(3n);
    await heartbeat();
    expect(world.three.seen).toHaveLength(1);
  });

  it('passes on the errors of the leader', async () => {
    world.one.before = () => Promise.reject(new SwarmError(Code.NOT_FOUND, 'no such node'));
    expect(await heartbeat()).toMatchObject({ code: Code.NOT_FOUND, message: 'no such node' });
    expect(world.one.seen).toHaveLength(1);
    world.one.before = () => Promise.reject(new SwarmError(Code.UNAVAILABLE, 'busy'));
    expect(await heartbeat()).toMatchObject({ code: Code.UNAVAILABLE, message: 'busy' });
    expect(world.one.seen).toHaveLength(2);
  });

  it('ends at the leader when the caller gives up or its time is over', async () => {
    let signal: AbortSignal | undefined;
    world.one.before = (context) => {
      signal = context.signal;
      return aborted(context.signal);
    };
    const client = createClient(Dispatcher, world.two.dialWorker());
    const life = new AbortController();
    const cancelled = client.heartbeat({}, { signal: life.signal }).catch((error: unknown) => error);
    await world.until(() => signal !== undefined);
    life.abort(new SwarmError(Code.CANCELED, 'enough'));
    expect(await world.settled(cancelled)).toMatchObject({ message: 'enough' });
    await world.until(() => signal?.aborted === true);
    signal = undefined;
    expect(await heartbeat(world.two.dialWorker(), { timeoutMs: 500 })).toMatchObject({ code: Code.DEADLINE_EXCEEDED });
    await world.clock.advance(10);
    expect((signal as AbortSignal | undefined)?.aborted).toBe(true);
  });
});

describe('a local call', () => {
  it('reaches the leader as a call of this manager itself', async () => {
    const { getNode } = createClient(Control, world.two.dialSocket());
    const headers = new Map([
      ['forwarded_cert', 'true'],
      ['forwarded_cert_cn', 'somebody'],
      ['kept', 'yes'],
    ]);
    expect(await world.settled(getNode({}, { signal: NEVER, headers }))).toMatchObject({ node: { id: 'node-1' } });
    expect(world.one.seen).toMatchObject([{ peer: { nodeId: 'node-2', role: 'swarm-manager' } }]);
    expect(world.one.seen[0]?.peer?.forwardedBy).toBeUndefined();
    expect([...(world.one.seen[0]?.headers ?? [])]).toEqual([
      ['kept', 'yes'],
      ['redirect', '@'],
    ]);
  });

  it('does not find what is for other machines only', () => {
    const deps = { leader: world.one.leader, clock: world.clock };
    const all = [Raft, RaftMembership, Watch, Control].map((service) => bindService(service, {}));
    const names = (origin: 'remote' | 'local') => servicesFor(origin, all, deps).map(({ service }) => service.name);
    expect(names('local')).toEqual(['Watch', 'Control']);
    expect(names('remote')).toEqual(['Raft', 'RaftMembership', 'Watch', 'Control']);
  });
});

describe('without a leader', () => {
  beforeEach(() => world.elect(0n));

  it('a call waits for one', async () => {
    world.clock.setTimer(3_300, () => world.two.group.follow(1n));
    world.clock.setTimer(3_000, () => world.one.group.follow(1n));
    expect(await heartbeat()).toMatchObject({ $typeName: 'docker.swarmkit.v1.HeartbeatResponse' });
    expect(world.clock.monotonicMs()).toBeLessThan(3_400);
    expect(world.two.group.listeners).toBe(1);
  });

  it('a call fails at once when the quorum is lost', async () => {
    const expected = { code: Code.UNKNOWN, message: RAFT_TEXTS.lostQuorum };
    world.two.group.set({ hasLostQuorum: true });
    expect(await heartbeat()).toMatchObject(expected);
    expect(world.clock.monotonicMs()).toBeLessThan(50);
    world.two.group.set({ hasLostQuorum: false });
    world.clock.setTimer(2_000, () => world.two.group.set({ hasLostQuorum: true }));
    expect(await heartbeat()).toMatchObject(expected);
  });

  it('a call waits while the leader is silent, because that one may answer from old state', async () => {
    world.elect(1n);
    world.two.group.set({ isLeaderSilent: true });
    world.clock.setTimer(3_000, () => world.two.group.set({ leaderId: 3n, isLeaderSilent: false }));
    world.clock.setTimer(3_000, () => world.three.group.follow(3n));
    await heartbeat();
    expect(world.one.seen).toEqual([]);
    expect(world.three.seen).toHaveLength(1);
  });

  it('a call fails after the request timeout, or earlier at its own deadline', async () => {
    expect(await heartbeat()).toMatchObject({ code: Code.UNAVAILABLE, message: RAFT_TEXTS.noLeader });
    expect(world.clock.monotonicMs()).toBeGreaterThan(24_000);
    expect(await heartbeat(world.two.dialWorker(), { timeoutMs: 2_000 })).toMatchObject({
      code: Code.DEADLINE_EXCEEDED,
    });
    await world.until(() => world.two.group.listeners === 1, 10);
  });

  it('a call waits until the leader elect has applied its log', async () => {
    world.two.group.set({ leaderId: 2n, isLeading: false });
    world.clock.setTimer(700, () => world.two.group.follow(2n));
    await heartbeat();
    expect(world.two.seen).toHaveLength(1);
    expect(world.clock.monotonicMs()).toBeGreaterThan(699);
  });
});

describe('when the connection to the leader fails', () => {
  it('a unary call is made once more with the next leader that serves', async () => {
    world.network.crash(world.one.host, 'process');
    world.three.health.set('Raft', 'not-serving');
    world.clock.setTimer(800, () => world.two.group.follow(3n));
    world.clock.setTimer(700, () => world.three.group.follow(3n));
    world.clock.setTimer(2_800, () => world.three.health.set('Raft', 'serving'));
    expect(await heartbeat()).toMatchObject({ $typeName: 'docker.swarmkit.v1.HeartbeatResponse' });
    expect(world.three.seen).toHaveLength(1);
    expect(world.clock.monotonicMs()).toBeGreaterThan(2_800);
  });

  it('a unary call in progress is retried, and handled locally if this manager now leads', async () => {
    world.one.before = ({ signal }) => aborted(signal);
    world.clock.setTimer(100, () => world.network.crash(world.one.host, 'process'));
    world.clock.setTimer(300, () => world.two.group.follow(2n));
    expect(await heartbeat()).toMatchObject({ $typeName: 'docker.swarmkit.v1.HeartbeatResponse' });
    expect(world.two.seen).toHaveLength(1);
  });

  it('a change that the leader may have applied is not retried, and fails with Unavailable', async () => {
    const { removeNode } = createClient(Control, world.two.dialSocket());
    world.one.before = ({ signal }) => aborted(signal);
    world.clock.setTimer(100, () => world.network.crash(world.one.host, 'process'));
    world.clock.setTimer(300, () => world.two.group.follow(2n));
    const failure = await world.settled(removeNode({}, { signal: NEVER }));
    expect(failure).toMatchObject({ code: Code.UNAVAILABLE, message: expect.stringContaining('transport is closing') });
    await world.clock.advance(2_000);
    expect(world.one.seen).toHaveLength(1);
    expect(world.two.seen).toEqual([]);
  });

  it('a change that never reached the leader is made with the next one', async () => {
    const { removeNode } = createClient(Control, world.two.dialSocket());
    world.network.crash(world.one.host, 'process');
    world.clock.setTimer(300, () => world.two.group.follow(2n));
    expect(await world.settled(removeNode({}, { signal: NEVER }))).toMatchObject({
      $typeName: 'docker.swarmkit.v1.RemoveNodeResponse',
    });
    expect(world.two.seen).toHaveLength(1);
  });

  it('a unary call is not repeated a second time', async () => {
    world.network.crash(world.one.host, 'process');
    world.clock.setTimer(200, () => world.two.group.follow(3n));
    world.three.group.follow(3n);
    world.three.before = async ({ signal }) => {
      world.network.crash(world.three.host, 'process');
      await aborted(signal);
    };
    expect(await heartbeat()).toMatchObject({ code: Code.UNAVAILABLE });
    expect(world.three.seen).toHaveLength(1);
    expect(world.clock.monotonicMs()).toBeLessThan(1_000);
  });

  it('calls in progress at a leader that fell silent end soon after the next was elected', async () => {
    world.one.before = ({ signal }) => aborted(signal);
    world.clock.setTimer(100, () => world.network.crash(world.one.host, 'machine'));
    world.clock.setTimer(1_000, () => world.elect(3n));
    await heartbeat();
    expect(world.three.seen).toHaveLength(1);
    expect(world.clock.monotonicMs()).toBeLessThan(2_500);
  });

  it('a stream without an answer yet starts over with the next leader that serves', async () => {
    world.network.crash(world.one.host, 'process');
    world.clock.setTimer(800, () => world.two.group.follow(3n));
    world.clock.setTimer(700, () => world.three.group.follow(3n));
    const { session } = createClient(Dispatcher, world.two.dialWorker());
    const messages = session({}, { signal: NEVER })[Symbol.asyncIterator]();
    expect(await world.settled(messages.next())).toMatchObject({ value: { sessionId: 'node-3' } });
    expect(world.three.seen).toHaveLength(1);
    expect(world.three.seen).toMatchObject([{ peer: { nodeId: 'worker-1', forwardedBy: 'node-2' } }]);
    world.network.crash(world.three.host, 'process');
    expect(await world.settled(messages.next(), 3_000)).toMatchObject({ code: Code.UNAVAILABLE });
  });

  it('a stream without an answer yet is served here by a new leader', async () => {
    world.network.crash(world.one.host, 'process');
    world.clock.setTimer(300, () => world.two.group.follow(2n));
    const { session } = createClient(Dispatcher, world.two.dialWorker());
    const messages = session({}, { signal: NEVER })[Symbol.asyncIterator]();
    expect(await world.settled(messages.next())).toMatchObject({ value: { sessionId: 'node-2' } });
    world.elect(3n);
    expect(await world.settled(messages.next())).toMatchObject({ message: RAFT_TEXTS.lostLeadership });
  });

  it('streams that were answered end and are not repeated', async () => {
    const { session } = createClient(Dispatcher, world.two.dialWorker());
    const messages = session({}, { signal: NEVER })[Symbol.asyncIterator]();
    expect(await world.settled(messages.next())).toMatchObject({ value: { sessionId: 'node-1' } });
    world.network.crash(world.one.host, 'process');
    expect(await world.settled(messages.next(), 3_000)).toMatchObject({ code: Code.UNAVAILABLE });
    expect(world.three.seen).toEqual([]);
  });

  it('a stream without a reply waits for the next election', async () => {
    world.network.crash(world.one.host, 'process');
    world.clock.setTimer(1_200, () => world.three.group.follow(3n));
    world.clock.setTimer(1_300, () => world.two.group.follow(3n));
    const { session } = createClient(Dispatcher, world.two.dialWorker());
    const messages = session({}, { signal: NEVER })[Symbol.asyncIterator]();
    expect(await world.settled(messages.next(), 5_000)).toMatchObject({ value: { sessionId: 'node-3' } });
    expect(world.clock.monotonicMs()).toBeLessThan(2_500);
    void messages.return?.();
  });
});

describe('streams', () => {
  it('of replies are passed on, and end at the leader when the reader leaves', async () => {
    const { session } = createClient(Dispatcher, world.two.dialWorker());
    const messages = session({}, { signal: NEVER })[Symbol.asyncIterator]();
    expect(await world.settled(messages.next())).toMatchObject({ value: { sessionId: 'node-1' } });
    void messages.return?.();
    await world.until(() => world.one.ends.length === 1);
  });

  it('of requests are passed on', async () => {
    const { publishLogs } = createClient(LogBroker, world.two.dialWorker());
    async function* logs() {
      for (const subscriptionId of ['a', 'b', 'c']) yield await Promise.resolve({ subscriptionId });
    }
    await world.settled(publishLogs(logs(), { signal: NEVER }));
    expect(world.one.published).toEqual(['a', 'b', 'c']);
    expect(world.one.seen[0]?.peer).toMatchObject({ nodeId: 'worker-1', forwardedBy: 'node-2' });
  });

  it('in both directions are passed on, and end with the leadership', async () => {
    const requests = new AsyncQueue<{ sessionId: string }>(1);
    const { beat } = createClient(Heartbeats, world.two.dialWorker());
    const replies = beat(requests.iterate(NEVER), { signal: NEVER })[Symbol.asyncIterator]();
    for (let i = 0; i < 3; i++) {
      requests.push({ sessionId: String(i) });
      expect(await world.settled(replies.next())).toMatchObject({ done: false });
    }
    expect(world.one.seen).toMatchObject([{ peer: { nodeId: 'worker-1', forwardedBy: 'node-2' } }]);
    world.one.group.follow(3n);
    expect(await world.settled(replies.next())).toMatchObject({
      code: Code.UNAVAILABLE,
      message: RAFT_TEXTS.lostLeadership,
    });
  });

  it('that the leader serves end with its leadership, unary calls do not', async () => {
    const gate = Promise.withResolvers<void>();
    world.one.before = () => gate.promise;
    const { session, heartbeat: beat } = createClient(Dispatcher, world.one.dialWorker());
    const messages = session({}, { signal: NEVER })[Symbol.asyncIterator]();
    await world.settled(messages.next());
    const beating = beat({}, { signal: NEVER });
    await world.until(() => world.one.seen.length === 2);
    world.elect(2n);
    expect(await world.settled(messages.next())).toMatchObject({
      code: Code.UNAVAILABLE,
      message: RAFT_TEXTS.lostLeadership,
    });
    expect(world.one.ends).toHaveLength(1);
    gate.resolve();
    expect(await world.settled(beating)).toMatchObject({ $typeName: expect.anything() as unknown });
  });

  it('end when the leader ends them, and new ones can be opened', async () => {
    const { session } = createClient(Dispatcher, world.one.dialWorker());
    const messages = session({}, { signal: NEVER })[Symbol.asyncIterator]();
    await world.settled(messages.next());
    world.one.leader.endStreams(new SwarmError(Code.ABORTED, 'begin anew'));
    expect(await world.settled(messages.next())).toMatchObject({ code: Code.ABORTED, message: 'begin anew' });
    const again = session({}, { signal: NEVER })[Symbol.asyncIterator]();
    expect(await world.settled(again.next())).toMatchObject({ value: { sessionId: 'node-1' } });
  });

  it('and unary calls end when the proxy is closed', async () => {
    const { session } = createClient(Dispatcher, world.two.dialWorker());
    const messages = session({}, { signal: NEVER })[Symbol.asyncIterator]();
    await world.settled(messages.next());
    world.elect(3n);
    world.two.leader.close();
    expect(await world.settled(messages.next())).toMatchObject({ code: Code.UNAVAILABLE });
    expect(world.two.group.listeners).toBe(0);
    expect(await heartbeat()).toMatchObject({ code: Code.CANCELED });
  });
});

describe('the read barrier', () => {
  const call = async (manager = world.one, method = 'getNode') => {
    const control = manager.services.find(({ service }) => service === Control);
    if (control === undefined) throw new Error('there is no control service');
    const bound = withReadBarrier(control, manager.group);
    const handler = bound.handlers[method] as (request: unknown, context: unknown) => Promise<unknown>;
    return await world.settled(handler({}, { signal: NEVER, headers: new Map() }));
  };
  const lost = { code: Code.UNAVAILABLE, message: RAFT_TEXTS.lostLeadership };

  it('comes before every read of Control', async () => {
    const gate = Promise.withResolvers<void>();
    world.one.group.barrier = () => gate.promise;
    world.clock.setTimer(100, () => {
      expect(world.one.seen).toEqual([]);
      gate.resolve();
    });
    expect(await call()).toMatchObject({ node: { id: 'node-1' } });
    expect(world.one.group.barriers).toBe(1);
  });

  it('makes a read fail when it fails', async () => {
    world.one.group.barrier = () => Promise.reject(new SwarmError(Code.UNAVAILABLE, RAFT_TEXTS.lostQuorum));
    expect(await call()).toMatchObject({ code: Code.UNAVAILABLE });
    expect(world.one.seen).toEqual([]);
  });

  it('has followers refuse a read', async () => {
    world.two.group.barrier = () => Promise.reject(new SwarmError(Code.FAILED_PRECONDITION, 'not the leader'));
    expect(await call(world.two)).toMatchObject({ code: Code.FAILED_PRECONDITION });
  });

  it('comes after the refusal of a change, which may be due to outdated objects', async () => {
    world.one.before = () => Promise.reject(new SwarmError(Code.NOT_FOUND, 'no such node'));
    expect(await call(world.one, 'removeNode')).toMatchObject({ code: Code.NOT_FOUND });
    expect(world.one.group.barriers).toBe(1);
    world.one.group.barrier = () => Promise.reject(lostLeadership());
    expect(await call(world.one, 'removeNode')).toMatchObject(lost);
  });

  it('has followers refuse a change before they look at their own objects', async () => {
    expect(await call(world.two, 'removeNode')).toMatchObject(lost);
    expect(world.two.seen).toEqual([]);
  });

  it('delays reads only: every Get and List, and no change that is made', async () => {
    const unary = Control.methods.filter(({ methodKind }) => methodKind === 'unary');
    const handlers = Object.fromEntries(unary.map(({ localName }) => [localName, () => Promise.resolve(localName)]));
    const { group } = world.one;
    const wrapped = withReadBarrier({ service: Control, handlers }, group).handlers;
    const delayed: string[] = [];
    for (const { name, localName } of unary) {
      const before = group.barriers;
      await (wrapped[localName] as (request: unknown, context: unknown) => Promise<unknown>)({}, { signal: NEVER });
      if (group.barriers > before) delayed.push(name);
    }
    expect(delayed).toEqual(unary.map(({ name }) => name).filter((name) => /^(Get|List)/.test(name)));
    const dispatcher = bindService(Dispatcher, {});
    expect(withReadBarrier(dispatcher, world.one.group)).toBe(dispatcher);
  });
});
