import { randomInt } from '../../../src/base/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import { PRESENT, type Program, type SimMachine } from '../../../src/sim/machine.js';
import { SeededRandom } from '../../../src/sim/random.js';
import type { StartOfNodes } from '../harness/start-of-nodes.js';

/** Share of steps that replace the program of a machine. */
const SHARE = 0.15;

/** Share of replacements that go back to the earlier program. */
const BACK = 0.2;

/** Replaces the earlier program of machines by the current one, one machine at a time, while the scenario continues. */
export class Upgrades {
  readonly #cluster: SimCluster;
  readonly #starts: StartOfNodes;
  readonly #earlier: Program;
  readonly #random: SeededRandom;

  constructor(cluster: SimCluster, starts: StartOfNodes, earlier: Program, seed: number) {
    this.#cluster = cluster;
    this.#starts = starts;
    this.#earlier = earlier;
    this.#random = new SeededRandom([seed, 0, 0, 2]);
    cluster.program = earlier;
  }

  /** Whether every machine has the current program. */
  get areDone(): boolean {
    return this.#outdated().length === 0;
  }

  /** Replaces the program of one machine, with some probability. */
  happen(): void {
    if (this.#random.float() < SHARE) this.#replaceOne();
  }

  #replaceOne(): void {
    const random = this.#random;
    const machines = [...this.#cluster.machines.values()];
    const isBack = random.float() < BACK;
    const choices = isBack ? machines.filter(({ program }) => program === PRESENT) : this.#outdated();
    const machine = choices[randomInt(random, choices.length)];
    if (machine !== undefined) this.#replace(machine, isBack ? this.#earlier : PRESENT);
    // New machines get either program.
    this.#cluster.program = random.float() < 0.5 ? PRESENT : this.#earlier;
  }

  /** Replaces the program of the next machine that still has the earlier one. */
  next(): void {
    const [machine] = this.#outdated();
    if (machine !== undefined) this.#replace(machine, PRESENT);
  }

  #outdated(): readonly SimMachine[] {
    return [...this.#cluster.machines.values()].filter(({ program }) => program !== PRESENT);
  }

  /** Stops a node and starts it with another program, as an init system restarts a service. */
  #replace(machine: SimMachine, program: Program): void {
    this.#cluster.trace.note(`${machine.name} gets the ${program === PRESENT ? 'present' : 'earlier'} program`);
    machine.program = program;
    const { life } = machine;
    if (life === undefined) return;
    this.#starts.stop(machine);
    void life.gone.then(() => {
      if (machine.life === undefined && this.#cluster.machines.has(machine.name)) this.#starts.start(machine);
    });
  }
}
