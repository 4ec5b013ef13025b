import { executorProblem, type Executor } from '../agent/custom/index.js';
import { Control } from '../api/index.js';
import { Code, errorText, invalid, SILENT_LOGGER, SwarmError, type LogFields, type Logger } from '../base/index.js';
import { createClient, type CsiPlugins, type RpcChannel, type RpcClient } from '../rpc/index.js';
import type { ReadTransaction, Store } from '../store/index.js';
import { SimClock } from './clock.js';
import type { Unsynced } from './disk-tree.js';
import type { SimScripts } from './executor.js';
import { LeaderFinder } from './leader-finder.js';
import { CONTROL_SOCKET, PRESENT, SimMachine, type Life, type MachineDeps, type StartOptions } from './machine.js';
import { SimNetwork, type Crash } from './network.js';
import { Observer, type StoreWatcher } from './observer.js';
import { SeededRandom } from './random.js';
import { Trace } from './trace.js';
import { SimWeb } from './web.js';

/** A log message of level error. */
export interface LoggedError {
  readonly atMs: number;
  readonly message: string;
  readonly fields: LogFields;
}

export interface SimClusterOptions {
  readonly seed: number;
  readonly openHistory?: MachineDeps['openHistory'];
  /** Behaviour of each task. Default: every task runs until it is stopped. */
  readonly script?: SimScripts;
  /** Makes your own executor at each start of a machine's node. It runs the tasks in place of `script`. */
  readonly executor?: (machine: string) => Executor;
  /** CSI plugins of a machine, by its name. Default: none. */
  readonly csiPlugins?: (machine: string, isAlive: () => boolean) => CsiPlugins;
  /** Name of a machine whose complete log goes into the trace. */
  readonly verbose?: string;
  /** Watchers for all events in the leader's store. */
  readonly watchers?: (cluster: SimCluster) => readonly StoreWatcher[];
}

/** The error if a reply is lost. The call may or may not have taken effect. */
function replyLost(): SwarmError {
  return new SwarmError(Code.UNAVAILABLE, 'the manager was killed before it replied', {
    details: { kind: 'reply-lost' },
  });
}

/**
 * A cluster of real nodes on virtual time, determined by a seed. Time only advances in `step`, `until` and
 * `wait`. Everything awaited elsewhere must need no time.
 */
export class SimCluster {
  readonly clock = new SimClock();
  readonly random: SeededRandom;
  readonly network: SimNetwork;
  readonly web = new SimWeb();
  readonly trace: Trace;
  /** Errors in the nodes' logs. */
  readonly errors: LoggedError[] = [];
  readonly machines = new Map<string, SimMachine>();
  /** The program of machines that are added from now on. */
  program = PRESENT;
  /** Number of starts, crashes, leader changes and network changes so far. */
  disturbances = 0;
  readonly #options: SimClusterOptions;
  readonly #observer: Observer;
  readonly #leader = new LeaderFinder(() => this.#observeLeader());
  readonly #firstManagers = new Set<SimMachine>();
  #failure: { readonly error: unknown } | undefined;
  #added = 0;
  #observed: SimMachine | undefined;

  constructor(options: SimClusterOptions) {
    checkOptions(options);
    this.#options = options;
    this.random = new SeededRandom(options.seed);
    this.network = new SimNetwork({}, { clock: this.clock, random: this.random.fork() });
    this.trace = new Trace(this.clock);
    const watchers = [this.trace, ...(options.watchers?.(this) ?? [])];
    this.#observer = new Observer(watchers, (error) => (this.#failure ??= { error }));
  }

  /** Adds a host and creates a cluster on it. */
  addManager(options: StartOptions = {}): SimMachine {
    const machine = this.#add('m');
    this.#firstManagers.add(machine);
    this.start(machine, options);
    return machine;
  }

  /** Adds a host that joins as a manager. */
  addPeerManager(options: StartOptions = {}): SimMachine {
    const machine = this.#add('m');
    this.#firstManagers.add(machine);
    return this.#join(machine, { joinToken: this.joinToken('manager'), ...options });
  }

  /** Adds a host that joins as a worker. */
  addWorker(options: StartOptions = {}): SimMachine {
    return this.#join(this.#add('w'), { joinToken: this.joinToken(), ...options });
  }

  /** Adds a host without a node. */
  addHost(): SimMachine {
    return this.#add('h');
  }

  /** The machine of the current or last leader. Before there is one, the first machine. */
  get manager(): SimMachine {
    const [first] = this.machines.values();
    const machine = this.#leader.last ?? first;
    if (machine === undefined) throw new Error('the cluster has no manager');
    return machine;
  }

  /**
   * The machine of the current leader. If several managers consider themselves leader, the one with the newest term.
   */
  get leader(): SimMachine | undefined {
    return this.#leader.current;
  }

  /** The machines that were not added as managers. */
  get workers(): readonly SimMachine[] {
    return [...this.machines.values()].filter((machine) => !this.#firstManagers.has(machine));
  }

  /** The machines whose manager answers control calls. */
  get serving(): readonly SimMachine[] {
    return [...this.machines.values()].filter(({ life }) => life?.node.control() !== undefined);
  }

  /** The current join token for a role. */
  joinToken(role: 'worker' | 'manager' = 'worker'): string {
    return this.manager.life?.node.cluster()?.rootCa?.joinTokens?.[role] ?? '';
  }

  /** Removes a host from the simulation. Its node must not be running. */
  forget(machine: SimMachine): void {
    if (machine.life !== undefined) throw new Error(`${machine.name} runs`);
    this.machines.delete(machine.name);
    this.#firstManagers.delete(machine);
  }

  /** Starts a node on a machine. After a crash, call it without options, as an init system restarts a service. */
  start(machine: SimMachine, options: StartOptions = {}): Life {
    this.trace.note(`start ${machine.name}`);
    this.disturbances++;
    const life = machine.start({ ...machine.joinOptions, ...options });
    this.#leader.add(machine, life);
    void life.gone.then(() => {
      this.#leader.check();
      if (life.ended !== undefined) this.trace.note(`ended ${machine.name} ${textOf(life.ended.error)}`);
    });
    return life;
  }

  /** Kills a node at this moment. */
  crash(machine: SimMachine, crash: Crash, unsynced?: Unsynced): void {
    this.trace.note(`crash ${machine.name} ${crash}`);
    this.disturbances++;
    // Committed changes are durable, so the watchers must see them even if no client has.
    if (machine === this.leader) this.#observer.follow(undefined);
    machine.crash(crash, unsynced);
  }

  /** Crashes the machine during one of its next disk operations: `operations` more are completed before. */
  crashAtDiskOperation(machine: SimMachine, operations: number, crash: Crash, unsynced: Unsynced): void {
    machine.atDiskOperation(operations, () => this.crash(machine, crash, unsynced));
  }

  /** Stops a node gracefully. Takes virtual time. */
  async stop(machine: SimMachine, limitMs = 60_000): Promise<void> {
    this.trace.note(`stop ${machine.name}`);
    const stopped = machine.stop();
    await this.until(() => machine.life === undefined, limitMs, `${machine.name} stops`);
    await stopped;
  }

  /** Advances the time. @throws errors of watchers. */
  async step(ms: number): Promise<void> {
    await this.clock.advance(ms);
    this.check();
  }

  /** Advances the time until the condition holds. */
  async until(condition: () => boolean, limitMs: number, what: string): Promise<void> {
    try {
      await this.clock.runUntil(() => this.#failure !== undefined || condition(), limitMs);
    } catch (error) {
      throw new Error(`${what}: not within ${limitMs} ms of virtual time`, { cause: error });
    }
    this.check();
  }

  /** Advances the time until the promise settles. */
  async wait<T>(promise: Promise<T>, limitMs = 60_000, what = 'the reply'): Promise<T> {
    let settled = false;
    const isOver = promise.then(
      () => (settled = true),
      () => (settled = true),
    );
    await this.until(() => settled, limitMs, what);
    await isOver;
    return promise;
  }

  /** @throws the first error of a watcher. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** The store of the current or last leader. */
  get store(): Store {
    const store = this.manager.life?.node.store();
    if (store === undefined) throw new Error('the manager does not serve');
    return store;
  }

  view<T>(read: (tx: ReadTransaction) => T): T {
    return this.store.view(read);
  }

  /**
   * A control client, connected to the socket of the leader or of another manager, like swarmctl. Its calls reject if
   * the manager crashes.
   */
  control(machine = this.manager): RpcClient<typeof Control> {
    const { life } = machine;
    if (life === undefined) throw new Error(`${machine.name} does not run`);
    const channel = this.network.host(machine.host).dialSocket(CONTROL_SOCKET);
    return createClient(Control, mortal(channel, life));
  }

  machineOf(nodeId: string): SimMachine | undefined {
    for (const machine of this.machines.values()) if (machine.nodeId === nodeId) return machine;
    return undefined;
  }

  #observeLeader(): void {
    const { leader } = this;
    if (leader !== this.#observed) {
      this.disturbances++;
      if (leader !== undefined && this.#firstManagers.size > 1) this.trace.note(`${leader.name} leads`);
    }
    this.#observed = leader;
    this.#observer.follow(leader?.life?.node.store());
  }

  #join(machine: SimMachine, options: StartOptions): SimMachine {
    machine.joinOptions = { joinAddr: this.manager.addr, ...options };
    this.start(machine);
    return machine;
  }

  #add(prefix: string): SimMachine {
    const number = ++this.#added;
    const name = `${prefix}${number}`;
    const { csiPlugins, executor } = this.#options;
    const machine = new SimMachine(name, `10.0.0.${number}`, {
      clock: this.clock,
      network: this.network,
      web: this.web,
      openHistory: this.#options.openHistory,
      random: this.random,
      log: this.#log({}),
      script: this.#options.script ?? (() => ({})),
      executor: executor && ((machine) => checked(executor(machine))),
      ...(csiPlugins === undefined ? {} : { csiPlugins }),
    });
    machine.program = this.program;
    this.machines.set(name, machine);
    return machine;
  }

  #log(known: LogFields): Logger {
    const error = (fields: LogFields, message: string): void => {
      this.errors.push({ atMs: this.clock.monotonicMs(), message, fields: { ...known, ...fields } });
    };
    const base = { ...SILENT_LOGGER, error, child: (fields: LogFields) => this.#log({ ...known, ...fields }) };
    if (this.#options.verbose === undefined || known['host'] !== this.#options.verbose) return base;
    const note = (fields: LogFields, message: string): void => {
      const text = JSON.stringify(fields, (_key, value: unknown) =>
        value instanceof Error ? errorText(value) : value,
      );
      this.trace.note(`| ${known['host'] as string} ${known['module'] as string} ${message} ${text}`);
    };
    const noted = (fields: LogFields, message: string): void => {
      error(fields, message);
      note(fields, message);
    };
    return { ...base, debug: note, info: note, warn: note, error: noted };
  }
}

/**
 * JavaScript checks no types, and with a mistyped `executor` a test would pass without ever running that one. Other
 * unknown options stay ignored, as programs for earlier releases may pass some.
 */
function checkOptions(options: SimClusterOptions): void {
  const unknown = Object.keys(options).find((name) => /^ex[ec]/i.test(name) && name !== 'executor');
  if (unknown !== undefined) throw invalid(`SimCluster: there is no option ${unknown}: write executor`);
  if (options.executor !== undefined && typeof options.executor !== 'function') {
    throw invalid("SimCluster: executor must be a function that makes a machine's executor");
  }
}

function checked(executor: Executor): Executor {
  const problem = executorProblem(executor);
  if (problem !== undefined) throw invalid(problem);
  return executor;
}

/** A channel whose calls reject when the server's process ends. */
function mortal(channel: RpcChannel, life: Life): RpcChannel {
  return {
    ...channel,
    unary: (method, request, options) =>
      Promise.race([channel.unary(method, request, options), life.gone.then(() => Promise.reject(replyLost()))]),
    serverStream: channel.serverStream.bind(channel),
    clientStream: channel.clientStream.bind(channel),
    bidiStream: channel.bidiStream.bind(channel),
    close: () => channel.close(),
  };
}

function textOf(error: unknown): string {
  return error === undefined ? 'as asked' : errorText(error);
}
