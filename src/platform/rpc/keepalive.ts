import type { ClientHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';

import { delayOnGrid, GRID_MS, type Clock, type Timer } from '../../base/index.js';

/** Idle time before a peer that owes an answer is pinged. */
export const KEEPALIVE_PERIOD_MS = 10_000;

/** Timeout for the answer to a ping. */
const KEEPALIVE_TIMEOUT_MS = 5_000;

/**
 * Detects a dead peer while calls are open. It pings only if nothing has arrived for a period, and something was sent
 * since the last proof that the peer is alive. The reason: grpc-go's servers disconnect clients that ping more than
 * twice in five minutes without other traffic. For an entirely idle connection, the kernel's keep-alive is enough.
 */
export class Keepalive {
  readonly #clock: Clock;
  readonly #session: ClientHttp2Session;
  readonly #socket: Socket;
  readonly #periodMs: number;
  readonly #onDead: () => void;
  #openCalls = 0;
  #heardBytes = -1;
  /** Bytes written by the time the peer last answered a ping; -1 if other traffic has arrived since. */
  #provenBytes = -1;
  #timer: Timer | undefined;

  constructor(clock: Clock, session: ClientHttp2Session, socket: Socket, periodMs: number, onDead: () => void) {
    this.#clock = clock;
    this.#session = session;
    this.#socket = socket;
    this.#periodMs = periodMs;
    this.#onDead = onDead;
  }

  callOpened(): void {
    this.#openCalls++;
    if (this.#timer !== undefined) return;
    this.#heardBytes = this.#socket.bytesRead;
    this.#provenBytes = -1;
    this.#checkLater();
  }

  callClosed(): void {
    this.#openCalls--;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** A short period stays off the grid, where it could shrink to nothing. */
  #checkLater(): void {
    const fitsGrid = this.#periodMs >= 2 * GRID_MS;
    const delayMs = fitsGrid ? delayOnGrid(this.#clock, this.#periodMs) : this.#periodMs;
    this.#timer = this.#clock.setTimer(delayMs, () => this.#check());
  }

  #check(): void {
    this.#timer = undefined;
    if (this.#session.destroyed || this.#openCalls === 0) return;
    const { bytesRead, bytesWritten } = this.#socket;
    if (bytesRead !== this.#heardBytes) {
      this.#heardBytes = bytesRead;
      this.#provenBytes = -1;
    } else if (bytesWritten !== this.#provenBytes) {
      this.#ping();
      return;
    }
    this.#checkLater();
  }

  #ping(): void {
    this.#timer = this.#clock.setTimer(KEEPALIVE_TIMEOUT_MS, this.#onDead);
    this.#session.ping((error) => {
      this.#timer?.cancel();
      this.#timer = undefined;
      if (error !== null || this.#session.destroyed) return;
      this.#heardBytes = this.#socket.bytesRead;
      this.#provenBytes = this.#socket.bytesWritten;
      this.#checkLater();
    });
  }
}
