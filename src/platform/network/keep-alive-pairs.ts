import type { Socket } from 'node:net';

import { canceled, delayOnGrid, LinkedController, sleep, type Clock } from '../../base/index.js';
import type { KeepAliveEnd } from '../../gossip/index.js';
import { loadKoffi, type NativeCall } from '../system/koffi.js';

/** Source: Linux, where they are the same on amd64 and arm64. */
const IPPROTO_TCP = 6;
const TCP_KEEPINTVL = 5;
const TCP_KEEPCNT = 6;
const TCP_INFO = 11;
/** Where `struct tcp_info` has the milliseconds since the last acknowledgement, and the round trip in µs, in words. */
const LAST_ACK_WORD = 14;
const ROUND_TRIP_WORD = 17;

/** The shortest pause that Linux allows between an answer and the next keep-alive. A period is a round trip longer. */
const PAUSE_MS = 1_000;
/** How far the two connections may drift from taking turns evenly. A dead host is noticed that much later. */
const DRIFT_MS_MAX = 130;

/**
 * Has the kernel watch a host through two connections that send keep-alives in turns. It ends a connection one second
 * after a keep-alive without an answer, so one of the two ends 1 to 1.5 s after the host has died, and later by
 * the time of a round trip.
 */
export class KeepAlivePairs {
  private constructor(
    private readonly clock: Clock,
    private readonly setOption: NativeCall,
    private readonly getOption: NativeCall,
  ) {}

  /** Undefined without Koffi, because Node.js alone waits for ten unanswered keep-alives. */
  static load(clock: Clock): KeepAlivePairs | undefined {
    try {
      const libc = loadKoffi()?.load('libc.so.6');
      if (libc === undefined) return undefined;
      const setOption = libc.func('int setsockopt(int, int, int, const void *, uint32_t)');
      return new KeepAlivePairs(clock, setOption, libc.func('int getsockopt(int, int, int, void *, void *)'));
    } catch {
      return undefined;
    }
  }

  /**
   * As `GossipTransport.keepAlive`.
   * @param open resolves to a connection on which nothing is in flight, and which ends when its signal aborts.
   */
  async run(
    open: (signal: AbortSignal) => Promise<Socket>,
    onStarted: () => void,
    signal: AbortSignal,
  ): Promise<KeepAliveEnd> {
    const { clock } = this;
    using pair = new LinkedController(signal);
    let end: KeepAliveEnd = 'closed';
    const openWatched = async (delayMs: number): Promise<Socket> => {
      await sleep(clock, delayMs, pair.signal);
      const socket = await open(pair.signal);
      socket.on('error', ({ code }: NodeJS.ErrnoException) => {
        // A timeout has the code of the last ICMP error, if there was one.
        if (code !== 'ECONNRESET' && !pair.signal.aborted) end = 'unanswered';
      });
      socket.on('close', () => pair.abort(canceled('the keep-alive')));
      return this.#enable(socket);
    };
    try {
      const startMs = clock.monotonicMs();
      const first = await openWatched(0);
      const openingMs = clock.monotonicMs() - startMs;
      const second = await openWatched(secondDelayMs(this.#timesOf(first).periodMs, openingMs));
      if (!this.#takeTurns(first, second)) return 'closed';
      onStarted();
      do await sleep(clock, delayOnGrid(clock, 0), pair.signal);
      while (this.#takeTurns(first, second));
      // The host may have died just now, and the kernel will no longer report that.
      return 'unanswered';
    } catch {
      signal.throwIfAborted();
      return end;
    } finally {
      pair.abort(canceled('the keep-alive'));
    }
  }

  #enable(socket: Socket): Socket {
    socket.setKeepAlive(true, PAUSE_MS);
    for (const option of [TCP_KEEPINTVL, TCP_KEEPCNT]) {
      const result = this.setOption(descriptorOf(socket), IPPROTO_TCP, option, Int32Array.of(1), 4);
      if (result !== 0) throw new Error('cannot set up keep-alives');
    }
    return socket;
  }

  #takeTurns(first: Socket, second: Socket): boolean {
    return areTakingTurns(this.#timesOf(first), this.#timesOf(second));
  }

  #timesOf(socket: Socket): KeepAliveTimes {
    const info = new Int32Array(ROUND_TRIP_WORD + 1);
    const result = this.getOption(descriptorOf(socket), IPPROTO_TCP, TCP_INFO, info, Int32Array.of(info.byteLength));
    return {
      sinceAnswerMs: result === 0 ? (info[LAST_ACK_WORD] as number) : Number.NaN,
      periodMs: PAUSE_MS + (info[ROUND_TRIP_WORD] as number) / 1_000,
    };
  }
}

interface KeepAliveTimes {
  /** NaN if the connection has ended. */
  readonly sinceAnswerMs: number;
  readonly periodMs: number;
}

/** Whether the answers on two connections come about half a period apart. */
export function areTakingTurns(first: KeepAliveTimes, second: KeepAliveTimes): boolean {
  const distanceMs = Math.abs(first.sinceAnswerMs - second.sinceAnswerMs);
  return Math.abs(distanceMs - Math.min(first.periodMs, second.periodMs) / 2) <= DRIFT_MS_MAX;
}

/** The wait after the first connection is open, so that the second one is open half a period after one of its answers. */
export function secondDelayMs(periodMs: number, openingMs: number): number {
  return (1.5 * periodMs - (openingMs % periodMs)) % periodMs;
}

function descriptorOf(socket: Socket): number {
  return (Reflect.get(socket, '_handle') as { readonly fd?: number } | null)?.fd ?? -1;
}
