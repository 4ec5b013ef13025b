import {
  Control,
  discreteResource,
  Explain,
  isTerminal,
  namedResource,
  NodeSpec_Availability,
  TaskState,
  taskState,
  UpdateStatus_UpdateState,
  type Service,
  type Task,
} from '../../../src/api/index.js';
import { Code, isSwarmError, randomInt, NEVER } from '../../../src/base/index.js';
import { createClient, type RpcClient } from '../../../src/rpc/index.js';
import { SeededRandom } from '../../../src/sim/random.js';
import { Trace } from '../../../src/sim/trace.js';
import { DRAIN_LABEL } from '../../../src/specs/labels.js';
import { by } from '../../../src/store/index.js';
import { CrowdSpecs, crowdScript, isHopeless } from './crowd-specs.js';
import { ServiceWorld } from '../harness/service-world.js';

const NODE_CPUS = 4;
const ZONES = 3;
const RACKS = 7;

/** Maximum virtual time that the cluster may take to reach the desired state after the last disturbance. */
const SETTLE_MS_MAX = 600_000;

/** Maximum number of pending tasks at the end whose reasons are checked. */
const EXPLAINED_MAX = 100;

const CALL = { signal: NEVER };

/** Error codes that random calls may cause. */
const REFUSALS: ReadonlySet<Code> = new Set([
  Code.NOT_FOUND,
  Code.UNKNOWN,
  Code.ABORTED,
  Code.INVALID_ARGUMENT,
  Code.FAILED_PRECONDITION,
]);

export interface CrowdOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly services: number;
  /** Maximum number of replicas per service. */
  readonly replicasMax: number;
  readonly happenings: number;
  /** Number of trace lines in the error message. Default: 0, and no trace is recorded. */
  readonly tailLines?: number;
}

/** A crowd that takes a second or less. */
export const SMALL_CROWD = { nodes: 12, services: 8, replicasMax: 12, happenings: 40 };

/** Statistics that show how much the scenario tested. */
export interface CrowdResult {
  readonly tasks: number;
  readonly running: number;
  readonly virtualMs: number;
  /** Tasks that took the last free resources of a node, slots that updates stopped, and tasks of jobs. */
  readonly filled: number;
  readonly taken: number;
  readonly jobTasks: number;
  /** Empty unless `tailLines` is set. */
  readonly trace: readonly string[];
}

/**
 * Runs many nodes and tasks that compete for CPUs, generic resources, ports and slots, with random updates, lost nodes,
 * failing tasks and leader changes. Then it waits until all tasks run for which there is capacity. It checks the rules
 * for tasks, placement and rollouts at every commit.
 * @throws violations of the rules, with the seed.
 */
export async function runCrowd(options: CrowdOptions): Promise<CrowdResult> {
  const crowd = new Crowd(options);
  try {
    return await crowd.run();
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    const tail = options.tailLines === undefined ? '' : `\n${crowd.trace.tail(options.tailLines)}`;
    throw new Error(`seed ${options.seed}: ${text}${tail}`, { cause: error });
  }
}

class Crowd {
  readonly #world: ServiceWorld;
  readonly trace: Trace;
  readonly #random: SeededRandom;
  readonly #specs: CrowdSpecs;
  readonly #names: string[] = [];
  readonly #lost = new Set<string>();
  #created = 0;
  #tasks = 0;

  constructor(private readonly options: CrowdOptions) {
    const isTraced = options.tailLines !== undefined;
    this.#world = new ServiceWorld(isTraced ? [{ event: (event) => this.trace.event(event) }] : []);
    this.trace = new Trace(this.#world.clock);
    this.#random = new SeededRandom(options.seed);
    this.#specs = new CrowdSpecs(this.#random, options.replicasMax);
    this.#world.script = crowdScript;
  }

  async run(): Promise<CrowdResult> {
    const world = this.#world;
    await world.start();
    for (let number = 0; number < this.options.nodes; number++) await this.#addNode(number);
    await world.pass(1_000);
    for (let count = 0; count < this.options.services; count++) await this.#call((control) => this.#create(control));
    await world.pass(5_000);
    for (let count = 0; count < this.options.happenings; count++) {
      await this.#happen();
      await world.pass(randomInt(this.#random, 3_000));
      this.#tasks = Math.max(
        this.#tasks,
        world.store.view((tx) => tx.count('task')),
      );
    }
    await this.#heal();
    await this.#settle();
    const running = this.#all().filter((task) => taskState(task) === TaskState.RUNNING).length;
    const { taken, jobTasks } = world.rollouts.seen;
    const { filled } = world.placement.seen;
    const virtualMs = world.clock.monotonicMs();
    await world.stop();
    return { tasks: this.#tasks, running, virtualMs, filled, taken, jobTasks, trace: this.trace.lines };
  }

  async #addNode(number: number): Promise<void> {
    const name = `n${number}`;
    const kind = number % 5;
    const generic =
      kind === 0 ? [namedResource('gpu', 'a'), namedResource('gpu', 'b')] : [discreteResource('fpga', 2n)];
    const labels = { zone: `z${number % ZONES}`, rack: `r${number % RACKS}`, disk: number % 2 === 0 ? 'ssd' : 'hdd' };
    await this.#world.addNode(name, labels, {
      nanoCpus: BigInt(NODE_CPUS) * 1_000_000_000n,
      ...(kind < 2 ? { generic } : {}),
    });
    this.#names.push(name);
  }

  async #happen(): Promise<void> {
    const roll = this.#random.float();
    if (roll < 0.35) await this.#call((control) => this.#update(control));
    else if (roll < 0.45) await this.#call((control) => this.#create(control));
    else if (roll < 0.5) await this.#call((control) => this.#remove(control));
    else if (roll < 0.65) await this.#loseOrReturn();
    else if (roll < 0.8) await this.#call((control) => this.#changeNode(control));
    else if (roll < 0.92) this.#failTasks();
    else if (roll < 0.95) await this.#rebalance();
    else {
      await this.#world.stepDown();
      this.#world.lead();
    }
  }

  /** In large clusters, several nodes at a time. */
  async #loseOrReturn(): Promise<void> {
    for (let count = 0; count <= this.options.nodes / 50; count++) {
      const name = this.#pick(this.#names);
      if (this.#lost.delete(name)) this.#world.startNode(name);
      else {
        this.#lost.add(name);
        await this.#world.loseNode(name);
      }
    }
  }

  #failTasks(): void {
    for (let count = 0; count <= this.options.nodes / 50; count++) {
      const { executor } = this.#world.host(this.#pick(this.#names));
      const running = executor.running();
      if (running.length > 0) executor.crash(this.#pick(running), randomInt(this.#random, 2));
    }
  }

  async #create(control: RpcClient<typeof Control>): Promise<void> {
    await control.createService({ spec: this.#specs.created(`s${++this.#created}`) }, CALL);
  }

  async #update(control: RpcClient<typeof Control>): Promise<void> {
    const service = this.#service();
    if (service?.spec === undefined || service.meta?.version === undefined) return;
    const request = {
      serviceId: service.id,
      serviceVersion: service.meta.version,
      spec: this.#specs.changed(service.spec),
    };
    await control.updateService(request, CALL);
  }

  async #remove(control: RpcClient<typeof Control>): Promise<void> {
    const service = this.#service();
    if (service !== undefined) await control.removeService({ serviceId: service.id }, CALL);
  }

  async #changeNode(control: RpcClient<typeof Control>): Promise<void> {
    const { ACTIVE, PAUSE, DRAIN } = NodeSpec_Availability;
    const desired = this.#pick([ACTIVE, ACTIVE, PAUSE, DRAIN, 'drain safely'] as const);
    const labels = {
      disk: this.#pick(['ssd', 'hdd']),
      ...(desired === 'drain safely' ? { [DRAIN_LABEL]: 'true' } : {}),
    };
    await this.#setNode(control, this.#pick(this.#names), desired === 'drain safely' ? PAUSE : desired, labels);
  }

  async #rebalance(): Promise<void> {
    const channel = this.#world.channel();
    await this.#world.wait(createClient(Explain, channel).rebalance({ all: true }, CALL));
    channel.close();
  }

  async #setNode(
    control: RpcClient<typeof Control>,
    nodeId: string,
    availability: NodeSpec_Availability,
    changes: Readonly<Record<string, string>>,
  ): Promise<void> {
    const { node } = await control.getNode({ nodeId }, CALL);
    if (node?.spec?.annotations === undefined || node.meta?.version === undefined) return;
    const { annotations } = node.spec;
    const { [DRAIN_LABEL]: _, ...labels } = annotations.labels;
    const spec = {
      ...node.spec,
      availability,
      annotations: { ...annotations, labels: { ...labels, ...changes } },
    };
    await control.updateNode({ nodeId, nodeVersion: node.meta.version, spec }, CALL);
  }

  /** Makes a call and advances the time until it is answered. */
  async #call(body: (control: RpcClient<typeof Control>) => Promise<void>): Promise<void> {
    const channel = this.#world.channel();
    try {
      await this.#world.wait(body(createClient(Control, channel)));
    } catch (error) {
      if (!isSwarmError(error) || !REFUSALS.has(error.code)) throw error;
    } finally {
      channel.close();
    }
  }

  /** Makes every node available again, and removes services that can never run. */
  async #heal(): Promise<void> {
    for (const name of this.#lost) this.#world.startNode(name);
    this.#lost.clear();
    await this.#world.pass(1_000);
    for (const name of this.#names) {
      await this.#call((control) => this.#setNode(control, name, NodeSpec_Availability.ACTIVE, {}));
    }
    for (const { id, spec } of this.#services()) {
      if (!isHopeless(spec?.task)) continue;
      await this.#call(async (control) => void (await control.removeService({ serviceId: id }, CALL)));
    }
  }

  async #settle(): Promise<void> {
    const untilMs = this.#world.clock.monotonicMs() + SETTLE_MS_MAX;
    for (;;) {
      await this.#world.pass(5_000);
      const problems = this.#problems();
      if (problems.length === 0) return this.#checkWaiting();
      if (this.#world.clock.monotonicMs() >= untilMs) throw new Error(`not settled:\n${problems.join('\n')}`);
    }
  }

  /** Checks that tasks are only pending if no node has capacity for them. */
  async #checkWaiting(): Promise<void> {
    const channel = this.#world.channel();
    const explain = createClient(Explain, channel);
    const waiting = this.#all().filter((task) => taskState(task) === TaskState.PENDING);
    for (const { id } of waiting.slice(0, EXPLAINED_MAX)) {
      const { nodes } = await this.#world.wait(explain.explainTask({ taskId: id }, CALL));
      const free = nodes.find(({ fits }) => fits);
      if (free !== undefined) throw new Error(`task ${id} waits although node ${free.nodeId} has room`);
    }
    channel.close();
  }

  #problems(): readonly string[] {
    const tasks = this.#all();
    const ofService = Map.groupBy(tasks, ({ serviceId }) => serviceId);
    const services = this.#services();
    const known = new Set(services.map(({ id }) => id));
    const running = tasks.filter((task) => taskState(task) === TaskState.RUNNING);
    const onNodes = this.#names.reduce((sum, name) => sum + this.#world.host(name).executor.running().length, 0);
    return [
      ...services.flatMap((service) => problemsOf(service, ofService.get(service.id) ?? [])),
      ...tasks.filter(({ serviceId }) => !known.has(serviceId)).map(({ id }) => `task ${id} has no service`),
      ...(onNodes === running.length ? [] : [`${onNodes} tasks run on nodes, ${running.length} in the store`]),
    ];
  }

  #all(): readonly Task[] {
    return this.#world.store.view((tx) => tx.find('task', by.all()));
  }

  #services(): readonly Service[] {
    return this.#world.store.view((tx) => tx.find('service', by.all()));
  }

  #service(): Service | undefined {
    const services = this.#services();
    return services[randomInt(this.#random, services.length)];
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[randomInt(this.#random, choices.length)] as T;
  }
}

/** Problems of a service: each of its slots must have a task that is running, or pending with a reason. */
function problemsOf({ spec, updateStatus }: Service, tasks: readonly Task[]): readonly string[] {
  const name = spec?.annotations?.name ?? '';
  const live = tasks.filter((task) => !isTerminal(taskState(task)) && task.desiredState <= TaskState.COMPLETE);
  const waiting = live.filter((task) => taskState(task) === TaskState.PENDING && task.status?.err !== '');
  const underWay = live.length - waiting.length - live.filter((task) => taskState(task) === TaskState.RUNNING).length;
  const { PAUSED, ROLLBACK_PAUSED } = UpdateStatus_UpdateState;
  const isPaused = updateStatus?.state === PAUSED || updateStatus?.state === ROLLBACK_PAUSED;
  if (isPaused) return [];
  if (underWay > 0) return [`${name} has ${underWay} tasks in progress`];
  if (spec?.mode.case !== 'replicated') {
    return live.length > waiting.length ? [`${name} still runs in ${live.length} places`] : [];
  }
  const slots = new Set(live.map(({ slot }) => slot)).size;
  return BigInt(slots) === spec.mode.value.replicas
    ? []
    : [`${name} has ${slots} of ${spec.mode.value.replicas} slots`];
}
