import { backOffMs, errorText, GRID_MS, sleep, WakeUp, type Clock, type Random, type Remedy } from '../base/index.js';
import { CHECK_PERIOD_MS } from './check-periods.js';
import { difference } from './difference.js';
import type { WantedPlace } from './facts.js';
import type { FoundItem } from './items.js';
import type { Changes, NetworkMachine, Place } from './machine.js';
import { MachineError } from './machine-error.js';

const RETRY = { factorMs: 50, maxMs: 2_000 };

export interface UpkeepDeps {
  readonly machine: NetworkMachine;
  readonly clock: Clock;
  readonly random: Random;
  /** Called when the place was read. What is wanted depends on what is found, so it must be decided again at once. */
  readonly onRead: (place: Place) => void;
  /** Called after each attempt. `isNews`: it has changed the place, or its failure differs from the last one. */
  readonly onAttempt: (place: Place, isNews: boolean) => void;
}

/** Keeps one place as it is wanted: compares, applies the difference, and repeats. */
export class Upkeep {
  found: readonly FoundItem[] | undefined;
  /** Why the last attempt has failed. */
  failure: string | undefined;
  /** What the user can do about that failure, if the machine has said so. */
  advice: Remedy | undefined;
  /** The last revision that was applied in full. */
  applied = 0;
  #wanted: WantedPlace;
  #revision = 0;
  #periodMs = CHECK_PERIOD_MS;
  /** When the place was last read, and after which share of the period it is read again. */
  #reading = { lastMs: -Infinity, share: 1 };
  /** When the commands of the current change began, and the duration and end of those before. */
  #applyingSinceMs: number | undefined;
  #lastChange = { tookMs: 0, endMs: -Infinity };
  readonly #wakeUp = new WakeUp();

  constructor(
    place: Place,
    private readonly deps: UpkeepDeps,
  ) {
    this.#wanted = { place, items: undefined };
    if (place.kind !== 'container') return;
    // A container is about to start and cannot wait. Reading would tell nothing: its rules are replaced in any case.
    this.found = [];
    this.#planReading();
  }

  get place(): Place {
    return this.#wanted.place;
  }

  get isCurrent(): boolean {
    return this.applied === this.#revision;
  }

  /** The time from now until the place has rested for this multiple of the time that a change takes. */
  restMs(factor: number): number {
    const nowMs = this.deps.clock.monotonicMs();
    const { tookMs, endMs } = this.#lastChange;
    if (this.#applyingSinceMs !== undefined) return factor * Math.max(tookMs, nowMs - this.#applyingSinceMs);
    return Math.max(endMs + factor * tookMs - nowMs, 0);
  }

  want(wanted: WantedPlace, revision: number, periodMs: number): void {
    this.#wanted = wanted;
    this.#periodMs = periodMs;
    this.#revision = revision;
    this.#wakeUp.notify();
  }

  /** Has the place read again. */
  check(): void {
    this.#reading.lastMs = -Infinity;
    this.#wakeUp.notify();
  }

  /** Runs until the signal aborts, and then rejects. A change that has begun is finished first. */
  async run(signal: AbortSignal): Promise<never> {
    const { clock, onAttempt } = this.deps;
    for (let failures = 0; ; ) {
      await this.#wakeUp.waitUntil(clock, this.#readAtMs, signal);
      const before = this.failure;
      let hasChanged = false;
      try {
        hasChanged = await this.#attempt(signal);
        [this.failure, failures] = [undefined, 0];
      } catch (error) {
        [this.failure, failures] = [errorText(error), failures + 1];
        this.advice = error instanceof MachineError ? error.advice : undefined;
        this.check();
      }
      onAttempt(this.place, hasChanged || this.failure !== before);
      if (failures > 0) await sleep(clock, backOffMs(failures, RETRY), signal);
    }
  }

  /** On the grid of periodic work, so that readings add no wake-ups of their own. */
  get #readAtMs(): number {
    const { lastMs, share } = this.#reading;
    return (Math.floor(lastMs / GRID_MS) + Math.ceil((share * this.#periodMs) / GRID_MS)) * GRID_MS;
  }

  async #attempt(signal: AbortSignal): Promise<boolean> {
    const { machine, clock, onRead } = this.deps;
    if (clock.monotonicMs() >= this.#readAtMs) {
      this.#planReading();
      this.found = await machine.read(this.place);
      // Nothing is decided any more, and the last decision does not fit what was found.
      signal.throwIfAborted();
      onRead(this.place);
    }
    const { place, items } = this.#wanted;
    const revision = this.#revision;
    if (items === undefined) return false;
    const changes = difference(items, this.found ?? []);
    const differs = changes.put.length + changes.remove.length > 0;
    if (differs) await this.#apply(place, changes);
    [this.found, this.applied] = [items, revision];
    return differs;
  }

  async #apply(place: Place, changes: Changes): Promise<void> {
    const { machine, clock } = this.deps;
    const sinceMs = clock.monotonicMs();
    this.#applyingSinceMs = sinceMs;
    try {
      await machine.apply(place, changes);
    } finally {
      this.#applyingSinceMs = undefined;
      this.#lastChange = { tookMs: clock.monotonicMs() - sinceMs, endMs: clock.monotonicMs() };
    }
  }

  /** Chance keeps the places from being read all at once. */
  #planReading(): void {
    const { clock, random } = this.deps;
    this.#reading = { lastMs: clock.monotonicMs(), share: 1 - random.float() / 4 };
  }
}
