import { ExecutorAdapter, type Executor } from '../agent/custom/index.js';
import type { NodeSpec_Availability } from '../api/index.js';
import { canceled, sleep, type Logger, NEVER } from '../base/index.js';
import type { HistoryFile } from '../features/history/manager/index.js';
import { Node, type NodeDeps, type NodeOptions } from '../node/index.js';
import * as managerCode from '../node/manager-code.js';
import type { CsiPlugins } from '../rpc/index.js';
import { SIM_AEAD } from './aead.js';
import { SIM_BACKUP_CRYPTO } from './backup-crypto.js';
import { SimAgentDatabase } from './agent-database.js';
import type { SimClock } from './clock.js';
import { SIM_CRYPTO } from './crypto.js';
import { SimDisk, type DiskOperation } from './disk.js';
import type { Unsynced } from './disk-tree.js';
import { SimExecutor, type SimController, type SimScripts } from './executor.js';
import type { Crash, SimNetwork } from './network.js';
import { type Drift, NO_DRIFT, ProcessClock } from './process.js';
import type { SeededRandom } from './random.js';
import type { SimWeb } from './web.js';

/** Port of the managers' remote API. Source: SwarmKit. */
const PORT = 2377;

/** State directory of each node. */
export const STATE_DIR = '/var/lib/swarmd';

/** Path of a manager's control socket. */
export const CONTROL_SOCKET = '/run/swarmd.sock';

/** Maximum duration of disk operations. Those not listed take no time. */
const DISK_MS_MAX: Partial<Record<DiskOperation['kind'], number>> = {
  write: 0.2,
  sync: 4,
  rename: 0.1,
  syncDirectory: 2,
};

/** Creates the node of a release. */
export type Program = (options: NodeOptions, deps: NodeDeps) => Node;

/** The program of this release. */
export const PRESENT: Program = (options, deps) => new Node(options, deps);

export interface MachineDeps {
  readonly clock: SimClock;
  readonly network: SimNetwork;
  readonly web?: SimWeb;
  /** Default: managers keep no history, which spares most simulations its work. */
  readonly openHistory?: ((machine: string, clock: ProcessClock) => HistoryFile) | undefined;
  readonly random: SeededRandom;
  readonly log: Logger;
  /** Behaviour of each task. */
  readonly script: SimScripts;
  /** Makes a program's own executor, which then runs the tasks in place of the scripts. */
  readonly executor?: ((machine: string) => Executor) | undefined;
  /** CSI plugins of a machine, by its name. Default: none. */
  readonly csiPlugins?: (machine: string, isAlive: () => boolean) => CsiPlugins;
}

/** One run of a node, from its start until it ends or is killed. */
export interface Life {
  readonly node: Node;
  /** Result of `run`. Undefined while the node is running, and after it was killed. */
  ended: { readonly error: unknown } | undefined;
  readonly clock: ProcessClock;
  /** Settles when the process has ended or was killed. */
  readonly gone: Promise<void>;
}

export type StartOptions = Partial<Omit<NodeOptions, 'stateDir' | 'availability'>> & {
  readonly availability?: NodeSpec_Availability;
};

/** A host with a disk, containers and, while it is running, a node. */
export class SimMachine {
  readonly name: string;
  /** Its network address. It may only change while no node is running. */
  host: string;
  database: SimAgentDatabase;
  disk = new SimDisk();
  executor: SimExecutor;
  life: Life | undefined;
  /** The controllers of the running node, by task id. */
  readonly controllers = new Map<string, SimController>();
  /** Ids of all tasks that were ever assigned to this host. */
  readonly given = new Set<string>();
  /** The program that the next start runs. */
  program = PRESENT;
  /** Result of the last node that ended without being killed. */
  lastEnd: { readonly error: unknown } | undefined;
  /** Options for joining the cluster. Needed again if the node restarts before it has joined. */
  joinOptions: StartOptions | undefined;
  /** Id of the last node on this host. */
  nodeId = '';
  /** Drift of the machine's clock. A change takes effect at the next start. */
  drift: Drift = NO_DRIFT;
  /** How far the wall clock may be ahead. Changes stop there. */
  clockAheadMsMax = Infinity;
  /** Total change of the wall clock in whole milliseconds. It survives restarts. */
  #jumpedMs = 0;
  #boots = 0;
  /** Factor by which the disk is slower than usual. */
  diskSlowness = 1;
  /** Virtual time until which the disk answers nothing. */
  #diskHeldMs = 0;
  /** Number of disk operations until a planned crash. */
  #crashCountdown: { operations: number; readonly crash: () => void } | undefined;
  #release: () => void = () => undefined;
  #stop: (() => void) | undefined;
  #customExecutor: ExecutorAdapter | undefined;
  readonly #deps: MachineDeps;
  readonly #diskRandom: SeededRandom;

  constructor(name: string, host: string, deps: MachineDeps) {
    this.name = name;
    this.host = host;
    this.#deps = { ...deps, random: deps.random.fork(), log: deps.log.child({ host: name }) };
    this.#diskRandom = this.#deps.random.fork();
    this.database = new SimAgentDatabase(this.#deps.random.fork());
    this.executor = new SimExecutor({ hostname: name, script: deps.script }, deps);
    this.executor.intercept = (controller) => {
      this.controllers.set(controller.task.id, controller);
      this.given.add(controller.task.id);
    };
  }

  /** Address of the remote API, `host:port`. */
  get addr(): string {
    return `${this.host}:${PORT}`;
  }

  get bootId(): string {
    return `boot${this.#boots}`;
  }

  /** Starts a node with the state on the disk. */
  start(options: StartOptions = {}): Life {
    if (this.life !== undefined) throw new Error(`${this.name} runs already`);
    const { network, random, log, csiPlugins, web, openHistory } = this.#deps;
    this.controllers.clear();
    this.executor.compose?.boot();
    const clock = new ProcessClock(this.#deps.clock, this.drift);
    clock.jump(this.#jumpedMs);
    const stop = new AbortController();
    this.disk.intercept = (operation) => this.#onDiskOperation(operation, clock);
    const { promise: gone, resolve } = Promise.withResolvers<void>();
    const custom = this.#deps.executor?.(this.name);
    const describe = () => this.executor.description;
    this.#customExecutor =
      custom && new ExecutorAdapter(custom, { describe, clock, log, disk: this.disk, stateDir: STATE_DIR });
    const node = this.program(
      { stateDir: STATE_DIR, listenRemoteApi: `0.0.0.0:${PORT}`, listenControlApi: CONTROL_SOCKET, ...options },
      {
        disk: this.disk,
        clock,
        random: random.fork(),
        log,
        network: network.host(this.host),
        crypto: SIM_CRYPTO,
        aead: SIM_AEAD,
        backupCrypto: SIM_BACKUP_CRYPTO,
        executor: this.#customExecutor ?? this.executor,
        loadManager: async () => managerCode,
        history: openHistory && { openFile: () => openHistory(this.name, clock), bootId: this.bootId },
        ...(web === undefined
          ? {}
          : {
              poster: web.posterOf(this.name),
              outsideWeb: web.internet.seenBy(clock),
              credentialHelpers: web.helpersOf(this.name),
            }),
        ...(csiPlugins === undefined ? {} : { csiPlugins: csiPlugins(this.name, () => clock.isAlive) }),
        openDatabase: () =>
          this.database.open(
            clock,
            () => clock.isAlive,
            () => this.disk.isFull,
          ),
        hostAddress: () => this.host,
      },
    );
    const life: Life = { node, ended: undefined, clock, gone };
    this.life = life;
    this.#release = resolve;
    this.#stop = () => stop.abort(canceled(this.name));
    node.subscribe(() => {
      this.nodeId = node.view().nodeId || this.nodeId;
    });
    node.ready.catch(() => undefined);
    node.run(stop.signal).then(
      () => this.#onEnd(life, undefined),
      (error: unknown) => this.#onEnd(life, error),
    );
    return life;
  }

  /** Total change of the wall clock; negative if it was set back. */
  get clockJumpMs(): number {
    return this.#jumpedMs;
  }

  /** Changes the wall clock by whole milliseconds, forwards or backwards. The node keeps running. */
  jumpClock(byMs: number): void {
    const jumpMs = Math.min(byMs, this.clockAheadMsMax - this.#jumpedMs);
    this.#jumpedMs += jumpMs;
    this.life?.clock.jump(jumpMs);
  }

  /** Calls `crash` during a disk operation, after this many further ones. Undefined cancels the plan. */
  atDiskOperation(operations: number | undefined, crash: () => void = () => undefined): void {
    this.#crashCountdown = operations === undefined ? undefined : { operations, crash };
  }

  /** Holds all disk operations for a while, like storage whose controller resets. */
  holdDisk(ms: number): void {
    this.#diskHeldMs = this.#deps.clock.monotonicMs() + ms;
  }

  /** Erases the disk, as after leaving a cluster. No node may be running. */
  wipe(): void {
    if (this.life !== undefined) throw new Error(`${this.name} runs`);
    this.disk = new SimDisk();
    this.database = new SimAgentDatabase(this.#diskRandom.fork());
    for (const id of this.executor.running()) this.executor.crash(id, 137);
    this.lastEnd = undefined;
    this.nodeId = '';
  }

  /** Stops the node gracefully. Resolves when it has ended, which takes virtual time. */
  async stop(): Promise<void> {
    const { life } = this;
    this.#stop?.();
    await life?.gone;
  }

  /** Kills the node. A process crash leaves containers running. A machine crash stops them and loses unsynced data. */
  crash(crash: Crash, unsynced: Unsynced = { kind: 'lost' }): void {
    this.life?.clock.kill();
    this.#customExecutor?.crash();
    this.life = undefined;
    this.#crashCountdown = undefined;
    this.#deps.network.crash(this.host, crash);
    this.executor = this.executor.successor();
    // After a process crash, the kernel still has everything written. Only the interrupted write may be incomplete.
    this.disk = this.disk.crash(unsynced);
    if (crash === 'machine') {
      this.#boots++;
      this.executor.startEngine();
      this.executor.compose?.losePower();
      this.database.losePower();
      for (const id of this.executor.running()) this.executor.stopFromOutside(id, 137);
    }
    this.#release();
  }

  async #onDiskOperation({ kind }: DiskOperation, clock: ProcessClock): Promise<void> {
    const countdown = this.#crashCountdown;
    if (countdown !== undefined && clock.isAlive && --countdown.operations < 0) countdown.crash();
    const heldMs = this.#diskHeldMs - this.#deps.clock.monotonicMs();
    if (heldMs > 0) await sleep(clock, heldMs, NEVER);
    const limitMs = DISK_MS_MAX[kind];
    if (limitMs !== undefined) await sleep(clock, this.#diskRandom.float() * limitMs * this.diskSlowness, NEVER);
  }

  #onEnd(life: Life, error: unknown): void {
    if (this.life !== life) return;
    life.ended = { error };
    this.lastEnd = life.ended;
    this.life = undefined;
    life.clock.kill();
    void this.#customExecutor?.close();
    this.disk.intercept = undefined;
    this.executor = this.executor.successor();
    this.#release();
  }
}
