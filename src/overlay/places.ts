import { isDeepStrictEqual } from 'node:util';

import { canceled, LinkedController, WakeUp } from '../base/index.js';
import { checkPeriods } from './check-periods.js';
import type { WantedPlace } from './facts.js';
import { placeKey, type Place } from './machine.js';
import { Upkeep, type UpkeepDeps } from './upkeep.js';

interface Kept {
  readonly upkeep: Upkeep;
  readonly ended: Promise<void>;
  /** What the loop was told last. */
  told?: { readonly wanted: WantedPlace; readonly periodMs: number };
}

/** A loop for each place, so that one that fails or hangs holds up no other. */
export class Places {
  /** Counts the calls of {@link want}. */
  revision = 0;
  readonly #kept = new Map<string, Kept>();
  #wanted: ReadonlyMap<string, WantedPlace> = new Map();
  #crash: unknown;
  readonly #crashed = new WakeUp();

  constructor(
    private readonly deps: UpkeepDeps,
    private readonly signal: AbortSignal,
  ) {}

  get all(): readonly Upkeep[] {
    return [...this.#kept.values()].map(({ upkeep }) => upkeep);
  }

  get(place: Place): Upkeep | undefined {
    return this.#kept.get(placeKey(place))?.upkeep;
  }

  /** Places that were wanted before are emptied, and so are the left-overs that are not wanted. */
  want(places: readonly WantedPlace[], leftovers: readonly Place[]): void {
    this.revision++;
    this.#wanted = new Map(places.map((wanted) => [placeKey(wanted.place), wanted]));
    for (const place of [...places.map((wanted) => wanted.place), ...leftovers]) this.#keep(place);
    const periodOf = checkPeriods(places);
    for (const [key, kept] of this.#kept) {
      const { upkeep } = kept;
      const wanted = this.#wanted.get(key) ?? { place: upkeep.place, items: [] };
      const told = { wanted, periodMs: periodOf(wanted) };
      // Most decisions leave most places as they are. A place that is no longer wanted needs one more attempt to end.
      const isUnchanged = this.#wanted.has(key) && upkeep.failure === undefined && isDeepStrictEqual(told, kept.told);
      kept.told = told;
      if (!isUnchanged) upkeep.want(wanted, this.revision, told.periodMs);
    }
  }

  /** Whether these places have been as wanted, at this revision or later. Those that are gone count too. */
  haveApplied(places: readonly Place[], revision: number): boolean {
    if (this.revision < revision) return false;
    return places.every((place) => {
      const upkeep = this.get(place);
      return upkeep === undefined || upkeep.isCurrent || upkeep.applied >= revision;
    });
  }

  /** Rejects when a loop has ended with a bug, because nobody would keep its place any more, or when the signal aborts. */
  async watch(signal: AbortSignal): Promise<never> {
    await this.#crashed.wait(signal);
    throw this.#crash;
  }

  /** Resolves when the signal has ended all loops. */
  async ended(): Promise<void> {
    await Promise.all([...this.#kept.values()].map(({ ended }) => ended));
  }

  #keep(place: Place): void {
    const key = placeKey(place);
    if (this.#kept.has(key)) return;
    const life = new LinkedController(this.signal);
    const onAttempt = (attempted: Place, isNews: boolean): void => {
      if (upkeep.isCurrent && !this.#wanted.has(key)) {
        this.#kept.delete(key);
        life.abort(canceled('the upkeep of a place'));
      }
      this.deps.onAttempt(attempted, isNews);
    };
    const upkeep = new Upkeep(place, { ...this.deps, onAttempt });
    const ended = upkeep.run(life.signal).catch((error: unknown) => {
      life[Symbol.dispose]();
      if (life.signal.aborted && error === life.signal.reason) return;
      this.#crash ??= error;
      this.#crashed.notify();
    });
    this.#kept.set(key, { upkeep, ended });
  }
}
