import { DataLoss_Kind, type DataLoss, type FolderConflicts } from '../../../api/index.js';
import { lossOfKind } from '../../../specs/losses.js';
import type { PlannedSettings } from './changes.js';
import { pathOfSent } from './folder-names.js';

/**
 * Finds the settings that a service has changed too. A node that does not answer may have changed any.
 * @param ask asks the nodes for the conflicts that these settings would have.
 */
export async function replacedSettings(
  stack: string,
  all: readonly PlannedSettings[],
  ask: (planned: PlannedSettings[]) => Promise<readonly FolderConflicts[]>,
): Promise<readonly DataLoss[]> {
  const planned = all.filter(({ settings }) => settings.length > 0);
  if (planned.length === 0) return [];
  return (await ask(planned)).flatMap(({ volume, hostname, conflicts, error }) => {
    const unasked = error === '' ? [] : planned.flatMap((one) => (one.volume === volume ? one.settings : []));
    return [...conflicts.filter(({ id }) => id === ''), ...unasked].map(({ path }) => {
      const name = pathOfSent(stack, volume, path);
      const change = error === '' ? `was changed by a service on ${hostname}` : `cannot be read (${error})`;
      const text = `${name} ${change}, and the project's version would replace it`;
      const remedy = "to keep the service's version, fetch it with swarmctl task cp, and put it into the project";
      return { ...lossOfKind(DataLoss_Kind.SETTING, name, text, remedy), hostname, isUncertain: error !== '' };
    });
  });
}
