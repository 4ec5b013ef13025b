import { randomInt } from '../../../src/base/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import type { ContainerFate } from '../../../src/sim/executor.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { SeededRandom } from '../../../src/sim/random.js';

/** Share of steps with a new fault. */
const SHARE = 0.12;

/** Maximum durations. Most faults are short: a restart of an engine, or a storage controller that resets. */
const SHORT_MS_MAX = 5_000;
const LONG_MS_MAX = 100_000;
const HELD_MS_MAX = 20_000;

/** Wall clocks without a battery: they begin in 1970, or continue from the time of the last shutdown. */
const BATTERY_MS = [50 * 365 * 86_400_000, 3_600_000];

const FATES: readonly ContainerFate[] = ['kept', 'kept', 'ended', 'removed'];

/**
 * What happens to a user's machines for a while: an engine that restarts below its agent, a disk that is full or does
 * not answer, a reboot with a wrong wall clock. It has its own random numbers, like the faults of clocks.
 */
export class MachineFaults {
  readonly #random: SeededRandom;
  /** Ends the current faults, by machine. */
  readonly #ends = new Map<SimMachine, () => void>();

  /** @param start starts a machine's node after a reboot. */
  constructor(
    private readonly cluster: SimCluster,
    private readonly start: (machine: SimMachine) => void,
    seed: number,
  ) {
    this.#random = new SeededRandom([seed, 0, 0, 3]);
  }

  /** Begins a fault of one machine, with some probability. */
  happen(): void {
    const random = this.#random;
    if (random.float() >= SHARE) return;
    const machine = this.#pick([...this.cluster.machines.values()]);
    if (machine === undefined || this.#ends.has(machine)) return;
    const ms = randomInt(random, random.float() < 0.7 ? SHORT_MS_MAX : LONG_MS_MAX);
    const roll = random.float();
    if (roll < 0.45) this.#restartEngine(machine, ms);
    else if (roll < 0.65) this.#fillDisk(machine, ms);
    else if (roll < 0.85) this.#holdDisk(machine, Math.min(ms, HELD_MS_MAX));
    else this.#reboot(machine, ms);
  }

  /** Ends all faults. */
  heal(): void {
    for (const end of this.#ends.values()) end();
  }

  #restartEngine(machine: SimMachine, ms: number): void {
    const fate = this.#pick(FATES) ?? 'kept';
    this.#note(`the engine of ${machine.name} is away for ${ms} ms, its containers are ${fate}`);
    machine.executor.stopEngine(fate);
    this.#during(machine, ms, () => machine.executor.startEngine());
  }

  #fillDisk(machine: SimMachine, ms: number): void {
    this.#note(`the disk of ${machine.name} is full for ${ms} ms`);
    machine.disk.isFull = true;
    this.#during(machine, ms, () => (machine.disk.isFull = false));
  }

  #holdDisk(machine: SimMachine, ms: number): void {
    this.#note(`the disk of ${machine.name} does not answer for ${ms} ms`);
    machine.holdDisk(ms);
  }

  /** The clock is right again once the machine has asked a time server. */
  #reboot(machine: SimMachine, ms: number): void {
    const behindMs = this.#pick(BATTERY_MS) ?? 0;
    this.#note(`${machine.name} reboots with its clock ${behindMs} ms behind for ${ms} ms`);
    if (machine.life !== undefined) this.cluster.crash(machine, 'machine', { kind: 'random', random: this.#random });
    machine.jumpClock(-behindMs);
    this.#during(machine, ms, () => machine.jumpClock(behindMs));
    this.start(machine);
  }

  #during(machine: SimMachine, ms: number, end: () => void): void {
    const timer = this.cluster.clock.setTimer(ms, () => this.#ends.get(machine)?.());
    this.#ends.set(machine, () => {
      timer.cancel();
      this.#ends.delete(machine);
      end();
    });
  }

  #note(text: string): void {
    this.cluster.trace.note(text);
    this.cluster.disturbances++;
  }

  #pick<T>(choices: readonly T[]): T | undefined {
    return choices[randomInt(this.#random, choices.length)];
  }
}
