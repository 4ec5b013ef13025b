import { explainOlderLeader, type StackVolume } from '../../../api/index.js';
import { argv, Code, commandLine, isSwarmError, oneLine, SwarmError } from '../../../base/index.js';
import { unlessUnknown } from '../../../features/leader-abilities.js';
import { askForVariables } from '../../../features/variables/client/stored-variables.js';
import { confirm } from '../confirm.js';
import { nodeNames } from '../names.js';
import { errorLine, ReportedFailure } from '../program.js';
import { backupText } from '../render/last-backup.js';
import type { Session } from '../session.js';
import { removeAndTell } from './remove.js';

/** Lists the stack's volumes, asks, removes the stack, and then deletes only the volumes that it has listed. */
export async function removeWithVolumes(session: Session, stack: string, isConfirmed: boolean): Promise<void> {
  const { data, stream } = session;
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
    await session.note(
      oneLine(
        one.keepReason === ''
          ? `delete ${titleOf(one)}${leftovers} (${backup})`
          : `keep ${titleOf(one)}: ${one.keepReason}`,
      ),
    );
  }
  await session.notes(warnings.map(oneLine), 'Warning: ');
  const chosen = volumes.filter(({ keepReason }) => keepReason === '');
  // A volume that stays may need its password.
  const { variables = [] } = (await askForVariables(session, stack)) ?? {};
  let keepsData = chosen.length < volumes.length;
  if (variables.length > 0) await session.note(`${keepsData ? 'keep' : 'delete'} the stored variables of ${stack}`);
  const count = chosen.length === 1 ? '1 volume' : `${chosen.length} volumes`;
  if (!isConfirmed) await confirm(session, `Remove stack ${stack}, and permanently delete its logs and ${count}?`);
  await removeAndTell(session, stack, { flag: '--volumes', volumes: volumes.map(nameOf) });
  await removeLogs(session, stack);
  let hasFailed = false;
  for (const one of chosen) {
    try {
      const { kept } = await data.removeStackData({ stack, volume: nameOf(one), nodeIds: one.nodeIds }, stream);
      // Somebody may have written to an old copy since the listing.
      const spared = kept.filter(
        (copy) => nameOf(copy) === nameOf(one) && copy.nodeIds.every((id) => one.nodeIds.includes(id)),
      );
      const nodeIds = one.nodeIds.filter((id) => !spared.some((copy) => copy.nodeIds.includes(id)));
      await session.print(`removed ${titleOf({ ...one, nodeIds })}`);
      for (const copy of spared) await session.print(oneLine(`kept ${titleOf(copy)}: ${copy.keepReason}`));
      keepsData ||= spared.length > 0;
    } catch (error) {
      if (!isSwarmError(error) || session.signal.aborted) throw error;
      hasFailed = true;
      await session.terminal.writeError(
        errorLine(new SwarmError(error.code, `cannot remove ${titleOf(one)}: ${error.message}`)),
      );
    }
  }
  if (!hasFailed && !keepsData && variables.length > 0)
    await session.variables.updateVariables({ stack, remove: variables }, session.call);
  if (!hasFailed) return;
  await session.note(
    `swarmctl: to remove the rest, fix the cause, and run ${commandLine(argv`swarmctl stack rm --volumes ${stack}`)}`,
  );
  throw new ReportedFailure();
}

/** Only warns, because a node that does not answer may never have had a task of the stack. */
async function removeLogs(session: Session, stack: string): Promise<void> {
  const reply = await session.storedLogs.removeLogs({ stack }, session.call).catch(unlessUnknown);
  const warnings = (reply?.failures ?? []).map((failure) =>
    oneLine(`${failure}, and keeps any logs of ${stack} until they expire or you repeat this command`),
  );
  await session.notes(warnings, 'Warning: ');
}

function nameOf({ volume }: StackVolume): string {
  return volume?.name ?? '';
}

function explain(error: unknown): never {
  if (!isSwarmError(error, Code.PERMISSION_DENIED)) return explainOlderLeader('remove the volumes of a stack')(error);
  throw new SwarmError(
    error.code,
    'nothing was removed: --volumes needs the role admin; leave it out, or ask an admin',
  );
}
