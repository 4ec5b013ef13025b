import { expect, it } from 'vitest';

import { create, DataRecordSchema } from '../../../api/index.js';
import { SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { findCopies } from './found-copies.js';

it.each([
  ['may exist if it has no stamp yet', '', 1],
  ['is gone if it had a stamp', 'stamp', 0],
])('an anonymous volume that its node does not list %s', (_, stampId, count) => {
  const volume = 'a'.repeat(64);
  const record = create(DataRecordSchema, { volume, nodeId: 'n1', check: { nodeId: 'n1', stampId } });
  const sights = { instances: [], answeredNodeIds: new Set(['n1']) };
  const store = new MemoryStore({}, { clock: new SimClock() });
  expect(store.view((tx) => findCopies(tx, volume, record, sights))).toHaveLength(count);
});
