/** An agent gives up a session whose heartbeat is not answered within this time. Source: SwarmKit. */
const ANSWER_MS = 5_000;

/** The longest name that DNS allows. A node chooses its hostname, and findings quote it. */
const HOSTNAME_LENGTH_MAX = 253;

/** One of the machines that present a node's certificate. */
export interface Machine {
  /** The IP address from which it calls. */
  readonly addr: string;
  /** Only for messages. */
  readonly hostname: string;
}

export function machineOf(addr: string, hostname = ''): Machine {
  return { addr, hostname: hostname.slice(0, HOSTNAME_LENGTH_MAX) };
}

/** The signs of life of one call of `Session`. Times are monotonic. */
export class Presence {
  beats = 0;
  #silentMs = 0;

  /** @param call aborts when the call ends. */
  constructor(
    readonly machine: Machine,
    private readonly call: AbortSignal,
    nowMs: number,
    periodMs: number,
  ) {
    this.#expect(nowMs, periodMs);
  }

  /** @param periodMs the time until the next heartbeat. */
  beat(nowMs: number, periodMs: number): void {
    this.beats++;
    this.#expect(nowMs, periodMs);
  }

  /** It ends before the node counts as down, so that a node at a new address is back in time. */
  isAlive(nowMs: number): boolean {
    return !this.call.aborted && nowMs < this.#silentMs;
  }

  #expect(nowMs: number, periodMs: number): void {
    this.#silentMs = nowMs + periodMs + Math.min(periodMs, ANSWER_MS);
  }
}
