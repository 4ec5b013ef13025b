import { expect, it } from 'vitest';

import { ConfigSchema, create } from '../../../api/index.js';
import { Quiet } from './quiet.js';

const SETTLE_MS = 100;

it('keeps recent changes when it forgets the settled ones', () => {
  const quiet = new Quiet(0, SETTLE_MS);
  const changes = { settled: 10, recent: 90, last: 120 };
  for (const [id, atMs] of Object.entries(changes)) {
    quiet.observe({ kind: 'create', table: 'config', object: create(ConfigSchema, { id }) }, atMs);
  }
  expect(Object.keys(changes).map((id) => quiet.untilMs(id, undefined))).toEqual([SETTLE_MS, 190, 220]);
});
