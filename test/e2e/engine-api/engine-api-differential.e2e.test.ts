import { beforeAll, describe, test } from 'vitest';

import { isStockOld, TODAYS_API, type ComparedPair } from '../../support/differential/differential.js';
import { useComparison, type Comparison } from '../../support/differential/comparison.js';
import { JOINING, LEAVING, LEFT, MANAGERS, TOKENS, TOO_LATE, WORKER } from '../../support/differential/managers.js';
import { NETWORKS, NETWORK_USERS } from '../../support/differential/networks.js';
import { NEWER_FIELDS, OLD_CLIENTS } from '../../support/differential/versions.js';
import { atVersion } from '../../support/differential/rows.js';
import { CREATE, GATES, REFUSED, SECRETS, UPDATES } from '../../support/differential/services.js';
import {
  AUTOLOCK,
  FORCED,
  LOCKED,
  LOCKED_LEAVE,
  NODES,
  OUTSIDE,
  RESTARTED,
  SWARM,
} from '../../support/differential/swarm.js';
import { EVENTS, TASKS } from '../../support/differential/tasks.js';
import {
  FIRST_DEMOTED,
  FIRST_LEADS,
  FIRST_PROMOTED,
  FIRST_WORKS,
  QUORUM_LOST,
  SECOND_JOINS,
  SECOND_PROMOTED,
  SECOND_WORKS,
} from '../../support/differential/two-managers.js';
import { useLab } from '../../support/lab/lab.js';
import { requires } from '../../support/runner/requirements.js';

/**
 * A Docker manager often needs 30 s for each of the two promotions, and up to a
 * minute to notice the loss of its quorum.
 */
const TWO_MANAGERS_MS = 420_000;

/**
 * Sends the same requests to a Docker engine and to our daemon. Every difference without a stated reason is a failure.
 */
requires({ root: true, dockerd: true, netns: true })('the Engine API answers as a stock engine does', () => {
  const lab = useLab();

  // The groups mostly wait, so they run side by side, each with its own engines.
  describe.concurrent('with one node', () => {
    describe('in order', { concurrent: false }, () => {
      const comparison = useComparison(lab);
      membership(comparison);
      objects(comparison);
    });
  });
  describe.concurrent('with two nodes', () => {
    describe('in order', { concurrent: false }, () => twoNodes(useComparison(lab)));
  });
});

function membership({ expectSame, freshSwarm, leave, restart }: Comparison): void {
  test('outside of a swarm', () => expectSame(OUTSIDE));

  test('a swarm from init to leave, and its nodes', async () => {
    await expectSame(SWARM);
    await expectSame(NODES);
  });

  test('managers: roles, and the protection of the last one', async () => {
    await freshSwarm();
    await expectSame(MANAGERS);
  });

  test('a restart, and a forced new cluster', async () => {
    await freshSwarm();
    await expectSame(FORCED);
    await restart();
    await expectSame(RESTARTED);
  });

  test('a locked manager', async () => {
    await leave();
    await expectSame(AUTOLOCK);
    await restart();
    await expectSame(LOCKED);
    await restart();
    await expectSame(LOCKED_LEAVE);
  });
}

function twoNodes({ expectSame, freshSwarm, startSecond }: Comparison): void {
  let second: ComparedPair;

  beforeAll(async () => {
    second = await startSecond();
  });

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
}

function objects({ expectSame, freshSwarm }: Comparison): void {
  test.each([
    [
      'services: every field, every refusal, older API versions, updates',
      [...CREATE, ...REFUSED, ...GATES, ...UPDATES],
    ],
    ['networks, and the services and tasks on them', [...NETWORKS, ...NETWORK_USERS]],
    ['secrets and configs', SECRETS],
    ['tasks, logs and events', [...TASKS, ...EVENTS]],
  ])('%s', async (_, rows) => {
    await freshSwarm();
    await expectSame(isStockOld() ? rows : atVersion(TODAYS_API, rows));
  });

  test('old clients read back what they wrote', async () => {
    await freshSwarm();
    await expectSame(OLD_CLIENTS);
  });

  test.skipIf(isStockOld())('fields that came or went after API 1.41', async () => {
    await freshSwarm();
    await expectSame(NEWER_FIELDS);
  });
}
