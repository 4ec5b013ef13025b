import { describe, expect, it } from 'vitest';

import { Node } from '../../../src/node/index.js';
import { PRESENT } from '../../../src/sim/machine.js';
import { earlierProgram } from './earlier-program.js';
import { runQuorumScenario } from '../quorum/quorum-scenario.js';
import { QuorumWorld } from '../quorum/quorum-world.js';

describe('managers of the previous release', () => {
  const earlier = earlierProgram();

  it('are replaced one at a time, and no task notices', async () => {
    const world = await new QuorumWorld(1, earlier).begin(3, 1);
    await world.createService(4);
    const before = world.running();
    for (const machine of world.cluster.machines.values()) {
      expect(machine.life?.node).not.toBeInstanceOf(Node);
      await world.cluster.stop(machine);
      machine.program = PRESENT;
      expect(world.cluster.start(machine).node).toBeInstanceOf(Node);
      await world.settle();
      expect(world.running()).toEqual(before);
    }
  });

  it('are replaced among random operators and random faults', async () => {
    const { trace } = await runQuorumScenario({ seed: 2, happenings: 20, earlier });
    expect(trace.some((line) => line.includes('gets the present program'))).toBe(true);
  });
});
