import type { Clock, Timer } from '../base/index.js';

/** Decides what happens to each message. */
export interface Weather {
  /** Transmission time of a message. */
  delayMs(from: string, to: string): number;
  /** Whether this message breaks the connection. */
  isTorn(from: string, to: string): boolean;
  /** Whether all messages are currently blocked. */
  isBlocked(from: string, to: string): boolean;
}

export type End = 'client' | 'server';

/** Keepalive timeout of clients. Source: `platform/rpc`. */
const CLIENT_SILENCE_MS_MAX = 15_000;

/** Keepalive timeout of servers. It is longer, because only the kernel's keepalive detects the loss. */
const SERVER_SILENCE_MS_MAX = 25_000;

interface Parcel {
  readonly dueMs: number;
  readonly deliver: () => void;
}

/**
 * A connection between two hosts, with one ordered queue per direction. Messages can be delayed or blocked, and the
 * connection can break. Blocked messages arrive after the block ends, like TCP retransmissions, unless a keepalive
 * timeout comes first.
 */
export class SimConnection {
  readonly hosts: Readonly<Record<End, string>>;
  /** Called once per end with the reason, when that end detects the loss of the connection. */
  readonly onLost: Record<End, (reason: string) => void> = { client: () => undefined, server: () => undefined };
  readonly #weather: Weather;
  readonly #clock: Clock;
  readonly #onGone: (connection: SimConnection) => void;
  readonly #parcels: Record<End, Parcel[]> = { client: [], server: [] };
  readonly #lost: Record<End, boolean> = { client: false, server: false };
  readonly #timeout: Partial<Record<End, Timer>> = {};
  /** Ends that died without closing the connection. */
  readonly #silent: Record<End, boolean> = { client: false, server: false };

  /** @param onGone called when both ends have lost the connection. */
  constructor(
    hosts: Readonly<Record<End, string>>,
    weather: Weather,
    clock: Clock,
    onGone: (connection: SimConnection) => void,
  ) {
    this.hosts = hosts;
    this.#weather = weather;
    this.#clock = clock;
    this.#onGone = onGone;
    this.check();
  }

  isLost(end: End): boolean {
    return this.#lost[end];
  }

  /**
   * Sends a message. `deliver` runs at the receiving end. If the sender has lost the connection, the message is
   * dropped.
   */
  send(to: End, deliver: () => void): void {
    const from = other(to);
    if (this.#lost[from]) return;
    if (this.#weather.isTorn(this.hosts[from], this.hosts[to])) {
      this.lose(from, 'connection reset by peer');
      return;
    }
    this.#post(to, deliver);
  }

  /** Closes the connection at one end. The other end notices after all earlier messages. */
  lose(end: End, reason: string): void {
    if (this.#lost[end]) return;
    this.#post(other(end), () => this.lose(other(end), reason === '' ? '' : 'connection reset by peer'));
    this.#forget(end, reason);
  }

  /** Makes one end die without notice. The other end only notices through its keepalive. */
  fallSilent(end: End, reason: string): void {
    if (this.#lost[end]) return;
    this.#silent[end] = true;
    this.#forget(end, reason);
    this.check();
  }

  /** Checks for deliverable messages and timeouts after the network conditions have changed. */
  check(): void {
    for (const end of ['client', 'server'] as const) this.#pump(end);
    const isSilent = (end: End): boolean =>
      this.#silent[other(end)] || this.#isBlocked(end) || this.#isBlocked(other(end));
    this.#watch('client', isSilent('client'), CLIENT_SILENCE_MS_MAX);
    this.#watch('server', isSilent('server'), SERVER_SILENCE_MS_MAX);
  }

  #watch(end: End, isSilent: boolean, limitMs: number): void {
    if (!isSilent || this.#lost[end]) {
      this.#timeout[end]?.cancel();
      delete this.#timeout[end];
      return;
    }
    this.#timeout[end] ??= this.#clock.setTimer(limitMs, () =>
      this.lose(end, 'keepalive ping failed to receive ACK within timeout'),
    );
  }

  #forget(end: End, reason: string): void {
    this.#lost[end] = true;
    this.#timeout[end]?.cancel();
    this.#parcels[end] = [];
    this.onLost[end](reason === '' ? 'EOF' : reason);
    const peer = other(end);
    if (this.#lost[peer] || this.#silent[peer]) this.#onGone(this);
  }

  #post(to: End, deliver: () => void): void {
    const parcels = this.#parcels[to];
    const earliestMs = this.#clock.monotonicMs() + this.#weather.delayMs(this.hosts[other(to)], this.hosts[to]);
    const dueMs = Math.max(earliestMs, parcels.at(-1)?.dueMs ?? 0);
    parcels.push({ dueMs, deliver });
    this.#clock.setTimer(dueMs - this.#clock.monotonicMs(), () => this.#pump(to));
  }

  #pump(to: End): void {
    while (!this.#lost[to] && !this.#isBlocked(to)) {
      const parcels = this.#parcels[to];
      const first = parcels[0];
      if (first === undefined || first.dueMs > this.#clock.monotonicMs()) return;
      parcels.shift();
      first.deliver();
    }
  }

  #isBlocked(to: End): boolean {
    return this.#weather.isBlocked(this.hosts[other(to)], this.hosts[to]);
  }
}

function other(end: End): End {
  return end === 'client' ? 'server' : 'client';
}
