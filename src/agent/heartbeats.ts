import type { Duration } from '@bufbuild/protobuf/wkt';

import { Dispatcher, HeartbeatRequestSchema, Heartbeats, create, createClient, msFromDuration } from '../api/index.js';
import type { HeartbeatRequest, HeartbeatResponse, Ping, RpcChannel } from '../api/index.js';
import { Code, SwarmError, WakeUp, isSwarmError, runTogether, sleep, untilAborted, within } from '../base/index.js';
import type { Clock } from '../base/index.js';
import { RPC_TIMEOUT_MS } from './deadline.js';
import { Exchange } from './exchange.js';

/** Shortest heartbeat period that a manager may set, and the default, in milliseconds. */
const HEARTBEAT_MIN_MS = 10;
const HEARTBEAT_DEFAULT_MS = 5000;

/** Sends heartbeats in the way that costs this manager least. Throws when one is refused, or not answered in time. */
export async function sendHeartbeats(
  channel: RpcChannel,
  sessionId: string,
  clock: Clock,
  signal: AbortSignal,
): Promise<never> {
  const request = create(HeartbeatRequestSchema, { sessionId });
  try {
    for (;;) await new PingCall(clock).run(channel, request, signal);
  } catch (error) {
    if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
  }
  const calls = { open: createClient(Heartbeats, channel).beat, once: createClient(Dispatcher, channel).heartbeat };
  using heartbeats = new Exchange<HeartbeatRequest, HeartbeatResponse>(calls, clock, signal);
  for (;;) await sleep(clock, restMs((await heartbeats.ask(request)).period), signal);
}

/** A call during which the leader counts pings as heartbeats. */
class PingCall {
  readonly #clock: Clock;
  readonly #rescheduled = new WakeUp();
  #ping: Ping | undefined;
  #dueMs = 0;
  #periodMs = HEARTBEAT_DEFAULT_MS;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the connection carries no more pings, as after a GOAWAY. */
  run(channel: RpcChannel, request: HeartbeatRequest, signal: AbortSignal): Promise<void> {
    return runTogether(signal, [
      (inner) => this.#readSchedules(channel, request, inner),
      (inner) => this.#keepPinging(inner),
    ]);
  }

  async #readSchedules(channel: RpcChannel, request: HeartbeatRequest, signal: AbortSignal): Promise<never> {
    const onConnected = (ping: Ping): void => void (this.#ping = ping);
    const schedules = createClient(Heartbeats, channel).countPings(request, { signal, onConnected });
    for await (const { wait, period } of untilAborted(schedules, signal)) {
      this.#dueMs = this.#clock.monotonicMs() + restMs(wait);
      this.#periodMs = restMs(period);
      this.#rescheduled.notify();
    }
    throw new SwarmError(Code.UNAVAILABLE, 'the manager ended the call');
  }

  async #keepPinging(signal: AbortSignal): Promise<void> {
    await within(this.#clock, RPC_TIMEOUT_MS, signal, (limited) => this.#rescheduled.wait(limited));
    const ping = this.#ping;
    if (ping === undefined) throw new SwarmError(Code.UNIMPLEMENTED, 'this channel has no pings');
    for (;;) {
      await this.#rescheduled.waitUntil(this.#clock, this.#dueMs, signal);
      const lateMs = this.#clock.monotonicMs() - this.#dueMs;
      if (lateMs < 0) continue;
      // An agent that was held up leaves out the pings that it has missed.
      this.#dueMs += (Math.floor(lateMs / this.#periodMs) + 1) * this.#periodMs;
      if (!(await within(this.#clock, RPC_TIMEOUT_MS, signal, ping))) return;
    }
  }
}

function restMs(period: Duration | undefined): number {
  const periodMs = msFromDuration(period) ?? 0;
  return periodMs > 0 ? Math.max(periodMs, HEARTBEAT_MIN_MS) : HEARTBEAT_DEFAULT_MS;
}
