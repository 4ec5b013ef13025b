import {
  canceled,
  Code,
  Isolation,
  isSupervised,
  isSwarmError,
  LinkedController,
  noteFailure,
  Pace,
  sleep,
  WakeUp,
  type Clock,
  type Logger,
} from '../base/index.js';
import { EventFeed } from './event-feed.js';
import type { ObjectEvent, ReadTransaction, Store } from './store.js';
import type { TableName } from './tables.js';

/** Wait before the state is read again after a refused change, so that a full log does not get constant requests. */
const RETRY_MS = 1000;

/** A reconciler that has run this long starts its back-off again. */
const STABLE_MS = 120_000;

/** The rest after a pass that reads all: a multiple of its time, up to a limit. A short pass needs none. */
const REST = { factor: 20, passMsMin: 1, msMax: 250 };

/**
 * Brings stored objects in line with their declared state: records which ones to examine, then acts on their current
 * state.
 */
export interface Reconciler {
  /** Tables whose changes it observes. */
  readonly tables: readonly TableName[];
  /** Selects among their changes. Evaluated by the publisher, so that other changes are never queued. */
  readonly filter?: (event: ObjectEvent) => boolean;
  /**
   * Set if each pass begins by reading all objects of some kind. It then rests in proportion to the time that this has
   * taken, so that a burst of changes in a large swarm gets few passes.
   */
  readonly readsAll?: boolean;
  /** Records what to examine. Must be very cheap: it is called for every change. */
  observe(event: ObjectEvent): void;
  /**
   * Examines the recorded objects and commits the necessary changes. Resolves when they are committed, with the time at
   * which to act again even if nothing changes. A feature does the work on each object in `isolation`.
   */
  act(pace: Pace, isolation: Isolation): Promise<number | undefined>;
}

export interface ReconcilerDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Logger;
  /** Makes the reconciler act although nothing has changed. */
  readonly wakeUp?: WakeUp;
}

/**
 * Runs a reconciler until the signal aborts. Events that arrive while it acts are observed together, before it acts
 * again. So a small change takes effect at once, and large ones need few transactions.
 *
 * After a queue overflow or a refused change, a new reconciler begins with the current state, as after a change of
 * leader. Rejects when the store accepts no more changes, or when an invariant is broken. The reconciler of a
 * supervised feature starts over after these errors too, with back-off, so that the feature's other loops continue.
 * @param begin reads the state that precedes the first event. It must only look things up: `act` does the work.
 */
export async function runReconciler(
  begin: (tx: ReadTransaction) => Reconciler,
  deps: ReconcilerDeps,
  signal: AbortSignal,
): Promise<void> {
  let refusal: Code | undefined;
  let failures = 0;
  const acted = (): void => {
    refusal = undefined;
  };
  while (!signal.aborted) {
    const startMs = deps.clock.monotonicMs();
    try {
      await untilMissed(begin, deps, acted, signal);
      deps.log.warn({}, 'store events were missed: reading the whole state again');
    } catch (error) {
      if (signal.aborted) return;
      if (!isSupervised(deps.log) && (!isSwarmError(error) || LASTING.has(error.code))) throw error;
      if (isSwarmError(error) && error.code !== refusal) {
        deps.log.warn({ error: error.message }, 'the store refused changes, will retry');
        refusal = error.code;
      }
      failures = deps.clock.monotonicMs() - startMs > STABLE_MS ? 1 : failures + 1;
      const waitMs = isSupervised(deps.log) ? noteFailure(deps.log, error, failures) : RETRY_MS;
      await sleep(deps.clock, waitMs, signal).catch(() => undefined);
    }
  }
}

/** Codes of errors that a retry cannot solve: the leadership was lost, or there is a defect. */
const LASTING: ReadonlySet<Code> = new Set([Code.FAILED_PRECONDITION, Code.INTERNAL]);

/** Resolves if events were missed. */
async function untilMissed(
  begin: (tx: ReadTransaction) => Reconciler,
  { store, clock, log, wakeUp = new WakeUp() }: ReconcilerDeps,
  acted: () => void,
  signal: AbortSignal,
): Promise<void> {
  const reconciler = store.view(begin);
  const subscription = store.watch({
    tables: reconciler.tables,
    commits: false,
    ...(reconciler.filter === undefined ? {} : { filter: reconciler.filter }),
  });
  const feed = new EventFeed(subscription, clock, wakeUp);
  using children = new LinkedController(signal);
  const isolation = new Isolation({ clock, log }, signal);
  try {
    for (;;) {
      signal.throwIfAborted();
      const startMs = clock.monotonicMs();
      const acting = reconciler.act(new Pace(clock, children.signal), isolation);
      const readingMs = clock.monotonicMs() - startMs;
      const wakeAtMs = isolation.endPass(startMs, await acting);
      acted();
      if (reconciler.readsAll === true && readingMs >= REST.passMsMin)
        await sleep(clock, Math.min(REST.factor * readingMs, REST.msMax), children.signal);
      const events = await orMissed(feed.next(wakeAtMs, children.signal));
      if (events === undefined) return;
      const pace = new Pace(clock, children.signal);
      for (const event of events) {
        if (event.kind !== 'commit') reconciler.observe(event);
        if (pace.isDue()) await pace.rest();
      }
    }
  } finally {
    children.abort(canceled('the reconciler'));
    subscription[Symbol.dispose]();
    await feed.ended();
  }
}

/** Undefined if the queue has overflowed. */
async function orMissed<T>(events: Promise<T>): Promise<T | undefined> {
  try {
    return await events;
  } catch (error) {
    if (isSwarmError(error, Code.RESOURCE_EXHAUSTED)) return undefined;
    throw error;
  }
}
