import { expect, it } from 'vitest';

import { ORDER_CHECKS, type Check } from '../journal.js';
import { FULL_EVERY } from '../scenario.js';
import { runMigrations } from './scenario.js';

it('keeps new code behind its migration, until each check has judged something', async () => {
  const idle = new Set<Check>(ORDER_CHECKS);
  for (let seed = 1; seed < FULL_EVERY && idle.size > 0; seed++) {
    const { judged } = await runMigrations({ seed, tailLines: 60 });
    for (const [check, count] of judged) if (count > 0) idle.delete(check);
  }
  expect([...idle]).toEqual([]);
});
