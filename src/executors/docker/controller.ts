import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';

import {
  containerSpec,
  DisplacedError,
  logSelection,
  TemporaryError,
  volumeMounts,
  type AccessAction,
  type Controller,
  type ControllerLogMessage,
  type Dependencies,
  type LogObserver,
  type ReportHealthWait,
} from '../../agent/exec/index.js';
import {
  isStandingBy,
  Mount_Type,
  pullFailure,
  taskName,
  TaskState,
  taskState,
  withPullFailure,
  type ContainerStatus,
  type LogSubscriptionOptions,
  type PortStatus,
  type Task,
} from '../../api/index.js';
import {
  Code,
  LinkedController,
  SwarmError,
  WakeUp,
  canceled,
  errorText,
  isSwarmError,
  orAborted,
  sleep,
  NEVER,
} from '../../base/index.js';
import type { ContainerInspect } from '../../platform/docker-client/index.js';
import { makeDirectories } from '../../platform/make-directory.js';
import type { SentPart, TunnelPart } from '../../rpc/index.js';
import { oneOffOf } from '../../specs/job-kinds.js';
import { isPreviewTask } from '../../specs/labels.js';
import { portCheck, type PortCheck } from './awaited-ports.js';
import { hasBoundFiles, removeBoundFiles, StandInFiles, writeBoundFiles } from './bound-files.js';
import { ContainerAccess, copiedPath, errorOutput } from './container-access.js';
import { createRequest, imageName, stopSeconds, type BoundFile, type ClusterVolume } from './container-config.js';
import { removeTaskContainer } from './container-files.js';
import { ContainerLog, stateOf } from './container-logs.js';
import { containerOptions, type ContainerOptions } from './container-options.js';
import type { EngineNetworks } from './engine-networks.js';
import { containerPath, type Engine } from './engine.js';
import { FirstStart } from './first-start.js';
import { prepareFolders } from './folder-volumes.js';
import type { Grants } from './grants.js';
import { checkArchitecture } from './image-fitness.js';
import { pullImage } from './image-puller.js';
import { LogReader } from './log-reader.js';
import { TailHangs } from './log-reads.js';
import { checkMounts, checkMountVersions, uncreatedSources, volumeRequests } from './mounts.js';
import { networkMode } from './networks.js';
import { OneOffClient } from './one-off-client.js';
import { endpointIn } from './overlay-copy.js';
import { PostStart } from './post-start.js';
import { limitRunningPreview } from './preview-limits.js';
import { makeProxyFolder, writeRoutes } from './proxy-folder.js';
import { SharedNetwork } from './shared-network.js';
import { containerStatusOf, failureOf, healthOf, portStatusOf } from './status.js';
import { TaskNetworks } from './task-networks.js';

export const TASK_ID_LABEL = 'com.docker.swarm.task.id';

/** How often the follower of a log asks an engine that is away whether the container has started. */
const LOG_RETRY_MS = 500;

/** The engine reports the end of a container this much later than that of the commands in it, at most. */
const EXIT_LAG_MS = 1_000;

const REMOVED = 'its container was removed before it started, and is created again';

const HEALTH_POLL_MS = 2_000;
const PORT_POLL_MS = 500;

type State = ContainerInspect['State']['Status'];

/** Drives one task as a container of a Docker Engine. After a restart it finds the container by its name. */
export class DockerController implements Controller {
  #task: Task;
  #standIns: StandInFiles | undefined;
  #pull: Promise<string | undefined> | undefined;
  /** The pending creation of the container. The engine completes it even if the operation was aborted. */
  #making: Promise<unknown> = Promise.resolve();
  /** Whether its command may have run, also under an earlier agent. It must then not get another container. */
  #mayHaveRun: boolean;
  /** False while a container that was removed before its start is made again. */
  #isPrepared = true;
  /** Aborted once the task must not run any more. Ends the image pull, which may span several operations. */
  readonly #life = new AbortController();
  readonly #name: string;
  readonly #dependencies: Dependencies;
  readonly #engine: Engine;
  readonly #grants: Grants;
  readonly #hooks: ReturnType<ContainerOptions['postStartHooks']>;
  readonly #networks: TaskNetworks;
  readonly #shared: SharedNetwork;
  readonly #tailHangs: TailHangs;
  /** Only for a one-off command. */
  readonly #client: OneOffClient | undefined;

  constructor(task: Task, dependencies: Dependencies, engine: Engine, networks: EngineNetworks, grants: Grants) {
    const container = containerSpec(task);
    if (container.image === '') throw new SwarmError(Code.INVALID_ARGUMENT, 'dockerexec: image required');
    checkMounts(container.mounts);
    this.#hooks = containerOptions(task).postStartHooks();
    this.#task = task;
    this.#mayHaveRun = taskState(task) >= TaskState.STARTING;
    this.#name = taskName(task);
    this.#dependencies = dependencies;
    this.#engine = engine;
    this.#grants = grants;
    this.#networks = new TaskNetworks(task, networks, engine);
    this.#shared = new SharedNetwork(task, engine);
    this.#tailHangs = new TailHangs(engine.clock);
    if (oneOffOf(task.serviceAnnotations) !== undefined) this.#client = new OneOffClient(container.tty, engine.clock);
  }

  /** A container cannot be changed. Only the grace period for its end and the awaited ports take effect. */
  async update(task: Task): Promise<void> {
    this.#task = task;
  }

  prepare(signal: AbortSignal): Promise<void> {
    return this.#step(this.#prepare(signal), signal);
  }

  async start(signal: AbortSignal, report?: ReportHealthWait): Promise<'ended' | void> {
    const { waitsForFirstHealth } = containerOptions(this.#task);
    using firstStart = waitsForFirstHealth ? new FirstStart(this.#task, this.#engine, report) : undefined;
    const result = await this.#step(this.#run(signal, firstStart, report), signal);
    this.#client?.endWait();
    return result;
  }

  async wait(signal: AbortSignal): Promise<void> {
    await this.#checkRights(signal);
    await this.#networks.restore(signal);
    if (isPreviewTask(this.#task.spec))
      await limitRunningPreview(this.#task, await this.#find(signal), this.#engine, signal);
    await this.#step(this.#watch('end', signal), signal);
    await this.#release();
  }

  async hasEndedByItself(signal: AbortSignal): Promise<boolean> {
    const container = await this.#find(signal);
    return container !== undefined && this.#engine.wasUnsignalled(container, signal);
  }

  async shutdown(signal: AbortSignal): Promise<void> {
    this.#life.abort(canceled('the pull of an image'));
    await orAborted(this.#making, signal);
    const { stopDelayMs } = containerOptions(this.#task);
    if (stopDelayMs > 0 && (await this.#find(signal))?.State.Status === 'running')
      await sleep(this.#engine.clock, stopDelayMs, signal);
    await this.#networks.disable(signal);
    if (this.#networks.reachOthers && !this.#networks.isMade) {
      // A container of the previous run needs its networks until the end of its grace period.
      const container = await this.#find(signal);
      if (container?.State.Status === 'running') this.#networks.report(container, false);
    }
    await this.#stop(signal);
    await this.#release();
  }

  async keepStopped(signal: AbortSignal): Promise<void> {
    const wakeUp = new WakeUp();
    using _ = this.#engine.events.listen(this.#name, wakeUp);
    for (;;) {
      const container = await this.#find(signal);
      if (container === undefined) return;
      const { Status: status } = container.State;
      if (status === 'created' || hasEnded(status)) {
        await wakeUp.wait(signal);
        continue;
      }
      this.#engine.log.info(
        { 'task.id': this.#task.id },
        'stopping the container of an ended task, which somebody started again',
      );
      await this.#stop(signal);
    }
  }

  async terminate(signal: AbortSignal): Promise<void> {
    this.#life.abort(canceled('the pull of an image'));
    try {
      await this.#engine.callIfPresent({ method: 'POST', path: `${containerPath(this.#name)}/kill` }, signal);
    } catch (error) {
      // The engine refuses to kill a container that does not run.
      if (!isSwarmError(error, Code.ALREADY_EXISTS)) throw error;
    }
  }

  async remove(signal: AbortSignal): Promise<void> {
    try {
      await this.shutdown(signal);
    } catch (error) {
      signal.throwIfAborted();
      this.#engine.log.debug({ 'task.id': this.#task.id, error: errorText(error) }, 'stopping before removal failed');
    }
    await this.#delete(signal);
    await this.#release();
    await this.#networks.removeUnused(signal);
  }

  async close(): Promise<void> {
    this.#life.abort(canceled('the controller'));
  }

  async containerStatus(signal: AbortSignal): Promise<ContainerStatus | undefined> {
    const container = await this.#find(signal);
    return container === undefined ? undefined : containerStatusOf(container);
  }

  async portStatus(signal: AbortSignal): Promise<PortStatus | undefined> {
    const container = await this.#find(signal);
    return container === undefined ? undefined : portStatusOf(container);
  }

  get guardUpstreams(): Controller['guardUpstreams'] {
    return this.#networks.guardUpstreams;
  }

  writeRoutes(text: string): Promise<void> {
    return writeRoutes(this.#task.id, this.#engine, text);
  }

  async *logs(
    options: LogSubscriptionOptions,
    signal: AbortSignal,
    observer?: LogObserver,
  ): AsyncGenerator<ControllerLogMessage, void, undefined> {
    const selection = logSelection(options);
    const container = await (selection.follow ? this.#followedContainer(signal) : this.#find(signal));
    if (container === undefined) return;
    const log = new ContainerLog(this.#engine, container);
    const deps = { log, hangs: this.#tailHangs, clock: this.#engine.clock, observer };
    yield* new LogReader(selection, stateOf(container), deps).lines(signal);
  }

  async *access(action: AccessAction, input: AsyncIterable<TunnelPart>, signal: AbortSignal): AsyncIterable<SentPart> {
    const container = await this.#find(signal);
    if (container === undefined)
      throw new SwarmError(
        Code.NOT_FOUND,
        `task ${this.#name} has no container: see swarmctl task why ${this.#task.id}`,
      );
    if (action.case === 'renewFolders') {
      yield { case: 'ready', value: {} };
      return await prepareFolders('start', this.#task, this.#dependencies, this.#engine, signal);
    }
    const asksForLog = action.case === 'attach' && action.value.noStream && hasEnded(container.State.Status);
    if (asksForLog && this.#client !== undefined) return yield* this.#client.lastErrors(signal);
    const path = hasEnded(container.State.Status) ? copiedPath(action) : undefined;
    this.#standIns ??= new StandInFiles(this.#task.id, this.#engine);
    await using _ = path === undefined ? undefined : await this.#standIns.provide(container, path);
    const parts = new ContainerAccess(this.#engine.client, container, input, signal).serve(action);
    const isUnstarted = async (): Promise<boolean> => (await this.#find(signal))?.State.Status === 'created';
    yield* action.case === 'attach' ? (this.#client?.serve(parts, isUnstarted, signal) ?? parts) : parts;
  }

  /** Containers may survive a restart of the engine, so a follower waits for the engine too. */
  async #followedContainer(signal: AbortSignal): Promise<ContainerInspect | undefined> {
    for (;;) {
      try {
        return await this.#whenStarted(signal);
      } catch (error) {
        if (!isSwarmError(error, Code.UNAVAILABLE)) throw error;
      }
      await sleep(this.#engine.clock, LOG_RETRY_MS, signal);
    }
  }

  async #delete(signal: AbortSignal): Promise<void> {
    await removeTaskContainer(this.#engine, { name: this.#name, force: true, task: this.#task }, signal);
  }

  async #stop(signal: AbortSignal): Promise<void> {
    const query = { t: stopSeconds(this.#task) };
    await this.#engine.callIfPresent({ method: 'POST', path: `${containerPath(this.#name)}/stop`, query }, signal);
  }

  /** Every step checks, because swarmd may have restarted without a flag. */
  async #checkRights(signal: AbortSignal): Promise<void> {
    const refusal = this.#grants.refusal(this.#task);
    if (refusal === undefined) return;
    await this.shutdown(signal);
    throw new SwarmError(Code.FAILED_PRECONDITION, refusal);
  }

  async #prepare(signal: AbortSignal): Promise<void> {
    await this.#checkRights(signal);
    await orAborted(this.#making, signal);
    const present = await this.#find(signal);
    if (present === undefined) await this.#make(signal);
    else if (present.State.Status === 'created') await this.#networks.make(signal);
    else return;
    // An earlier attempt may have ended before the container was in all its networks.
    const { uses } = this.#networks;
    for (const use of uses) {
      if (use.name === networkMode(this.#task, uses) || endpointIn(present, use) !== undefined) continue;
      await this.#engine.connect(use.name, this.#name, use.endpoint, signal);
    }
  }

  async #run(
    signal: AbortSignal,
    firstStart: FirstStart | undefined,
    report?: ReportHealthWait,
  ): Promise<'ended' | void> {
    this.#networks.keep();
    await this.#checkRights(signal);
    const container = await this.#joined(await this.#prepared(signal), signal);
    if (container.State.Status === 'created') {
      this.#checkBindSources();
      await prepareFolders('start', this.#task, this.#dependencies, this.#engine, signal);
      await this.#client?.untilAttached(signal);
      if (!container.Config.Tty)
        this.#client?.keepErrors(await errorOutput(this.#engine.client, container, this.#life.signal));
      // The files are in memory, so a reboot since the creation of the container has removed them.
      if (!hasBoundFiles(this.#task.id, this.#engine)) await this.#writeBoundFiles(signal);
      if (!this.#networks.isMade) await this.#networks.make(signal);
      this.#networks.report(container, false);
      await this.#networks.start(container, () => this.#start(signal));
    } else await this.#networks.restore(signal);
    const test = container.Config.Healthcheck?.Test ?? [];
    const isChecked = test.length > 0 && test[0] !== 'NONE';
    const isReadyLater = isChecked || this.#hooks.length > 0;
    if (isReadyLater && this.#networks.reachOthers && containerOptions(this.#task).isReachableBeforeHealthy)
      await this.#announce(signal, 'early');
    if (this.#hooks.length > 0) await this.#runHooks(container, signal);
    if (isChecked && (await this.#watch('health', signal, firstStart)) === 'ended') return 'ended';
    if (this.#task.portWait && (await this.#watch(portCheck(this.#engine.clock, report), signal)) === 'ended')
      return 'ended';
    if (this.#networks.reachOthers) await this.#announce(signal);
  }

  /** Stops the container and throws if a hook fails. A container that has crashed meanwhile is the likelier cause. */
  async #runHooks(started: ContainerInspect, signal: AbortSignal): Promise<void> {
    const failure = await this.#hookFailure(started, signal);
    if (failure === undefined) return;
    await sleep(this.#engine.clock, EXIT_LAG_MS, signal);
    const container = await this.#engine.inspect(this.#name, signal);
    if (hasEnded(container.State.Status)) {
      const early = new SwarmError(Code.ABORTED, `the container ended before its hooks: ${failure}`);
      throw failureOf(this.#task, container, undefined) ?? early;
    }
    await this.shutdown(signal);
    throw new SwarmError(Code.ABORTED, failure);
  }

  /** A sidecar's hook may wait for its owner, so it must not outlast that. */
  async #hookFailure(container: ContainerInspect, signal: AbortSignal): Promise<string | undefined> {
    const wakeUp = new WakeUp();
    using _owner = this.#shared.watch(wakeUp);
    using both = new LinkedController(signal);
    const watchOwner = async (): Promise<never> => {
      for (;;) {
        await this.#checkOwner(container, signal);
        await wakeUp.wait(both.signal);
      }
    };
    const hooks = new PostStart(this.#engine, this.#task.id, container.Id).run(this.#hooks, both.signal);
    const over = canceled('the wait for hooks');
    const end = (): void => both.abort(over);
    const [watched] = await Promise.allSettled([watchOwner().finally(end), hooks.finally(end)]);
    if (watched.status === 'rejected' && watched.reason !== over) throw watched.reason;
    return hooks;
  }

  /** The container to start. A prune takes that of a waiting task for a stopped one, and may take its image too. */
  async #prepared(signal: AbortSignal): Promise<ContainerInspect> {
    if (this.#mayHaveRun) return this.#engine.inspect(this.#name, signal);
    const container = await this.#find(signal);
    if (container !== undefined && container.State.Status !== 'removing' && this.#isPrepared) {
      this.#mayHaveRun = container.State.Status !== 'created';
      return container;
    }
    [this.#isPrepared, this.#pull] = [false, undefined];
    await this.#prepare(signal);
    this.#isPrepared = true;
    // The next attempt checks the volumes again, which nothing has kept from being removed.
    throw new TemporaryError(REMOVED);
  }

  /** The container to start. That of a sidecar is made again if its owner has got another one since. */
  async #joined(prepared: ContainerInspect, signal: AbortSignal): Promise<ContainerInspect> {
    let container = prepared;
    while (container.State.Status === 'created' && !(await this.#shared.fits(container, signal))) {
      this.#mayHaveRun = false;
      await this.#delete(signal);
      await this.#create(await this.#clusterVolumes(signal), signal);
      container = await this.#engine.inspect(this.#name, signal);
    }
    return container;
  }

  /** Stops a sidecar whose owner has ended, and throws. */
  async #checkOwner(container: ContainerInspect | undefined, signal: AbortSignal): Promise<void> {
    const loss = container && (await this.#shared.lossOf(container, signal));
    if (loss === undefined) return;
    await this.shutdown(signal);
    throw new DisplacedError(loss);
  }

  /** Other nodes send to the container only once its unpublished ports are closed. If they cannot be, it stops. */
  async #announce(signal: AbortSignal, state: 'early' | 'ready' = 'ready'): Promise<void> {
    const container = await this.#engine.inspect(this.#name, signal);
    if (hasEnded(container.State.Status)) return;
    this.#networks.report(container, false);
    try {
      await this.#networks.untilConnected(signal);
    } catch (error) {
      if (!signal.aborted) await this.#stop(signal);
      throw error;
    }
    if (state === 'early') return this.#networks.openEarly();
    this.#networks.report(container, true);
    await this.#networks.untilAnnounced(signal);
  }

  /** The task's container, or undefined. Throws when another container has its name. */
  async #find(signal: AbortSignal): Promise<ContainerInspect | undefined> {
    const container = await this.#engine.find<ContainerInspect>(`${containerPath(this.#name)}/json`, signal);
    if (container === undefined || container.Config.Labels?.[TASK_ID_LABEL] === this.#task.id) return container;
    throw new SwarmError(Code.ALREADY_EXISTS, `a container named ${this.#name} exists that is not of this task`);
  }

  /** Creates the container, and before it its networks and volumes and the image. */
  async #make(signal: AbortSignal): Promise<void> {
    const { mounts, image } = containerSpec(this.#task);
    const version = await this.#engine.client.version(signal);
    checkMountVersions(mounts, version);
    for (const source of this.#engine.sharedFiles ? uncreatedSources(mounts, version) : []) {
      if (!existsSync(source)) await makeDirectories(source, 0o755);
    }
    await this.#networks.make(signal);
    for (const body of volumeRequests(mounts)) {
      await this.#engine.call({ method: 'POST', path: '/volumes/create', body }, signal);
    }
    const failure = await orAborted((this.#pull ??= this.#tryPull()), signal);
    // Other tasks may just try, as some images name the wrong processor.
    if (isStandingBy(this.#task)) await checkArchitecture(this.#engine, imageName(image), signal);
    try {
      await prepareFolders('create', this.#task, this.#dependencies, this.#engine, signal);
      await this.#create(await this.#clusterVolumes(signal), signal);
    } catch (error) {
      throw withPullFailure(error, failure);
    }
  }

  /** Returns why the pull failed: the engine may have the image anyway. Throws if the engine was away. */
  async #tryPull(): Promise<string | undefined> {
    const container = containerSpec(this.#task);
    try {
      await pullImage(this.#engine, container, this.#life.signal);
      return undefined;
    } catch (error) {
      if (error instanceof TemporaryError) {
        this.#pull = undefined;
        throw error;
      }
      const failure = pullFailure(error, container.pullOptions?.registryAuth ?? '');
      this.#engine.log.warn({ 'task.id': this.#task.id, error: failure }, 'cannot pull an image');
      return failure;
    }
  }

  /** Releases the task when a step fails permanently. A temporary failure says nothing about the container. */
  async #step<T>(step: Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await step;
    } catch (error) {
      if (!signal.aborted && !(error instanceof TemporaryError)) await this.#release();
      throw error;
    }
  }

  /** An ended task needs no secrets and no networks, however long its container is kept. */
  #release(): Promise<void> {
    this.#client?.endWait();
    this.#networks.withdraw();
    return removeBoundFiles(this.#task.id, this.#engine);
  }

  async #writeBoundFiles(signal: AbortSignal): Promise<readonly BoundFile[]> {
    const files = await writeBoundFiles(this.#task, this.#dependencies, this.#engine, signal);
    return [...files, ...(await makeProxyFolder(this.#task, this.#engine, signal))];
  }

  /** Plugins publish volumes on this machine, so the engine must see the same files. */
  async #clusterVolumes(signal: AbortSignal): Promise<readonly ClusterVolume[]> {
    const volumes = await volumeMounts(this.#task, this.#dependencies, signal);
    if (volumes.length > 0 && !this.#engine.sharedFiles) {
      throw new SwarmError(
        Code.FAILED_PRECONDITION,
        'cluster volumes need a Docker Engine on this machine, reached by a unix socket',
      );
    }
    return Promise.all(
      volumes.map(async (volume) => ({ ...volume, isDevice: (await stat(volume.path)).isBlockDevice() })),
    );
  }

  async #create(volumes: readonly ClusterVolume[], signal: AbortSignal): Promise<void> {
    const boundFiles = await this.#writeBoundFiles(signal);
    const body = createRequest(this.#task, {
      boundFiles,
      volumes,
      networks: this.#networks.uses,
      privatePorts: this.#networks.privatePorts(),
      sharedMode: await this.#shared.engineMode(signal),
    });
    const request = { method: 'POST', path: '/containers/create', query: { name: this.#name }, body } as const;
    signal.throwIfAborted();
    const making = this.#engine.call(request, NEVER);
    this.#making = making.catch(errorText);
    try {
      await orAborted(making, signal);
    } catch (error) {
      if (!isSwarmError(error, Code.ALREADY_EXISTS)) throw error;
      // The engine reserves the name before the container exists, also for the request of an earlier process.
      if ((await this.#find(signal)) === undefined) throw new TemporaryError(error.message, error);
    }
  }

  async #start(signal: AbortSignal): Promise<void> {
    const request = { method: 'POST', path: `${containerPath(this.#name)}/start` } as const;
    const isFirst = !this.#mayHaveRun;
    this.#mayHaveRun = true;
    try {
      try {
        await this.#engine.call(request, signal);
      } catch (error) {
        if (!isSwarmError(error, Code.NOT_FOUND) || this.#networks.uses.length === 0) throw error;
        // Somebody may have pruned a network.
        await this.#networks.make(signal);
        await this.#engine.call(request, signal);
      }
    } catch (error) {
      if (!isSwarmError(error) || error.code === Code.UNAVAILABLE || signal.aborted) throw error;
      const container = await this.#find(signal);
      if (isFirst && (container?.State.Status ?? 'removing') === 'removing') {
        this.#mayHaveRun = false;
        throw new TemporaryError(REMOVED, error);
      }
      await this.#checkOwner(container, signal);
      throw new SwarmError(error.code, `starting container failed: ${error.message}`, { cause: error });
    }
  }

  /**
   * Checks the container after each of its events, until it has ended, is healthy, or listens. Stops one that is
   * unhealthy or has lost a network or its terminal, and throws.
   */
  async #watch(
    until: 'end' | 'health' | PortCheck,
    signal: AbortSignal,
    firstStart?: FirstStart,
  ): Promise<'ended' | 'healthy'> {
    const wakeUp = new WakeUp();
    using _events = this.#engine.events.listen(this.#name, wakeUp);
    using _losses = this.#networks.watch(wakeUp);
    using _owner = this.#shared.watch(wakeUp);
    using _client = this.#client?.watch(wakeUp);
    let unhealthy: ContainerInspect | undefined;
    for (;;) {
      const container = await this.#engine.inspect(this.#name, signal);
      const { State: state } = container;
      if (hasEnded(state.Status)) {
        const failure = failureOf(this.#task, container, unhealthy);
        if (failure !== undefined) throw failure;
        return 'ended';
      }
      await this.#checkOwner(container, signal);
      const health = healthOf(container);
      if (
        health !== 'healthy' &&
        ((await firstStart?.hasFailed(container, wakeUp, signal)) ?? health === 'unhealthy')
      ) {
        unhealthy = container;
        await this.shutdown(signal);
        continue;
      }
      const loss = this.#networks.lossOf(container) ?? this.#client?.loss;
      if (loss !== undefined) {
        await this.shutdown(signal);
        throw new SwarmError(Code.FAILED_PRECONDITION, loss);
      }
      this.#networks.report(container, until === 'end');
      if (until === 'health' && health === 'healthy') return 'healthy';
      const awaitsPorts = typeof until === 'function';
      if (awaitsPorts && (await until(this.#task, container))) return 'healthy';
      const pollMs = awaitsPorts ? PORT_POLL_MS : HEALTH_POLL_MS;
      const timer =
        awaitsPorts || health === 'unknown' ? this.#engine.clock.setTimer(pollMs, () => wakeUp.notify()) : undefined;
      await wakeUp.wait(signal).finally(() => timer?.cancel());
    }
  }

  /** The container once it has started; undefined if it never will. */
  async #whenStarted(signal: AbortSignal): Promise<ContainerInspect | undefined> {
    const wakeUp = new WakeUp();
    using _ = this.#engine.events.listen(this.#name, wakeUp);
    for (;;) {
      const container = await this.#find(signal);
      if (container !== undefined && container.State.Status !== 'created') return container;
      if (this.#life.signal.aborted) return undefined;
      await orAborted(wakeUp.wait(signal), this.#life.signal).catch(() => signal.throwIfAborted());
    }
  }

  #checkBindSources(): void {
    if (!this.#engine.sharedFiles) return;
    const missing = containerSpec(this.#task).mounts.find(
      ({ type, source, bindOptions }) =>
        // With `createmountpoint`, the engine creates the source when the container starts.
        type === Mount_Type.BIND && bindOptions?.createmountpoint !== true && !existsSync(source),
    );
    if (missing === undefined) return;
    throw new SwarmError(Code.INVALID_ARGUMENT, `invalid bind mount source, source path not found: ${missing.source}`);
  }
}

function hasEnded(status: State): boolean {
  return status === 'exited' || status === 'dead' || status === 'removing';
}
