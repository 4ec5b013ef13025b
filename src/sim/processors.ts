import { Code, orAborted, SwarmError, type Clock } from '../base/index.js';
import type { GossipReceiver, GossipTransport } from '../gossip/index.js';

/** Processor time in milliseconds, about as in a Node.js process that wakes up for it. Each end of a message pays. */
const TIMER_MS = 0.05;
const DATAGRAM_MS = 0.15;
const CONNECTION_MS = 1;
const KILOBYTE_MS = 0.1;
/** Longer work is done in slices, so that its speed follows the load. */
const SLICE_MS = 2;

/** What a socket holds until its process reads it. Sources: Linux's default buffer, and the real transport. */
const DATAGRAMS_MAX = 256;
const CONNECTIONS_MAX = 128;
/** Source: the real transport. */
const KEEP_ALIVE_CONNECTIONS = 2;

/** Processors that simulated processes share equally, as the guests of one hypervisor do. */
export class SimProcessors {
  count = Infinity;
  /** Threads of other programs that always want to run. */
  load = 0;
  /** Simulated threads that want to run. */
  busy = 0;
  /** Totals of all threads. */
  readonly traffic = { datagrams: 0, connections: 0, dropped: 0 };

  constructor(readonly clock: Clock) {}

  /** The time that this much processor time takes now. */
  durationMs(workMs: number): number {
    return workMs * Math.max(1, (this.busy + this.load) / this.count);
  }
}

interface Job {
  leftMs: number;
  readonly onDone?: () => void;
}

/** An event loop. It does one thing at a time, and timers before messages. */
export class SimThread {
  readonly #timers: Job[] = [];
  readonly #jobs: Job[] = [];
  /** Time for what was sent, which passes before the next job. */
  #owedMs = 0;
  #isBusy = false;

  constructor(private readonly processors: SimProcessors) {}

  /** Calls back when the thread has done this much work, after all that waits. */
  work(workMs: number, onDone: () => void): void {
    this.#jobs.push({ leftMs: workMs, onDone });
    this.#start();
  }

  /** The same clock, with timers that wait for this thread. */
  clock(clock: Clock): Clock {
    return {
      nowMs: () => clock.nowMs(),
      monotonicMs: () => clock.monotonicMs(),
      setTimer: (delayMs, callback) => {
        let isCanceled = false;
        const timer = clock.setTimer(delayMs, () => {
          this.#timers.push({ leftMs: TIMER_MS, onDone: () => (isCanceled ? undefined : callback()) });
          this.#start();
        });
        const cancel = (): void => {
          isCanceled = true;
          timer.cancel();
        };
        return { cancel };
      },
    };
  }

  /** The same transport, with messages that cost time and queues that overflow. */
  transport(transport: GossipTransport, isAlive: () => boolean = () => true): GossipTransport {
    const { traffic } = this.processors;
    return {
      send: (to, datagram) => {
        traffic.datagrams++;
        this.#owedMs += costOf(DATAGRAM_MS, datagram);
        this.#start();
        transport.send(to, datagram);
      },
      exchange: async (to, frame, wantsReply, signal) => {
        traffic.connections++;
        await orAborted(this.#after(costOf(CONNECTION_MS, frame)), signal);
        const reply = await transport.exchange(to, frame, wantsReply, signal);
        await orAborted(this.#after(wantsReply ? costOf(TIMER_MS, reply) : TIMER_MS), signal);
        // A process that was killed goes no further.
        return isAlive() ? reply : new Promise<never>(() => undefined);
      },
      keepAlive: async (to, frame, onStarted, signal) => {
        traffic.connections += KEEP_ALIVE_CONNECTIONS;
        await orAborted(this.#after(KEEP_ALIVE_CONNECTIONS * costOf(CONNECTION_MS, frame)), signal);
        const end = await transport.keepAlive(to, frame, onStarted, signal);
        await orAborted(this.#after(TIMER_MS), signal);
        return isAlive() ? end : new Promise<never>(() => undefined);
      },
      serve: (receiver, signal) =>
        transport.serve(
          this.#queued(receiver, () => isAlive() && !signal.aborted),
          signal,
        ),
    };
  }

  #queued(receiver: GossipReceiver, isOpen: () => boolean): GossipReceiver {
    const waiting = { datagrams: 0, connections: 0 };
    return {
      onDatagram: (datagram, from) => {
        if (waiting.datagrams >= DATAGRAMS_MAX) return void this.processors.traffic.dropped++;
        waiting.datagrams++;
        this.work(costOf(DATAGRAM_MS, datagram), () => {
          waiting.datagrams--;
          if (isOpen()) receiver.onDatagram(datagram, from);
        });
      },
      onFrame: async (frame) => {
        if (waiting.connections >= CONNECTIONS_MAX) throw closed();
        waiting.connections++;
        await this.#after(costOf(CONNECTION_MS, frame));
        waiting.connections--;
        if (!isOpen()) throw closed();
        const reply = await receiver.onFrame(frame);
        if (reply !== undefined) await this.#after(costOf(TIMER_MS, reply));
        return reply;
      },
    };
  }

  #after(workMs: number): Promise<void> {
    return new Promise((resolve) => this.work(workMs, resolve));
  }

  #start(): void {
    if (this.#isBusy) return;
    this.#isBusy = true;
    this.processors.busy++;
    this.#next();
  }

  #next(): void {
    const job = this.#timers.shift() ?? this.#jobs.shift() ?? (this.#owedMs > 0 ? { leftMs: 0 } : undefined);
    if (job === undefined) {
      this.#isBusy = false;
      this.processors.busy--;
      return;
    }
    job.leftMs += this.#owedMs;
    this.#owedMs = 0;
    this.#run(job);
  }

  #run(job: Job): void {
    const { processors } = this;
    const sliceMs = Math.min(job.leftMs, SLICE_MS);
    job.leftMs -= sliceMs;
    processors.clock.setTimer(processors.durationMs(sliceMs), () => {
      if (job.leftMs > 0) return this.#run(job);
      job.onDone?.();
      this.#next();
    });
  }
}

function costOf(baseMs: number, { length }: Uint8Array): number {
  return baseMs + (KILOBYTE_MS * length) / 1_000;
}

function closed(): SwarmError {
  return new SwarmError(Code.UNAVAILABLE, 'the connection was closed');
}
