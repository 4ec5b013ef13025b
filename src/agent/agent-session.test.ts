import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import { NodeSchema, SessionMessageSchema } from '../api/index.js';
import { Code, SwarmError } from '../base/index.js';
import { TemporaryError } from './exec/index.js';
import { UNAVAILABLE, newTask, world } from '../sim/agent-world.test-helper.js';
import { taskItem } from './fake-dispatcher.test-helper.js';

describe('a session', () => {
  it('registers with the description, and the agent is ready', async () => {
    const { dispatcher, start, clock, messages } = world({ hostname: 'named' });
    const { agent } = start();
    await agent.ready;
    await clock.settle();
    expect(dispatcher.seen.sessions).toMatchObject([{ description: { hostname: 'named' }, sessionId: '' }]);
    expect(messages.map((m) => m.sessionId)).toEqual(['session-1']);
    expect(dispatcher.seen.observed).toEqual([10]);
  });

  it('sends a heartbeat at once, then at the interval that the manager returns', async () => {
    const { dispatcher, start, clock } = world();
    await start().agent.ready;
    await clock.settle();
    dispatcher.heartbeatMs = 700;
    await clock.advance(6500);
    expect(dispatcher.seen.heartbeatsAtMs).toEqual([0, 5000, 5700, 6400]);
  });

  it('sends its heartbeats on one call, and one call for each to a manager that does not take them so', async () => {
    const { dispatcher, start, clock } = world();
    await start().agent.ready;
    await clock.advance(60_000);
    expect(dispatcher.seen.heartbeatsAtMs).toHaveLength(13);
    expect(dispatcher.seen.heartbeatCalls).toBe(1);
    dispatcher.dropSession();
    await clock.advance(1_000);
    expect(dispatcher.seen.sessions).toHaveLength(2);
    expect(dispatcher.seen.heartbeatStreams).toBe(1);

    const older = world();
    older.dispatcher.hasOpenCalls = false;
    await older.start().agent.ready;
    await older.clock.settle();
    older.dispatcher.heartbeatMs = 700;
    await older.clock.advance(6500);
    expect(older.dispatcher.seen.heartbeatsAtMs).toEqual([0, 5000, 5700, 6400]);
    expect(older.dispatcher.seen.heartbeatCalls).toBe(4);
    expect(older.dispatcher.seen.sessions).toHaveLength(1);
  });

  it.each([true, false])('ends when a later heartbeat gets no answer in 5 s (on one call: %s)', async (streams) => {
    const { dispatcher, start, clock } = world();
    dispatcher.hasOpenCalls = streams;
    await start().agent.ready;
    await clock.advance(12_000);
    dispatcher.hang.heartbeat = true;
    await clock.advance(7_999);
    expect(dispatcher.seen.sessions).toHaveLength(1);
    dispatcher.hang = {};
    await clock.advance(200);
    expect(dispatcher.seen.sessions).toHaveLength(2);
    await clock.advance(60_000);
    expect(dispatcher.seen.sessions).toHaveLength(2);
  });

  it('uses the default heartbeat interval when the manager returns 0', async () => {
    const { dispatcher, start, clock } = world();
    dispatcher.heartbeatMs = 0;
    await start().agent.ready;
    await clock.advance(10_000);
    expect(dispatcher.seen.heartbeatsAtMs).toEqual([0, 5000, 10_000]);
  });

  it('is retried with random, growing delays of up to 8 s', async () => {
    const { dispatcher, start, clock } = world();
    dispatcher.fail.session = UNAVAILABLE;
    start();
    const starts: number[] = [];
    for (let ms = 0; ms < 120_000; ms += 10) {
      while (starts.length < dispatcher.seen.sessions.length) starts.push(ms);
      await clock.advance(10);
    }
    const gaps = starts.slice(1).map((at, i) => at - (starts[i] ?? 0));
    const limits = [100, 300, 700, 1500, 3100, 6300];
    gaps.forEach((gap, i) => expect(gap).toBeLessThanOrEqual((limits[i] ?? 8000) + 10));
    expect(Math.max(...gaps)).toBeGreaterThan(6300);
    expect(new Set(gaps.slice(6)).size).toBeGreaterThan(5);
    expect(dispatcher.seen.observed).toEqual(gaps.map(() => -10).concat(-10));
  });

  it('restarts soon after it breaks, and reuses its session id', async () => {
    const { dispatcher, start, clock } = world();
    await start().agent.ready;
    await clock.advance(60_000);
    dispatcher.dropSession();
    await clock.advance(100);
    expect(dispatcher.seen.sessions.map((s) => s.sessionId)).toEqual(['', 'session-1']);
    expect(dispatcher.seen.observed).toEqual([10, -10, 10]);
  });

  it.each(['session', 'heartbeat', 'report'] as const)('ends when a %s call gets no answer in 5 s', async (call) => {
    const { dispatcher, start, clock } = world();
    dispatcher.hang[call] = true;
    dispatcher.complete = [taskItem(newTask('t'))];
    start();
    await clock.advance(4999);
    expect(dispatcher.seen.sessions).toHaveLength(1);
    dispatcher.hang = {};
    await clock.advance(200);
    expect(dispatcher.seen.sessions).toHaveLength(2);
    expect(dispatcher.state('t')).toBe('RUNNING');
  });

  it('closes a connection that takes longer than 5 s to open', async () => {
    const { dispatcher, start, clock } = world();
    dispatcher.hang.connect = true;
    const { agent } = start();
    await clock.advance(4999);
    expect(dispatcher.seen.connectionsGivenUpAtMs).toEqual([]);
    dispatcher.hang = {};
    await clock.advance(200);
    expect(dispatcher.seen.connectionsGivenUpAtMs).toEqual([5000]);
    await agent.ready;
  });

  it.each(['heartbeat', 'assignments', 'report', 'subscriptions'] as const)('ends when %s fails', async (call) => {
    const { dispatcher, start, clock } = world();
    dispatcher.complete = [taskItem(newTask('t'))];
    dispatcher.fail[call] = new SwarmError(Code.NOT_FOUND, 'node not registered');
    start();
    await clock.advance(50_000);
    const failed = dispatcher.seen.sessions.length;
    expect(failed).toBeGreaterThan(5);
    dispatcher.fail = {};
    await clock.advance(10_000);
    expect(dispatcher.state('t')).toBe('RUNNING');
    const settled = dispatcher.seen.sessions.length;
    await clock.advance(60_000);
    expect(dispatcher.seen.sessions).toHaveLength(settled);
  });

  it('continues without log subscriptions where the manager has none', async () => {
    const { dispatcher, start, clock } = world();
    dispatcher.fail.subscriptions = new SwarmError(Code.UNIMPLEMENTED, 'unknown service');
    await start().agent.ready;
    await clock.advance(60_000);
    expect(dispatcher.seen.sessions).toHaveLength(1);
  });

  it('fails permanently on an untrusted certificate if certificateErrorsAreFatal is set', async () => {
    const untrusted = new SwarmError(Code.UNAVAILABLE, 'self-signed certificate', {
      details: { reason: 'certificate' },
    });
    const fatal = world({ certificateErrorsAreFatal: true });
    fatal.dispatcher.fail.connect = untrusted;
    const { agent, running } = fatal.start();
    await expect(running).rejects.toThrow('self-signed certificate');
    await expect(agent.ready).rejects.toThrow('self-signed certificate');

    const patient = world();
    patient.dispatcher.fail.connect = untrusted;
    const later = patient.start();
    await patient.clock.advance(10_000);
    patient.dispatcher.fail = {};
    await patient.clock.advance(10_000);
    await later.agent.ready;
  });

  it('retries after a certificate error while the manager may still send the missing root', async () => {
    let root: 'behind' | 'up-to-date' = 'behind';
    const { dispatcher, start, clock } = world({ certificateErrorsAreFatal: true, catchUpWithRoot: async () => root });
    dispatcher.fail.connect = new SwarmError(Code.UNAVAILABLE, 'unknown authority', {
      details: { reason: 'certificate' },
    });
    const { running } = start();
    await clock.advance(60_000);
    root = 'up-to-date';
    await clock.advance(10_000);
    await expect(running).rejects.toThrow('unknown authority');
  });

  it('retries after a certificate error once the agent has been ready', async () => {
    const { dispatcher, start, clock } = world({ certificateErrorsAreFatal: true });
    await start().agent.ready;
    dispatcher.fail.session = new SwarmError(Code.UNAVAILABLE, 'x', { details: { reason: 'certificate' } });
    dispatcher.dropSession();
    await clock.advance(5000);
    dispatcher.fail = {};
    await clock.advance(10_000);
    expect(dispatcher.seen.observed.at(-1)).toBe(10);
  });

  it('registers again when the description changes, which is checked every 20 s', async () => {
    const { dispatcher, executor, start, clock } = world();
    await start().agent.ready;
    executor.description = { ...executor.description };
    await clock.advance(20_000);
    expect(dispatcher.seen.sessions).toHaveLength(1);
    executor.description = { ...executor.description, hostname: 'renamed' };
    await clock.advance(19_999);
    expect(dispatcher.seen.sessions).toHaveLength(1);
    await clock.advance(1);
    expect(dispatcher.seen.sessions.map((s) => s.description?.hostname)).toEqual(['sim', 'renamed']);
    expect(dispatcher.seen.observed).toEqual([10, 10]);
  });

  it('looks at the description at once when asked to', async () => {
    const { dispatcher, executor, start, clock } = world();
    const { agent } = start();
    await agent.ready;
    executor.description = { ...executor.description, hostname: 'renamed' };
    agent.checkDescription();
    await clock.settle();
    expect(dispatcher.seen.sessions).toHaveLength(2);
  });

  it('registers again at once when asked to', async () => {
    const { dispatcher, start, clock } = world();
    const { agent } = start();
    await agent.ready;
    agent.startNewSession();
    await clock.settle();
    expect(dispatcher.seen.sessions).toHaveLength(2);
  });

  it('registers again when the description changed while it was registering', async () => {
    const { dispatcher, executor, start, clock } = world();
    dispatcher.hang.session = true;
    const { agent } = start();
    await clock.advance(1000);
    dispatcher.hang = {};
    executor.description = { ...executor.description, hostname: 'renamed' };
    agent.checkDescription();
    await clock.advance(100);
    expect(dispatcher.seen.sessions.map((s) => s.description?.hostname)).toEqual(['sim', 'renamed']);
  });

  it('ends when the executor stays unavailable, and starts again when it is back', async () => {
    const { dispatcher, start, clock, executor } = world();
    await start().agent.ready;
    await clock.settle();
    const describe = executor.describe.bind(executor);
    const beats = async (forMs: number): Promise<number> => {
      const before = dispatcher.seen.heartbeatsAtMs.length;
      await clock.advance(forMs);
      return dispatcher.seen.heartbeatsAtMs.length - before;
    };
    executor.describe = () => Promise.reject(new SwarmError(Code.DEADLINE_EXCEEDED, 'slow'));
    expect(await beats(120_000)).toBe(24);
    executor.describe = () => Promise.reject(new TemporaryError('away'));
    expect(await beats(20_000)).toBe(4);
    executor.describe = describe;
    expect(await beats(60_000)).toBe(12);
    expect(dispatcher.seen.sessions).toHaveLength(1);
    executor.describe = () => Promise.reject(new TemporaryError('away'));
    await clock.advance(40_000);
    expect(await beats(60_000)).toBe(0);
    executor.describe = describe;
    expect(await beats(10_000)).toBeGreaterThan(0);
    expect(dispatcher.seen.sessions).toHaveLength(2);
  });

  it('waits for an executor that cannot describe the node yet', async () => {
    const { dispatcher, executor, start, clock } = world();
    const describe = executor.describe.bind(executor);
    executor.describe = () => Promise.reject(new Error('the engine is down'));
    start();
    await clock.advance(5000);
    expect(dispatcher.seen.sessions).toHaveLength(0);
    executor.describe = describe;
    await clock.advance(8000);
    expect(dispatcher.seen.sessions).toHaveLength(1);
  });

  it('passes changes of node and keys to the executor, and every message to the node', async () => {
    const { dispatcher, executor, start, clock, messages } = world();
    const node = create(NodeSchema, { id: 'node-1', spec: { annotations: { labels: { a: '1' } } } });
    const keys = [1n, 2n, 3n].map((lamportTime) => ({
      subsystem: 'networking:gossip',
      lamportTime,
      key: new Uint8Array(16),
    }));
    dispatcher.first = { node, networkBootstrapKeys: keys };
    const configured: (string | undefined)[] = [];
    const keysSet: number[] = [];
    executor.configure = async (n) => void configured.push(n.spec?.annotations?.labels['a']);
    executor.setNetworkBootstrapKeys = async (k) => void keysSet.push(k.length);
    await start().agent.ready;
    await clock.settle();
    const push = async (fields: object): Promise<void> => {
      dispatcher.sessionMessages.push(create(SessionMessageSchema, { node, networkBootstrapKeys: keys, ...fields }));
      await clock.settle();
    };
    await push({ node: { ...node, meta: { version: { index: 7n } }, status: { message: 'other' } } });
    expect([configured, keysSet]).toEqual([['1'], [3]]);
    await push({ node: { ...node, status: { addr: '192.0.2.7' } } });
    expect(configured).toEqual(['1', '1']);
    await push({ node: create(NodeSchema, { id: 'node-1', spec: { annotations: { labels: { a: '2' } } } }) });
    await push({ networkBootstrapKeys: [...keys.slice(1), { ...keys[0], lamportTime: 4n }] });
    await push({ networkBootstrapKeys: [] });
    expect([configured, keysSet]).toEqual([
      ['1', '1', '2', '1'],
      [3, 3],
    ]);
    expect(messages).toHaveLength(6);
  });
});
