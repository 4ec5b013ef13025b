import { expect, it } from 'vitest';

import {
  AdoptedProjectSchema,
  create,
  DataRecordSchema,
  NodeSchema,
  NodeStatus_State,
  NodeVolumeSchema,
} from '../../../api/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { abilityLabels, PROTOCOL_LEVEL } from '../../../specs/abilities.js';
import { MemoryStore } from '../../../store/index.js';
import { leftCopy } from '../../data/model/copies.test-helper.js';
import { putDataRecord } from '../../data/model/index.js';
import { adoptedProjects } from '../model/adopted-projects.js';
import { planHandback } from './handback-plan.js';

/** The project's node is w1, and has a volume pg too. The current one is on w2. */
async function planWith(earlierNodeIds: string[], state = NodeStatus_State.READY) {
  const store = new MemoryStore({}, { clock: new SimClock() });
  const random = new SeededRandom(1);
  await store.update((tx) => {
    for (const id of ['w1', 'w2']) {
      const description = { hostname: id, engine: { labels: abilityLabels([PROTOCOL_LEVEL]) } };
      tx.create('node', create(NodeSchema, { id, description, status: { state } }));
    }
    const copies = earlierNodeIds.map((id) => leftCopy('pg', id));
    putDataRecord(tx, random, create(DataRecordSchema, { volume: 'pg', nodeId: 'w2', stack: 'shop', copies }));
    adoptedProjects.put(tx, random, create(AdoptedProjectSchema, { stack: 'shop', project: 'shop', nodeId: 'w1' }));
  });
  const copies = ['w1', 'w2'].map((nodeId) => ({ ...create(NodeVolumeSchema, { name: 'pg' }), nodeId }));
  const answers = { byName: new Map([['pg', copies]]), failures: new Map<string, string>() };
  const deps = { obstacleOn: () => undefined, lastBackups: () => () => undefined };
  return store.view((tx) => planHandback(tx, 'shop', answers, deps));
}

it('replaces the copy that a move has left', async () => {
  expect(await planWith(['w1'])).toMatchObject({ refusals: [], moves: [{ replaced: ['pg'] }] });
});

it('refuses to replace a volume that the stack has never used', async () => {
  const refusals = [expect.stringContaining('w1 has a volume pg that the stack has never used')];
  expect(await planWith([])).toMatchObject({ refusals, moves: [] });
});

it('advises no move that would be refused', async () => {
  const { refusals } = await planWith([], NodeStatus_State.DOWN);
  expect(refusals).toEqual([expect.not.stringContaining('--replace')]);
});
