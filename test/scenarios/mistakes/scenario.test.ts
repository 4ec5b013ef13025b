import { describe, expect, it } from 'vitest';

import { CHECKS, type Check } from './journal.js';
import { FULL_EVERY, runMistakes } from './scenario.js';

/** From this seed on, three reach every check. A change of the user or the product may make it more. */
const FIRST = 46;

const tailLines = 60;

describe('a user who makes mistakes and corrects them', () => {
  it('sees all rules kept, until each check has judged something', async () => {
    const idle = new Set<Check>(CHECKS);
    for (let seed = FIRST; seed < FULL_EVERY && idle.size > 0; seed++) {
      const { judged } = await runMistakes({ seed, tailLines });
      for (const [check, count] of judged) if (count > 0) idle.delete(check);
    }
    expect([...idle]).toEqual([]);
  });

  it('gets new data although the swarm removes old data meanwhile', async () => {
    const { judged } = await runMistakes({ seed: 690_013, tailLines });
    expect(judged.get('asked: a sound service runs')).toBeGreaterThan(0);
  });

  it('sees them kept by three whole managers', async () => {
    const { judged } = await runMistakes({ seed: FULL_EVERY, actions: 2, settleMs: 0, tailLines });
    expect(judged.get('asked: a sound service runs')).toBeGreaterThan(0);
  });
});
