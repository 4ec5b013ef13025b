import { expect, it } from 'vitest';

import { create, StoreSnapshotSchema } from '../../../api/index.js';
import { SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { objectName } from './object-name.js';

it('names a cron job, and not the record that shares its id', () => {
  const record = (id: string) => ({ id, kind: 'record', annotations: { name: `record/${id}` } });
  const services = [{ id: 'job', spec: { annotations: { name: 'shop_up-backup' } } }];
  const store = new MemoryStore({}, { clock: new SimClock() });
  store.restore(create(StoreSnapshotSchema, { services, resources: [record('job'), record('other')] }), 0n);
  const names = store.view((tx) => ['job', 'other', 'gone'].map((id) => objectName(tx, id)));
  expect(names).toEqual(['shop_up-backup', 'record/other', 'gone']);
});
