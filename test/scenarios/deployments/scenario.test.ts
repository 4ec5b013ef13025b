import { describe, expect, it } from 'vitest';

import { CHECKS, type Check } from './checks.js';
import { FULL_EVERY, runDeployments } from './scenario.js';

const tailLines = 60;

describe('two users who deploy, interrupt and roll back at once', () => {
  it('see all rules kept, until each check has judged something', async () => {
    const idle = new Set<Check>(CHECKS);
    for (let seed = 1; seed < 5 * FULL_EVERY && idle.size > 0; seed++) {
      if (seed % FULL_EVERY === 0) continue;
      const { judged } = await runDeployments({ seed, tailLines });
      for (const [check, count] of judged) if (count > 0) idle.delete(check);
    }
    expect([...idle]).toEqual([]);
  });

  it.each([
    ['can go back although ten failed revisions have followed the way back', 610_001],
    ['are offered no way back to a state in which two services want one port', 610_433],
    ['hear that the swarm may go on if its leader is lost after it has accepted', 610_540],
    ['are warned of a left-over service that waits for a replaced migration', 610_619],
    ['move a port to a service of a later part', 610_720],
    ['hear that the stack is back only when a service that rolls itself back runs', 9_820_036],
  ])('%s', async (_, seed) => {
    const { judged } = await runDeployments({ seed, tailLines });
    expect(judged.get('calm: a sound file is deployed')).toBeGreaterThan(0);
  });

  it('see them kept by three whole managers', async () => {
    const { judged } = await runDeployments({ seed: FULL_EVERY, tailLines });
    expect(judged.get('success: exactly this version ran')).toBeGreaterThan(0);
  });
});
