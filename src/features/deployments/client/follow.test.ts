import { expect, it } from 'vitest';

import { Control, create, Deployment_State, DeploymentSchema, Watch } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { TestWorld } from '../../../cli/swarmctl/world.test-helper.js';
import { WatchServer } from '../../../manager/watch-api/watch-server.js';
import { SeededRandom } from '../../../sim/index.js';
import { createClient } from '../../../rpc/index.js';
import type { Connection } from '../../connection.js';
import { putDeployment } from '../../stacks/model/index.js';
import { followDeployment } from './follow.js';
import { readRecord } from './records.js';

const END_MS = 30;

it.each([
  ['at once through a watch', { mayWatch: true, hasWatch: true }, END_MS],
  ['by the next poll if the watch fails', { mayWatch: true, hasWatch: false }, 100],
  ['by the next poll if the user may not watch', { mayWatch: false, hasWatch: true }, 100],
])('learns of the end %s', async (_how, { mayWatch, hasWatch }, expectedMs) => {
  const world = new TestWorld();
  const { store, clock } = world;
  const log = { changesSince: () => undefined, status: () => ({ memberId: 1n, committedIndex: 0n }) };
  const server = new WatchServer({}, { store, log });
  world.extraServices = hasWatch ? [server.service()] : [];
  const channel = world.connect();
  const clients = { control: createClient(Control, channel), watch: createClient(Watch, channel) };
  const connection = { ...clients, clock, signal: NEVER, call: { signal: NEVER } } as unknown as Connection;
  const deployment = create(DeploymentSchema, { stack: 'shop', number: 1, state: Deployment_State.RUNNING });
  const random = new SeededRandom(1);
  await store.update((tx) => putDeployment(tx, random, deployment));

  const startMs = clock.monotonicMs();
  const following = { deployment, reread: readRecord, deadlineMs: Infinity, mayWatch };
  const ended = followDeployment(connection, following, () => undefined).then(() => clock.monotonicMs() - startMs);
  await clock.advance(END_MS);
  await store.update((tx) => putDeployment(tx, random, { ...deployment, state: Deployment_State.SUCCEEDED }));
  await clock.settle();
  await clock.advance(200);
  expect(await ended).toBe(expectedMs);
  expect(server.watchers).toBe(0);
});
