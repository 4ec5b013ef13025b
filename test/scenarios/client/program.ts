import { sleep, NEVER, type Clock } from '../../../src/base/index.js';
import type { Client } from '../../../src/client/index.js';
import { ManagerChannel } from '../../../src/client/simulated-client.js';
import { clientOn } from '../../../src/client/client-on.js';
import { StackCalls } from '../../../src/client/stack-calls.js';
import type { RpcChannel } from '../../../src/rpc/index.js';
import type { SimCluster } from '../../../src/sim/cluster.js';
import type { SimMachine } from '../../../src/sim/machine.js';

/** A program with a client, which can be paused as by SIGSTOP: its time passes, but no timer or answer reaches it. */
export class Program {
  readonly client: Client;
  readonly #clock: Clock;
  readonly #delays = new Map<string, number>();
  #pausedUntilMs = 0;

  /** @param machine the manager to use. By default the leader, and another one whenever that has ended. */
  constructor(cluster: SimCluster, machine?: SimMachine) {
    const clock = (this.#clock = cluster.clock);
    const inner = new ManagerChannel(cluster, () => machine ?? cluster.leader ?? cluster.serving[0]);
    const awake = () => this.#awake();
    const channel: RpcChannel = {
      unary: async (method, request, options) => {
        const delayMs = this.#delays.get(method.name);
        if (delayMs === undefined) {
          const answer = inner.unary(method, request, options);
          await answer.then(awake, awake);
          return answer;
        }
        this.#delays.delete(method.name);
        this.pause(delayMs);
        await sleep(clock, delayMs, NEVER);
        return inner.unary(method, request, { ...options, signal: NEVER });
      },
      async *serverStream(method, request, options) {
        for await (const message of inner.serverStream(method, request, options)) {
          await awake();
          yield message;
        }
      },
      clientStream: inner.clientStream,
      bidiStream: inner.bidiStream,
      close: () => inner.close(),
    };
    const paused: Clock = {
      nowMs: () => clock.nowMs(),
      monotonicMs: () => clock.monotonicMs(),
      setTimer: (delayMs, callback) => {
        const fire = (): void => {
          if (this.isPaused) timer = clock.setTimer(this.#pausedUntilMs - clock.monotonicMs(), fire);
          else callback();
        };
        let timer = clock.setTimer(delayMs, fire);
        return { cancel: () => timer.cancel() };
      },
    };
    this.client = clientOn(channel, {
      clock: paused,
      random: cluster.random.fork(),
      loadStackCalls: async () => StackCalls,
    });
  }

  get isPaused(): boolean {
    return this.#clock.monotonicMs() < this.#pausedUntilMs;
  }

  pause(ms: number): void {
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, this.#clock.monotonicMs() + ms);
  }

  /** Pauses when the next call of this method is past the client's own checks. That call goes out afterwards. */
  pauseWithin(method: string, ms: number): void {
    this.#delays.set(method, ms);
  }

  async #awake(): Promise<void> {
    while (this.isPaused) await sleep(this.#clock, this.#pausedUntilMs - this.#clock.monotonicMs(), NEVER);
  }
}
