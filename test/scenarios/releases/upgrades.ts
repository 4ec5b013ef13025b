import { errorText, randomInt } from '../../../src/base/index.js';
import { Node } from '../../../src/node/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import { PRESENT, type Program, type SimMachine } from '../../../src/sim/machine.js';
import { SeededRandom } from '../../../src/sim/random.js';
import type { StartOfNodes } from '../harness/start-of-nodes.js';

/** Share of steps that replace the program of a machine. */
const SHARE = 0.15;

/** Share of replacements that go back to the earlier program. */
const BACK = 0.2;

/**
 * How far the clock of an earlier program may be ahead. Release 0.1.0 lets a new root begin one day before the leader's
 * clock. Nobody accepts a root that begins in the future, and no later program can change that. The clocks of other
 * machines may stay 10 hours behind.
 */
const EARLIER_AHEAD_MS_MAX = 13 * 3_600_000;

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

  /**
   * Whether an earlier program may refuse a call so. In release 0.1.0, a leader whose clock starts in 1970 makes a new
   * root that ends in 1990, and then refuses it itself.
   */
  excuses(error: unknown): boolean {
    return !this.areDone && errorText(error).startsWith('unable to generate a cross-signed certificate');
  }

  /**
   * Whether a node of an earlier program may end so. In release 0.1.0, one that has missed the end of a root rotation
   * asks a single manager for the new root, and ends if that one does not show it. It asks again after its next start.
   */
  excusesEnd({ program }: SimMachine, error: unknown): boolean {
    return program !== PRESENT && errorText(error).includes('certificate signed by unknown authority');
  }

  /** Replaces the program of one machine, with some probability, and limits the clocks of earlier programs. */
  happen(): void {
    if (this.#random.float() < SHARE) this.#replaceOne();
    for (const machine of this.#cluster.machines.values()) {
      const { life, program } = machine;
      const isPresent = program === PRESENT && (life === undefined || life.node instanceof Node);
      machine.clockAheadMsMax = isPresent ? Infinity : EARLIER_AHEAD_MS_MAX;
      machine.jumpClock(0);
    }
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

  /**
   * Upgrades the managers that do not know where another one has moved. In release 0.1.0, such a manager continues
   * answering to the old address, even after a restart. Two managers then never have a leader.
   */
  afterMoveOf(moved: SimMachine): void {
    for (const machine of this.#outdated()) {
      const { node } = machine.life ?? {};
      if (node?.view().role === 'swarm-worker') continue;
      // Undefined while the manager starts.
      const members = node?.group()?.status().members;
      const known = members?.find(({ nodeId }) => nodeId === moved.nodeId);
      if (members === undefined || (known !== undefined && known.addr !== moved.addr)) this.#replace(machine, PRESENT);
    }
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
