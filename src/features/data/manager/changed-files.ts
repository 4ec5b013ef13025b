import { SECOND_MS, within } from '../../../base/index.js';
import type { ChangeQuestion } from '../model/index.js';
import type { DataDeps } from './deps.js';
import { RemoteVolume } from './remote-volume.js';

/** Enough to look at a million files. A failed service may be down meanwhile. */
const ANSWER_MS = 20 * SECOND_MS;

/** Asks the nodes whether files of these volumes have changed. The result lacks the volumes of nodes that cannot tell. */
export async function askForChanges(
  questions: readonly ChangeQuestion[],
  deps: Pick<DataDeps, 'store' | 'clock' | 'tunnels'>,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, boolean>> {
  const changed = new Map<string, boolean>();
  const ask = async ({ volume, nodeId, sinceMs }: ChangeQuestion): Promise<void> => {
    const { isChanged } = await within(deps.clock, ANSWER_MS, signal, (limited) =>
      new RemoteVolume(volume, nodeId, deps, limited).ask({ case: 'changedSinceMs', value: sinceMs }),
    );
    if (isChanged !== undefined) changed.set(volume, isChanged);
  };
  await Promise.allSettled(questions.map(ask));
  signal.throwIfAborted();
  return changed;
}
