import type { Resumption } from '../engine-api/index.js';
import { Mark } from './mark.js';
import { findsMajority, type AskingDeps } from './other-managers.js';

/** What a start does with `forceNewCluster`. */
export interface ForcedStart {
  /** Whether this start forces a new cluster. */
  readonly forces: boolean;
  /** Whether it is asked to, but an earlier start has done so. */
  readonly isLeftOn: boolean;
  /** Whether it is asked to, but enough managers run. */
  readonly isNeedless: boolean;
  /** The file that a user removes to force once more. */
  readonly markPath: string;
  /** Call it when the node runs. A start that fails before that may be repeated. */
  readonly noteSuccess: () => Promise<void>;
}

/**
 * Lets only the first of several starts in a row force a new cluster, and only if too few managers run for a majority.
 * The others would follow the forced one, and drop all that it has missed.
 * @param directory that of the node.
 */
export async function forceOnce(
  directory: string,
  asked: Resumption,
  deps: AskingDeps,
  signal: AbortSignal,
): Promise<ForcedStart> {
  const mark = new Mark(directory, 'forced', deps);
  const isAsked = asked.forceNewCluster === true;
  if (!isAsked) await mark.clear();
  const isLeftOn = await mark.isSet();
  const isFirst = isAsked && !isLeftOn;
  const isNeedless = isFirst && (await findsMajority(directory, asked, deps, signal));
  return {
    forces: isFirst && !isNeedless,
    isLeftOn,
    isNeedless,
    markPath: mark.path,
    noteSuccess: async () => (isFirst ? mark.set() : undefined),
  };
}
