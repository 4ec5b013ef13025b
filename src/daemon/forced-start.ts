import type { Disk } from '../base/index.js';
import { Mark } from './mark.js';

/** What a start does with `forceNewCluster`. */
export interface ForcedStart {
  /** Whether this start forces a new cluster. */
  readonly forces: boolean;
  /** Whether it is asked to, but an earlier start has done so. */
  readonly isLeftOn: boolean;
  /** The file that a user removes to force once more. */
  readonly markPath: string;
  /** Call it when the node runs. A start that fails before that may be repeated. */
  readonly noteSuccess: () => Promise<void>;
}

/**
 * Lets only the first of several starts in a row force a new cluster. An option that stays in a configuration would
 * otherwise erase what other managers have accepted since.
 * @param directory that of the node.
 */
export async function forceOnce(
  directory: string,
  isAsked: boolean,
  deps: { readonly disk: Disk },
): Promise<ForcedStart> {
  const mark = new Mark(directory, 'forced', deps);
  if (!isAsked) await mark.clear();
  const isLeftOn = await mark.isSet();
  const forces = isAsked && !isLeftOn;
  return { forces, isLeftOn, markPath: mark.path, noteSuccess: async () => (forces ? mark.set() : undefined) };
}
