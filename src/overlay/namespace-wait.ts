import { sleep, type Clock } from '../base/index.js';

/**
 * The namespace is looked for this often, or after this share of the wait so far: on a slow machine, the checks would
 * take the time that the engine needs.
 */
const PERIOD = { leastMs: 4, share: 0.02 };

/** Waits for a container's namespace. Engines before 28 create it only after they have taken its veth pairs. */
export async function untilNamespace(exists: () => boolean, clock: Clock, signal: AbortSignal): Promise<void> {
  const sinceMs = clock.monotonicMs();
  while (!exists()) {
    await sleep(clock, Math.max(PERIOD.leastMs, PERIOD.share * (clock.monotonicMs() - sinceMs)), signal);
  }
}
