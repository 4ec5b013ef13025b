import { describe, expect, it } from 'vitest';

import { GrownSwarm, runOldSnapshots } from './quorum-old-snapshots.js';

describe('managers that go back to a time with fewer managers', () => {
  it.each([
    { was: 'always alone', size: 3, back: 1, sizeThen: 1, hadSecondManager: false },
    { was: 'alone after a demotion', size: 3, back: 1, sizeThen: 1, hadSecondManager: true },
    { was: 'two of two', size: 5, back: 2, sizeThen: 2, hadSecondManager: false },
    { was: 'two of three', size: 5, back: 2, sizeThen: 3, hadSecondManager: false },
  ])('stop if they start first, and were $was', async ({ size, back, sizeThen, hadSecondManager }) => {
    const swarm = await new GrownSwarm(1).grow(size, hadSecondManager);
    const secrets = swarm.secrets();
    const setBack = swarm.managers.slice(0, back);
    swarm.crash(swarm.managers);
    for (const machine of setBack) swarm.setBack(machine, sizeThen);
    swarm.restart(setBack);
    await swarm.cluster.step(5_000);
    swarm.restart(swarm.managers.slice(back));
    await swarm.judge(secrets, setBack);
    expect(swarm.cluster.serving).toEqual(swarm.managers.slice(back));
  });

  it.each([1, 2, 3])('leave one leader in any order of start (seed %i)', async (seed) => {
    const { trace } = await runOldSnapshots({ seed });
    expect(trace.some((line) => line.includes('goes back to a disk snapshot'))).toBe(true);
  });
});
