import type { Clock } from '../base/index.js';

/** Period in which a calm node pings its neighbours and judges its own lateness. */
const TICK_MS = 250;
/** A tick that comes this much too late shows that the node is short of processor time. */
const LAG_MS = 50;
/** So many members that are late within so many ticks suggest that the fault is here, or everywhere. */
const LATE_MEMBERS = 2;
const LATE_TICKS = 4;
/** Source: memberlist. */
const SLOWDOWN_MAX = 8;
/** What is left of the slowdown after a tick without lateness. From its maximum, it ends within 6 s. */
const RECOVERY = 0.7;

/** In packets. A burst serves some changes that each of several hundred members must confirm. */
const BURST = 2_400;
const PER_SECOND = 250;
/** The last packets are kept for finding out who is alive. */
const RESERVE = 600;
/** A connection counts as several packets, and as one more for each so many bytes. */
const CONNECTION_PACKETS = 4;
const BYTES_PER_PACKET = 16_384;

/**
 * How much this node may send, whatever the number of members. Everything that it sends counts. Answers and the probe
 * of each period always go out; all else waits for capacity.
 *
 * A node that is late itself, or sees several others late, slows down: its waits get longer, and its packets cost more.
 * This is the local health of "Lifeguard: Local Health Awareness for More Accurate Failure Detection" (Dadgar, Phillips
 * and Currey, 2018). Members that do not answer at all prove nothing, so a partition is noticed at full speed.
 */
export class Budget {
  #slowdown = 1;
  #left = BURST;
  #filledMs: number;
  #ticks = 0;
  readonly #late = new Set<string>();

  constructor(private readonly clock: Clock) {
    this.#filledMs = clock.monotonicMs();
  }

  /** The factor for waits, from 1 to 8. */
  get slowdown(): number {
    return this.#slowdown;
  }

  get isCalm(): boolean {
    return this.#slowdown === 1;
  }

  get tickMs(): number {
    return TICK_MS * this.#slowdown;
  }

  get hasCapacity(): boolean {
    return this.#fill() > RESERVE;
  }

  /** Whether there is capacity for messages about who is alive. */
  get hasReserve(): boolean {
    return this.#fill() > 0;
  }

  spendDatagram(): void {
    this.#spend(1);
  }

  spendConnection(bytes: number): void {
    this.#spend(CONNECTION_PACKETS + bytes / BYTES_PER_PACKET);
  }

  /** Call it for a sign of life from a member that has owed an answer for `afterMs`. */
  onHeard(name: string, afterMs: number): void {
    if (afterMs >= this.tickMs) this.#late.add(name);
  }

  /** `lagMs` is the time by which the tick has come too late. */
  onTick(lagMs: number): void {
    const isLate = this.#isLate(lagMs);
    if (isLate || ++this.#ticks % LATE_TICKS === 0) this.#late.clear();
    this.#slowdown = isLate ? Math.min(2 * this.#slowdown, SLOWDOWN_MAX) : Math.max(RECOVERY * this.#slowdown, 1);
  }

  /** Whether this node is calm, and would still be after a tick with this lag. */
  staysCalm(lagMs: number): boolean {
    return this.isCalm && !this.#isLate(lagMs);
  }

  #isLate(lagMs: number): boolean {
    return lagMs > LAG_MS * this.#slowdown || this.#late.size >= LATE_MEMBERS;
  }

  #spend(packets: number): void {
    // There is no debt, or a flood of questions would leave the node mute for long.
    this.#left = Math.max(this.#fill() - packets * this.#slowdown, 0);
  }

  #fill(): number {
    const nowMs = this.clock.monotonicMs();
    this.#left = Math.min(this.#left + ((nowMs - this.#filledMs) * PER_SECOND) / 1_000, BURST);
    this.#filledMs = nowMs;
    return Math.floor(this.#left);
  }
}
