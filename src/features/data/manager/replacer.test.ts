import { expect, it } from 'vitest';

import { create, ReplacementSchema } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { dataRecord } from '../model/index.js';
import { VolumeLocks } from './volume-locks.js';
import { CopyFinder } from './copy-finder.js';
import { FakeNodes } from './nodes.test-helper.js';
import { Replacer } from './replacer.js';

const PLACE = create(ReplacementSchema, {
  volume: 'pg',
  homeId: 'w2',
  nodeId: 'w2',
  incoming: 'pg.swarmkit-restore-r',
});

async function begin() {
  const nodes = await FakeNodes.start();
  await nodes.record();
  const locks = new VolumeLocks();
  const record = () => nodes.store.view((tx) => dataRecord(tx, 'pg'));
  return { nodes, locks, record, replacer: new Replacer(nodes.deps, locks, new CopyFinder(nodes.deps)) };
}

const running = (name: string, isTask: boolean) => ({ users: [{ name, isTask, isRunning: true }] });

it.each<[string, (nodes: FakeNodes) => unknown]>([
  ['is being moved', (nodes) => nodes.record({ movingTo: 'w1' })],
  ['has a driver or options', (nodes) => (nodes.report = { exists: true, isPlain: false })],
  ['container mine uses volume pg', (nodes) => (nodes.report = running('mine', false))],
  ['is no task of that node', (nodes) => (nodes.report = running('db.1.earlier', true))],
  [
    'a takeover needs it',
    ({ deps }) => {
      const checkMayLeave = () => {
        throw new Error('a takeover needs it');
      };
      Object.assign(deps, { adopted: { checkMayLeave } });
    },
  ],
])('refuses before any task stops: %s', async (reason, prepare) => {
  const { nodes, replacer } = await begin();
  await prepare(nodes);
  await expect(replacer.check(PLACE, NEVER)).rejects.toThrow(reason);
});

it('asks no node while another command works on the volume', async () => {
  const { nodes, locks, replacer } = await begin();
  using _ = locks.lock(['pg']);
  await expect(replacer.check(PLACE, NEVER)).rejects.toThrow('another command');
  const arrivals = [{ ...PLACE, origin: 'files' as const }];
  await expect(replacer.replace('r', arrivals, () => undefined, NEVER)).rejects.toThrow('another command');
  expect(nodes.requests).toEqual([]);
});

it('undoes no move on the node where tasks have written since', async () => {
  const { nodes, replacer } = await begin();
  await replacer.check(PLACE, NEVER);
  expect(nodes.requests).toEqual(['inspect pg on w2']);
});

it.each([{ movingTo: 'w1' }, { restoreId: 'other' }])('does not hold a volume that has got %o', async (fields) => {
  const { nodes, record, replacer } = await begin();
  await nodes.record(fields);
  await expect(nodes.store.update((tx) => replacer.hold(tx, 'r', [PLACE]))).rejects.toThrow('is being');
  expect(record()).toMatchObject(fields);
});

it.each(['', 'w2'])('does not release what another restore holds (earlier node: "%s")', async (homeId) => {
  const { nodes, record, replacer } = await begin();
  await nodes.record({ restoreId: 'other' });
  await nodes.store.update((tx) => replacer.release(tx, 'r', [{ ...PLACE, homeId }]));
  expect(record()?.restoreId).toBe('other');
});

it('keeps the record of a volume that it releases', async () => {
  const { nodes, record, replacer } = await begin();
  await nodes.store.update((tx) => replacer.hold(tx, 'r', [PLACE]));
  await nodes.store.update((tx) => replacer.release(tx, 'r', [PLACE]));
  expect(record()).toMatchObject({ nodeId: 'w2', restoreId: '', arriving: false });
});
