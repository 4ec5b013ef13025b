import { stat } from 'node:fs/promises';

import {
  containerSpec,
  InterruptedExit,
  logSelection,
  TASK_ID_LABEL,
  TemporaryError,
  volumeMounts,
  type AccessAction,
  type Controller,
  type ControllerLogMessage,
  type Dependencies,
  type LogObserver,
  type ReportHealthWait,
} from '../../../agent/exec/index.js';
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
} from '../../../api/index.js';
import {
  Code,
  SwarmError,
  WakeUp,
  canceled,
  errorText,
  isSwarmError,
  orAborted,
  sleep,
  NEVER,
} from '../../../base/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { makeDirectories } from '../../../platform/storage/make-directory.js';
import { pathExists } from '../../../platform/storage/path-exists.js';
import type { SentPart, TunnelPart } from '../../../rpc/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { portCheck, type PortCheck } from './awaited-ports.js';
import { hasBoundFiles, removeBoundFiles, StandInFiles, writeBoundFiles } from './bound-files.js';
import { ContainerAccess, copiedPath, errorOutput } from './container-access.js';
import { createRequest, imageName, stopSeconds, type BoundFile, type ClusterVolume } from './container-config.js';
import { removeTaskContainer } from '../volumes/container-files.js';
import { withoutDroppedVolumes } from '../volumes/dropped-volumes.js';
import { filesOf } from '../volumes/local-volumes.js';
import { ContainerLog, stateOf } from '../logs/container-logs.js';
import { containerOptions } from './container-options.js';
import type { EngineNetworks } from '../networks/engine-networks.js';
import { containerPath, type Engine } from '../engine/engine.js';
import { FirstStart } from './first-start.js';
import { prepareFolders } from '../volumes/folder-volumes.js';
import type { Grants } from './grants.js';
import { checkArchitecture } from '../images/image-fitness.js';
import { pullImage } from '../images/image-puller.js';
import { LogReader } from '../logs/log-reader.js';
import { TailHangs } from '../logs/log-reads.js';
import { checkMounts, checkMountVersions, uncreatedSources, volumeRequests } from './mounts.js';
import { networkMode } from '../networks/networks.js';
import { OneOffClient } from './one-off-client.js';
import { endpointIn } from '../networks/overlay-copy.js';
import { writeRoutes } from './proxy-folder.js';
import { containerStatusOf, failureOf, hasEnded, healthOf, portStatusOf } from './status.js';
import { StepRunner } from './step-runner.js';
import { TaskNetworks } from '../networks/task-networks.js';
import { mountsPluginVolume } from '../volumes/plugin-volumes.js';

/** How often `logs --follow` retries while the engine is unreachable. */
const LOG_RETRY_MS = 500;

const REMOVED = 'its container was removed before it started, and is created again';

const HEALTH_POLL_MS = 2_000;
const PORT_POLL_MS = 500;

/**
 * Drives one task as a container of a Docker Engine. After a restart it finds the container by its name.
 * Sidecars, hooks, project folders and the proxy's folder are steps, which `step-runner.ts` lists.
 */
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
  /** Set if the container is only created at the start: see {@link mountsPluginVolume}. */
  #isCreatedLate = false;
  /** Aborted once the task must not run any more. Ends the image pull, which may span several operations. */
  readonly #life = new AbortController();
  readonly #name: string;
  readonly #dependencies: Dependencies;
  readonly #engine: Engine;
  readonly #grants: Grants;
  readonly #steps: StepRunner;
  readonly #networks: TaskNetworks;
  readonly #tailHangs: TailHangs;
  /** Only for a one-off command. */
  readonly #client: OneOffClient | undefined;

  constructor(task: Task, dependencies: Dependencies, engine: Engine, networks: EngineNetworks, grants: Grants) {
    const container = containerSpec(task);
    if (container.image === '') throw new SwarmError(Code.INVALID_ARGUMENT, 'dockerexec: image required');
    checkMounts(container.mounts);
    this.#task = task;
    this.#steps = new StepRunner({
      task: () => this.#task,
      dependencies,
      engine,
      shutdown: (signal) => this.shutdown(signal),
    });
    this.#mayHaveRun = taskState(task) >= TaskState.STARTING;
    this.#name = taskName(task);
    this.#dependencies = dependencies;
    this.#engine = engine;
    this.#grants = grants;
    this.#networks = new TaskNetworks(task, networks, engine);
    this.#tailHangs = new TailHangs(engine.clock);
    if (oneOffOf(task.serviceAnnotations) !== undefined) this.#client = new OneOffClient(container.tty, engine.clock);
  }

  /** A container cannot be changed. Only the grace period for its end and the awaited ports take effect. */
  async update(task: Task): Promise<void> {
    this.#task = task;
  }

  prepare(signal: AbortSignal): Promise<void> {
    const isHeldBack = this.#task.desiredState === TaskState.READY;
    return this.#releasingOnFailure(this.#prepare(signal, isHeldBack), signal);
  }

  async start(signal: AbortSignal, report?: ReportHealthWait): Promise<'ended' | void> {
    const { waitsForFirstHealth } = containerOptions(this.#task);
    using firstStart = waitsForFirstHealth ? new FirstStart(this.#task, this.#engine, report) : undefined;
    const result = await this.#releasingOnFailure(this.#run(signal, firstStart, report), signal);
    this.#client?.endWait();
    return result;
  }

  async wait(signal: AbortSignal): Promise<void> {
    await this.#checkRights(signal);
    await this.#networks.restore(signal);
    await this.#releasingOnFailure(this.#watch('end', signal), signal);
    await this.#release();
  }

  async hasEndedByItself(signal: AbortSignal): Promise<boolean> {
    const container = await this.#find(signal);
    return container !== undefined && this.#engine.hasEndedByItself(container, signal);
  }

  async shutdown(signal: AbortSignal): Promise<void> {
    this.#life.abort(canceled('the pull of an image'));
    await orAborted(this.#making, signal);
    const { stopDelayMs } = containerOptions(this.#task);
    if (stopDelayMs > 0 && (await this.#find(signal))?.State.Status === 'running')
      await sleep(this.#engine.clock, stopDelayMs, signal);
    await this.#networks.disable(signal);
    if (this.#networks.reachOthers && !this.#networks.isMade) {
      // A container that an earlier agent has started needs its networks until the end of its grace period.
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

  /** Waits until the container has started. It may survive a restart of the engine, so this waits for the engine too. */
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

  /** Every operation checks this, because swarmd may have restarted without the flag that allowed the task. */
  async #checkRights(signal: AbortSignal): Promise<void> {
    const refusal = this.#grants.refusal(this.#task);
    if (refusal === undefined) return;
    await this.shutdown(signal);
    throw new SwarmError(Code.FAILED_PRECONDITION, refusal);
  }

  /** @param isHeldBack whether the task may not start yet, because an earlier one may still run. */
  async #prepare(signal: AbortSignal, isHeldBack = false): Promise<void> {
    await this.#checkRights(signal);
    await orAborted(this.#making, signal);
    const existing = await this.#find(signal);
    if (existing === undefined) {
      const { mounts } = containerSpec(this.#task);
      this.#isCreatedLate = isHeldBack && (await mountsPluginVolume(this.#engine, mounts, signal));
      await this.#make(signal);
      if (this.#isCreatedLate) return;
    } else if (existing.State.Status === 'created') await this.#networks.make(signal);
    else return;
    // An earlier attempt may have ended before the container was in all its networks.
    const { uses } = this.#networks;
    for (const use of uses) {
      if (use.name === networkMode(this.#task, uses) || endpointIn(existing, use) !== undefined) continue;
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
    if (this.#isCreatedLate) await this.#prepare(signal);
    const container = await this.#replaceIfOutdated(await this.#prepared(signal), signal);
    if (container.State.Status === 'created') await this.#startCreated(container, signal);
    else await this.#networks.restore(signal);
    const test = container.Config.Healthcheck?.Test ?? [];
    const isChecked = test.length > 0 && test[0] !== 'NONE';
    const isReadyLater = isChecked || this.#steps.hasWorkAfterStart;
    if (isReadyLater && this.#networks.reachOthers && containerOptions(this.#task).isReachableBeforeHealthy)
      await this.#announce(signal, 'early');
    await this.#steps.afterStart(container, signal);
    if (isChecked && (await this.#watch('health', signal, firstStart)) === 'ended') return 'ended';
    if (this.#task.portWait && (await this.#watch(portCheck(this.#engine.clock, report), signal)) === 'ended')
      return 'ended';
    if (this.#networks.reachOthers) await this.#announce(signal);
  }

  async #startCreated(container: ContainerInspect, signal: AbortSignal): Promise<void> {
    await this.#checkBindSources();
    await this.#steps.beforeStart(signal);
    await this.#client?.untilAttached(signal);
    if (!container.Config.Tty)
      this.#client?.keepErrors(await errorOutput(this.#engine.client, container, this.#life.signal));
    // The files are in memory, so a reboot since the creation of the container has removed them.
    if (!hasBoundFiles(this.#task.id, this.#engine)) await this.#writeBoundFiles(signal);
    if (!this.#networks.isMade) await this.#networks.make(signal);
    this.#networks.report(container, false);
    await this.#networks.start(container, () => this.#start(signal));
  }

  /**
   * Returns the prepared container, or creates it again and throws a `TemporaryError`. `docker system prune` removes
   * containers that have not started yet, and then their images.
   */
  async #prepared(signal: AbortSignal): Promise<ContainerInspect> {
    if (this.#mayHaveRun) return this.#engine.inspect(this.#name, signal);
    const container = await this.#find(signal);
    if (container !== undefined && container.State.Status !== 'removing' && this.#isPrepared) {
      this.#mayHaveRun = container.State.Status !== 'created';
      return container;
    }
    this.#isPrepared = false;
    this.#pull = undefined;
    await this.#prepare(signal);
    this.#isPrepared = true;
    // The volumes were unused meanwhile and may have been removed too. The next attempt checks them again.
    throw new TemporaryError(REMOVED);
  }

  /** Returns the container to start. It is a new one if a step finds the prepared one outdated. */
  async #replaceIfOutdated(prepared: ContainerInspect, signal: AbortSignal): Promise<ContainerInspect> {
    let container = prepared;
    while (container.State.Status === 'created' && (await this.#steps.isOutdated(container, signal))) {
      this.#mayHaveRun = false;
      await this.#delete(signal);
      await this.#create(await this.#clusterVolumes(signal), signal);
      container = await this.#engine.inspect(this.#name, signal);
    }
    return container;
  }

  /**
   * Tells other nodes that the container takes traffic. Its unpublished ports are closed first. If that fails, the
   * container is stopped.
   */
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
      if (!(await pathExists(source))) await makeDirectories(source, 0o755);
    }
    await this.#networks.make(signal);
    for (const body of volumeRequests(mounts)) {
      await this.#engine.call({ method: 'POST', path: '/volumes/create', body }, signal);
    }
    const failure = await orAborted((this.#pull ??= this.#tryPull()), signal);
    // Only a task on standby is checked. Others just try to start, because some images declare the wrong architecture.
    if (isStandingBy(this.#task)) await checkArchitecture(this.#engine, imageName(image), signal);
    try {
      if (this.#isCreatedLate) return await this.#checkImage(signal);
      await this.#steps.beforeCreate(signal);
      await this.#create(await this.#clusterVolumes(signal), signal);
    } catch (error) {
      throw withPullFailure(error, failure);
    }
  }

  /** Without a container, nothing else would reject the task for a missing image before the old task is stopped. */
  async #checkImage(signal: AbortSignal): Promise<void> {
    const image = imageName(containerSpec(this.#task).image);
    await this.#engine.call({ method: 'GET', path: `/images/${encodeURIComponent(image)}/json` }, signal);
  }

  /** Returns why the pull failed: the engine may have the image anyway. Throws if the engine was unreachable. */
  async #tryPull(): Promise<string | undefined> {
    const container = containerSpec(this.#task);
    try {
      const { serviceId, specVersion } = this.#task;
      await pullImage(this.#engine, container, this.#life.signal, `${serviceId} ${specVersion?.index}`);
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

  /** Releases the task when an operation fails permanently. A temporary failure says nothing about the container. */
  async #releasingOnFailure<T>(operation: Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await operation;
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
    return [...files, ...(await this.#steps.writeFiles(signal))];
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
    const deps = { engine: this.#engine, files: filesOf(this.#engine) };
    const body = createRequest(await withoutDroppedVolumes(this.#task, deps, signal), {
      boundFiles,
      volumes,
      relabels: true,
      networks: this.#networks.uses,
      privatePorts: this.#networks.privatePorts(),
      sharedMode: await this.#steps.networkMode(signal),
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
      if (container !== undefined) await this.#steps.checkLosses(container, signal);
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
    using _networks = this.#networks.watch(wakeUp);
    using _steps = this.#steps.watch(wakeUp);
    using _client = this.#client?.watch(wakeUp);
    let unhealthy: ContainerInspect | undefined;
    for (;;) {
      const container = await this.#engine.inspect(this.#name, signal);
      const { State: state } = container;
      if (hasEnded(state.Status)) {
        const failure = failureOf(this.#task, container, unhealthy);
        if (failure === undefined) return 'ended';
        const hasKnownCause = unhealthy !== undefined || state.OOMKilled === true || Boolean(state.Error);
        if (hasKnownCause || (await this.#engine.hasEndedByItself(container, signal))) throw failure;
        throw new InterruptedExit(failure.exitCode);
      }
      await this.#steps.checkLosses(container, signal);
      const health = healthOf(container);
      const hasFailedHealthCheck =
        health !== 'healthy' && ((await firstStart?.hasFailed(container, wakeUp, signal)) ?? health === 'unhealthy');
      if (hasFailedHealthCheck) {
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

  async #checkBindSources(): Promise<void> {
    if (!this.#engine.sharedFiles) return;
    for (const { type, source, bindOptions } of containerSpec(this.#task).mounts) {
      // With `createmountpoint`, the engine creates the source when the container starts.
      if (type !== Mount_Type.BIND || bindOptions?.createmountpoint === true || (await pathExists(source))) continue;
      throw new SwarmError(Code.INVALID_ARGUMENT, `invalid bind mount source, source path not found: ${source}`);
    }
  }
}
