import { expect, it } from 'vitest';

import { aborted, NEVER } from '../../../base/index.js';
import { VolumeLocks } from './volume-locks.js';

it("ends the leader's own work on a volume when a command locks it, and begins none until the release", async () => {
  const locks = new VolumeLocks();
  const signals: AbortSignal[] = [];
  const work = (volume: string): Promise<void> =>
    locks.whileFree(volume, NEVER, async (signal) => {
      signals.push(signal);
      if (volume === 'pg' && signals.length === 1) await aborted(signal);
    });
  const waiting = work('pg');
  {
    using _ = locks.lock(['pg']);
    await waiting;
    await expect(work('pg')).rejects.toThrow('moving or restoring');
    await work('other');
    expect(() => locks.lock(['other', 'pg'])).toThrow('moving or restoring');
  }
  await work('pg');
  expect(signals.map((signal) => signal.aborted)).toEqual([true, false, false]);
});
