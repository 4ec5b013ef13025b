import { expect, it, onTestFinished } from 'vitest';

import {
  create,
  NodeStatus_State,
  Restore_State,
  RestoreMode,
  RestoreSchema,
  TaskSchema,
  TaskState,
  Mount_Type,
} from '../../../api/index.js';
import { VolumeLocks } from '../../data/manager/volume-locks.js';
import { CopyFinder } from '../../data/manager/copy-finder.js';
import { FakeNodes } from '../../data/manager/nodes.test-helper.js';
import { Replacer } from '../../data/manager/replacer.js';
import type { RestoreDeps } from './restore-jobs.js';
import { putRestore, restoreOf } from './restore-records.js';
import { Restorer } from './restorer.js';

const SCRATCH = 'pg.swarmkit-restore-r';

/** A restore has filled a volume on w1 to replace pg, whose node is w2. Returns it as it is a second later. */
async function carry(nodes: FakeNodes, change: object = {}, volume: object = {}) {
  const { store, random, clock, deps } = nodes;
  const place = { volume: 'pg', homeId: 'w2', nodeId: 'w1', incoming: SCRATCH };
  const volumes = [{ place, homeName: 'w2', nodeName: 'w1', ...volume }];
  const restore = create(RestoreSchema, { id: 'r', state: Restore_State.FILLING, volumes, ...change });
  await nodes.record();
  await store.update((tx) => putRestore(tx, random, restore));
  const life = new AbortController();
  const replacer = new Replacer(deps, new VolumeLocks(), new CopyFinder(deps));
  const running = new Restorer({ ...deps, replacer } as unknown as RestoreDeps).run(life.signal);
  onTestFinished(async () => {
    life.abort();
    await Promise.allSettled([running]);
  });
  await clock.advance(1_000);
  return store.view((tx) => restoreOf(tx, 'r'));
}

const hasSwapped = ({ requests }: FakeNodes): boolean => requests.includes('swap pg on w1');

it('swaps the files once they are there', async () => {
  const nodes = await FakeNodes.start();
  await carry(nodes);
  expect(hasSwapped(nodes)).toBe(true);
});

it('swaps nothing if the lost node comes back during the last checks', async () => {
  const nodes = await FakeNodes.start();
  await nodes.setState('w2', NodeStatus_State.DOWN);
  nodes.before[`inspect ${SCRATCH} on w1`] = () => nodes.setState('w2', NodeStatus_State.READY);
  expect((await carry(nodes, {}, { isHomeLost: true }))?.error).toContain('w2 is back with volume pg');
  expect(hasSwapped(nodes)).toBe(false);
});

it('swaps nothing while a task still runs on the earlier node', async () => {
  const nodes = await FakeNodes.start();
  const mounts = [{ type: Mount_Type.VOLUME, source: 'pg', target: '/pg' }];
  const task = create(TaskSchema, {
    id: 'db',
    nodeId: 'w2',
    desiredState: TaskState.SHUTDOWN,
    status: { state: TaskState.RUNNING },
    spec: { runtime: { case: 'container', value: { mounts } } },
  });
  await nodes.store.update((tx) => tx.create('task', task));
  expect((await carry(nodes))?.state).toBe(Restore_State.SWITCHING);
  expect(hasSwapped(nodes)).toBe(false);
});

it.each<[string, object]>([
  ['is cancelled', { isCancelled: true }],
  ['is cancelled while it stops the tasks', { isCancelled: true, state: Restore_State.SWITCHING }],
  ['is a test', { request: { mode: RestoreMode.TEST } }],
  ['makes a copy', { request: { mode: RestoreMode.COPY } }],
])('swaps nothing if the restore %s', async (_, change) => {
  const nodes = await FakeNodes.start();
  await carry(nodes, change);
  expect(hasSwapped(nodes)).toBe(false);
});

it('swaps nothing if the job that fills the volume was removed', async () => {
  const nodes = await FakeNodes.start();
  expect((await carry(nodes, {}, { jobId: 'gone' }))?.error).toContain('its job was removed');
  expect(hasSwapped(nodes)).toBe(false);
});

it.each([true, false])('discards the incoming volume at its end only if it is its own: %s', async (hasScratch) => {
  const nodes = await FakeNodes.start();
  await carry(nodes, { isCancelled: true }, { hasScratch });
  expect(nodes.requests).toEqual(hasScratch ? [`discard ${SCRATCH} on w1`] : []);
});
