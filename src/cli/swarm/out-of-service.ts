import { errorText, type Logger } from '../../base/index.js';
import type { OutOfServiceStore } from '../../classic/engines/index.js';

/**
 * Stores which engines are out of service where all managers see it. Entries in this manager's own file, from a time
 * before it had a shared store, are moved there once.
 */
export function sharedOutOfService(
  shared: Required<OutOfServiceStore>,
  own: OutOfServiceStore,
  log: Logger,
): OutOfServiceStore {
  let known: readonly string[] = [];
  return {
    load: async (signal) => {
      try {
        const there = await shared.load(signal);
        const here = await own.load(signal);
        known = [...new Set([...there, ...here])];
        if (here.length > 0) {
          await shared.save(known);
          await own.save([]);
        }
      } catch (error) {
        signal.throwIfAborted();
        log.error({ error: errorText(error) }, 'the store does not report which engines are out of service');
      }
      return known;
    },
    save: (addrs) => shared.save(addrs),
    changes: (signal) => shared.changes(signal),
  };
}
