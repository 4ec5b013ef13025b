import { expect, it } from 'vitest';

import {
  create,
  DataCopy_Kind,
  DataCopySchema,
  DataLoss_Fate,
  RestoredVolumeSchema,
  RestoreMode,
  RestoreRequestSchema,
} from '../../../api/index.js';
import { SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { lossesOfRestore } from './restore-losses.js';

it.each([
  ['names', false, [{ name: '/srv/uploads', hostname: 'm1', fate: DataLoss_Fate.LEFT_BEHIND }]],
  ['does not name again', true, []],
])('a restore %s the directory of a folder whose volume was removed', (_, isOutdated, losses) => {
  const place = { volume: 'uploads', homeId: 'n1', nodeId: 'n1', incoming: 'uploads.swarmkit-restore-1' };
  const directory = { volume: 'uploads', kind: DataCopy_Kind.DIRECTORY, name: '/srv/uploads', hostname: 'm1' };
  const copies = [create(DataCopySchema, { ...directory, isOutdated })];
  const volumes = [create(RestoredVolumeSchema, { place })];
  const store = new MemoryStore({}, { clock: new SimClock() });
  const request = create(RestoreRequestSchema, { mode: RestoreMode.REPLACE });
  expect(store.view((tx) => lossesOfRestore(tx, request, volumes, copies))).toMatchObject(losses);
});
