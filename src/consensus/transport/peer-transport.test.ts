import { beforeEach, describe, expect, it } from 'vitest';

import { Health, Raft, RaftStream } from '../../api/index.js';
import { aborted } from '../../base/index.js';
import { MessageType } from '../../raft/index.js';
import { bindService, type BoundService } from '../../rpc/index.js';
import { TestMember, TestWorld, append, signalOf, snapshotOf } from './world.test-helper.js';

const range = (count: number): bigint[] => Array.from({ length: count }, (_, at) => BigInt(at));

let world: TestWorld;
let one: TestMember;
let two: TestMember;

beforeEach(() => {
  world = new TestWorld();
  one = world.member(1n);
  two = world.member(2n);
  two.receiver.addresses.set(1n, one.addr);
});

const appends = (count: number, dataBytes?: number) => range(count).map((index) => append(1n, 2n, index, dataBytes));

/** Counts the calls of each method. */
function counting(services: readonly BoundService[], calls: Map<string, number>): readonly BoundService[] {
  return services.map(({ service, handlers }) => ({
    service,
    handlers: Object.fromEntries(
      Object.entries(handlers).map(([name, handler]) => [
        name,
        (...args: readonly unknown[]) => {
          calls.set(name, (calls.get(name) ?? 0) + 1);
          return (handler as (...all: readonly unknown[]) => unknown)(...args);
        },
      ]),
    ),
  }));
}

describe.each(['ours', 'stock', 'old'] as const)('messages to a member whose program is %s', (program) => {
  it('arrive complete and in order', async () => {
    await two.listen(two.services(program));
    one.meet(two);
    const sent = appends(40);
    one.transport.send(sent);
    await world.until(() => two.receiver.received.length === 40);
    expect(two.receiver.received).toEqual(sent);
    expect(one.transport.peer(2n)).toEqual({ program: program === 'ours' ? 'ours' : 'stock', reachable: true });
    expect(one.listener.told).toEqual(['changed 2']);
  });

  it('include snapshots of any size, each answered once', async () => {
    const calls = new Map<string, number>();
    await two.listen(counting(two.services(program), calls));
    one.meet(two);
    const data = new Uint8Array(program === 'old' ? 3_000_000 : 9_000_000).map((_, at) => at % 251);
    one.transport.send([snapshotOf(1n, 2n, data)]);
    await world.until(() => two.receiver.received.length === 1);
    await world.until(() => one.listener.count('snapshot 2 finish') === 1);
    expect(Buffer.compare(two.receiver.received[0]?.snapshot?.data ?? new Uint8Array(0), data)).toBe(0);
    await world.clock.advance(30_000);
    expect(one.listener.told.filter((line) => line.startsWith('snapshot'))).toEqual(['snapshot 2 finish']);
    expect(calls.get('processRaftMessage') ?? 0).toBe(program === 'old' ? 1 : 0);
  });

  it('get through again after the member restarts, and the loss is told once', async () => {
    await two.listen(two.services(program));
    one.meet(two);
    one.transport.send(appends(1));
    await world.until(() => two.receiver.received.length === 1);
    await two.stopListening();
    await world.until(() => !one.transport.peer(2n).reachable);
    for (let i = 0; i < 5; i++) one.transport.send([append(1n, 2n, 100n)]);
    await world.clock.advance(50);
    expect(one.listener.count('unreachable 2')).toBe(1);
    await two.listen(two.services(program));
    await world.until(() => one.transport.peer(2n).reachable, 10_000);
    one.transport.send([append(1n, 2n, 200n)]);
    await world.until(() => two.receiver.received.length === 2);
    expect(two.receiver.indexes).toEqual([0n, 200n]);
  });

  it('tell this member that it was removed', async () => {
    two.receiver.removed.add(1n);
    await two.listen(two.services(program));
    one.meet(two);
    one.transport.send([signalOf(MessageType.MsgHeartbeat, 1n, 2n)]);
    await world.until(() => one.listener.count('removed member') > 0);
  });

  it('tell this member that its node was removed from the swarm, and no other', async () => {
    two.revoked.add('node-10');
    await two.listen(two.services(program));
    one.meet(two);
    one.transport.send([signalOf(MessageType.MsgHeartbeat, 1n, 2n)]);
    await world.until(() => two.receiver.received.length === 1);
    two.revoked.add(one.nodeId);
    one.transport.send([signalOf(MessageType.MsgHeartbeat, 1n, 2n)]);
    await world.until(() => one.listener.count('removed node') > 0, 20_000);
    expect(one.listener.count('removed member')).toBe(0);
  });

  it('that wait are sent before the end', async () => {
    await two.listen(two.services(program));
    one.meet(two);
    one.transport.send([...appends(20), snapshotOf(1n, 2n, new Uint8Array(2_000_000))]);
    let isClosed = false;
    const closing = one.transport.close(16_000).then(() => {
      isClosed = true;
    });
    await world.until(() => isClosed, 5_000);
    await closing;
    expect(two.receiver.received.length).toBe(21);
    expect(one.listener.count('snapshot 2 finish')).toBe(1);
    expect(one.listener.count('unreachable 2')).toBe(0);
  });
});

describe('the stream between managers of ours', () => {
  it('carries everything that waits in few batches of one call', async () => {
    const calls = new Map<string, number>();
    let batches = 0;
    const services = two.services('ours').map((bound) => {
      if (bound.service !== RaftStream) return bound;
      const handlers = bound.handlers as { hello: never; messages: (all: unknown, context: unknown) => unknown };
      const count = async function* (requests: AsyncIterable<unknown>) {
        for await (const batch of requests) {
          batches++;
          yield batch;
        }
      };
      return {
        service: RaftStream,
        handlers: {
          ...handlers,
          messages: (all: AsyncIterable<unknown>, context: unknown) => handlers.messages(count(all), context),
        },
      };
    });
    await two.listen(counting(services, calls));
    one.meet(two);
    one.transport.send(appends(1_000));
    await world.until(() => two.receiver.received.length === 1_000);
    expect(batches).toBeLessThan(5);
    one.transport.send(appends(8, 300_000));
    await world.until(() => two.receiver.received.length === 1_008);
    expect(batches).toBeGreaterThanOrEqual(8);
    expect(calls.get('messages')).toBe(1);
    expect(calls.get('streamRaftMessage')).toBeUndefined();
  });

  it('lets messages of a batch wait together for the core', async () => {
    await two.listen();
    one.meet(two);
    let waiting = 0;
    const gate = Promise.withResolvers<void>();
    two.receiver.before = () => {
      waiting++;
      return gate.promise;
    };
    one.transport.send(appends(10));
    await world.until(() => waiting === 10);
    gate.resolve();
    await world.until(() => two.receiver.received.length === 10);
  });

  it('is opened again when the member ends it', async () => {
    let opened = 0;
    const quitter = bindService(RaftStream, {
      hello: () => Promise.resolve({ raftId: 2n, protocol: 1 }),
      messages: async () => {
        opened++;
        return Promise.resolve({});
      },
    });
    await two.listen([quitter]);
    one.meet(two);
    await world.until(() => opened === 3);
    // Each attempt counts as a failure, so the pauses grow.
    expect(world.clock.monotonicMs()).toBeGreaterThan(300);
    expect(one.listener.count('unreachable 2')).toBeGreaterThanOrEqual(2);
  });

  it('loses no message that is sent after its end', async () => {
    let opened = 0;
    const services = two.services('ours').map((bound) => {
      if (bound.service !== RaftStream) return bound;
      const { hello, messages } = bound.handlers as Record<string, (...args: readonly unknown[]) => unknown>;
      const quitFirst = (...args: readonly unknown[]) => (opened++ === 0 ? Promise.resolve({}) : messages?.(...args));
      return { service: RaftStream, handlers: { hello, messages: quitFirst } };
    });
    await two.listen(services);
    one.meet(two);
    await world.until(() => one.listener.count('unreachable 2') === 1);
    one.transport.send([signalOf(MessageType.MsgTimeoutNow, 1n, 2n, 3n)]);
    await world.until(() => opened === 2);
    await world.clock.advance(1_000);
    expect(two.receiver.indexes).toEqual([3n]);
  });

  it('is not used towards a member of another id at the same address', async () => {
    two.receiver.memberId = 5n;
    await two.listen();
    one.meet(two);
    one.transport.send(appends(1));
    await world.clock.advance(5_000);
    expect(two.receiver.received).toEqual([]);
    expect(one.transport.peer(2n).reachable).toBe(false);
    expect(one.listener.count('unreachable 2')).toBeGreaterThan(0);
  });
});

describe('a member that cannot be reached', () => {
  it('is tried again soon and then ever later, at least every second', async () => {
    const tries: number[] = [];
    const failing = bindService(RaftStream, {
      hello: async () => {
        tries.push(world.clock.monotonicMs());
        await Promise.reject(new Error('not now'));
        return {};
      },
    });
    await two.listen([failing]);
    one.meet(two);
    await world.clock.advance(60_000);
    const pauses = tries.slice(1).map((at, index) => Math.round((at - (tries[index] ?? 0)) / 100));
    expect(pauses.slice(0, 9)).toEqual([1, 2, 4, 8, 10, 10, 10, 10, 10]);
  });

  it('gets only the newest messages when it is back', async () => {
    one.meet(two);
    await world.clock.advance(500);
    one.transport.send([
      ...appends(3_000),
      signalOf(MessageType.MsgHeartbeat, 1n, 2n, 1n),
      signalOf(MessageType.MsgHeartbeat, 1n, 2n, 2n),
      signalOf(MessageType.MsgTimeoutNow, 1n, 2n, 3n),
    ]);
    await two.listen();
    await world.until(() => two.receiver.received.length === 2);
    expect(two.receiver.indexes).toEqual([2n, 3n]);
    expect(one.listener.count('unreachable 2')).toBe(1);
  });

  it('fails snapshots at once', async () => {
    one.meet(two);
    await world.clock.advance(500);
    one.transport.send([snapshotOf(1n, 2n, new Uint8Array(10))]);
    await world.clock.settle();
    expect(one.listener.count('snapshot 2 failure')).toBe(1);
  });

  it('is tried at once when it is heard of', async () => {
    one.meet(two);
    await world.clock.advance(30_000);
    await two.listen();
    one.transport.heard(2n);
    await world.until(() => one.transport.peer(2n).reachable, 200);
  });

  it('is not tried more often than every 100 ms however often it is heard of', async () => {
    let tries = 0;
    const failing = bindService(RaftStream, {
      hello: () => {
        tries++;
        return Promise.reject(new Error('not now'));
      },
    });
    await two.listen([failing]);
    one.meet(two);
    for (let i = 0; i < 1_000; i++) {
      one.transport.heard(2n);
      await world.clock.advance(1);
    }
    expect(tries).toBeLessThan(12);
  });

  it('is noticed within seconds when it falls silent', async () => {
    await two.listen();
    one.meet(two);
    await world.until(() => one.transport.peer(2n).reachable);
    world.network.block(two.host, one.host);
    await world.until(() => !one.transport.peer(2n).reachable, 5_000);
    expect(one.listener.count('unreachable 2')).toBe(1);
  });

  it('is reported as unreachable when its queue overflows', async () => {
    await two.listen();
    world.network.partition([one.host], [two.host]);
    one.meet(two);
    one.transport.send(appends(4_096));
    await world.clock.settle();
    expect(one.listener.told).toEqual([]);
    one.transport.send(appends(1));
    await world.clock.settle();
    expect(one.listener.told).toEqual(['unreachable 2']);
  });
});

describe('a server that accepts and never answers', () => {
  it.each<[string, () => readonly BoundService[]]>([
    ['hello', () => [bindService(RaftStream, { hello: (_, { signal }) => aborted(signal).then(() => ({})) })]],
    [
      'a message',
      () => [bindService(Raft, { streamRaftMessage: (_, { signal }) => aborted(signal).then(() => ({})) })],
    ],
  ])('counts as unreachable after 2 s without an answer to %s', async (_, services) => {
    await two.listen(services());
    one.meet(two);
    one.transport.send(appends(1));
    await world.until(() => one.listener.count('unreachable 2') === 1, 2_100);
    expect(one.transport.peer(2n).reachable).toBe(false);
  });

  it('is reported as unreachable when it stops reading the stream', async () => {
    const deaf = bindService(RaftStream, {
      hello: () => Promise.resolve({ raftId: 2n, protocol: 1 }),
      messages: (_, { signal }) => aborted(signal).then(() => ({})),
    });
    await two.listen([deaf]);
    const slow = world.member(3n, { batchBytesMax: 1 });
    slow.meet(two);
    slow.transport.send(range(600).map((index) => append(3n, 2n, index)));
    await world.until(() => slow.listener.count('unreachable 2') === 1, 2_100);
  });

  it('fails a snapshot in time', async () => {
    const deaf = bindService(Raft, { streamRaftMessage: (_, { signal }) => aborted(signal).then(() => ({})) });
    await two.listen([deaf]);
    one.meet(two);
    one.transport.send([snapshotOf(1n, 2n, new Uint8Array(1_000_000))]);
    await world.until(() => one.listener.count('snapshot 2 failure') === 1, 12_500);
  });

  it('does not hold up the end', async () => {
    const deaf = bindService(RaftStream, { hello: (_, { signal }) => aborted(signal).then(() => ({})) });
    await two.listen([deaf]);
    one.meet(two);
    one.transport.send(appends(1));
    let isClosed = false;
    void one.transport.close(16_000).then(() => {
      isClosed = true;
    });
    await world.until(() => isClosed, 2_500);
  });
});

describe('snapshots', () => {
  it('do not hold up heartbeats', async () => {
    await two.listen();
    one.meet(two);
    const gate = Promise.withResolvers<void>();
    two.receiver.before = (received) => (received.type === MessageType.MsgSnap ? gate.promise : Promise.resolve());
    one.transport.send([snapshotOf(1n, 2n, new Uint8Array(10)), signalOf(MessageType.MsgHeartbeat, 1n, 2n)]);
    await world.until(() => two.receiver.received.length === 1);
    expect(two.receiver.received[0]?.type).toBe(MessageType.MsgHeartbeat);
    gate.resolve();
    await world.until(() => one.listener.count('snapshot 2 finish') === 1);
  });

  it('are each answered once, also when the connection breaks in the middle or too many come', async () => {
    await two.listen();
    one.meet(two);
    await world.until(() => one.transport.peer(2n).reachable);
    two.receiver.before = () => new Promise<void>(() => undefined);
    one.transport.send(range(4).map(() => snapshotOf(1n, 2n, new Uint8Array(10))));
    await world.clock.advance(100);
    world.network.tear(one.host, two.host);
    await world.clock.advance(1_000);
    expect(one.listener.count('snapshot 2 failure')).toBe(4);
    one.transport.send([snapshotOf(1n, 99n, new Uint8Array(10))]);
    await world.clock.settle();
    expect(one.listener.count('snapshot 99 failure')).toBe(1);
    await one.transport.close(0);
    one.transport.send([snapshotOf(1n, 2n, new Uint8Array(10))]);
    await world.clock.settle();
    expect(one.listener.count('snapshot 2 failure')).toBe(5);
  });

  it.each(['connection', 'transport'] as const)('that wait fail too when the %s ends', async (what) => {
    await two.listen();
    one.meet(two);
    let isUnderWay = false;
    two.receiver.before = () => {
      isUnderWay = true;
      return new Promise<void>(() => undefined);
    };
    one.transport.send([snapshotOf(1n, 2n, new Uint8Array(10))]);
    await world.until(() => isUnderWay);
    one.transport.send([snapshotOf(1n, 2n, new Uint8Array(10))]);
    await world.clock.advance(10);
    expect(one.listener.count('snapshot 2 failure')).toBe(0);
    if (what === 'connection') world.network.tear(one.host, two.host);
    else void one.transport.close(0);
    await world.clock.advance(1_000);
    expect(one.listener.count('snapshot 2 failure')).toBe(2);
  });

  it('fail alone when the member refuses them, and the other messages continue', async () => {
    await two.listen(two.services('ours', { snapshotBytesMax: 1_000_000 }));
    one.meet(two);
    one.transport.send([snapshotOf(1n, 2n, new Uint8Array(3_000_000)), ...appends(1)]);
    await world.until(() => one.listener.count('snapshot 2 failure') === 1);
    await world.until(() => two.receiver.received.length === 1);
    expect(one.transport.peer(2n).reachable).toBe(true);
  });
});

describe('the other members', () => {
  it('get waiting messages at their old address after a change of address', async () => {
    const calls = new Map<string, number>();
    await two.listen(counting(two.services('ours'), calls));
    one.meet(two);
    one.transport.send(appends(1));
    await world.until(() => two.receiver.received.length === 1);
    const moved = world.member(4n);
    moved.receiver.memberId = 2n;
    await moved.listen();
    one.transport.send([append(1n, 2n, 5n)]);
    one.transport.setPeers([{ ...two.member, addr: moved.addr }]);
    one.transport.send([append(1n, 2n, 6n)]);
    await world.until(() => moved.receiver.received.length === 1);
    expect(two.receiver.indexes).toEqual([0n, 5n]);
    expect(moved.receiver.indexes).toEqual([6n]);
    await world.clock.advance(8_000);
    const greetings = calls.get('hello');
    await world.clock.advance(20_000);
    expect(calls.get('hello')).toBe(greetings);
  });

  it('are found where they say they are while nobody answers at the recorded address', async () => {
    await two.listen();
    await one.listen();
    one.receiver.addresses.set(2n, two.addr);
    one.meet(two);
    await world.until(() => one.transport.peer(2n).reachable);
    await two.stopListening();
    await world.until(() => !one.transport.peer(2n).reachable);
    const moved = world.member(2n, {}, 4n);
    await moved.listen();
    moved.meet(one);
    await world.until(() => one.transport.peer(2n).reachable);
    one.transport.send(appends(1));
    await world.until(() => moved.receiver.received.length === 1);
  });

  it('are found where others know them while they send messages and do not answer', async () => {
    const [three, lagging] = [world.member(3n), world.member(5n)];
    for (const member of [lagging, three]) await member.listen();
    one.meet(two, lagging, three);
    await world.until(() => one.transport.peer(3n).reachable && one.transport.peer(5n).reachable);
    const moved = world.member(2n, {}, 4n);
    await moved.listen(moved.services('stock'));
    three.receiver.addresses.set(2n, moved.addr);
    lagging.receiver.addresses.set(2n, '10.0.0.9:2377');
    for (let second = 0; second < 10 && !one.transport.peer(2n).reachable; second++) {
      one.transport.heard(2n);
      await world.clock.advance(1_000);
    }
    one.transport.send(appends(1));
    await world.until(() => moved.receiver.received.length === 1);
    for (const member of [lagging, three, moved]) await member.transport.close(0);
  });

  it('that hang are disconnected 8 s after they were removed', async () => {
    const lives: AbortSignal[] = [];
    const hung = bindService(RaftStream, {
      hello: () => Promise.resolve({ raftId: 2n, protocol: 1 }),
      messages: (_, { signal }) => {
        lives.push(signal);
        return aborted(signal).then(() => ({}));
      },
    });
    await two.listen([hung]);
    const patient = world.member(3n, { sendTimeoutMs: 60_000 });
    patient.meet(two);
    patient.transport.send([append(3n, 2n, 1n)]);
    await world.until(() => lives.length === 1);
    patient.transport.setPeers([]);
    await world.clock.advance(7_900);
    expect(lives[0]?.aborted).toBe(false);
    await world.clock.advance(200);
    expect(lives[0]?.aborted).toBe(true);
  });

  it('are forgotten when they are left out: nothing goes to them any more', async () => {
    await two.listen();
    one.meet(two);
    one.transport.send(appends(1));
    await world.until(() => two.receiver.received.length === 1);
    one.transport.send([append(1n, 2n, 5n)]);
    one.transport.setPeers([]);
    one.transport.send([append(1n, 2n, 6n)]);
    await world.clock.advance(20_000);
    expect(two.receiver.indexes).toEqual([0n, 5n]);
    expect(one.transport.peer(2n)).toEqual({ program: 'unknown', reachable: false });
    expect(world.clock.pendingTimers).toBe(0);
  });

  it('get messages before they are known here, at an address that others report', async () => {
    const three = new TestMember(3n, world);
    await two.listen();
    await three.listen();
    two.receiver.addresses.set(3n, three.addr);
    one.meet(two);
    await world.until(() => one.transport.peer(2n).reachable);
    one.transport.send([append(1n, 3n, 7n)]);
    one.transport.send([append(1n, 3n, 8n)]);
    await world.until(() => three.receiver.received.length > 0);
    // Only the newest message waits for the address. Later ones are all sent.
    expect(three.receiver.indexes).toEqual([8n]);
    one.transport.send([append(1n, 3n, 9n)]);
    await world.until(() => three.receiver.received.length > 1);
    one.transport.setPeers([two.member, three.member]);
    one.transport.send([append(1n, 3n, 10n)]);
    await world.until(() => three.receiver.indexes.includes(10n));
    await three.transport.close(0);
  });

  it('get messages before they are known here where they say they are, although all others are gone', async () => {
    await one.listen();
    one.meet(two);
    const three = world.member(3n);
    await three.listen();
    one.transport.send([append(1n, 3n, 7n)]);
    three.meet(one);
    await world.until(() => three.transport.peer(1n).reachable);
    one.transport.send([append(1n, 3n, 8n)]);
    await world.until(() => three.receiver.received.length === 1);
    expect(three.receiver.indexes).toEqual([8n]);
    await three.transport.close(0);
  });

  it('that are unknown are looked up at most once a second, and dropped when unused', async () => {
    await two.listen();
    one.meet(two);
    await world.until(() => one.transport.peer(2n).reachable);
    for (let index = 0n; index < 20n; index++) {
      one.transport.send([append(1n, 9n, index)]);
      await world.clock.advance(100);
    }
    expect(two.receiver.resolved).toBe(2);
    await world.clock.advance(40_000);
    one.transport.setPeers([]);
    await world.clock.advance(20_000);
    expect(world.clock.pendingTimers).toBe(0);
  });

  it('may be replaced by another program, which is found out', async () => {
    await two.listen(two.services('stock'));
    one.meet(two);
    await world.until(() => one.transport.peer(2n).program === 'stock');
    await two.stopListening();
    await two.listen(two.services('ours'));
    await world.until(() => one.transport.peer(2n).program === 'ours');
    one.transport.send(appends(1));
    await world.until(() => two.receiver.received.length === 1);
  });

  it('can be asked for their health, with and without a connection', async () => {
    const never = new AbortController().signal;
    one.meet(two);
    await two.listen();
    await world.clock.advance(10);
    const outcomes: string[] = [];
    const check = (id: bigint): void =>
      void one.transport.checkHealth(id, never).then(
        () => outcomes.push('healthy'),
        (error: Error) => outcomes.push(error.message),
      );
    check(2n);
    await world.until(() => outcomes.length === 1);
    two.health.set('Raft', 'not-serving');
    check(2n);
    await world.until(() => outcomes.length === 2);
    check(9n);
    await world.until(() => outcomes.length === 3);
    await two.stopListening();
    await world.clock.advance(3_000);
    await two.listen([bindService(Health, { check: () => Promise.resolve({ status: 1 }) })]);
    check(2n);
    await world.until(() => outcomes.length === 4);
    expect(outcomes).toEqual([
      'healthy',
      'health check returned status NOT_SERVING',
      'raft: member not found in cluster',
      'healthy',
    ]);
  });

  it('can be asked for their health before they are known, if another member says where they are', async () => {
    const three = world.member(3n);
    await Promise.all([two.listen(), three.listen()]);
    two.receiver.addresses.set(3n, three.addr);
    one.meet(two);
    await world.until(() => one.transport.peer(2n).reachable);
    let isHealthy = false;
    void one.transport.checkHealth(3n, new AbortController().signal).then(() => (isHealthy = true));
    await world.until(() => isHealthy);
  });

  it('are left alone after the end, and no timer stays', async () => {
    await two.listen();
    one.meet(two);
    await world.until(() => one.transport.peer(2n).reachable);
    let isClosed = false;
    void one.transport.close(16_000).then(() => {
      isClosed = true;
    });
    await world.until(() => isClosed, 1_000);
    one.transport.setPeers([two.member]);
    one.transport.send(appends(1));
    await world.clock.advance(20_000);
    expect(two.receiver.received).toEqual([]);
    expect(world.clock.pendingTimers).toBe(0);
  });
});
