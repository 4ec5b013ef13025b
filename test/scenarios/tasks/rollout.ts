import { create, type MessageInitShape } from '@bufbuild/protobuf';

import {
  durationFromMs,
  NodeSpec_Availability,
  NodeStatus_State,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  TaskState,
  taskState,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  type UpdateConfigSchema,
  UpdateServiceRequest_Rollback,
  UpdateStatus_UpdateState,
  type Service,
  type ServiceSpec,
  type Task,
} from '../../../src/api/index.js';
import { Code, isSwarmError, randomInt, toSwarmError, NEVER } from '../../../src/base/index.js';
import { by } from '../../../src/store/index.js';
import { ClockFaults } from '../harness/clock-faults.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import type { SimScript } from '../../../src/sim/executor.js';
import type { SeededRandom } from '../../../src/sim/random.js';
import { RolloutRules } from '../rules/rollout-rules.js';
import { TaskRules } from '../rules/task-rules.js';

/** Behaviour of tasks, by image. */
const SCRIPTS: Readonly<Record<string, SimScript>> = {
  steady: {},
  slow: { prepareMs: 700, startMs: 300, shutdownMs: 1_200 },
  failing: { runMs: 400, exitCode: 1 },
  late: { runMs: 3_500, exitCode: 1 },
  rejected: { prepareError: 'no such image' },
  // Never reaches RUNNING: its health check fails, and then the container is stopped.
  sick: { startMs: 800, unhealthy: true },
  done: { runMs: 900, exitCode: 0 },
  mixed: { runMs: 700, exitCode: 0 },
};
const STEADY = ['steady', 'slow'];
const JOBS = ['done', 'done', 'mixed', 'failing', 'sick'];
/** Maximum number of restarts, so that failing jobs end. */
const ATTEMPTS = 3n;
const SETTLE_MS_MAX = 300_000;
const TAIL_LINES = 40;
const CALL = { signal: NEVER };
/** Error codes that random calls may cause. */
const REFUSALS: ReadonlySet<Code> = new Set([
  Code.NOT_FOUND,
  Code.FAILED_PRECONDITION,
  Code.UNKNOWN,
  Code.UNAVAILABLE,
  Code.CANCELED,
  Code.ABORTED,
]);

type ServiceInit = Exclude<MessageInitShape<typeof ServiceSpecSchema>, ServiceSpec>;

export interface RolloutOptions {
  readonly seed: number;
  readonly happenings?: number;
  /** Number of trace lines in the error message. */
  readonly tailLines?: number;
}

export type RolloutResult = RolloutRules['seen'] & { readonly trace: readonly string[] };

/**
 * Runs services of all modes with random updates and rollbacks, while nodes and leaders crash. Then it waits until all
 * jobs and updates have ended.
 * @throws an Error with the seed and the end of the trace.
 */
export async function runRollout(options: RolloutOptions): Promise<RolloutResult> {
  const rollout = new Rollout(options);
  try {
    await rollout.run();
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    const tail = rollout.cluster.trace.tail(options.tailLines ?? TAIL_LINES);
    throw new Error(`seed ${options.seed}: ${text}\n${tail}\nreplay with SIM_SEED=${options.seed}`, { cause: error });
  }
  return { ...rollout.rules.seen, trace: rollout.cluster.trace.lines };
}

class Rollout {
  readonly cluster: SimCluster;
  readonly rules = new RolloutRules();
  readonly #random: SeededRandom;
  #failure: Error | undefined;
  #created = 0;

  constructor(private readonly options: RolloutOptions) {
    this.cluster = new SimCluster({
      seed: options.seed,
      script: scriptOf,
      watchers: (cluster) => [
        this.rules,
        new TaskRules({
          clock: cluster.clock,
          wasGiven: (nodeId, taskId) => cluster.machineOf(nodeId)?.given.has(taskId),
        }),
      ],
    });
    this.#random = this.cluster.random.fork();
  }

  async run(): Promise<void> {
    const { cluster } = this;
    await cluster.wait(cluster.addManager().life?.node.ready ?? Promise.resolve());
    for (let count = 0; count < 4; count++) cluster.addWorker();
    await cluster.step(1_000);
    for (let count = 0; count < 4; count++) this.#go(() => this.#create());
    await cluster.step(2_000);
    const clocks = new ClockFaults(cluster, this.options.seed);
    for (let count = 0; count < (this.options.happenings ?? 25); count++) {
      this.#happen();
      clocks.happen();
      await cluster.step(this.#random.float() < 0.4 ? randomInt(this.#random, 100) : randomInt(this.#random, 4_000));
      if (this.#failure !== undefined) throw this.#failure;
    }
    await this.#settle();
  }

  #happen(): void {
    const { cluster } = this;
    const roll = this.#random.float();
    if (cluster.manager.life === undefined) cluster.start(cluster.manager);
    else if (roll < 0.5) this.#go(() => this.#update());
    else if (roll < 0.6) this.#go(() => this.#create());
    else if (roll < 0.7) cluster.crash(cluster.manager, 'process', { kind: 'kept' });
    else if (roll < 0.85) this.#disturbWorker();
    else this.#go(() => this.#availability());
  }

  #disturbWorker(): void {
    const worker = this.#pick(this.cluster.workers);
    if (worker === undefined) return;
    if (worker.life === undefined) this.cluster.start(worker);
    else this.cluster.crash(worker, this.#random.float() < 0.5 ? 'process' : 'machine', { kind: 'kept' });
  }

  #go(call: () => Promise<void>): void {
    if (this.cluster.manager.life?.node.control() === undefined) return;
    call().catch((error: unknown) => {
      if (isSwarmError(error) && REFUSALS.has(error.code)) return;
      this.#failure ??= toSwarmError(error);
    });
  }

  async #create(): Promise<void> {
    await this.cluster.control().createService({ spec: this.#spec(`service-${++this.#created}`) }, CALL);
  }

  async #update(): Promise<void> {
    const control = this.cluster.control();
    const serviceId = this.#pick(this.cluster.view((tx) => tx.find('service', by.all())))?.id;
    if (serviceId === undefined) return;
    const { service } = await control.getService({ serviceId }, CALL);
    if (service?.spec === undefined || service.meta?.version === undefined) return;
    const rollback = this.#random.float() < 0.2 ? UpdateServiceRequest_Rollback.PREVIOUS : undefined;
    const request = { serviceId, serviceVersion: service.meta.version, spec: this.#changed(service.spec) };
    await control.updateService({ ...request, ...(rollback === undefined ? {} : { rollback }) }, CALL);
  }

  async #availability(): Promise<void> {
    const control = this.cluster.control();
    const nodeId = this.#pick(this.cluster.view((tx) => tx.find('node', by.all())))?.id ?? '';
    const { ACTIVE, PAUSE, DRAIN } = NodeSpec_Availability;
    await this.#setAvailability(control, nodeId, this.#pick([ACTIVE, ACTIVE, PAUSE, DRAIN]) ?? ACTIVE);
  }

  async #setAvailability(
    control: ReturnType<SimCluster['control']>,
    nodeId: string,
    availability: NodeSpec_Availability,
  ): Promise<void> {
    const { node } = await control.getNode({ nodeId }, CALL);
    if (node?.spec === undefined || node.meta?.version === undefined) return;
    await control.updateNode({ nodeId, nodeVersion: node.meta.version, spec: { ...node.spec, availability } }, CALL);
  }

  #spec(name: string): ServiceSpec {
    const random = this.#random;
    const isJob = random.float() < 0.4;
    const { NONE, ON_FAILURE, ANY } = RestartPolicy_RestartCondition;
    return create(ServiceSpecSchema, {
      annotations: { name },
      task: {
        runtime: { case: 'container', value: { image: this.#pick(isJob ? JOBS : STEADY) ?? '' } },
        restart: {
          condition: this.#pick(isJob ? [NONE, ON_FAILURE, ANY] : [ANY, ON_FAILURE]) ?? ANY,
          delay: durationFromMs(randomInt(random, 4) * 400),
          maxAttempts: isJob ? ATTEMPTS : 0n,
        },
      },
      mode: this.#mode(isJob),
      ...(isJob ? {} : { update: this.#config(), rollback: this.#config() }),
    });
  }

  #mode(isJob: boolean): ServiceInit['mode'] & object {
    const count = BigInt(1 + randomInt(this.#random, 6));
    const perNode = this.#random.float() < 0.3;
    if (perNode) return isJob ? { case: 'globalJob', value: {} } : { case: 'global', value: {} };
    if (!isJob) return { case: 'replicated', value: { replicas: count } };
    const maxConcurrent = BigInt(1 + randomInt(this.#random, 4));
    return { case: 'replicatedJob', value: { maxConcurrent, totalCompletions: count } };
  }

  #config(): MessageInitShape<typeof UpdateConfigSchema> {
    const { PAUSE, CONTINUE, ROLLBACK } = UpdateConfig_FailureAction;
    const { STOP_FIRST, START_FIRST } = UpdateConfig_UpdateOrder;
    return {
      parallelism: BigInt(randomInt(this.#random, 4)),
      delay: durationFromMs(randomInt(this.#random, 3) * 400),
      failureAction: this.#pick([PAUSE, CONTINUE, ROLLBACK]) ?? PAUSE,
      monitor: durationFromMs(1_500),
      maxFailureRatio: this.#pick([0, 0, 0.5]) ?? 0,
      order: this.#pick([STOP_FIRST, STOP_FIRST, START_FIRST]) ?? STOP_FIRST,
    };
  }

  #changed(spec: ServiceSpec): ServiceSpec {
    const { task } = spec;
    if (task?.runtime.case !== 'container') return spec;
    const isJob = spec.mode.case === 'replicatedJob' || spec.mode.case === 'globalJob';
    const image = this.#pick(isJob ? JOBS : [...STEADY, ...STEADY, 'failing', 'late', 'rejected', 'sick']) ?? '';
    const runtime = { case: 'container' as const, value: { ...task.runtime.value, image } };
    return { ...spec, task: { ...task, runtime, forceUpdate: task.forceUpdate + 1n } };
  }

  async #settle(): Promise<void> {
    const { cluster } = this;
    for (const machine of cluster.machines.values()) if (machine.life === undefined) cluster.start(machine);
    await cluster.until(() => cluster.manager.life?.node.control() !== undefined, 60_000, 'the manager serves again');
    await cluster.step(30_000);
    for (const { id } of cluster.view((tx) => tx.find('node', by.all()))) await this.#activate(id);
    const untilMs = cluster.clock.monotonicMs() + SETTLE_MS_MAX;
    for (;;) {
      await cluster.step(2_000);
      const problems = this.#unsettled();
      if (problems.length === 0) return;
      if (cluster.clock.monotonicMs() >= untilMs) throw new Error(`not settled:\n${problems.join('\n')}`);
    }
  }

  async #activate(nodeId: string): Promise<void> {
    for (let attempt = 0; attempt < 20; attempt++) {
      const done = this.#setAvailability(this.cluster.control(), nodeId, NodeSpec_Availability.ACTIVE).then(
        () => true,
        () => false,
      );
      if (await this.cluster.wait(done)) return;
    }
    throw new Error(`node ${nodeId} cannot be made active`);
  }

  #unsettled(): readonly string[] {
    return this.cluster.view((tx) => {
      const nodes = tx.find('node', by.all()).filter((node) => node.status?.state === NodeStatus_State.READY).length;
      const problems = tx
        .find('service', by.all())
        .map((service) => problemOf(service, tx.find('task', by.service(service.id)), nodes));
      return problems.filter((problem) => problem !== undefined);
    });
  }

  #pick<T>(choices: readonly T[]): T | undefined {
    return choices[randomInt(this.#random, choices.length)];
  }
}

function scriptOf(task: Task): SimScript {
  const image = imageOf(task);
  // A third of these tasks fail. Their replacements have other ids and may succeed.
  if (image === 'mixed' && task.id.charCodeAt(24) % 3 === 0) return { runMs: 300, exitCode: 2 };
  return SCRIPTS[image] ?? {};
}

function imageOf({ spec }: Task): string {
  return spec?.runtime.case === 'container' ? spec.runtime.value.image : '';
}

function problemOf(service: Service, tasks: readonly Task[], nodes: number): string | undefined {
  const name = service.spec?.annotations?.name;
  const mode = service.spec?.mode;
  const iteration = service.jobStatus?.jobIteration?.index;
  const newest = tasks.filter((task) => iteration === undefined || task.jobIteration?.index === iteration);
  const live = newest.filter((task) => task.desiredState <= TaskState.COMPLETE && taskState(task) <= TaskState.RUNNING);
  if (mode?.case === 'replicatedJob' || mode?.case === 'globalJob') {
    const places = new Set(newest.map((task) => (mode.case === 'globalJob' ? task.nodeId : task.slot))).size;
    const wanted = mode.case === 'globalJob' ? 0 : Number(mode.value.totalCompletions);
    return live.length > 0 || places < wanted
      ? `${name} is not over: ${live.length} live, ${places} of ${wanted}`
      : undefined;
  }
  const { UPDATING, ROLLBACK_STARTED, PAUSED, ROLLBACK_PAUSED } = UpdateStatus_UpdateState;
  const state = service.updateStatus?.state ?? UpdateStatus_UpdateState.UNKNOWN;
  const isGood = STEADY.includes(
    service.spec?.task?.runtime.case === 'container' ? service.spec.task.runtime.value.image : '',
  );
  // A service that can never run may update forever: depending on the failure ratio and action, it is never paused.
  if (!isGood) return undefined;
  if (state === UPDATING || state === ROLLBACK_STARTED) return `${name} is still being updated`;
  const wanted = mode?.case === 'replicated' ? Number(mode.value.replicas) : nodes;
  const running = new Set(
    live
      .filter((task) => taskState(task) === TaskState.RUNNING)
      .map((task) => `${task.slot} ${mode?.case === 'global' ? task.nodeId : ''}`),
  );
  if (state === PAUSED || state === ROLLBACK_PAUSED) return undefined;
  return running.size === wanted ? undefined : `${name} runs in ${running.size} of ${wanted} places`;
}
