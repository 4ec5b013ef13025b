import {
  canceled,
  Code,
  errorText,
  isSwarmError,
  runTogether,
  sleep,
  SwarmError,
  WakeUp,
  within,
  backOffMs,
  type Logger,
} from '../../base/index.js';
import type { ContainerRecord, Engine, EngineApi, EnginePart, EngineView } from '../model/index.js';
import { AnotherEngine } from './another-engine.js';
import type { ClusterEvents } from './cluster-events.js';
import type { Ask } from './container-table.js';
import { countedApi } from './counted-api.js';
import { EngineContents } from './engine-contents.js';
import { eventOf, ownEvent, type OwnAction } from './engine-event.js';
import { EngineHealth } from './engine-health.js';
import { EventFollower } from './event-follower.js';
import type { EngineDeps, EngineOptions } from './options.js';
import { SharedRun } from './shared-run.js';
import { API_RANGE_DEFAULT, readSpecs, skewOf, type Specs } from './specs.js';

/** Timeout for the manager's own requests to an engine. Source: classic Swarm. */
const ANSWER_MS_MAX = 30_000;
/** How often specs are read again, because no event reports a new processor. Source: classic Swarm. */
const SPECS_PERIOD_MS = 5 * 60_000;
/** Back-off between attempts to add an engine to the cluster. Source: classic Swarm. */
const PENDING_BACK_OFF = { baseMs: 30_000, factorMs: 1_000, maxMs: 4 * 3_600_000 };
/** Maximum number of extra intervals between two refreshes of an unhealthy engine. Source: classic Swarm. */
const BACK_OFF_MAX = 1_000;
/** New containers are read once none has been created for `NEW_REST_MS`, and after `NEW_WAIT_MS_MAX` at the latest. */
const NEW_REST_MS = 500;
const NEW_WAIT_MS_MAX = 10_000;

/** What an engine needs from the cluster. */
export interface EngineCluster {
  readonly events: ClusterEvents;
  isInService(addr: string): boolean;
  /** @throws SwarmError if the engine is already in the cluster. */
  admit(engine: ManagedEngine): void;
}

/** One engine from discovery: adds it to the cluster, keeps it up to date, and removes it. */
export class ManagedEngine implements Engine {
  readonly addr: string;
  /** The result of each call counts towards the engine's health. */
  readonly api: EngineApi;
  readonly #options: EngineOptions;
  readonly #deps: EngineDeps;
  readonly #cluster: EngineCluster;
  readonly #ownApi: EngineApi;
  readonly #log: Logger;
  readonly #health: EngineHealth;
  readonly #contents: EngineContents;
  readonly #follower: EventFollower;
  readonly #life = new AbortController();
  readonly #wakeUp = new WakeUp();
  readonly #newcomers = new WakeUp();
  readonly #readSpecs = new SharedRun(() => this.#askSpecs());
  #view: EngineView | undefined;
  #specs: Specs | undefined;
  #specsAtMs = 0;
  #ip = '';
  #updatedAtMs: number;

  constructor(addr: string, options: EngineOptions, deps: EngineDeps, cluster: EngineCluster) {
    this.addr = addr;
    this.#options = options;
    this.#deps = deps;
    this.#cluster = cluster;
    this.#log = deps.log.child({ 'engine.addr': addr });
    this.#health = new EngineHealth(options.failureRetry);
    this.#updatedAtMs = deps.clock.nowMs();
    this.#ownApi = deps.connect(addr);
    this.api = countedApi(this.#ownApi, {
      reached: () => this.#reached(),
      failed: (error) => this.#failed(error),
    });
    this.#contents = new EngineContents(this.#ask, () => this.touch());
    this.#follower = new EventFollower({
      clock: deps.clock,
      log: this.#log,
      api: this.#ownApi,
      contents: this.#contents,
      readSpecs: () => this.#readSpecs.run(),
      failures: () => this.#health.failures,
      remember: (events) => cluster.events.remember(events.map((event) => eventOf(this, event, this.#skewMs))),
      emit: (event) => cluster.events.emit(eventOf(this, event, this.#skewMs)),
      wake: () => this.#wakeUp.notify(),
    });
  }

  get view(): EngineView {
    this.#view ??= this.#makeView();
    return this.#view;
  }

  /** In the cluster, healthy or not. */
  get isActive(): boolean {
    return this.#health.isActive;
  }

  async refresh(part: EnginePart): Promise<void> {
    this.#mustBeActive();
    await (part === 'specs' ? this.#readSpecs.run() : this.#contents.read(part));
  }

  async refreshContainer(id: string): Promise<ContainerRecord | undefined> {
    this.#mustBeActive();
    await this.#contents.containers.readSome(new Set([id]));
    return this.#contents.containers.all.get(id);
  }

  async createContainer<T extends { readonly Id: string }>(
    known: ContainerRecord,
    create: () => Promise<T>,
  ): Promise<T> {
    const { containers } = this.#contents;
    using _ = containers.expect(known);
    try {
      const answer = await create();
      containers.welcome(known.swarmId, answer.Id);
      return answer;
    } finally {
      this.#newcomers.notify();
    }
  }

  get hasNew(): boolean {
    return this.#contents.hasNew;
  }

  completeNew(): Promise<void> {
    return this.#contents.readNew();
  }

  /** Makes the next access build a new view. */
  touch(): void {
    this.#view = undefined;
  }

  /** To be called when discovery no longer reports the engine. */
  leave(): void {
    const wasActive = this.isActive;
    this.#health.state = 'disconnected';
    this.touch();
    this.#life.abort(canceled(`managing the engine at ${this.addr}`));
    if (wasActive) this.#tell('engine_disconnect');
    this.#log.info({}, `Removed Engine ${this.#specs?.name ?? this.addr}`);
  }

  /** Manages the engine until the signal aborts or {@link leave} is called. */
  async run(outer: AbortSignal): Promise<void> {
    const { signal } = this.#life;
    const onAbort = (): void => this.#life.abort(outer.reason);
    if (outer.aborted) onAbort();
    outer.addEventListener('abort', onAbort, { once: true });
    try {
      while (!signal.aborted) {
        await this.#takeIn(signal);
        await this.#keep(signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      outer.removeEventListener('abort', onAbort);
      this.#ownApi.close();
    }
  }

  /** Retries until the engine is part of the cluster. */
  async #takeIn(signal: AbortSignal): Promise<void> {
    while (!this.isActive) {
      try {
        await this.#readAll(signal);
        this.#cluster.admit(this);
        this.#log.info({}, `Registered Engine ${this.#specs?.name} at ${this.addr}`);
        this.#becomeHealthy('engine_connect');
      } catch (error) {
        await this.#follower.close();
        signal.throwIfAborted();
        this.#log.debug({ error: errorText(error) }, 'cannot add an engine');
        this.#health.failed(error);
        this.#noteTime();
        await this.#waitAsPending(signal);
      }
    }
  }

  #waitAsPending(signal: AbortSignal): Promise<void> {
    return sleep(this.#deps.clock, backOffMs(this.#health.failures + 1, PENDING_BACK_OFF), signal);
  }

  /** Reads everything on a new engine. The event stream is opened first, so that nothing is missed. */
  async #readAll(signal: AbortSignal): Promise<void> {
    const { clock, resolve } = this.#deps;
    const host = this.addr.slice(0, this.addr.lastIndexOf(':')).replaceAll(/^\[|\]$/g, '');
    this.#specs = undefined;
    this.#contents.clear();
    this.#ip = await within(clock, ANSWER_MS_MAX, signal, (limited) => resolve(host, limited));
    await this.#readSpecs.run();
    await this.#follower.open(this.#engineNanos, signal);
    await Promise.all([this.#contents.read('containers'), this.#contents.read('images'), this.#readDrivers()]);
  }

  /** Keeps the engine up to date until another one takes over its address. */
  async #keep(signal: AbortSignal): Promise<void> {
    try {
      await runTogether(signal, [
        (signal) => this.#follower.run(signal),
        (signal) => this.#refreshAgainAndAgain(signal),
        (signal) => this.#completeNewNowAndThen(signal),
      ]);
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof AnotherEngine)) throw error;
      this.#log.error({}, error.message);
      const wasHealthy = this.#health.state === 'healthy';
      this.#health.becomePending(error);
      this.#noteTime();
      if (wasHealthy) this.#tell('engine_disconnect');
      await this.#waitAsPending(signal);
    }
  }

  async #refreshAgainAndAgain(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#deps;
    const { refreshMinMs, refreshMaxMs } = this.#options;
    for (;;) {
      const times = 1 + Math.min(this.#health.backOff, BACK_OFF_MAX);
      const waitMs = refreshMinMs * times + random.float() * (refreshMaxMs - refreshMinMs);
      await this.#wakeUp.waitUntil(clock, clock.monotonicMs() + waitMs, signal);
      try {
        await this.#refreshAll();
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof AnotherEngine) throw error;
        this.#failed(error);
      }
    }
  }

  /** Reads new containers in batches, so that creating many does not wait for each read. */
  async #completeNewNowAndThen(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    const { containers } = this.#contents;
    for (;;) {
      await this.#newcomers.wait(signal);
      const latestMs = clock.monotonicMs() + NEW_WAIT_MS_MAX;
      for (let before = -1; before !== containers.newCount && clock.monotonicMs() < latestMs; ) {
        before = containers.newCount;
        await sleep(clock, NEW_REST_MS, signal);
      }
      // The next full refresh makes up for failures.
      await this.completeNew().catch(() => undefined);
    }
  }

  async #refreshAll(): Promise<void> {
    const isDue = this.#deps.clock.monotonicMs() - this.#specsAtMs >= SPECS_PERIOD_MS;
    if (this.#health.state === 'unhealthy' || isDue) await this.#readSpecs.run();
    await this.#contents.read('containers');
    await Promise.all([this.#contents.read('images'), this.#readDrivers()]);
    if (this.#health.state === 'unhealthy') {
      this.#log.info({}, `Engine came back to life after ${this.#health.failures} retries`);
      return this.#becomeHealthy('engine_reconnect');
    }
    this.#health.becomeHealthy();
    this.#noteTime();
  }

  /** Reads the lists that drivers can block. The engine is usable without them. */
  async #readDrivers(): Promise<void> {
    const results = await Promise.allSettled([this.#contents.read('networks'), this.#contents.read('volumes')]);
    for (const result of results) {
      if (result.status === 'rejected') this.#log.debug({ error: errorText(result.reason) }, 'a list was not read');
    }
  }

  async #askSpecs(): Promise<void> {
    const info = await this.#ask<unknown>('/info');
    const nowMs = this.#deps.clock.nowMs();
    const specs = this.#checked(info, await this.#ask<unknown>('/version'));
    for (const warning of specs.warnings) {
      if (!this.#specs?.warnings.includes(warning)) this.#log.warn({}, warning);
    }
    const skewMs = skewOf(nowMs, specs.timeNanos, this.#skewMs);
    if (skewMs !== this.#skewMs) {
      this.#log.warn({ 'skew.ms': skewMs }, 'the clocks of an engine and of the manager differ, synchronize them');
      this.#contents.containers.skewMs = skewMs;
      this.#contents.distrust();
    }
    this.#specs = specs;
    this.#specsAtMs = this.#deps.clock.monotonicMs();
    this.touch();
  }

  #checked(info: unknown, version: unknown): Specs {
    const known = this.#specs;
    try {
      const specs = readSpecs(this.addr, info, version);
      if (known === undefined || known.id === specs.id) return specs;
      throw new AnotherEngine(
        `Engine (ID: ${known.id}, Addr: ${this.addr}) shows up with another ID:${specs.id}. It will be registered as a new engine soon.`,
      );
    } catch (error) {
      if (known === undefined || !isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
      throw new AnotherEngine(error.message);
    }
  }

  readonly #ask: Ask = async (path, query = {}) => {
    const { clock } = this.#deps;
    const call = { method: 'GET', path, query } as const;
    return within(clock, ANSWER_MS_MAX, this.#life.signal, (signal) => this.#ownApi.json(call, signal));
  };

  /** The engine's clock when its specs were read. */
  get #engineNanos(): bigint {
    return this.#specs?.timeNanos ?? BigInt(Math.floor(this.#deps.clock.nowMs())) * 1_000_000n;
  }

  get #skewMs(): number {
    return this.#contents.containers.skewMs;
  }

  #reached(): void {
    // Its contents must be read before it counts as healthy.
    if (this.#health.state === 'unhealthy') this.#wakeUp.notify();
    else if (this.#health.reached()) this.touch();
  }

  #failed(error: unknown): void {
    if (!this.isActive) return;
    const isTooOften = this.#health.failed(error);
    this.#noteTime();
    if (!isTooOften) return;
    this.#log.error({}, `Flagging engine as unhealthy. Connect failed ${this.#health.failures} times`);
    this.#contents.distrust();
    // A connection that died silently would stay silent after the engine is back.
    this.#follower.cut();
    this.#tell('engine_disconnect');
  }

  #becomeHealthy(action: OwnAction): void {
    this.#health.becomeHealthy();
    this.#noteTime();
    this.#tell(action);
  }

  #noteTime(): void {
    this.#updatedAtMs = this.#deps.clock.nowMs();
    this.touch();
  }

  #tell(action: OwnAction): void {
    this.#cluster.events.emit(ownEvent(this, action, this.#deps.clock.nowMs()));
  }

  #mustBeActive(): void {
    if (this.isActive) return;
    throw new SwarmError(
      Code.UNAVAILABLE,
      `the engine at ${this.addr} is ${this.#health.state}: ${this.#health.error}`,
    );
  }

  #makeView(): EngineView {
    const { withOvercommit } = this.#deps;
    const { id = '', name = '', version = '', labels = new Map(), cpus = 0, memoryBytes = 0 } = this.#specs ?? {};
    const { apiRange = API_RANGE_DEFAULT } = this.#specs ?? {};
    // Not spread: that would evaluate the lazy `networks` at once.
    return Object.assign(this.#contents.shown(), {
      addr: this.addr,
      id,
      name,
      ip: this.#ip,
      version,
      apiRange,
      state: this.#health.state,
      health: this.#health.indicator,
      isInService: this.#cluster.isInService(this.addr),
      labels,
      cpus: withOvercommit(cpus),
      realCpus: cpus,
      memoryBytes: withOvercommit(memoryBytes),
      realMemoryBytes: memoryBytes,
      error: this.#health.error,
      updatedAtMs: this.#updatedAtMs,
    });
  }
}
