import { expect, it } from 'vitest';

import { create, DataRecordSchema } from '../../../api/index.js';
import { recordAfterScaling, withUndoCopy } from './former-copies.js';

it('forgets the oldest copies, but never the one that an undo returns to', () => {
  let record = withUndoCopy(create(DataRecordSchema, { volume: 'pg', replaced: { nodeId: 'undo', volume: 'pg' } }));
  for (let at = 1; at <= 20; at++) record = recordAfterScaling(record, `n${at}`, '', at);
  expect(record.formerCopies.map(({ nodeId }) => nodeId).slice(-3)).toEqual(['n6', 'n5', 'undo']);
});
