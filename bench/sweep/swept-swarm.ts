import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout } from 'node:timers/promises';

import {
  Control,
  create,
  Dispatcher,
  IssuanceStatus_State,
  NodeSchema,
  NodeSpec_Availability,
  NodeSpec_Membership,
} from '../../src/api/index.js';
import { canceled, Code, NEVER, sleep, SwarmError, type Clock } from '../../src/base/index.js';
import { Node } from '../../src/node/index.js';
import { SqliteHistoryFile } from '../../src/platform/storage/history-file.js';
import {
  createClient,
  LocalChannel,
  type BoundService,
  type RpcChannel,
  type RpcNetwork,
} from '../../src/rpc/index.js';
import { SimCluster } from '../../src/sim/cluster.js';
import { LightAgent } from '../scale/light-agent.js';

/** Virtual time after which work counts as stuck. */
const WORK_MS_MAX = 3_600_000;

/** Virtual time between two pauses for other threads. */
const STRETCH_MS = 20;

/** Processor time in milliseconds. */
export interface Cost {
  readonly managerMs: number;
  readonly clientMs: number;
  /** The longest piece of the manager's work, during which it answers nothing. */
  readonly stallMs: number;
}

/**
 * A whole manager in virtual time, with workers that only report states. The simulator runs one timer after the other,
 * so the processor time of each is a stall. The manager's clock includes that time, so it yields as a real one does.
 */
export class SweptSwarm implements AsyncDisposable {
  readonly #folder = mkdtempSync(`${tmpdir()}/sweep-`);
  readonly cluster = new SimCluster({
    seed: 1,
    openHistory: (_, clock) => new SqliteHistoryFile(`${this.#folder}/history.db`, clock),
  });
  /** What the manager serves at its socket. */
  services: readonly BoundService[] = [];
  /** Set while a use may wait for another thread, as for compression or the import of a module. */
  needsRealTime = false;
  readonly #life = new AbortController();
  readonly #workers = new Map<string, AbortController>();
  #remote: readonly BoundService[] = [];
  #turnStartMs = 0;
  #isClientsTurn = false;

  /** @param processorMs reads the thread's processor time. */
  constructor(private readonly processorMs: () => number) {}

  get signal(): AbortSignal {
    return this.#life.signal;
  }

  async start(): Promise<void> {
    const { cluster } = this;
    // The trace would describe every change.
    cluster.trace.event = () => undefined;
    cluster.program = (options, deps) =>
      new Node(options, { ...deps, clock: this.workingClock(deps.clock), network: this.#noting(deps.network) });
    const manager = cluster.addManager({ availability: NodeSpec_Availability.DRAIN });
    manager.executor.description = { ...manager.executor.description, resources: undefined };
    await this.measure(() => manager.life?.node.ready);
  }

  /** A channel to the manager's socket for a client in this process, whose work is no stall. */
  channel(): RpcChannel {
    const local = this.localChannel();
    return {
      unary: (method, request, options) => this.#reply(() => local.unary(method, request, options)),
      clientStream: (method, requests, options) => this.#reply(() => local.clientStream(method, requests, options)),
      serverStream: (method, request, options) => this.#replies(() => local.serverStream(method, request, options)),
      bidiStream: (method, requests, options) => this.#replies(() => local.bidiStream(method, requests, options)),
      close: () => local.close(),
    };
  }

  /** The same for parts of the manager's process. */
  localChannel(): LocalChannel {
    const { nodeId, clusterId } = this.#self();
    return new LocalChannel(this.services, () => ({ nodeId, clusterId, role: 'swarm-manager' }), this.cluster);
  }

  /** The work after its timers is that of a client. */
  get clientsClock(): Clock {
    const { clock } = this.cluster;
    return {
      nowMs: () => clock.nowMs(),
      monotonicMs: () => clock.monotonicMs(),
      setTimer: (delayMs, callback) =>
        clock.setTimer(delayMs, () => {
          this.#isClientsTurn = true;
          callback();
        }),
    };
  }

  get control() {
    return createClient(Control, this.channel());
  }

  /** Adds a worker with the label `pool`. Its tasks run, unless their image is `crash`. */
  async addWorker(id: string, pool: string): Promise<void> {
    const spec = { annotations: { labels: { pool } }, membership: NodeSpec_Membership.ACCEPTED };
    const certificate = { cn: id, status: { state: IssuanceStatus_State.ISSUED } };
    await this.cluster.store.update((tx) => tx.create('node', create(NodeSchema, { id, spec, certificate })));
    const service = this.#remote.find((one) => one.service === Dispatcher);
    if (service === undefined) throw new Error('the manager serves no dispatcher');
    const life = new AbortController();
    this.#workers.set(id, life);
    const agent = new LightAgent(id, { service, clock: this.cluster.clock });
    await new Promise<void>((resolve) => void agent.run(resolve, life.signal).catch(() => resolve()));
  }

  loseWorker(id: string): void {
    this.#workers.get(id)?.abort(canceled(id));
  }

  /** Lets virtual time pass, within {@link measure}. */
  pass(ms: number): Promise<void> {
    return sleep(this.cluster.clock, ms, NEVER);
  }

  /** Lets this time pass again and again, until the manager has been idle for half of it. */
  async untilCalm(ms: number): Promise<void> {
    for (let isBusy = true; isBusy; ) {
      const startMs = this.processorMs();
      await this.pass(ms);
      isBusy = this.processorMs() - startMs > ms / 2;
    }
  }

  /** What follows is the work of a client, until it calls the manager. */
  async asClient(): Promise<void> {
    await this.pass(0);
    this.#isClientsTurn = true;
  }

  /** Runs the simulation until the work is done. The cost includes all that the manager does meanwhile. */
  async measure(work: () => unknown): Promise<Cost> {
    const cost = { managerMs: 0, clientMs: 0, stallMs: 0 };
    let isOver = false;
    const endTurn = (): boolean => {
      const spentMs = this.#turnMs();
      cost[this.#isClientsTurn ? 'clientMs' : 'managerMs'] += spentMs;
      if (!this.#isClientsTurn) cost.stallMs = Math.max(cost.stallMs, spentMs);
      this.#isClientsTurn = false;
      this.#turnStartMs += spentMs;
      return isOver;
    };
    this.#turnStartMs = this.processorMs();
    const done = this.pass(0)
      .then(work)
      .finally(() => (isOver = true));
    done.catch(() => undefined);
    const { clock } = this.cluster;
    for (const endMs = clock.monotonicMs() + WORK_MS_MAX; !endTurn(); ) {
      if (clock.monotonicMs() > endMs) throw new Error('the work does not end');
      const pauseMs = clock.monotonicMs() + STRETCH_MS;
      await clock.runUntil(() => endTurn() || (this.needsRealTime && clock.monotonicMs() >= pauseMs), WORK_MS_MAX);
      if (!endTurn()) await setTimeout(1);
    }
    await done;
    return cost;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#life.abort(canceled('the sweep'));
    for (const id of this.#workers.keys()) this.loseWorker(id);
    this.cluster.crash(this.cluster.manager, 'process');
    await this.cluster.clock.settle();
    rmSync(this.#folder, { recursive: true });
  }

  #self(): { readonly nodeId: string; readonly clusterId: string } {
    const node = this.cluster.manager.life?.node;
    if (node === undefined)
      throw new SwarmError(Code.INTERNAL, 'the manager has ended', { cause: this.cluster.manager.lastEnd?.error });
    return { nodeId: node.view().nodeId, clusterId: node.cluster()?.id ?? '' };
  }

  #turnMs(): number {
    return this.processorMs() - this.#turnStartMs;
  }

  /** The clock for parts of the manager's process. */
  workingClock(clock: Clock): Clock {
    return {
      nowMs: () => clock.nowMs(),
      monotonicMs: () => clock.monotonicMs() + this.#turnMs(),
      setTimer: (delayMs, callback) => clock.setTimer(Math.max(0, delayMs) + this.#turnMs(), callback),
    };
  }

  #noting(network: RpcNetwork): RpcNetwork {
    return {
      dial: (...given) => network.dial(...given),
      dialSocket: (path) => network.dialSocket(path),
      listen: (addr, options) => {
        this.#remote = options.services;
        return network.listen(addr, options);
      },
      listenSocket: (path, services, ...rest) => {
        this.services = services;
        return network.listenSocket(path, services, ...rest);
      },
    };
  }

  async #reply<T>(call: () => Promise<T>): Promise<T> {
    await this.pass(0);
    try {
      return await call();
    } finally {
      await this.asClient();
    }
  }

  async *#replies<T>(call: () => AsyncIterable<T>): AsyncIterable<T> {
    await this.pass(0);
    try {
      for await (const reply of call()) {
        await this.asClient();
        yield reply;
        await this.pass(0);
      }
    } finally {
      await this.asClient();
    }
  }
}
