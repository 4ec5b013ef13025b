import { oneLine, shellWord } from '../../../base/index.js';
import { shownNodeName } from '../../../api/index.js';
import {
  RemovalsRefused,
  removeStack,
  type KeptVolume,
  type RemovalEvent,
} from '../../../features/deployments/client/index.js';
import { askForVariables } from '../../../features/variables/client/stored-variables.js';
import { nodeNames, type Names } from '../names.js';
import { errorLine, ReportedFailure } from '../program.js';
import type { Session } from '../session.js';

/**
 * Ends with a line for each volume that the stack leaves behind: where it is, and how to delete it.
 * @param listed the volumes that a flag of the command has listed already.
 */
export async function removeAndTell(
  session: Session,
  stack: string,
  listed?: { readonly flag: string; readonly volumes: readonly string[] },
): Promise<void> {
  const begun: { keptLines?: readonly string[] } = {};
  const tell = async (event: RemovalEvent): Promise<void> => {
    switch (event.kind) {
      case 'nothing-to-remove':
        return listed?.volumes.length ? undefined : session.note(`stack ${stack} has nothing to remove`);
      case 'begun': {
        const names = await nodeNames(
          session,
          event.keptVolumes.flatMap((one) => (one.kind === 'local' ? one.nodeIds : [])),
        );
        const kept = event.keptVolumes.filter(
          ({ kind, name }) => !listed || (kind !== 'local' && !listed.volumes.includes(name)),
        );
        begun.keptLines = [...new Set(kept.map((volume) => keptLine(session, volume, names)))].sort();
        return;
      }
      case 'removed':
        return session.print(`removed ${event.what}`);
      case 'refused':
        return session.terminal.writeError(errorLine(event.error));
      case 'waiting':
        return session.note(`waiting until the tasks of ${event.services.join(', ')} have stopped`);
      case 'node-down': {
        const name = oneLine(shownNodeName(event.node));
        return session.note(`swarmctl: warning: node ${name} is down, and may run tasks of the stack until it is back`);
      }
    }
  };
  try {
    await removeStack(session, stack, tell);
  } catch (error) {
    if (begun.keptLines === undefined) throw error;
    const again = `${session.command} stack rm ${listed ? `${listed.flag} ` : ''}${shellWord(stack)}`;
    await session.note(`swarmctl: stack ${stack} is not removed yet: to continue, fix any errors, and run ${again}`);
    throw error instanceof RemovalsRefused ? new ReportedFailure() : error;
  } finally {
    for (const line of begun.keptLines ?? []) await session.print(oneLine(line));
  }
  if (listed?.flag === '--volumes' || !(await askForVariables(session, stack))?.variables.length) return;
  const env = (verb: string): string => `${session.command} stack env ${verb} ${shellWord(stack)}`;
  await session.print(
    `kept the stored variables, which Compose does not read; to see them: ${env('ls --print')}; to delete them: ${env('rm --all')}`,
  );
}

function keptLine({ command }: Session, volume: KeptVolume, names: Names): string {
  const { kind, name } = volume;
  if (kind === 'shared') return `kept volume ${name}; its data are on the storage of its driver`;
  if (kind !== 'local') return `kept cluster volume ${name}; see ${command} volume ls, and ${command} volume rm`;
  const where = volume.hostname ?? volume.nodeIds.map((id) => names.get(id) ?? id).join(', ');
  if (volume.user !== undefined) return `kept volume ${name} on ${where}, which service ${volume.user} uses`;
  const forget = volume.hostname === undefined ? '' : `, then ${command} data forget ${shellWord(name)}`;
  return `kept volume ${name} on ${where}; to delete its data: docker volume rm ${shellWord(name)} there${forget}`;
}
