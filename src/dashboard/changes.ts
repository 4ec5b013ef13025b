import { WatchActionKind } from '../api/index.js';
import { Code, sleep, SwarmError, type Clock } from '../base/index.js';
import type { Manager, ObjectChange, StoredObjects } from './manager.js';
import { KINDS } from './model/rows.js';
import type { Described } from './rows-of.js';

/** How often the store beside this server is looked at. Browsers hear of changes less often. */
const POLL_MS = 100;

const EVERY_CHANGE = (WatchActionKind.WATCH_ACTION_CREATE |
  WatchActionKind.WATCH_ACTION_UPDATE |
  WatchActionKind.WATCH_ACTION_REMOVE) as WatchActionKind;

/**
 * The changes of all objects that the pages show. The first list is empty: from then on, no change is missed. Throws
 * when the manager ends.
 *
 * @param isPresent whether it is still the manager of this machine, which a store does not tell
 */
export function changesAt(
  manager: Manager,
  { clock, isPresent }: { readonly clock: Clock; readonly isPresent: () => boolean },
  signal: AbortSignal,
): AsyncGenerator<readonly ObjectChange[], void, undefined> {
  const { store } = manager;
  return store === undefined ? watched(manager, signal) : stored(store, clock, isPresent, signal);
}

/** Costs a busy manager a fraction of a stream of messages. */
async function* stored(
  store: StoredObjects,
  clock: Clock,
  isPresent: () => boolean,
  signal: AbortSignal,
): AsyncGenerator<readonly ObjectChange[], void, undefined> {
  using subscription = store.watch();
  yield [];
  while (isPresent()) {
    const changes = subscription.take();
    if (changes.length > 0) yield changes;
    await sleep(clock, POLL_MS, signal);
  }
  throw ended();
}

async function* watched(
  { watch }: Manager,
  signal: AbortSignal,
): AsyncGenerator<readonly ObjectChange[], void, undefined> {
  const entries = KINDS.map((kind) => ({ kind, action: EVERY_CHANGE }));
  // The first message has no events. It confirms the stream.
  for await (const { events } of watch.watch({ entries }, { signal })) {
    yield events.flatMap(({ action, object }): readonly ObjectChange[] => {
      const chosen = object?.Object;
      const kind = KINDS.find((known) => known === chosen?.case);
      if (chosen?.value === undefined || kind === undefined) return [];
      const isRemoved = action === WatchActionKind.WATCH_ACTION_REMOVE;
      return [{ kind, value: chosen.value as Described, isRemoved }];
    });
  }
  throw ended();
}

function ended(): SwarmError {
  return new SwarmError(Code.UNAVAILABLE, 'the manager ended the stream');
}
