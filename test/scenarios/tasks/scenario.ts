import { NodeStatus_State } from '../../../src/api/index.js';
import { errorText, randomInt } from '../../../src/base/index.js';
import { by } from '../../../src/store/index.js';
import { Acknowledged } from '../rules/acknowledged.js';
import { ClockFaults } from '../harness/clock-faults.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { Unsynced } from '../../../src/sim/disk-tree.js';
import { MachineFaults } from '../harness/machine-faults.js';
import type { SimMachine } from '../../../src/sim/machine.js';
import { NetworkRules } from '../rules/network-rules.js';
import { canRun, Operator, scriptOf } from '../harness/operator.js';
import { PlacementRules } from '../rules/placement-rules.js';
import type { SeededRandom } from '../../../src/sim/random.js';
import { unsettled } from '../harness/settled.js';
import { TaskRules } from '../rules/task-rules.js';

/** Maximum virtual time that the cluster may take to reach the desired state after the last fault. */
const SETTLE_MS_MAX = 300_000;

/** Default number of trace lines in the error message. */
const TAIL_LINES = 60;

export interface ScenarioOptions {
  readonly seed: number;
  /** Number of random operations and faults. */
  readonly happenings?: number;
  readonly workers?: number;
  /** Number of trace lines in the error message. */
  readonly tailLines?: number;
}

export interface ScenarioResult {
  readonly trace: readonly string[];
  readonly virtualMs: number;
}

/**
 * Runs a cluster with random operations and faults. Then it ends all faults and waits until the cluster has settled. It
 * checks the rules all the time.
 * @throws an Error with the seed and the end of the trace.
 */
export async function runScenario(options: ScenarioOptions): Promise<ScenarioResult> {
  const scenario = new Scenario(options);
  try {
    await scenario.run();
  } catch (error) {
    throw new Error(failureText(options, scenario.cluster, error), { cause: error });
  }
  return { trace: scenario.cluster.trace.lines, virtualMs: scenario.cluster.clock.monotonicMs() };
}

/** The error message of a failed scenario: its seed, the end of its trace, and errors in the nodes' logs. */
export function failureText(options: ScenarioOptions, { trace, errors }: SimCluster, error: unknown): string {
  const text = error instanceof Error ? `${error.message}${cause(error)}` : String(error);
  const logged = errors
    .slice(-5)
    .map(({ atMs, message, fields }) => `${atMs.toFixed(3)} ${message} ${JSON.stringify(fields, bigints)}`);
  return `seed ${options.seed}: ${text}\n${trace.tail(options.tailLines ?? TAIL_LINES)}\nlogged errors:\n${logged.join('\n')}\nreplay with SIM_SEED=${options.seed}`;
}

class Scenario {
  readonly cluster: SimCluster;
  readonly #random: SeededRandom;
  readonly #operator: Operator;
  readonly #clocks: ClockFaults;
  readonly #faults: MachineFaults;
  readonly #options: ScenarioOptions;

  constructor(options: ScenarioOptions) {
    this.#options = options;
    const acknowledged = new Acknowledged();
    this.cluster = new SimCluster({
      seed: options.seed,
      script: scriptOf,
      watchers: (cluster) => [
        acknowledged,
        new NetworkRules(),
        new PlacementRules(),
        new TaskRules({
          clock: cluster.clock,
          wasGiven: (nodeId, taskId) => cluster.machineOf(nodeId)?.given.has(taskId),
        }),
      ],
    });
    this.#random = this.cluster.random.fork();
    this.#operator = new Operator(this.cluster, acknowledged);
    this.#clocks = new ClockFaults(this.cluster, options.seed);
    this.#faults = new MachineFaults(this.cluster, (machine) => this.cluster.start(machine), options.seed);
  }

  async run(): Promise<void> {
    const { cluster } = this;
    const manager = cluster.addManager();
    await cluster.wait(manager.life?.node.ready ?? Promise.resolve());
    const workers = this.#options.workers ?? this.#workerCount();
    for (let i = 0; i < workers; i++) cluster.addWorker();
    await cluster.step(1_000);
    for (let i = 0; i < (this.#options.happenings ?? 30); i++) {
      this.#happen();
      this.#clocks.happen();
      this.#faults.happen();
      await cluster.step(this.#stepMs());
      this.#check();
    }
    await this.#heal();
    await this.#settle();
  }

  /** Usually 3 to 6, sometimes more. */
  #workerCount(): number {
    return this.#random.float() < 0.1 ? 12 + randomInt(this.#random, 9) : 3 + randomInt(this.#random, 4);
  }

  /** Mostly short, so that faults meet operations in progress. */
  #stepMs(): number {
    const roll = this.#random.float();
    if (roll < 0.5) return randomInt(this.#random, 30);
    return randomInt(this.#random, roll < 0.85 ? 2_000 : 12_000);
  }

  #happen(): void {
    const { cluster } = this;
    const roll = this.#random.float();
    if (cluster.manager.life === undefined && roll < 0.5) cluster.start(cluster.manager);
    else if (roll < 0.62) this.#operator.act();
    else if (roll < 0.72) this.#crashManager();
    else if (roll < 0.84) this.#crashOrStartWorker();
    else if (roll < 0.92) this.#disturbNetwork();
    else this.#endContainer();
  }

  #crashManager(): void {
    const { manager } = this.cluster;
    if (manager.life === undefined) return;
    const kind = this.#random.float() < 0.5 ? 'process' : 'machine';
    const unsynced = this.#unsynced(kind === 'process');
    if (this.#random.float() < 0.4) this.cluster.crash(manager, kind, unsynced);
    else this.cluster.crashAtDiskOperation(manager, randomInt(this.#random, 40), kind, unsynced);
  }

  #crashOrStartWorker(): void {
    const worker = this.#worker();
    if (worker === undefined) return;
    if (worker.life === undefined) this.cluster.start(worker);
    else {
      const kind = this.#random.float() < 0.6 ? 'process' : 'machine';
      this.cluster.crash(worker, kind, this.#unsynced(kind === 'process'));
    }
  }

  /** A killed process only loses what it has not written. A machine also loses what the kernel has not written. */
  #unsynced(isProcess: boolean): Unsynced {
    return isProcess ? { kind: 'kept' } : { kind: 'random', random: this.#random };
  }

  #disturbNetwork(): void {
    const { cluster } = this;
    const worker = this.#worker();
    if (worker === undefined) return;
    const roll = this.#random.float();
    cluster.trace.note(`network ${worker.name} ${roll.toFixed(2)}`);
    if (roll < 0.3) cluster.network.partition([worker.host], [cluster.manager.host]);
    else if (roll < 0.5) cluster.network.block(worker.host, cluster.manager.host);
    else if (roll < 0.7) cluster.network.tear(worker.host, cluster.manager.host);
    else cluster.network.heal();
  }

  /** Ends or removes a random container from outside. */
  #endContainer(): void {
    const worker = this.#worker();
    const running = worker?.executor.running() ?? [];
    const id = running[randomInt(this.#random, running.length)];
    if (worker === undefined || id === undefined) return;
    this.cluster.trace.note(`container ${id} ends`);
    if (this.#random.float() < 0.5) worker.executor.crash(id, this.#random.float() < 0.5 ? 0 : 1);
    else worker.executor.lose(id);
  }

  #worker(): SimMachine | undefined {
    const { workers } = this.cluster;
    return workers[randomInt(this.#random, workers.length)];
  }

  /** In this scenario, nodes may only end by being killed, or because their disk is full. */
  #check(): void {
    if (this.#operator.failure !== undefined) throw this.#operator.failure;
    for (const machine of this.cluster.machines.values()) {
      const { name, lastEnd, disk } = machine;
      machine.lastEnd = undefined;
      if (lastEnd === undefined || (disk.hasLackedSpace && errorText(lastEnd.error).includes('ENOSPC'))) continue;
      throw new Error(`${name} ended by itself`, { cause: lastEnd.error });
    }
  }

  async #heal(): Promise<void> {
    const { cluster } = this;
    cluster.trace.note('heal');
    this.#faults.heal();
    this.#clocks.correct();
    cluster.network.heal();
    for (const machine of cluster.machines.values()) {
      machine.atDiskOperation(undefined);
      if (machine.life === undefined) cluster.start(machine);
    }
    await cluster.until(() => cluster.manager.life?.node.control() !== undefined, 60_000, 'the manager serves again');
    await cluster.wait(this.#operator.activateAll());
  }

  async #settle(): Promise<void> {
    const { cluster } = this;
    const untilMs = cluster.clock.monotonicMs() + SETTLE_MS_MAX;
    for (;;) {
      await cluster.step(1_000);
      this.#check();
      const problems = await unsettled(cluster, canRun);
      if (problems.length === 0) return;
      if (cluster.clock.monotonicMs() < untilMs) continue;
      throw new Error(`not settled after ${SETTLE_MS_MAX} ms:\n${problems.join('\n')}\n${nodeStates(cluster)}`);
    }
  }
}

function nodeStates(cluster: SimCluster): string {
  const nodes = cluster.view((tx) => tx.find('node', by.all()));
  return nodes
    .map(({ id, status }) => `${cluster.machineOf(id)?.name} ${id} ${NodeStatus_State[status?.state ?? 0]}`)
    .join('\n');
}

function cause(error: Error): string {
  return error.cause instanceof Error ? `: ${error.cause.message}${cause(error.cause)}` : '';
}

function bigints(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? value.toString() : value;
}
