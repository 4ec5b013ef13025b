import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';

import { startPair, type ComparedPair } from './support/differential.js';
import { compare } from './support/differential-compare.js';
import { JOINING, LEAVING, LEFT, MANAGERS, TOKENS, TOO_LATE, WORKER } from './support/differential-managers.js';
import { NETWORKS, NETWORK_USERS } from './support/differential-networks.js';
import type { Row } from './support/differential-rows.js';
import { CREATE, GATES, REFUSED, SECRETS, UPDATES } from './support/differential-services.js';
import {
  AUTOLOCK,
  FORCED,
  LOCKED,
  LOCKED_LEAVE,
  NODES,
  OUTSIDE,
  PLAIN,
  RESTARTED,
  SWARM,
} from './support/differential-swarm.js';
import { EVENTS, TASKS } from './support/differential-tasks.js';
import {
  FIRST_DEMOTED,
  FIRST_LEADS,
  FIRST_PROMOTED,
  FIRST_WORKS,
  QUORUM_LOST,
  SECOND_JOINS,
  SECOND_PROMOTED,
  SECOND_WORKS,
} from './support/differential-two-managers.js';
import { useLab } from './support/lab.js';
import { requires } from './support/requirements.js';

/**
 * More than the rows may wait together. A Docker manager often needs 30 s for each of the two promotions, and up to a
 * minute to notice the loss of its quorum.
 */
const TWO_MANAGERS_MS = 420_000;

/**
 * Sends the same requests to a Docker engine and to our daemon. Every difference without a stated reason is a failure.
 */
requires({ root: true, dockerd: true, netns: true })('the Engine API answers as a stock engine does', () => {
  const lab = useLab();
  let first: ComparedPair;
  let testSignal: AbortSignal;

  beforeAll(async () => {
    first = await startPair(lab);
  });
  beforeEach(({ signal }) => {
    testSignal = signal;
  });

  /** Sends all rows, as later ones depend on earlier ones. Then it reports all differences together. */
  async function expectSame(rows: readonly Row[], pair = first): Promise<void> {
    const found: string[] = [];
    const signal = testSignal;
    for (const row of rows) {
      found.push(...(await compare(row, ...pair)));
      // After a time-out, further rows would change the swarm of the next test.
      signal.throwIfAborted();
    }
    expect(found.join('\n')).toBe('');
  }

  async function restart(): Promise<void> {
    await Promise.all(first.map(({ daemon }) => daemon.stop()));
    await Promise.all(first.map(({ daemon }) => daemon.start()));
  }

  async function freshSwarm(): Promise<void> {
    const leave = { method: 'POST', path: '/swarm/leave?force=1' };
    await Promise.all(first.map((engine) => engine.send(leave)));
    await expectSame(PLAIN);
    for (const { values } of first) values.set('started', (Date.now() / 1000).toFixed(3));
  }

  test('outside of a swarm', () => expectSame(OUTSIDE));

  test('a swarm from init to leave, and its nodes', async () => {
    await expectSame(SWARM);
    await expectSame(NODES);
  });

  test('managers: roles, and the protection of the last one', async () => {
    await freshSwarm();
    await expectSame(MANAGERS);
  });

  describe('with a second node', () => {
    let second: ComparedPair;

    beforeAll(async () => {
      second = await startPair(lab, first);
    });
    afterAll(() => Promise.all(second.map(({ daemon }) => daemon.stop())));

    test('a worker, from its joining to its removal', async () => {
      await freshSwarm();
      await expectSame(TOKENS);
      await expectSame(JOINING, second);
      await expectSame(WORKER);
      await expectSame(LEAVING, second);
      await expectSame(LEFT);
      await expectSame(TOO_LATE, second);
    });

    test('two managers: joining, roles, and the loss of the quorum', { timeout: TWO_MANAGERS_MS }, async () => {
      await freshSwarm();
      await expectSame(TOKENS);
      await expectSame(SECOND_JOINS, second);
      await expectSame(FIRST_LEADS);
      await expectSame(SECOND_WORKS, second);
      await expectSame(SECOND_PROMOTED);
      await expectSame(FIRST_DEMOTED, second);
      await expectSame(FIRST_WORKS);
      await expectSame(FIRST_PROMOTED, second);
      await Promise.all(second.map(({ daemon }) => daemon.kill()));
      await expectSame(QUORUM_LOST);
    });
  });

  test('services: every field, every refusal, older API versions, updates', async () => {
    await freshSwarm();
    for (const rows of [CREATE, REFUSED, GATES, UPDATES]) await expectSame(rows);
  });

  test('networks, and the services and tasks on them', async () => {
    await freshSwarm();
    await expectSame(NETWORKS);
    await expectSame(NETWORK_USERS);
  });

  test('secrets and configs', async () => {
    await freshSwarm();
    await expectSame(SECRETS);
  });

  test('tasks, logs and events', async () => {
    await freshSwarm();
    await expectSame(TASKS);
    await expectSame(EVENTS);
  });

  test('a restart, and a forced new cluster', async () => {
    await freshSwarm();
    await expectSame(FORCED);
    await restart();
    await expectSame(RESTARTED);
  });

  test('a locked manager', async () => {
    await Promise.all(first.map((engine) => engine.send({ method: 'POST', path: '/swarm/leave?force=1' })));
    await expectSame(AUTOLOCK);
    await restart();
    await expectSame(LOCKED);
    await restart();
    await expectSame(LOCKED_LEAVE);
  });
});
