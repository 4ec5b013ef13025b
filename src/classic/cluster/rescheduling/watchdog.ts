import {
  Code,
  errorText,
  RetryByKey,
  runTogether,
  sleep,
  SwarmError,
  within,
  type Clock,
  type Component,
  type Logger,
} from '../../../base/index.js';
import type { ClusterEvent, Engine, Engines } from '../../model/index.js';
import { isRunning, type Inventory } from '../look-up/inventory.js';
import { isUnreachable, nameOf } from '../on-all.js';
import { decide, isMovable, type Action, type EngineFate } from './decide.js';
import type { Mover } from './mover.js';

/** Delay before a failed reschedule is retried; it doubles after each failure. */
const FIRST_DELAY_MS = 5_000;
const MAX_DELAY_MS = 2 * 60_000;
/** Maximum number of concurrent actions of each kind per engine. */
const AT_ONCE = 8;
/** An engine that left discovery counts as dead after this many failed calls. */
const PROBES = 3;
const PROBE_MS = 10_000;
/** Timeout for one action, which may have to pull an image. */
const ACTION_MS_MAX = 15 * 60_000;
/** Events trigger most checks; this period covers changes without an event. */
const POLL_PERIOD_MS = 60_000;

export interface WatchdogDeps {
  readonly engines: Engines;
  readonly inventory: Inventory;
  readonly mover: Mover;
  readonly clock: Clock;
  readonly log: Logger;
}

/**
 * Reschedules the containers of dead engines if their policy asks for it, and removes the old ones when the engines
 * return. Runs only on the primary manager. Events only trigger a new check of the current state.
 */
export class Watchdog implements Component {
  readonly #deps: WatchdogDeps;
  readonly #retries: RetryByKey;
  /** Engines that left discovery: initially being probed, then known to be dead. */
  readonly #departed = new Map<string, { readonly engine: Engine; failures: number }>();
  readonly #owed = new Set<string>();
  readonly #told = new Set<string>();
  /** Actions that were requested but are not done. */
  readonly #open = new Set<string>();

  constructor(deps: WatchdogDeps) {
    this.#deps = deps;
    this.#retries = new RetryByKey(
      { firstDelayMs: FIRST_DELAY_MS, maxDelayMs: MAX_DELAY_MS, perLaneMax: AT_ONCE },
      {
        clock: deps.clock,
        log: undefined,
        laneOf: (key) => key.split(' ', 2).join(' '),
        work: (key, signal) => this.#work(key, signal),
        onFailure: (key, attempts, error) => {
          deps.log.warn({ work: key, attempts, reason: errorText(error) }, 'rescheduling failed, will be tried again');
        },
      },
    );
  }

  async run(signal: AbortSignal): Promise<void> {
    using _ = this.#deps.engines.watch((event) => this.#onEvent(event));
    this.#reconcile(true);
    await runTogether(signal, [
      (group) => this.#retries.run(group),
      (group) => this.#reconcilePeriodically(group),
    ]).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
  }

  #onEvent({ type, action, engine }: ClusterEvent): void {
    if (type !== 'swarm') return;
    const { addr, state, id } = engine.view;
    if (action !== 'engine_disconnect') {
      if (this.#departed.get(addr)?.engine.view.id === id) this.#departed.delete(addr);
    } else if (state === 'disconnected') {
      this.#departed.set(addr, { engine: asItIs(engine), failures: 0 });
      this.#ask(`probe ${addr}`, true);
    } else if (state === 'pending') {
      // Another engine responds at its address, so this one is permanently gone.
      this.#departed.set(addr, { engine: asItIs(engine), failures: PROBES });
    }
    this.#reconcile(true);
  }

  async #reconcilePeriodically(signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(this.#deps.clock, POLL_PERIOD_MS, signal);
      this.#reconcile(false);
    }
  }

  /**
   * Finds what there is to do. @param isUrgent also retries failed actions at once, because there may be capacity now.
   */
  #reconcile(isUrgent: boolean): void {
    for (const engine of this.#all()) this.#reconcileOne(engine, isUrgent);
  }

  #reconcileOne(engine: Engine, isUrgent: boolean): void {
    const fate = this.#fateOf(engine);
    if (fate === undefined) return;
    const actions = this.#decide(engine, fate);
    for (const action of actions) {
      if (action.kind === 'stay') this.#tell(action);
      else this.#ask(keyOf(action), isUrgent);
    }
    this.#noteRunning(engine, fate, actions);
  }

  /** Remembers what ran on a lost engine until it runs again. */
  #noteRunning(engine: Engine, fate: EngineFate, actions: readonly Action[]): void {
    const starting = new Set(actions.flatMap((action) => (action.kind === 'start' ? [action.container.it.id] : [])));
    for (const it of engine.view.containers.values()) {
      if (fate === 'there') {
        if (!starting.has(it.id)) this.#owed.delete(it.id);
      } else if (isMovable(it) && isRunning(it)) this.#owed.add(it.id);
    }
  }

  #all(): readonly Engine[] {
    return [...this.#deps.engines.active, ...[...this.#departed.values()].map(({ engine }) => engine)];
  }

  /** Undefined while it is unknown. */
  #fateOf(engine: Engine): EngineFate | undefined {
    const departed = this.#departed.get(engine.view.addr);
    if (departed?.engine === engine) return departed.failures >= PROBES ? 'lost' : undefined;
    if (engine.view.state === 'healthy') return 'there';
    return engine.view.state === 'unhealthy' ? 'lost' : undefined;
  }

  #decide(engine: Engine, fate: EngineFate): readonly Action[] {
    return decide(engine, fate, this.#deps.inventory, this.#owed);
  }

  #ask(key: string, isUrgent: boolean): void {
    if (!isUrgent && this.#open.has(key)) return;
    this.#open.add(key);
    this.#retries.push(key);
  }

  /** Performs the action of a key, if it is still needed. */
  async #work(key: string, signal: AbortSignal): Promise<void> {
    const [kind = '', addr = ''] = key.split(' ');
    if (kind === 'probe') await this.#probe(addr, signal);
    else {
      for (const engine of this.#all().filter(({ view }) => view.addr === addr)) {
        const fate = this.#fateOf(engine);
        const actions = fate === undefined ? [] : this.#decide(engine, fate);
        const action = actions.find((one) => one.kind !== 'stay' && keyOf(one) === key);
        if (action === undefined) continue;
        await within(this.#deps.clock, ACTION_MS_MAX, signal, (limited) => this.#perform(action, limited));
        this.#open.delete(key);
        this.#reconcileOne(engine, false);
      }
    }
    this.#open.delete(key);
  }

  async #perform(action: Action, signal: AbortSignal): Promise<void> {
    const { mover } = this.#deps;
    if (action.kind === 'move') return mover.move(action.containers, signal);
    if (mover.isBusy(action.container.it)) throw new SwarmError(Code.ABORTED, 'the container is being moved');
    if (action.kind === 'finish') return mover.finish(action.container, signal);
    if (action.kind === 'remove') return mover.remove(action.container, signal);
    if (action.kind === 'start') return mover.start(action.container, signal);
  }

  /**
   * Checks whether an engine that left discovery is alive. If so, its containers keep running and are not started
   * twice.
   */
  async #probe(addr: string, signal: AbortSignal): Promise<void> {
    const departed = this.#departed.get(addr);
    if (departed === undefined) return;
    const { engine } = departed;
    const { clock, log } = this.#deps;
    try {
      const { ID } = await within(clock, PROBE_MS, signal, (limited) =>
        engine.api.json<{ readonly ID: string }>({ method: 'GET', path: '/info' }, limited),
      );
      if (engine.view.id !== '' && !engine.view.id.startsWith(`${ID}|`)) departed.failures = PROBES;
    } catch (error) {
      signal.throwIfAborted();
      if (isUnreachable(error)) departed.failures++;
      if (departed.failures < PROBES) throw error;
    }
    if (departed.failures >= PROBES) {
      log.warn({ engine: nameOf(engine) }, 'engine that left discovery is dead');
      this.#reconcileOne(engine, true);
    } else {
      log.info({ engine: nameOf(engine) }, 'engine left discovery: its containers keep running');
      if (this.#departed.get(addr) === departed) this.#departed.delete(addr);
    }
  }

  /** Logs once why a container stays on its dead engine. */
  #tell({ container: { engine, it }, reason }: Extract<Action, { readonly kind: 'stay' }>): void {
    const key = `${it.id} ${reason}`;
    if (this.#told.has(key)) return;
    this.#told.add(key);
    this.#deps.log.warn({ 'container.id': it.id, engine: nameOf(engine), reason }, 'container not rescheduled');
  }
}

function keyOf(action: Exclude<Action, { readonly kind: 'stay' }>): string {
  const first = action.kind === 'move' ? action.containers[0] : action.container;
  return `${action.kind} ${first?.engine.view.addr} ${first?.it.id}`;
}

/** An engine with its current view, because the view of one that left may soon be that of another engine. */
function asItIs(engine: Engine): Engine {
  return {
    view: engine.view,
    api: engine.api,
    refresh: (part) => engine.refresh(part),
    refreshContainer: (id) => engine.refreshContainer(id),
    createContainer: (known, create) => engine.createContainer(known, create),
    hasNew: false,
    completeNew: () => engine.completeNew(),
  };
}
