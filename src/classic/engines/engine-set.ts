import {
  aborted,
  canceled,
  Code,
  errorText,
  LinkedController,
  SwarmError,
  refusal,
  type Component,
  type Logger,
} from '../../base/index.js';
import type { ClusterEvent, Engine, Engines } from '../model/index.js';
import { ClusterEvents } from './cluster-events.js';
import { ManagedEngine } from './managed-engine.js';
import type { EngineDeps, EngineOptions } from './options.js';

/** Stores which engines are out of service, across restarts and for several managers. */
export interface OutOfServiceStore {
  /** Addresses; empty if nothing was ever saved. */
  load(signal: AbortSignal): Promise<readonly string[]>;
  save(addrs: readonly string[]): Promise<void>;
  /** Yields whenever another manager may have saved a change. Absent if there are no other managers. */
  changes?(signal: AbortSignal): AsyncIterable<void>;
}

export interface EngineSetDeps extends EngineDeps {
  readonly outOfService: OutOfServiceStore;
}

/** Manages each engine that discovery reports on its own, so that one that hangs or fails does not delay the others. */
export class EngineSet implements Engines, Component {
  readonly #options: EngineOptions;
  readonly #deps: EngineSetDeps;
  readonly #log: Logger;
  readonly #events: ClusterEvents;
  readonly #engines = new Map<string, ManagedEngine>();
  readonly #running = new Set<Promise<void>>();
  #outOfService = new Set<string>();
  #saving: Promise<void> = Promise.resolve();
  #signal: AbortSignal | undefined;
  #fail: (error: unknown) => void = () => undefined;

  constructor(options: EngineOptions, deps: EngineSetDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#log = deps.log;
    this.#events = new ClusterEvents(deps.clock, deps.log);
  }

  get all(): readonly Engine[] {
    return [...this.#engines.values()].sort((a, b) => (a.addr < b.addr ? -1 : 1));
  }

  get active(): readonly Engine[] {
    return this.all.filter((engine) => (engine as ManagedEngine).isActive);
  }

  /** Sets the addresses that discovery currently reports, as `host:port`. May be called before {@link run}. */
  setAddresses(addrs: readonly string[]): void {
    const wanted = new Set(addrs);
    // Removals come first, so that an engine whose address changed is never present twice.
    for (const [addr, engine] of this.#engines) {
      if (wanted.has(addr)) continue;
      this.#engines.delete(addr);
      engine.leave();
    }
    for (const addr of wanted) {
      if (this.#engines.has(addr)) continue;
      const engine = new ManagedEngine(addr, this.#options, this.#deps, {
        events: this.#events,
        isInService: (addr) => !this.#outOfService.has(addr),
        admit: (engine) => this.#admit(engine),
      });
      this.#engines.set(addr, engine);
      this.#start(engine);
    }
  }

  async run(signal: AbortSignal): Promise<void> {
    this.#outOfService = new Set(await this.#deps.outOfService.load(signal));
    const failed = new Promise<never>((_, reject) => {
      this.#fail = reject;
    });
    using running = new LinkedController(signal);
    this.#signal = running.signal;
    for (const engine of this.#engines.values()) {
      engine.touch();
      this.#start(engine);
    }
    const following = this.#followOthers(running.signal).catch((error: unknown) => {
      if (!running.signal.aborted) this.#fail(error);
    });
    try {
      await Promise.race([aborted(signal), failed]);
    } finally {
      this.#signal = undefined;
      running.abort(canceled('managing engines'));
      await Promise.all(this.#running);
      await this.#saving;
      await following;
    }
  }

  watch(listener: (event: ClusterEvent) => void): Disposable {
    return this.#events.watch(listener);
  }

  /**
   * The events of all engines, as for `docker events --since --until`: remembered past events if either is given, then
   * new ones until `untilMs`. Ends with ResourceExhausted when 10,000 events wait for the reader.
   */
  events(sinceMs: number | undefined, untilMs: number | undefined, signal: AbortSignal): AsyncIterable<ClusterEvent> {
    return this.#events.events(sinceMs, untilMs, signal);
  }

  async setInService(name: string, isInService: boolean): Promise<void> {
    const named = this.all.filter(({ view }) => view.addr === name || view.name === name);
    const engine = this.#engines.get(name) ?? (named[0] as ManagedEngine | undefined);
    if (engine === undefined) {
      throw new SwarmError(Code.NOT_FOUND, `no engine has the name or address ${name}: \`docker info\` lists them`);
    }
    if (named.length > 1 && !this.#engines.has(name)) {
      const addrs = named.map(({ view }) => view.addr).join(', ');
      throw refusal(`several engines are called ${name}: give one of ${addrs}`);
    }
    if (isInService) this.#outOfService.delete(engine.addr);
    else this.#outOfService.add(engine.addr);
    engine.touch();
    const addrs = [...this.#outOfService].sort();
    // Saves run one after the other, so that the last change wins.
    const saved = this.#saving.then(() => this.#deps.outOfService.save(addrs));
    this.#saving = saved.catch((error: unknown) => {
      this.#log.error(
        { error: errorText(error) },
        'a restart of the manager will forget which engines are out of service',
      );
    });
    await saved;
  }

  /** Applies the changes that other managers make to which engines are in service. */
  async #followOthers(signal: AbortSignal): Promise<void> {
    const { outOfService } = this.#deps;
    for await (const _ of outOfService.changes?.(signal) ?? []) {
      await this.#saving;
      const saving = this.#saving;
      const addrs = await outOfService.load(signal);
      // A save that this manager has started meanwhile wins; it triggers another change.
      if (saving !== this.#saving) continue;
      this.#outOfService = new Set(addrs);
      for (const engine of this.#engines.values()) engine.touch();
    }
  }

  #start(engine: ManagedEngine): void {
    if (this.#signal === undefined) return;
    const run: Promise<void> = engine
      .run(this.#signal)
      .catch((error: unknown) => this.#fail(error))
      .finally(() => this.#running.delete(run));
    this.#running.add(run);
  }

  /**
   * Cloned machines share an engine id, so equal ids are allowed. But every engine creates its own `bridge` network: if
   * that is the same too, this is one engine with two addresses, and its containers would appear twice.
   */
  #admit(engine: ManagedEngine): void {
    const own = identityOf(engine);
    const other = this.active.find((other) => own.bridge !== undefined && isSame(identityOf(other), own));
    if (other === undefined) return;
    throw new SwarmError(
      Code.ALREADY_EXISTS,
      `ID duplicated. ${own.id} shared by this node ${engine.addr} and another node ${other.view.addr}`,
    );
  }
}

interface Identity {
  readonly id: string;
  readonly bridge: string | undefined;
}

function identityOf({ view }: Engine): Identity {
  return {
    id: view.id.slice(0, view.id.lastIndexOf('|')),
    bridge: view.networks.find(({ Name }) => Name === 'bridge')?.Id,
  };
}

function isSame(left: Identity, right: Identity): boolean {
  return left.id === right.id && left.bridge === right.bridge;
}
