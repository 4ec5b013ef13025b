import { expect, it } from 'vitest';

import { NEVER } from '../../../base/index.js';
import { dataRecord } from '../model/index.js';
import { storeReports } from './node-reports.js';
import { FakeNodes } from './nodes.test-helper.js';
import { VolumeLocks } from './volume-locks.js';

/** The volume pg is on w2, and w1 has a copy that the list lacks. */
async function begin() {
  const nodes = await FakeNodes.start();
  nodes.put('w1', 'pg', { stampId: 'a' });
  await nodes.record({ copies: [] });
  const locks = new VolumeLocks();
  const ask = () => storeReports({ nodeIds: ['w1'], volumes: ['pg'] }, { ...nodes.deps, locks }, NEVER);
  const found = () => nodes.store.view((tx) => dataRecord(tx, 'pg'))?.copies.filter(({ isFound }) => isFound);
  return { nodes, locks, ask, found };
}

it('stores what a node has, and writes nothing if it says that again', async () => {
  const { nodes, ask, found } = await begin();
  await ask();
  expect(found()).toMatchObject([{ nodeId: 'w1', stampId: 'a' }]);
  const stored = nodes.store.save().resources;
  await ask();
  expect(nodes.store.save().resources[0]).toBe(stored[0]);
});

it.each<[string, (nodes: FakeNodes, locks: VolumeLocks) => unknown]>([
  ['the list has changed', (nodes) => nodes.record({ copies: [], nodeId: 'w3' })],
  ['a command has locked the volume', (_, locks) => locks.lock(['pg'])],
  ['a restore has begun', (nodes) => nodes.record({ copies: [], restoreId: 'r' })],
  ['the node has to clean up after a move', (nodes) => nodes.record({ copies: [], unsettledNodeIds: ['w1'] })],
])('stores no answer if %s meanwhile', async (_, change) => {
  const { nodes, locks, ask, found } = await begin();
  nodes.before['list all on w1'] = () => change(nodes, locks);
  await expect(ask()).rejects.toThrow('the copies of volume pg are changing');
  expect(found()).toEqual([]);
});
