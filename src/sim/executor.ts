import {
  ExitError,
  InterruptedExit,
  TemporaryError,
  volumeMounts,
  type ContainerFiles,
  type Controller,
  type ControllerLogMessage,
  type Dependencies,
  type Executor,
  type ReportHealthWait,
} from '../agent/exec/index.js';
import {
  ContainerStatusSchema,
  containerOfSpec,
  create,
  HealthWait,
  LogStream,
  EngineDescriptionSchema,
  NodeDescriptionSchema,
  NodeInventorySchema,
  TaskSchema,
  stackOf,
  timestampFromMs,
  type ContainerStatus,
  type EncryptionKey,
  type InventoryQuery,
  type LogSubscriptionOptions,
  type Node,
  type NodeDescription,
  type NodeInventory,
  type Task,
} from '../api/index.js';
import { Code, orAborted, sleep, SwarmError, type Clock } from '../base/index.js';
import { localVolumeSources } from '../features/data/model/index.js';
import {
  composeContainerOf,
  engineVolumeOf,
  holdersOf,
  type ContainerEntry,
} from '../features/inventory/model/index.js';
import { SimProjects } from './compose-projects.js';
import { SimCompose } from './compose.js';
import { fillFolders } from './folder-volumes.js';
import { handBack } from './handback.js';
import { containerFilesOf, newImageVolumes, removeImageVolumes } from './image-volumes.js';
import { abilityLabels, CONTAINERS_ABILITY } from '../specs/abilities.js';
import { SimVolumes } from './local-volumes.js';
import { simulatedAccess, type SimCommand } from './task-access.js';

/** Behaviour of a simulated task. By default, each step succeeds at once, and the task runs until it is stopped. */
export interface SimScript {
  readonly prepareMs?: number;
  readonly startMs?: number;
  readonly shutdownMs?: number;
  /** The task exits with `exitCode` after this time. */
  readonly runMs?: number;
  readonly exitCode?: number;
  /** Number of times that prepare fails with a temporary error. */
  readonly temporaryFailures?: number;
  /** Permanent errors of prepare, start and shutdown. */
  readonly prepareError?: string;
  readonly startError?: string;
  readonly shutdownError?: string;
  /** Whether start fails as if the health check never succeeded. */
  readonly unhealthy?: boolean;
  /** For a patient task: when its health check first succeeds, and how long that check allows. */
  readonly firstStart?: { readonly healthyMs: number; readonly allowedMs: number };
  /** Whether the task exits with 0 before its health check has succeeded. */
  readonly endsUnhealthy?: boolean;
  /** Lines of output. A followed log has one line every `logPeriodMs`; otherwise all lines come at once. */
  readonly logs?: readonly string[];
  readonly logPeriodMs?: number;
  /** Default: standard output. */
  readonly logStream?: LogStream;
  readonly exec?: SimCommand;
  /** The paths that its image declares with `VOLUME`. */
  readonly imageVolumes?: readonly string[];
  /** What its image runs. */
  readonly commandLine?: string;
  /** Called when the container starts to run and when it ends, whether or not an agent notices. */
  readonly onStart?: () => void;
  readonly onExit?: (exitCode: number) => void;
}

/** Chooses the behaviour of a task, which may depend on the secrets and configs that its node has. */
export type SimScripts = (task: Task, dependencies: Dependencies) => SimScript;

export interface SimExecutorOptions {
  readonly hostname: string;
  readonly nanoCpus?: bigint;
  readonly memoryBytes?: bigint;
  /** Behaviour of each task. Called once per controller. Default: every step succeeds at once. */
  readonly script?: SimScripts;
  /** Whether to report container id, pid and exit code. This costs some time per task. */
  readonly containerStatus?: boolean;
}

/** The fate of containers when their engine stops. The first needs an engine with `--live-restore`. */
export type ContainerFate = 'kept' | 'ended' | 'removed';

/** The containers of a host, and whether their engine runs. Shared by all processes on the host. */
interface SimEngine {
  readonly containers: Map<string, SimContainer>;
  isAway: boolean;
}

interface SimContainer {
  state: 'created' | 'running' | 'exited';
  readonly stack: string | undefined;
  /** By path: the anonymous volumes that the engine has created for the image. */
  readonly imageVolumes: Readonly<Record<string, string>>;
  readonly commandLine: string;
  exitCode: number;
  isSignalled?: boolean;
  readonly waiters: Set<() => void>;
  onExit?: SimScript['onExit'];
}

const INSTANT: SimScript = {};

/** Simulates tasks without running anything. Deterministic, and fast enough for tens of thousands of tasks. */
export class SimExecutor implements Executor {
  /** It survives controllers and agents. Containers are by task id. */
  #engine: SimEngine = { containers: new Map(), isAway: false };
  /** If set, it records every call as `operation task`. */
  trace: string[] | undefined;
  /** Called with every new controller. It may replace the controller's operations, or throw. */
  intercept: ((controller: SimController) => void) | undefined;
  /** The node and keys from the last configuration. */
  configured: Node | undefined;
  keys: readonly EncryptionKey[] = [];
  /** Tests set it before the agent's session begins. */
  networkProblems: Executor['networkProblems'];
  /** Tests set them before the agent is created. */
  storage: Executor['storage'];
  space: Executor['space'];
  imageSpace: Executor['imageSpace'];
  description: NodeDescription;
  localVolumes: SimVolumes;
  /** Containers that are no tasks. Only the inventory shows them. */
  plainContainers: readonly ContainerEntry[] = [];
  /** Both are absent until {@link installCompose}. */
  compose: SimCompose | undefined;
  declare composeProjects?: SimProjects;
  /** Absent until {@link reportFiles}. */
  declare containerFiles?: ContainerFiles;
  readonly options: SimExecutorOptions;
  readonly clock: Clock;

  constructor(options: SimExecutorOptions, deps: { readonly clock: Clock }) {
    this.options = options;
    this.clock = deps.clock;
    this.localVolumes = new SimVolumes(deps.clock);
    this.description = create(NodeDescriptionSchema, {
      hostname: options.hostname,
      platform: { architecture: 'x86_64', os: 'linux' },
      resources: { nanoCpus: options.nanoCpus ?? 4_000_000_000n, memoryBytes: options.memoryBytes ?? 8n << 30n },
      engine: { engineVersion: 'sim', plugins: [{ type: 'Network', name: 'overlay' }] },
    });
  }

  /**
   * The executor for the next process on this host. It takes over the containers; operations of the old process no
   * longer affect them.
   */
  successor(): SimExecutor {
    const next = new SimExecutor(this.options, this);
    next.#engine = this.#engine;
    next.localVolumes = this.localVolumes;
    next.plainContainers = this.plainContainers;
    next.trace = this.trace;
    next.intercept = this.intercept;
    next.storage = this.storage;
    next.space = this.space;
    next.imageSpace = this.imageSpace;
    next.description = this.description;
    if (this.compose !== undefined) next.installCompose(this.compose);
    if (this.containerFiles !== undefined) next.reportFiles();
    this.#engine = { containers: new Map(), isAway: false };
    return next;
  }

  /** Has the node say that it runs containers, so that it keeps standby copies. Call it before the node connects. */
  announceContainers(): void {
    const engine = this.description.engine ?? create(EngineDescriptionSchema);
    const labels = { ...engine.labels, ...abilityLabels([CONTAINERS_ABILITY]) };
    this.description = { ...this.description, engine: { ...engine, labels } };
  }

  /** Lets the host run Compose projects, which the swarm can take over. Call it before the agent is created. */
  installCompose(compose = new SimCompose(this.options.hostname, this.localVolumes, this.clock)): SimCompose {
    const { clock } = this;
    const engine = this.#engine;
    this.compose = compose;
    this.composeProjects = new SimProjects(compose, {
      clock,
      isAlive: () => this.#engine === engine,
      runsTasksOf: (stack) => this.running().some((id) => engine.containers.get(id)?.stack === stack),
    });
    this.localVolumes.handBack = (order, signal) => handBack(order, { compose, clock, signal });
    return compose;
  }

  /** Lets the agent tell the leader of the volumes of images. Call it before the agent is created. */
  reportFiles(): void {
    this.containerFiles = containerFilesOf((taskId) => this.container(taskId));
  }

  /** Stops the engine. All calls fail until {@link startEngine}, and the agent stays. */
  stopEngine(fate: ContainerFate): void {
    const { containers } = this.#engine;
    this.#engine.isAway = true;
    for (const [taskId, container] of containers) {
      if (fate === 'removed') containers.delete(taskId);
      if (fate !== 'kept' && container.state === 'running') exit(container, 137);
      wake(container);
    }
  }

  startEngine(): void {
    this.#engine.isAway = false;
  }

  /** Only for controllers. @throws TemporaryError while the engine is away, like the docker executor. */
  checkEngine(): void {
    if (this.#engine.isAway) throw new TemporaryError('simulated: cannot connect to the engine');
  }

  async describe(): Promise<NodeDescription> {
    this.checkEngine();
    return this.description;
  }

  async inventory({ ports, volumes, compose }: InventoryQuery): Promise<NodeInventory> {
    this.checkEngine();
    const containers = [...this.plainContainers, ...(this.compose?.entries() ?? [])];
    return create(NodeInventorySchema, {
      holders: holdersOf(ports, [], containers),
      volumes: this.localVolumes
        .entries()
        .map(engineVolumeOf)
        .filter(({ name, project }) => volumes.includes(name) || (compose && project !== '')),
      containers: compose ? containers.flatMap((entry) => composeContainerOf(entry) ?? []) : [],
    });
  }

  async configure(node: Node): Promise<void> {
    this.configured = node;
  }

  controller(task: Task, dependencies: Dependencies): SimController {
    const controller = new SimController(task, dependencies, this);
    this.intercept?.(controller);
    return controller;
  }

  async listTasks(): Promise<readonly Task[]> {
    this.checkEngine();
    return this.present().map((id) => create(TaskSchema, { id }));
  }

  async setNetworkBootstrapKeys(keys: readonly EncryptionKey[]): Promise<void> {
    this.keys = keys;
  }

  async close(): Promise<void> {}

  /** Ids of running tasks, sorted. */
  running(): string[] {
    return [...this.#engine.containers]
      .filter(([, container]) => container.state === 'running')
      .map(([id]) => id)
      .sort();
  }

  /** Ids of all tasks with a container on this node, sorted. */
  present(): string[] {
    return [...this.#engine.containers.keys()].sort();
  }

  /** Ends a running task from outside, like a crash. */
  crash(taskId: string, exitCode: number): void {
    const container = this.#engine.containers.get(taskId);
    if (container?.state === 'running') exit(container, exitCode);
  }

  /** Ends a running task as `docker stop` or a power cut does. */
  stopFromOutside(taskId: string, exitCode = 0): void {
    const container = this.#engine.containers.get(taskId);
    if (container?.state !== 'running') return;
    container.isSignalled = true;
    exit(container, exitCode);
  }

  /** Removes a task's container without notice, like an engine that was reset. */
  lose(taskId: string): void {
    const container = this.#engine.containers.get(taskId);
    this.#engine.containers.delete(taskId);
    this.localVolumes.users.delete(taskId);
    if (container?.state === 'running') exit(container, 137);
  }

  /** Only for controllers. */
  container(taskId: string): SimContainer | undefined {
    return this.#engine.containers.get(taskId);
  }

  /** Only for controllers. */
  createContainer(
    taskId: string,
    { spec, serviceAnnotations }: Partial<Task> = {},
    { imageVolumes: imagePaths = [], commandLine = '' }: SimScript = {},
  ): void {
    if (this.#engine.containers.has(taskId)) return;
    const mounts = containerOfSpec(spec)?.mounts ?? [];
    const imageVolumes = newImageVolumes(taskId, imagePaths, mounts);
    const volumes = [...localVolumeSources(spec), ...Object.values(imageVolumes)];
    const stack = stackOf({ annotations: serviceAnnotations });
    const container: SimContainer = {
      state: 'created',
      stack,
      imageVolumes,
      commandLine,
      exitCode: 0,
      waiters: new Set(),
    };
    this.#engine.containers.set(taskId, container);
    const labelsOf = (volume: string) => mounts.find(({ source }) => source === volume)?.volumeOptions?.labels;
    this.localVolumes.addUser(
      taskId,
      { volumes, isTask: true, isRunning: () => container.state === 'running' },
      labelsOf,
    );
  }

  /** Only for controllers. */
  removeContainer(taskId: string, task?: Task): void {
    const { imageVolumes = {} } = this.container(taskId) ?? {};
    this.lose(taskId);
    removeImageVolumes(Object.values(imageVolumes), task, this.localVolumes);
  }
}

/** Controls one simulated task. */
export class SimController implements Controller {
  readonly access: NonNullable<Controller['access']> = (action, input) =>
    simulatedAccess(action, input, this.#script.exec);
  readonly containerStatus?: () => Promise<ContainerStatus | undefined>;
  /** Not implemented here. Tests of its callers set it. */
  keepStopped?: (signal: AbortSignal) => Promise<void>;
  #temporaryFailures: number;
  #task: Task;
  readonly #script: SimScript;
  readonly #executor: SimExecutor;

  constructor(
    task: Task,
    readonly dependencies: Dependencies,
    executor: SimExecutor,
  ) {
    this.#task = task;
    this.#executor = executor;
    this.#script = executor.options.script?.(task, dependencies) ?? INSTANT;
    this.#temporaryFailures = this.#script.temporaryFailures ?? 0;
    if (executor.options.containerStatus === true) this.containerStatus = async () => this.#status();
  }

  /** The latest version of the task. */
  get task(): Task {
    return this.#task;
  }

  async update(task: Task): Promise<void> {
    this.#note('update');
    this.#task = task;
  }

  async prepare(signal: AbortSignal): Promise<void> {
    this.#note('prepare');
    await this.#pass(this.#script.prepareMs, signal);
    this.#executor.checkEngine();
    if (this.#temporaryFailures > 0) {
      this.#temporaryFailures -= 1;
      throw new TemporaryError('simulated: not now');
    }
    fail(this.#script.prepareError);
    if (this.#task.volumes.length > 0) await volumeMounts(this.#task, this.dependencies, signal);
    this.#executor.createContainer(this.#task.id, this.#task, this.#script);
  }

  async start(signal: AbortSignal, report?: ReportHealthWait): Promise<'ended' | void> {
    const result = await this.#start(signal);
    const { firstStart } = this.#script;
    if (firstStart === undefined || result === 'ended') return result;
    const { healthyMs, allowedMs } = firstStart;
    report?.(HealthWait.STARTED, '');
    await this.#pass(Math.min(healthyMs, allowedMs), signal);
    if (healthyMs <= allowedMs) return;
    if (this.#task.hasWayBack === true) {
      await this.terminate();
      throw new ExitError(1, 'unhealthy container');
    }
    report?.(HealthWait.OVERDUE, 'unhealthy container');
    await this.#pass(healthyMs - allowedMs, signal);
  }

  async #start(signal: AbortSignal): Promise<'ended' | void> {
    this.#note('start');
    await this.#pass(this.#script.startMs, signal);
    this.#executor.checkEngine();
    const spec = containerOfSpec(this.#task.spec);
    if (spec !== undefined && this.#executor.compose !== undefined)
      fillFolders(spec, this.dependencies, this.#executor.localVolumes);
    fail(this.#script.startError);
    const container = this.#executor.container(this.#task.id);
    if (container === undefined) throw noContainer(this.#task.id);
    if (this.#script.unhealthy === true) {
      exit(container, 1);
      throw new ExitError(1, 'unhealthy container');
    }
    if (this.#script.endsUnhealthy === true) {
      exit(container, 0);
      return 'ended';
    }
    if (container.state !== 'created') return;
    container.state = 'running';
    const { runMs, onStart, onExit } = this.#script;
    container.onExit = onExit;
    onStart?.();
    this.#executor.localVolumes.startUser(this.#task.id);
    if (runMs === undefined) return;
    this.#executor.clock.setTimer(runMs, () => {
      if (container.state === 'running') exit(container, this.#script.exitCode ?? 0);
    });
  }

  async wait(signal: AbortSignal): Promise<void> {
    this.#note('wait');
    this.#executor.checkEngine();
    const container = this.#executor.container(this.#task.id);
    if (container === undefined) throw noContainer(this.#task.id);
    if (container.state === 'running') {
      await orAborted(new Promise<void>((resolve) => container.waiters.add(resolve)), signal);
    }
    this.#executor.checkEngine();
    if (this.#executor.container(this.#task.id) === undefined) throw noContainer(this.#task.id);
    if (container.exitCode === 0) return;
    throw container.isSignalled ? new InterruptedExit(container.exitCode) : new ExitError(container.exitCode, '');
  }

  async hasEndedByItself(): Promise<boolean> {
    return this.#executor.container(this.#task.id)?.isSignalled !== true;
  }

  async shutdown(signal: AbortSignal): Promise<void> {
    this.#note('shutdown');
    await this.#pass(this.#script.shutdownMs, signal);
    this.#executor.checkEngine();
    fail(this.#script.shutdownError);
    this.#stop(0);
  }

  async terminate(): Promise<void> {
    this.#note('terminate');
    this.#executor.checkEngine();
    this.#stop(137);
  }

  async remove(): Promise<void> {
    this.#note('remove');
    this.#executor.checkEngine();
    this.#executor.removeContainer(this.#task.id, this.#task);
  }

  async close(): Promise<void> {
    this.#note('close');
  }

  async *logs(
    options: LogSubscriptionOptions,
    signal: AbortSignal,
  ): AsyncGenerator<ControllerLogMessage, void, undefined> {
    const { clock } = this.#executor;
    for (const line of this.#script.logs ?? []) {
      if (options.follow) await this.#pass(this.#script.logPeriodMs, signal);
      yield {
        timestamp: timestampFromMs(clock.nowMs()),
        stream: this.#script.logStream ?? LogStream.STDOUT,
        attrs: [],
        data: new TextEncoder().encode(`${line}\n`),
      };
    }
    const container = this.#executor.container(this.#task.id);
    if (!options.follow || container?.state !== 'running') return;
    await orAborted(new Promise<void>((resolve) => container.waiters.add(resolve)), signal);
  }

  #stop(exitCode: number): void {
    const container = this.#executor.container(this.#task.id);
    if (container === undefined || container.state === 'exited') return;
    container.isSignalled = true;
    exit(container, exitCode);
  }

  #status(): ContainerStatus | undefined {
    const container = this.#executor.container(this.#task.id);
    if (container === undefined) return undefined;
    const { state, exitCode } = container;
    return create(ContainerStatusSchema, {
      containerId: `sim-${this.#task.id}`,
      pid: state === 'running' ? 1 : 0,
      exitCode,
    });
  }

  async #pass(delayMs: number | undefined, signal: AbortSignal): Promise<void> {
    if (delayMs !== undefined && delayMs > 0) await sleep(this.#executor.clock, delayMs, signal);
  }

  #note(operation: string): void {
    this.#executor.trace?.push(`${operation} ${this.#task.id}`);
  }
}

function exit(container: SimContainer, exitCode: number): void {
  container.state = 'exited';
  container.exitCode = exitCode;
  container.onExit?.(exitCode);
  wake(container);
}

function wake({ waiters }: SimContainer): void {
  for (const resolve of waiters) resolve();
  waiters.clear();
}

function fail(reason: string | undefined): void {
  if (reason !== undefined) throw new SwarmError(Code.INTERNAL, reason);
}

function noContainer(taskId: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, `No such container: sim-${taskId}`);
}
