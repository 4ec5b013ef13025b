import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import { NodeRole, NodeSchema } from '../api/index.js';
import { Code, SILENT_LOGGER, SwarmError } from '../base/index.js';
import { REMOVED, type Manager } from '../manager/index.js';
import type { PeerRole } from '../rpc/index.js';
import { SimClock } from '../sim/clock.js';
import { ManagerSupervisor } from './manager-supervisor.js';

let clock: SimClock;
let role: PeerRole;
let events: string[];
let supervisor: ManagerSupervisor;
let stop: AbortController;
let running: Promise<void>;
let whileLoading: () => void;

/** Each manager is removed from its group one second after its start. */
beforeEach(async () => {
  clock = new SimClock();
  role = 'swarm-manager';
  events = [];
  whileLoading = () => undefined;
  const note = (what: string): void => void events.push(`${clock.monotonicMs() / 1000} ${what}`);
  const manager = {
    ready: Promise.resolve(),
    run: async () => {
      note('starts');
      await new Promise<void>((resolve) => clock.setTimer(1_000, resolve));
      throw new SwarmError(Code.FAILED_PRECONDITION, 'removed', { details: { kind: REMOVED } });
    },
  };
  const security = { peer: { nodeId: 'n', role, clusterId: 'c' }, subscribe: () => ({ [Symbol.dispose]: () => {} }) };
  Object.defineProperty(security.peer, 'role', { get: () => role });
  supervisor = new ManagerSupervisor({
    security: security as never,
    renewer: { renewNow: () => note('asks for a certificate') },
    startNewSession: () => note('starts a session'),
    isKnown: true,
    clock,
    log: SILENT_LOGGER,
    createManager: async () => {
      whileLoading();
      return manager as unknown as Manager;
    },
    onManager: () => undefined,
    awaitRecovery: (failure) => Promise.reject(failure),
    forgetMembership: async () => note('forgets its membership'),
  });
  stop = new AbortController();
  running = supervisor.run(stop.signal);
  await clock.advance(1_000);
  expect(events.splice(0)).toEqual(['0 starts', '1 forgets its membership', '1 starts a session']);
});

function told(wanted: NodeRole): void {
  supervisor.observe(create(NodeSchema, { role: wanted, spec: { desiredRole: wanted } }));
}

async function end(): Promise<void> {
  stop.abort();
  await clock.advance(1_000);
  await running;
}

describe('a manager that was removed from its group', () => {
  it('waits 16 s for its new role, requests a certificate, and rejoins if it is still a manager', async () => {
    await clock.advance(16_000);
    expect(events).toEqual(['17 asks for a certificate']);
    await clock.advance(15_999);
    expect(events).toHaveLength(1);
    await clock.advance(1);
    expect(events.slice(1)).toEqual(['33 starts']);
    await end();
  });

  it('stays a worker once its certificate says so', async () => {
    role = 'swarm-worker';
    told(NodeRole.WORKER);
    await clock.advance(60_000);
    expect(events).toEqual(['1 forgets its membership']);
    await end();
  });

  it('joins again at once when it is told that it is to be a manager', async () => {
    await clock.advance(2_000);
    told(NodeRole.MANAGER);
    await clock.advance(100);
    expect(events).toEqual(['3 starts']);
    await end();
  });

  it('does not start again if it is demoted while its code loads', async () => {
    whileLoading = () => (role = 'swarm-worker');
    told(NodeRole.MANAGER);
    await clock.advance(100);
    expect(role).toBe('swarm-worker');
    expect(events).not.toContain('1 starts');
    await end();
  });

  it('ends with advice to join again when it learns that the whole node was removed', async () => {
    const ended = expect(running).rejects.toMatchObject({
      code: Code.PERMISSION_DENIED,
      message: expect.stringContaining('join again with a token'),
    });
    await clock.advance(2_000);
    supervisor.nodeRemoved();
    await clock.advance(100);
    await ended;
    expect(events).toEqual([]);
  });
});
