import { randomInt } from '../../../src/base/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import { SeededRandom } from '../../../src/sim/random.js';

/** Share of steps that change the clock of a machine. */
const SHARE = 0.15;

/** Maximum clock changes: a correction, a wrong time zone, and an empty battery or long sleep. */
const STEPS_MS_MAX = [5_000, 7_200_000, 5 * 86_400_000];

/**
 * Maximum clock error that may remain. Certificates are backdated by a day, so they may be invalid between clocks that
 * differ by more.
 */
const LASTING_MS_MAX = 10 * 3_600_000;

/**
 * Sets the wall clocks of machines forwards and backwards. It has its own random numbers, so that the rest of a seed's
 * scenario stays the same.
 */
export class ClockFaults {
  readonly #random: SeededRandom;

  constructor(
    private readonly cluster: SimCluster,
    seed: number,
  ) {
    this.#random = new SeededRandom([seed, 0, 0, 1]);
  }

  /** Changes the clock of one machine, with some probability. */
  happen(): void {
    const random = this.#random;
    if (random.float() >= SHARE) return;
    const machines = [...this.cluster.machines.values()];
    const machine = machines[randomInt(random, machines.length)];
    const most = STEPS_MS_MAX[randomInt(random, STEPS_MS_MAX.length)] ?? 0;
    const byMs = randomInt(random, 2 * most) - most;
    this.cluster.trace.note(`clock of ${machine?.name} set by ${byMs} ms`);
    machine?.jumpClock(byMs);
  }

  /** Corrects clocks that are off by more than the limit. */
  correct(): void {
    for (const machine of this.cluster.machines.values()) {
      if (Math.abs(machine.clockJumpMs) > LASTING_MS_MAX) machine.jumpClock(-machine.clockJumpMs);
    }
  }
}
