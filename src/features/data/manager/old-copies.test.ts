import { expect, it } from 'vitest';

import { create, PruneDataRequestSchema } from '../../../api/index.js';
import { NEVER, refusal } from '../../../base/index.js';
import { leftCopy } from '../model/copies.test-helper.js';
import { DATA_MOVE_LABEL, oldCopyLabels } from '../model/index.js';
import { VolumeLocks } from './volume-locks.js';
import { FakeNodes, type RecordFields } from './nodes.test-helper.js';
import { deleteOldCopy } from './old-copies.js';

const ASIDE = 'pg.swarmkit-old-20270101-000000';

/** The volume pg has moved from w1 to w2, where a restore has set files aside. */
async function begin() {
  const nodes = await FakeNodes.start();
  nodes.put('w1', 'pg', { stampId: 'a', movedTo: 'w2' });
  nodes.put('w2', 'pg', { stampId: 'b', labels: { [DATA_MOVE_LABEL]: 'm' } });
  nodes.put('w2', ASIDE, { labels: oldCopyLabels('files', '') });
  await nodes.record({ moveId: 'm' });
  const locks = new VolumeLocks();
  const prune = (volume: string, nodeId: string, acceptedWarning = '', copyId = '') =>
    deleteOldCopy(
      create(PruneDataRequestSchema, { volume, nodeId, acceptedWarning, copyId }),
      { ...nodes.deps, locks },
      NEVER,
    );
  return { nodes, locks, prune };
}

it('deletes old copies', async () => {
  const { nodes, prune } = await begin();
  await prune('pg', 'w1');
  await expect(prune(ASIDE, 'w2')).rejects.toThrow('it has files');
  await prune(ASIDE, 'w2', 'it has files');
  expect(nodes.volumes).toEqual(['pg on w2']);
});

it('deletes no other copy than the one that was listed', async () => {
  const { nodes, prune } = await begin();
  await expect(prune('pg', 'w1', '', 'an earlier one')).rejects.toThrow('another copy has taken its place');
  await prune('pg', 'w1', '', 'pg on w1');
  expect(nodes.volumes).not.toContain('pg on w1');
});

it.each<[string, RecordFields]>([
  ['it is not an old copy', { nodeId: 'w1' }],
  ['it is not an old copy', { copyingTo: 'w1' }],
  ['is being moved', { copyingTo: 'w3' }],
  ['is being moved', { arriving: true }],
  ['is being restored', { restoreId: 'r' }],
  ['has yet to clean up', { unsettledNodeIds: ['w1'] }],
  ['it may be the last copy', { nodeId: 'w3' }],
])('judges by the record as it is after the node has looked at the files: %s', async (reason, fields) => {
  const { nodes, prune } = await begin();
  nodes.before['measure pg on w1'] = () => nodes.record(fields);
  await expect(prune('pg', 'w1')).rejects.toThrow(reason);
  expect(nodes.volumes).toContain('pg on w1');
});

it.each([
  ['pg', 'w1'],
  [ASIDE, 'w2'],
])('keeps %s while another command works on its volume', async (volume, nodeId) => {
  const { nodes, locks, prune } = await begin();
  using _ = locks.lock(['pg']);
  await expect(prune(volume, nodeId)).rejects.toThrow('another command');
  expect(nodes.volumes).toHaveLength(3);
});

it.each<[string, (nodes: FakeNodes) => unknown]>([
  ['it may be the last copy', (nodes) => nodes.put('w2', 'pg', { stampId: 'b', movedTo: 'w3' })],
  ['it may be the last copy', (nodes) => (nodes.before['list all on w2'] = () => Promise.reject(refusal('down')))],
  ['it has a driver', (nodes) => nodes.put('w1', 'pg', { stampId: 'a', movedTo: 'w2', hasDriver: true })],
  ['container db mounts it', (nodes) => (nodes.report = { users: [{ name: 'db', isTask: true, isRunning: true }] })],
])('keeps an outdated copy if %s', async (reason, prepare) => {
  const { nodes, prune } = await begin();
  prepare(nodes);
  await expect(prune('pg', 'w1')).rejects.toThrow(reason);
  expect(nodes.volumes).toContain('pg on w1');
});

it('keeps files that were set aside while the current ones may be lost', async () => {
  const { nodes, prune } = await begin();
  await nodes.record({ nodeId: 'w3' });
  await expect(prune(ASIDE, 'w2')).rejects.toThrow('it may be the last copy');
  expect(nodes.volumes).toHaveLength(3);
});

it('takes no volume without a stamp for an old copy, on a node that never had the current one', async () => {
  const { nodes, prune } = await begin();
  nodes.put('w1', 'pg');
  await nodes.record({ copies: [] });
  await expect(prune('pg', 'w1')).rejects.toThrow('it is not an old copy');
});

it('does not take the record of one node for that of a volume with the same name on another', async () => {
  const { nodes, prune } = await begin();
  nodes.put('w1', ASIDE);
  await nodes.record({ copies: [leftCopy(ASIDE, 'w2')], undo: { copyId: `${ASIDE} on w2` } });
  await expect(prune(ASIDE, 'w1')).rejects.toThrow('no record says');
});
