import { create } from '@bufbuild/protobuf';
import { afterEach, describe, expect, it } from 'vitest';

import {
  ABILITY_LABEL_PREFIX,
  DispatcherConfigSchema,
  durationFromMs,
  EncryptionKeySchema,
  msFromDuration,
  NodeDescriptionSchema,
  NodeStatus_State as NodeState,
  TaskState,
  type Node,
  type SessionMessage,
  type SessionRequest,
} from '../../api/index.js';
import { AsyncQueue, Code, SwarmError } from '../../base/index.js';
import type { CallContext } from '../../rpc/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../specs/abilities.js';
import { hostOf } from './dispatcher.js';
import { DispatcherFixture, Reader, nodeNamed, peer, taskOn } from './testing/fixture.test-helper.js';

const HOUR_MS = 3_600_000;
const NEVER = { signal: new AbortController().signal };

let fixture: DispatcherFixture;

async function started(...nodes: readonly Node[]): Promise<void> {
  fixture = new DispatcherFixture(new SimClock(), new SeededRandom(7));
  await fixture.start(...nodes);
}

function text(bytes: Uint8Array | undefined): string {
  return new TextDecoder().decode(bytes);
}

function names(message: SessionMessage): (string | undefined)[] {
  return message.managers.map(({ peer }) => peer?.nodeId);
}

afterEach(async () => {
  fixture.proposer.automatic = true;
  fixture.proposer.commitAll();
  await fixture.stop();
});

describe('reports of network problems', () => {
  it('need the session of the calling node', async () => {
    await started(nodeNamed('n1'), nodeNamed('n2'));
    const request = { sessionId: await fixture.register('n1'), problems: [{}] };
    const report = (nodeId: string) => fixture.problemReports(nodeId).reportProblems(request, NEVER);
    await expect(report('n2')).rejects.toMatchObject({ code: Code.INVALID_ARGUMENT });
    await expect(report('n3')).rejects.toMatchObject({ code: Code.NOT_FOUND });
  });

  it('are cut to size, ignored when late, and dropped when the session is resumed', async () => {
    await started(nodeNamed('n1'));
    const sessionId = await fixture.register('n1');
    const { reportProblems } = fixture.problemReports('n1');
    const problem = { remedy: 'x'.repeat(2_000), taskIds: ['t', 't'.repeat(65)], since: { seconds: 1n << 60n } };
    await reportProblems({ sessionId, sequence: 2n, problems: Array.from({ length: 60 }, () => problem) }, NEVER);
    await reportProblems({ sessionId, sequence: 1n }, NEVER);
    const cut = { remedy: `${'x'.repeat(999)}…`, taskIds: ['t'], since: { seconds: 0n } };
    const problems = Array.from({ length: 50 }, () => cut);
    expect(fixture.dispatcher.networkProblems().get('n1')).toMatchObject({ total: 60, problems });
    await fixture.session('n1', sessionId);
    expect(fixture.dispatcher.networkProblems().size).toBe(0);
  });
});

describe("the release of a node's program", () => {
  const can = (abilities: Record<string, string>) =>
    Object.fromEntries(Object.entries(abilities).map(([name, value]) => [ABILITY_LABEL_PREFIX + name, value]));

  async function registerWith(labels: Record<string, string>): Promise<Reader<SessionMessage>> {
    const description = { hostname: 'w1', engine: { labels } };
    const reader = new Reader((signal) => fixture.as('n1').session({ description }, { signal })).start();
    await fixture.clock.advance(0);
    return reader;
  }

  it.each([{}, { protocol: '14' }])('is refused if it is too old, until the node is upgraded: %j', async (level) => {
    const labels = can({ labels: 'true', ...level });
    await started({ ...nodeNamed('n1'), description: create(NodeDescriptionSchema, { engine: { labels } }) });
    expect((await registerWith(labels)).ended).toMatchObject({
      code: Code.FAILED_PRECONDITION,
      message: expect.stringMatching(/^node w1 runs a swarmd older than .* start the managers first$/),
    });
    expect(fixture.get('node', 'n1').status?.state).not.toBe(NodeState.READY);
    await registerWith(abilityLabels([PROTOCOL_LEVEL]));
    expect(fixture.get('node', 'n1').status?.state).toBe(NodeState.READY);
  });

  it.each([
    ['stock Docker', {}],
    ['the previous release', can({ labels: 'true', protocol: '15' })],
  ])('may be %s', async (_, labels) => {
    await started(nodeNamed('n1'));
    expect((await registerWith(labels)).last.sessionId).not.toBe('');
  });
});

describe('a dispatcher that does not lead', () => {
  it('answers Aborted, before it runs and after', async () => {
    fixture = new DispatcherFixture(new SimClock(), new SeededRandom(7));
    const stopped = { code: Code.ABORTED, message: 'dispatcher is stopped' };
    await expect(fixture.as('n1').heartbeat({ sessionId: 'x' }, NEVER)).rejects.toMatchObject(stopped);
    await fixture.start(nodeNamed('n1'));
    await fixture.register('n1');
    await expect(fixture.dispatcher.run(NEVER.signal)).rejects.toThrow('already running');
    await fixture.stop();
    const session = await fixture.session('n1');
    await fixture.clock.advance(2_000);
    expect(session.ended).toMatchObject(stopped);
    await expect(fixture.as('n1').updateTaskStatus({}, NEVER)).rejects.toMatchObject(stopped);
    await expect(fixture.as('n1').updateVolumeStatus({}, NEVER)).rejects.toMatchObject(stopped);
  });

  it('lets nodes register that come before it begins', async () => {
    await started(nodeNamed('n1'));
    await fixture.stop();
    const early = await fixture.session('n1');
    await fixture.clock.advance(1_500);
    expect(early.ended).toBeUndefined();
    const again = new AbortController();
    const run = fixture.dispatcher.run(again.signal);
    await fixture.clock.advance(0);
    expect(early.last.sessionId).not.toBe('');
    again.abort(new Error('stop'));
    await run;
  });

  it('can lead again', async () => {
    await started(nodeNamed('n1'));
    await fixture.register('n1');
    await fixture.stop();
    const again = new AbortController();
    const run = fixture.dispatcher.run(again.signal);
    expect((await fixture.session('n1')).last.sessionId).not.toBe('');
    again.abort(new Error('stop'));
    await run;
  });
});

describe('registering', () => {
  it('fails with NotFound where there is no node object', async () => {
    await started();
    expect((await fixture.session('n1')).ended).toMatchObject({ code: Code.NOT_FOUND, message: 'node not found' });
  });

  it('stores state, description and address before it sends the first message, which is complete', async () => {
    await started(nodeNamed('n1'));
    fixture.proposer.automatic = false;
    const reader = await fixture.session('n1', '', 'host-a');
    expect(reader.messages).toEqual([]);
    fixture.proposer.commitAll();
    await fixture.clock.settle();
    expect(reader.messages).toHaveLength(1);
    const { node, ...message } = reader.last;
    expect(message.sessionId).toMatch(/^[0-9a-z]{25}$/);
    expect(names(reader.last)).toEqual(['m1', 'm2']);
    expect(message.managers[0]?.weight).toBe(10n);
    expect(message.networkBootstrapKeys).toHaveLength(1);
    expect(text(message.RootCA)).toBe('root 1');
    expect(node).toBe(fixture.get('node', 'n1'));
    expect(node).toMatchObject({
      description: { hostname: 'host-a' },
      status: { state: NodeState.READY, addr: '10.0.0.1' },
    });
  });

  it("takes the address from the caller's connection, without port", async () => {
    await started(nodeNamed('n1'));
    const handlers = fixture.dispatcher.service().handlers as {
      session: (request: SessionRequest, context: CallContext) => AsyncIterable<SessionMessage>;
    };
    const context: CallContext = {
      peer: { nodeId: 'n1', role: 'swarm-worker', clusterId: 'c1' },
      remoteAddr: '192.0.2.7:41234',
      headers: new Map(),
      signal: NEVER.signal,
    };
    const reader = new Reader(() => handlers.session({ sessionId: '' } as SessionRequest, context)).start();
    await fixture.clock.settle();
    expect(reader.last.node?.status?.addr).toBe('192.0.2.7');
    const nobody = new Reader(() => handlers.session({} as SessionRequest, { ...context, peer: undefined })).start();
    await fixture.clock.settle();
    expect(nobody.ended).toMatchObject({ code: Code.PERMISSION_DENIED });
  });

  it('knows all forms of an address', () => {
    expect(hostOf('192.0.2.7:80')).toBe('192.0.2.7');
    expect(hostOf('[2001:db8::1]:80')).toBe('2001:db8::1');
    expect(hostOf('[::ffff:192.0.2.7]:80')).toBe('192.0.2.7');
    expect(hostOf('::ffff:192.0.2.7:80')).toBe('192.0.2.7');
    expect(hostOf('@')).toBe('');
    expect(hostOf('')).toBe('');
  });

  it('is refused the fourth time in quick succession, and admitted again later', async () => {
    await started(nodeNamed('n1'), nodeNamed('n2'));
    for (let i = 0; i < 3; i++) expect((await fixture.session('n1')).ended).toBeUndefined();
    expect((await fixture.session('n1')).ended).toMatchObject({
      code: Code.UNAVAILABLE,
      message: 'node n1 exceeded rate limit count of registrations',
    });
    expect((await fixture.session('n2')).ended).toBeUndefined();
    await fixture.clock.advance(8_000);
    expect((await fixture.session('n1')).ended).toBeUndefined();
  });

  it('ends the earlier session of the node with all its streams', async () => {
    await started(nodeNamed('n1'));
    const first = await fixture.session('n1');
    const { sessionId } = first.last;
    const assignments = new Reader((signal) => fixture.as('n1').assignments({ sessionId }, { signal })).start();
    await fixture.clock.settle();
    const second = await fixture.session('n1');
    const invalid = { code: Code.INVALID_ARGUMENT, message: 'session invalid' };
    expect(first.ended).toMatchObject(invalid);
    expect(assignments.ended).toMatchObject(invalid);
    await expect(fixture.as('n1').heartbeat({ sessionId }, NEVER)).rejects.toMatchObject(invalid);
    expect(second.ended).toBeUndefined();
  });

  it('resumes a session by its id, with a new description and without rate limit', async () => {
    await started(nodeNamed('n1'));
    const sessionId = await fixture.register('n1');
    for (let i = 0; i < 9; i++) {
      const resumed = await fixture.session('n1', sessionId, `host-${i}`);
      expect(resumed.last.sessionId).toBe(sessionId);
      expect(resumed.last.node?.description?.hostname).toBe(`host-${i}`);
    }
    expect((await fixture.session('n1', 'unknown')).last.sessionId).not.toBe(sessionId);
  });

  it('counts as a sign of life when it is resumed, even while that is being written', async () => {
    await started(nodeNamed('n1'));
    const sessionId = await fixture.register('n1');
    await fixture.clock.advance(14_000);
    fixture.proposer.automatic = false;
    const resumed = await fixture.session('n1', sessionId, 'new-name');
    await fixture.clock.advance(2_000);
    fixture.proposer.automatic = true;
    fixture.proposer.commitAll();
    await fixture.clock.settle();
    expect(resumed.last.node?.description?.hostname).toBe('new-name');
    expect(fixture.nodeState('n1')).toBe('READY');
  });

  it('keeps the stored description where none is sent, and refuses one that is too large to store', async () => {
    await started(nodeNamed('n1'));
    await fixture.session('n1', '', 'host-a');
    const reader = new Reader((signal) => fixture.as('n1').session({}, { signal })).start();
    await fixture.clock.settle();
    expect(reader.last.node?.description?.hostname).toBe('host-a');
    expect((await fixture.session('n1', '', 'x'.repeat(600_000))).ended).toMatchObject({
      code: Code.INVALID_ARGUMENT,
    });
  });

  it('waits until the managers are known, because an agent forgets those missing in a message', async () => {
    await started(nodeNamed('n1'), nodeNamed('n2'));
    const reader = await fixture.session('n1');
    fixture.setManagers();
    await fixture.change('node', 'n1', (node) => ({ ...node, VXLANUDPPort: 4789 }));
    expect(names(reader.last)).toEqual(['m1', 'm2']);
    await fixture.stop();
    const again = new AbortController();
    const run = fixture.dispatcher.run(again.signal);
    expect((await fixture.session('n2')).ended).toMatchObject({ code: Code.UNAVAILABLE });
    again.abort(new Error('stop'));
    await run;
  });

  it('does not leave the node READY when its agent disconnects during the write', async () => {
    await started(nodeNamed('n1'));
    fixture.proposer.automatic = false;
    const reader = await fixture.session('n1');
    reader.cancel();
    await fixture.clock.settle();
    fixture.proposer.automatic = true;
    fixture.proposer.commitAll();
    await fixture.clock.settle();
    expect(fixture.nodeState('n1')).toBe('READY');
    await fixture.clock.advance(15_000);
    expect(fixture.nodeState('n1')).toBe('DOWN');
  });

  it('is refused when the node expired during the write', async () => {
    await started(nodeNamed('n1'));
    fixture.proposer.automatic = false;
    const session = await fixture.session('n1');
    await fixture.clock.advance(16_000);
    fixture.proposer.automatic = true;
    fixture.proposer.commitAll();
    await fixture.clock.advance(0);
    expect(fixture.nodeState('n1')).toBe('DOWN');
    expect(session.ended).toMatchObject({ code: Code.UNAVAILABLE });
    await fixture.register('n1');
    expect(fixture.nodeState('n1')).toBe('READY');
  });

  it('fails with the reason where the node cannot be stored', async () => {
    await started(nodeNamed('n1'));
    fixture.proposer.automatic = false;
    const reader = await fixture.session('n1');
    fixture.proposer.lose(new SwarmError(Code.FAILED_PRECONDITION, 'lost leadership'));
    await fixture.clock.settle();
    expect(reader.ended).toMatchObject({ message: 'lost leadership' });
  });
});

describe('a session', () => {
  it('gets a complete message for every change of managers, keys, root and node object', async () => {
    await started(nodeNamed('n1'));
    const reader = await fixture.session('n1');
    const { sessionId } = reader.last;
    fixture.setManagers(peer('m1'), peer('m3'));
    await fixture.clock.settle();
    expect(names(reader.last)).toEqual(['m1', 'm3']);
    const key = create(EncryptionKeySchema, { subsystem: 'networking:ipsec', lamportTime: 9n });
    await fixture.change('cluster', 'c1', (cluster) => ({ ...cluster, networkBootstrapKeys: [key] }));
    expect(reader.last.networkBootstrapKeys).toEqual([key]);
    const caCert = new TextEncoder().encode('root 2');
    await fixture.change('cluster', 'c1', (cluster) => ({ ...cluster, rootCa: { ...cluster.rootCa!, caCert } }));
    expect(text(reader.last.RootCA)).toBe('root 2');
    await fixture.change('node', 'n1', (node) => ({ ...node, VXLANUDPPort: 4789 }));
    expect(reader.last.node?.VXLANUDPPort).toBe(4789);
    expect(reader.messages).toHaveLength(5);
    for (const message of reader.messages) {
      expect(message.sessionId).toBe(sessionId);
      expect(message.managers).toHaveLength(2);
      expect(message.networkBootstrapKeys).toHaveLength(1);
      expect(text(message.RootCA)).toMatch(/^root/);
      expect(message.node?.id).toBe('n1');
    }
  });

  it('gets no message for changes that do not concern it', async () => {
    await started(nodeNamed('n1'), nodeNamed('n2'));
    const reader = await fixture.session('n1');
    await fixture.session('n2');
    await fixture.change('cluster', 'c1', (cluster) => ({ ...cluster, fips: true }));
    fixture.setManagers(peer('m1'), peer('m2'));
    await fixture.clock.settle();
    expect(reader.messages).toHaveLength(1);
  });

  it('ends when its node object is removed', async () => {
    await started(nodeNamed('n1'));
    const reader = await fixture.session('n1');
    await fixture.store.update((tx) => tx.remove('node', 'n1'));
    await fixture.clock.settle();
    expect(reader.ended).toMatchObject({ code: Code.NOT_FOUND });
    await fixture.clock.advance(100_000);
  });

  it('ends with Aborted when the leader stops, and its node becomes DISCONNECTED', async () => {
    await started(nodeNamed('n1'), nodeNamed('n2'));
    const reader = await fixture.session('n1');
    await fixture.stop();
    await fixture.clock.settle();
    expect(reader.messages).toHaveLength(2);
    expect(names(reader.last)).toEqual(['m1', 'm2']);
    expect(reader.ended).toMatchObject({ code: Code.ABORTED, message: 'node must disconnect' });
    expect(fixture.get('node', 'n1').status).toMatchObject({
      state: NodeState.DISCONNECTED,
      message: 'node is currently trying to find new manager',
      addr: '10.0.0.1',
    });
    expect(fixture.nodeState('n2')).toBe('UNKNOWN');
  });

  it('does not delay the stop of the leader when writes do not finish', async () => {
    await started(nodeNamed('n1'));
    await fixture.register('n1');
    fixture.proposer.automatic = false;
    const stop = fixture.stop();
    await fixture.clock.advance(2_000);
    await stop;
    expect(fixture.nodeState('n1')).toBe('READY');
  });
});

describe('heartbeats', () => {
  it('keep a node READY, and are answered with the period', async () => {
    await started(nodeNamed('n1'));
    const sessionId = await fixture.register('n1');
    for (let i = 0; i < 100; i++) {
      const { period } = await fixture.as('n1').heartbeat({ sessionId }, NEVER);
      expect(msFromDuration(period)).toBe(5_000);
      await fixture.clock.advance(14_999);
    }
    expect(fixture.nodeState('n1')).toBe('READY');
  });

  it('that stay away for three periods make the node DOWN and end its session', async () => {
    await started(nodeNamed('n1'), nodeNamed('n2'));
    const reader = await fixture.session('n1');
    const { sessionId } = reader.last;
    await fixture.clock.advance(14_999);
    expect(fixture.nodeState('n1')).toBe('READY');
    await fixture.clock.advance(1);
    expect(fixture.get('node', 'n1').status).toMatchObject({ state: NodeState.DOWN, message: 'heartbeat failure' });
    const unregistered = { code: Code.NOT_FOUND, message: 'node not registered' };
    expect(reader.ended).toMatchObject(unregistered);
    await expect(fixture.as('n1').heartbeat({ sessionId }, NEVER)).rejects.toMatchObject(unregistered);
    expect((await fixture.session('n1')).ended).toBeUndefined();
    expect(fixture.nodeState('n1')).toBe('READY');
    expect(fixture.get('node', 'n1').status?.message).toBe('');
  });

  it('do not count as missing while the manager itself was suspended', async () => {
    class StoppedClock extends SimClock {
      stoodStillMs = 0;
      override nowMs(): number {
        return super.nowMs() + this.stoodStillMs;
      }
      override monotonicMs(): number {
        return super.monotonicMs() + this.stoodStillMs;
      }
    }
    const clock = new StoppedClock();
    fixture = new DispatcherFixture(clock, new SeededRandom(7));
    await fixture.start(nodeNamed('n1'));
    const sessionId = await fixture.register('n1');
    clock.stoodStillMs = 20_000;
    await clock.advance(15_000);
    expect(fixture.nodeState('n1')).toBe('READY');
    await fixture.as('n1').heartbeat({ sessionId }, NEVER);
    await clock.advance(14_999);
    expect(fixture.nodeState('n1')).toBe('READY');
    await clock.advance(2);
    expect(fixture.nodeState('n1')).toBe('DOWN');
  });

  it('are refused for another session and for a node that never registered', async () => {
    await started(nodeNamed('n1'));
    await fixture.register('n1');
    await expect(fixture.as('n1').heartbeat({ sessionId: 'x' }, NEVER)).rejects.toMatchObject({
      code: Code.INVALID_ARGUMENT,
      message: 'session invalid',
    });
    await expect(fixture.as('stranger').heartbeat({ sessionId: 'x' }, NEVER)).rejects.toMatchObject({
      code: Code.NOT_FOUND,
      message: 'node not registered',
    });
  });

  it('on one call end with its signal, even while none arrives', async () => {
    await started(nodeNamed('n1'));
    const { beat } = fixture.dispatcher.heartbeats().handlers as {
      beat: (requests: AsyncIterable<never>, context: CallContext) => AsyncIterable<never>;
    };
    const call = new AbortController();
    const context: CallContext = { peer: undefined, remoteAddr: '', headers: new Map(), signal: call.signal };
    const reader = new Reader(() => beat(new AsyncQueue<never>(1).iterate(NEVER.signal), context)).start();
    await fixture.clock.settle();
    expect(reader.ended).toBeUndefined();
    const reason = new SwarmError(Code.UNAVAILABLE, 'this manager no longer leads');
    call.abort(reason);
    await fixture.clock.settle();
    expect(reader.ended).toBe(reason);
  });

  it('count on one call as they do on calls of their own, with the same answers and errors', async () => {
    await started(nodeNamed('n1'));
    const sessionId = await fixture.register('n1');
    const beat = fixture.heartbeats('n1');
    const period = async (): Promise<number | undefined> => msFromDuration((await beat(sessionId)).value?.period);
    for (let i = 0; i < 10; i++) {
      expect(await period()).toBe(5_000);
      await fixture.clock.advance(14_999);
    }
    expect(fixture.nodeState('n1')).toBe('READY');
    const dispatcher = create(DispatcherConfigSchema, { heartbeatPeriod: durationFromMs(7_000) });
    await fixture.change('cluster', 'c1', (old) => ({ ...old, spec: { ...old.spec!, dispatcher } }));
    expect(await period()).toBe(7_000);
    await fixture.session('n1');
    await expect(beat(sessionId)).rejects.toMatchObject({ code: Code.INVALID_ARGUMENT, message: 'session invalid' });
    await expect(fixture.heartbeats('stranger')('x')).rejects.toMatchObject({
      code: Code.NOT_FOUND,
      message: 'node not registered',
    });
  });

  it('follow the period of the cluster while it runs', async () => {
    await started(nodeNamed('n1'));
    const sessionId = await fixture.register('n1');
    const period = async (): Promise<number | undefined> =>
      msFromDuration((await fixture.as('n1').heartbeat({ sessionId }, NEVER)).period);
    const set = (ms: number): Promise<void> => {
      const dispatcher = create(DispatcherConfigSchema, { heartbeatPeriod: durationFromMs(ms) });
      return fixture.change('cluster', 'c1', (old) => ({ ...old, spec: { ...old.spec!, dispatcher } }));
    };
    await set(60_000);
    expect(await period()).toBe(60_000);
    await fixture.clock.advance(179_999);
    expect(fixture.nodeState('n1')).toBe('READY');
    await set(0);
    expect(await period()).toBe(5_000);
  });
});

describe('a new leader', () => {
  it('marks nodes that are not DOWN as UNKNOWN, and as DOWN after six periods without heartbeat', async () => {
    await started(
      nodeNamed('n1', NodeState.READY),
      nodeNamed('n2', NodeState.DISCONNECTED),
      nodeNamed('n3', NodeState.DOWN),
    );
    expect(fixture.get('node', 'n1').status).toMatchObject({
      state: NodeState.UNKNOWN,
      message: 'Node moved to "unknown" state due to leadership change in cluster',
    });
    expect(['n1', 'n2', 'n3'].map((id) => fixture.nodeState(id))).toEqual(['UNKNOWN', 'UNKNOWN', 'DOWN']);
    await fixture.clock.advance(20_000);
    await fixture.register('n2');
    await fixture.clock.advance(9_999);
    expect(fixture.nodeState('n1')).toBe('UNKNOWN');
    await fixture.clock.advance(1);
    expect(fixture.get('node', 'n1').status).toMatchObject({
      state: NodeState.DOWN,
      message: 'heartbeat failure for node in "unknown" state',
    });
    expect(fixture.nodeState('n2')).toBe('READY');
  });

  it('lets agents wait while it takes over the nodes', async () => {
    fixture = new DispatcherFixture(new SimClock(), new SeededRandom(7));
    await fixture.put('node', nodeNamed('n1', NodeState.READY));
    fixture.proposer.automatic = false;
    const run = fixture.dispatcher.run(fixture.stopping.signal);
    fixture.stopped = run;
    const reader = await fixture.session('n1');
    expect(reader.messages).toEqual([]);
    fixture.proposer.automatic = true;
    fixture.proposer.commitAll();
    await fixture.clock.settle();
    expect(reader.messages).toHaveLength(1);
    expect(fixture.nodeState('n1')).toBe('READY');
  });
});

describe('tasks of a node that is down', () => {
  const STATES = [TaskState.PENDING, TaskState.ASSIGNED, TaskState.RUNNING, TaskState.COMPLETE, TaskState.FAILED];

  async function withTasks(): Promise<void> {
    await started(nodeNamed('n1'), nodeNamed('n2'));
    for (const state of STATES) await fixture.put('task', taskOn('n1', TaskState[state], state));
    await fixture.put('task', taskOn('n2', 'foreign', TaskState.RUNNING));
  }

  function states(): Record<string, string> {
    const tasks = fixture.store.view((tx) => tx.find('task', { kind: 'all' }));
    return Object.fromEntries(tasks.map(({ id, status }) => [id, TaskState[status?.state ?? 0] ?? '']));
  }

  const UNTOUCHED = { PENDING: 'PENDING', COMPLETE: 'COMPLETE', FAILED: 'FAILED', foreign: 'RUNNING' };

  it('become ORPHANED after 24 hours if they were assigned and had not ended', async () => {
    await withTasks();
    await fixture.register('n1');
    await fixture.clock.advance(15_000 + 24 * HOUR_MS - 1);
    expect(states()).toEqual({ ...UNTOUCHED, ASSIGNED: 'ASSIGNED', RUNNING: 'RUNNING' });
    await fixture.clock.advance(1);
    expect(states()).toEqual({ ...UNTOUCHED, ASSIGNED: 'ORPHANED', RUNNING: 'ORPHANED' });
    expect(fixture.get('task', 'RUNNING').status).toMatchObject({ appliedBy: 'm1' });
  });

  it('are left alone where the node came back', async () => {
    await withTasks();
    await fixture.register('n1');
    await fixture.clock.advance(20 * HOUR_MS);
    const sessionId = await fixture.register('n1');
    for (let i = 0; i < 3000; i++) {
      await fixture.as('n1').heartbeat({ sessionId }, NEVER);
      await fixture.clock.advance(10_000);
    }
    expect(states()).toMatchObject({ ASSIGNED: 'ASSIGNED', RUNNING: 'RUNNING' });
  });

  it('are orphaned by the next leader too, 24 hours after it took over', async () => {
    await started(nodeNamed('n1', NodeState.DOWN));
    await fixture.put('task', taskOn('n1', 't', TaskState.RUNNING));
    await fixture.clock.advance(24 * HOUR_MS);
    expect(states()).toEqual({ t: 'ORPHANED' });
  });

  it('are orphaned a minute later where that could not be written', async () => {
    await started(nodeNamed('n1', NodeState.DOWN));
    await fixture.put('task', taskOn('n1', 't', TaskState.RUNNING));
    fixture.proposer.automatic = false;
    await fixture.clock.advance(24 * HOUR_MS);
    fixture.proposer.lose(new SwarmError(Code.UNAVAILABLE, 'busy'));
    fixture.proposer.automatic = true;
    await fixture.clock.advance(59_999);
    expect(states()).toEqual({ t: 'RUNNING' });
    await fixture.clock.advance(1);
    expect(states()).toEqual({ t: 'ORPHANED' });
  });
});
