import { expect, it } from 'vitest';

import { aborted, NEVER } from '../../../base/index.js';
import { VolumeClaims } from './claims.js';

it("ends the leader's own work on a volume when a command claims it, and begins none until the release", async () => {
  const claims = new VolumeClaims();
  const signals: AbortSignal[] = [];
  const work = (volume: string): Promise<void> =>
    claims.whileFree(volume, NEVER, async (signal) => {
      signals.push(signal);
      if (volume === 'pg' && signals.length === 1) await aborted(signal);
    });
  const waiting = work('pg');
  {
    using _ = claims.claim(['pg']);
    await waiting;
    await expect(work('pg')).rejects.toThrow('moving or restoring');
    await work('other');
    expect(() => claims.claim(['other', 'pg'])).toThrow('moving or restoring');
  }
  await work('pg');
  expect(signals.map((signal) => signal.aborted)).toEqual([true, false, false]);
});
