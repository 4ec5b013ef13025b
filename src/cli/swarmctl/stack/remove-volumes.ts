import {
  CopyStanding,
  DataLoss_Fate,
  explainStockLeader,
  type DataLoss,
  type StackVolume,
} from '../../../api/index.js';
import { argv, Code, commandLine, counted, isSwarmError, oneLine, SwarmError } from '../../../base/index.js';
import { readAdopted } from '../../../features/adoption/client/adopted-project.js';
import { listCopies } from '../../../features/data/client/copies.js';
import { lossOf } from '../../../features/data/model/index.js';
import { unlessUnknown } from '../../../features/leader-abilities.js';
import { askForVariables } from '../../../features/variables/client/stored-variables.js';
import { confirm } from '../confirm.js';
import { nodeNames } from '../names.js';
import { backupText } from '../render/last-backup.js';
import { Failure } from '../render/report.js';
import type { Session } from '../session.js';
import { removeAndShow, wayBack } from './remove.js';

/** Lists the stack's volumes, asks, removes the stack, and then deletes only the volumes that it has listed. */
export async function removeWithVolumes(session: Session, stack: string, isConfirmed: boolean): Promise<void> {
  const { data, stream, report } = session;
  const { volumes, warnings } = await data.listStackData({ stack }, stream).catch(explain);
  const names = await nodeNames(
    session,
    volumes.flatMap(({ nodeIds }) => nodeIds),
  );
  const titleOf = (one: StackVolume): string =>
    oneLine(
      `volume ${nameOf(one)} on ${
        one.nodeIds
          .map((id) => names.get(id) ?? id)
          .sort()
          .join(', ') || 'no node'
      }`,
    );
  for (const one of volumes) {
    const backup = `last backup: ${one.volume && backupText(one.volume, session.clock.nowMs())}`;
    const leftovers = one.leftovers.map((name) => `, with ${name}`).join('');
    await report.note(
      oneLine(
        one.keepReason === ''
          ? `delete ${titleOf(one)}${leftovers} (${backup})`
          : `keep ${titleOf(one)}: ${one.keepReason}`,
      ),
    );
  }
  if (volumes.length === 0) await report.note(`stack ${stack} has no volumes`);
  for (const warning of warnings) report.warn(warning);
  const chosen = volumes.filter(({ keepReason }) => keepReason === '');
  const listedAsKept = volumes.filter(({ keepReason }) => keepReason !== '');
  const losses = chosen.flatMap((one) => one.losses);
  await report.warnOfLosses(losses);
  const staying = new Set(volumes.map(nameOf)).difference(new Set(chosen.map(nameOf)));
  await report.warnOfLosses(await lossesForCompose(session, stack, [...staying]));
  // A volume that stays may need its password.
  const { variables = [] } = (await askForVariables(session, stack)) ?? {};
  let keepsData = listedAsKept.length > 0;
  if (variables.length > 0) await report.note(`${keepsData ? 'keep' : 'delete'} the stored variables of ${stack}`);
  const deleted = chosen.length === 0 ? 'its logs' : `its logs and ${counted(chosen.length, 'volume')}`;
  if (!isConfirmed) await confirm(session, `Remove stack ${stack}, and permanently delete ${deleted}?`);
  const { lines } = await removeAndShow(session, stack, { flag: '--volumes', volumes: volumes.map(nameOf) });
  await removeLogs(session, stack);
  for (const line of lines) await report.print(line);
  const failures: string[] = [];
  for (const one of chosen) {
    try {
      const request = { stack, volume: nameOf(one), nodeIds: one.nodeIds, kept: listedAsKept };
      const { kept } = await data.removeStackData(request, stream);
      // Somebody may have written to an old copy since the listing.
      const spared = kept.filter(
        (copy) => nameOf(copy) === nameOf(one) && copy.nodeIds.every((id) => one.nodeIds.includes(id)),
      );
      const nodeIds = one.nodeIds.filter((id) => !spared.some((copy) => copy.nodeIds.includes(id)));
      await report.print(`removed ${titleOf({ ...one, nodeIds })}`);
      for (const copy of spared) await report.print(oneLine(`kept ${titleOf(copy)}: ${copy.keepReason}`));
      keepsData ||= spared.length > 0;
    } catch (error) {
      if (!isSwarmError(error) || session.signal.aborted) throw error;
      failures.push(`cannot remove ${titleOf(one)}: ${error.message}`);
    }
  }
  const command = commandLine(argv`swarmctl stack rm --volumes ${stack}`);
  if (failures.length > 0)
    throw new Failure(failures.join('; '), { next: { text: 'to remove the rest, fix the cause, and run', command } });
  if (!keepsData && variables.length > 0)
    await session.variables.updateVariables({ stack, remove: variables }, session.call);
  await report.result(`stack ${stack} is removed`);
}

/**
 * If the stack has taken over a Compose project: the current files of those kept volumes that are no longer where
 * Compose looks for them. They are uncertain losses, because the user may deploy the stack again instead.
 */
async function lossesForCompose(session: Session, stack: string, volumes: readonly string[]): Promise<DataLoss[]> {
  const adopted = volumes.length === 0 ? undefined : await readAdopted(session, stack);
  if (adopted === undefined) return [];
  const { copies = [] } = (await listCopies(session, { volumes })) ?? {};
  const outcome = 'stays there, but Compose would start without those files';
  const advice = { text: 'to bring them back before you start Compose', command: wayBack(stack) };
  return [...Map.groupBy(copies, ({ volume }) => volume).values()].flatMap((own) => {
    const current = own.filter(({ standing }) => standing === CopyStanding.CURRENT);
    const hasLeftDirectory = own.some(({ directory, isOutdated }) => directory !== '' && isOutdated);
    if (!hasLeftDirectory && current.some(({ nodeId }) => nodeId === adopted.nodeId)) return [];
    return current
      .flatMap((copy) => lossOf(copy, DataLoss_Fate.LEFT_BEHIND, outcome, advice) ?? [])
      .map((loss) => ({ ...loss, isUncertain: true }));
  });
}

/** Only warns, because a node that does not answer may never have had a task of the stack. */
async function removeLogs(session: Session, stack: string): Promise<void> {
  const reply = await session.storedLogs.removeLogs({ stack }, session.call).catch(unlessUnknown);
  for (const failure of reply?.failures ?? [])
    session.report.warn(`${failure}, and keeps any logs of ${stack} until they expire or you repeat this command`);
}

function nameOf({ volume }: StackVolume): string {
  return volume?.name ?? '';
}

function explain(error: unknown): never {
  if (!isSwarmError(error, Code.PERMISSION_DENIED)) return explainStockLeader('remove the volumes of a stack')(error);
  throw new SwarmError(
    error.code,
    'nothing was removed: --volumes needs the role admin; leave it out, or ask an admin',
  );
}
