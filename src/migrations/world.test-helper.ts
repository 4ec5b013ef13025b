import { featureLog, SILENT_LOGGER } from '../base/index.js';
import { SeededRandom } from '../sim/random.js';
import type { Store } from '../store/index.js';
import type { MigrateDeps } from './migrate.js';

export const RANDOM = new SeededRandom(1);

/** `failures` gets the errors that a run has survived. */
export function depsFor(store: Store): MigrateDeps & { readonly failures: readonly unknown[] } {
  const failures: unknown[] = [];
  const log = featureLog(undefined, 'migrations', SILENT_LOGGER);
  const error = (fields: Readonly<Record<string, unknown>>): void => void failures.push(fields['err']);
  return { store, random: RANDOM, failures, log: { ...log, error } };
}
