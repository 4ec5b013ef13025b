import { isDeepStrictEqual } from 'node:util';

import type { NetworkProblem, NetworkProblems } from '../agent/exec/index.js';
import {
  backOffMs,
  canceled,
  Code,
  errorText,
  isSwarmError,
  LinkedController,
  orAborted,
  runTogether,
  sleep,
  SwarmError,
  type Clock,
  type Logger,
} from '../base/index.js';
import { Conditions } from './conditions.js';
import { EMPTY_SPEC, type NodeSpec } from './node-spec.js';
import { Problems, processFailure } from './problems.js';
import type { NetworkService } from './service.js';

const RETRY = { factorMs: 50, maxMs: 2_000 };
/** The pauses between them add up to five seconds. */
const CLEAR_ATTEMPTS_MAX = 8;

export interface LinkDeps {
  readonly clock: Clock;
  readonly log: Logger;
  /**
   * Connects to this build's network process until the signal aborts, and starts it if necessary. Once the process is
   * gone, all calls reject with Unavailable.
   */
  readonly connect: (signal: AbortSignal) => Promise<NetworkService>;
}

type Change = (spec: NodeSpec) => NodeSpec;

/** swarmd's connection to the network process. It begins at its first use, and keeps the process and its spec there. */
export class Link implements NetworkProblems {
  spec = EMPTY_SPEC;
  current: readonly NetworkProblem[] = [];
  /** Changes from before the first connection. They apply to the spec that an earlier swarmd has left there. */
  #early: Change[] | undefined = [];
  #changes = 0;
  /** The process, with the number of changes that it has. */
  #connected: { readonly service: NetworkService; readonly changes: number } | undefined;
  #running: { readonly life: AbortController; readonly ended: Promise<void> } | undefined;
  readonly #own: Problems;
  readonly #conditions = new Conditions();
  readonly #watchers = new Set<() => void>();

  constructor(private readonly deps: LinkDeps) {
    this.#own = new Problems(deps.clock, deps.log);
  }

  watch(onChanged: () => void): Disposable {
    this.#watchers.add(onChanged);
    return { [Symbol.dispose]: () => void this.#watchers.delete(onChanged) };
  }

  change(change: Change): void {
    this.#start();
    this.#early?.push(change);
    const changed = change(this.spec);
    if (isDeepStrictEqual(changed, this.spec)) return;
    this.spec = changed;
    this.#changes++;
    this.#conditions.notify();
  }

  /**
   * Calls the process once it has all changes so far, and again if it is replaced meanwhile. Throws FailedPrecondition
   * if it cannot be started.
   */
  async call<T>(work: (service: NetworkService) => Promise<T>, signal: AbortSignal): Promise<T> {
    this.#start();
    const changes = this.#changes;
    let lost: NetworkService | undefined;
    const usable = (): NetworkService | undefined => {
      const [problem] = this.#own.current;
      if (problem !== undefined) throw new SwarmError(Code.FAILED_PRECONDITION, problem.reason);
      const { service, changes: known = -1 } = this.#connected ?? {};
      return known >= changes && service !== lost ? service : undefined;
    };
    for (;;) {
      await this.#conditions.until(() => usable() !== undefined, signal);
      const service = usable();
      try {
        if (service !== undefined) return await orAborted(work(service), signal);
      } catch (error) {
        if (signal.aborted || !isGone(error)) throw error;
        lost = service;
      }
    }
  }

  /** Has the process remove everything and end. The next use starts another. */
  async clear(signal: AbortSignal): Promise<void> {
    await this.close();
    // Changes that arrive meanwhile must not connect.
    this.#running ??= { life: new AbortController(), ended: Promise.resolve() };
    try {
      for (let failures = 1; ; failures++) {
        try {
          return await this.#withProcess((service) => orAborted(service.clear(), signal), signal);
        } catch (error) {
          if (failures === CLEAR_ATTEMPTS_MAX) throw error;
          await sleep(this.deps.clock, backOffMs(failures, RETRY), signal);
        }
      }
    } finally {
      this.spec = EMPTY_SPEC;
      this.#early = [];
      this.#running = undefined;
      this.#own.update([]);
      this.#tell([]);
    }
  }

  /** Ends the connection. The process continues. */
  async close(): Promise<void> {
    this.#running?.life.abort(canceled('the connection to the network process'));
    await this.#running?.ended;
  }

  #start(): void {
    if (this.#running !== undefined) return;
    const life = new AbortController();
    this.#running = { life, ended: this.#run(life.signal).catch(() => undefined) };
  }

  async #run(signal: AbortSignal): Promise<never> {
    const { clock, log } = this.deps;
    for (let failures = 0; ; failures++) {
      const error = await this.#withProcess((service) => this.#serve(service, signal), signal).catch(errorText);
      const wasConnected = this.#connected !== undefined;
      this.#connected = undefined;
      signal.throwIfAborted();
      if (wasConnected) {
        failures = 1;
        log.warn({ error }, 'the network process has ended: starting another');
      }
      this.#own.update([processFailure(this.spec, error ?? '')]);
      if (this.#own.current.length > 0) this.#tell(this.#own.current);
      await sleep(clock, backOffMs(failures, RETRY), signal);
    }
  }

  async #withProcess(work: (service: NetworkService) => Promise<void>, signal: AbortSignal): Promise<undefined> {
    using life = new LinkedController(signal);
    try {
      await work(await this.deps.connect(life.signal));
    } finally {
      life.abort(canceled('the connection to the network process'));
    }
  }

  async #serve(service: NetworkService, signal: AbortSignal): Promise<void> {
    const left = await orAborted(service.spec(), signal);
    this.spec = this.#early?.reduce((spec, change) => change(spec), left) ?? this.spec;
    this.#early = undefined;
    await runTogether(signal, [(inner) => this.#send(service, inner), (inner) => this.#listen(service, inner)]);
  }

  async #send(service: NetworkService, signal: AbortSignal): Promise<never> {
    for (;;) {
      const changes = this.#changes;
      await orAborted(service.want(this.spec), signal);
      this.#connected = { service, changes };
      this.#own.update([]);
      this.#conditions.notify();
      await this.#conditions.until(() => this.#changes > changes, signal);
    }
  }

  async #listen(service: NetworkService, signal: AbortSignal): Promise<never> {
    for (;;) this.#tell(await orAborted(service.problems(this.current), signal));
  }

  #tell(problems: readonly NetworkProblem[]): void {
    if (isDeepStrictEqual(problems, this.current)) return;
    this.current = problems;
    this.#conditions.notify();
    for (const watcher of this.#watchers) watcher();
  }
}

function isGone(error: unknown): boolean {
  return isSwarmError(error, Code.UNAVAILABLE) || isSwarmError(error, Code.CANCELED);
}
