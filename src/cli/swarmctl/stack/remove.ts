import { shownNodeName } from '../../../api/index.js';
import { argv, Code, commandLine, isSwarmError, listOf, oneLine, shellWord, SwarmError } from '../../../base/index.js';
import { readAdopted } from '../../../features/adoption/client/adopted-project.js';
import {
  RemovalsRefused,
  removeStack,
  type KeptVolume,
  type RemovalEvent,
} from '../../../features/deployments/client/index.js';
import { askForVariables } from '../../../features/variables/client/stored-variables.js';
import { nodeNames, type Names } from '../names.js';
import type { Advice } from '../render/report.js';
import type { Session } from '../session.js';

/** What a removal has done, and what it leaves behind. */
interface Removed {
  readonly lines: readonly string[];
  readonly kept: readonly KeptVolume[];
}

/** Removes a stack, and ends with what it leaves behind. */
export async function removeKeepingData(session: Session, stack: string): Promise<void> {
  const { lines, kept } = await removeAndShow(session, stack);
  for (const warning of outdatedDirectoryWarnings(stack, kept)) session.report.warn(warning);
  const deletion = { text: 'to delete its data too', command: commandLine(argv`swarmctl stack rm --volumes ${stack}`) };
  const next = [...(kept.some(isPlain) ? [deletion] : []), ...(await adviseWayBack(session, stack))];
  await session.report.result(lines.join('\n'), { next, isOutput: true });
}

/** After a plain removal. Only a current leader knows whether the stack has taken over a Compose project. */
async function adviseWayBack(session: Session, stack: string): Promise<readonly Advice[]> {
  const adopted = await readAdopted(session, stack).catch((error: unknown) => {
    if (!isSwarmError(error) || session.signal.aborted) throw error;
  });
  if (adopted === undefined) return [];
  return [{ text: 'to go back to Compose with the current data, run', command: wayBack(stack) }];
}

/** Compose would start on the directory from which a folder's files have moved away. */
function outdatedDirectoryWarnings(stack: string, kept: readonly KeptVolume[]): readonly string[] {
  return kept.filter(isLocal).flatMap(({ name, nodeIds, copies = [] }) => {
    const remedy = `the current files are in volume ${name}, and ${wayBack(stack)} brings them back`;
    return copies
      .filter(({ directory, isOutdated }) => directory !== '' && isOutdated && nodeIds.length > 0)
      .map(({ directory, hostname }) => `${directory} on ${hostname} is outdated: ${remedy}`);
  });
}

export function wayBack(stack: string): string {
  return commandLine(argv`swarmctl stack rm --to-compose ${stack}`);
}

/** @param listed the volumes that a flag of the command has listed already. */
export async function removeAndShow(
  session: Session,
  stack: string,
  listed?: { readonly flag: string; readonly volumes: readonly string[] },
): Promise<Removed> {
  const { report } = session;
  const begun: { kept?: readonly KeptVolume[]; names?: Names; isEmpty?: boolean } = {};
  const refusals: string[] = [];
  const tell = async (event: RemovalEvent): Promise<void> => {
    switch (event.kind) {
      case 'nothing-to-remove':
        begun.isEmpty = true;
        return listed?.volumes.length ? undefined : report.note(`stack ${stack} has nothing to remove`);
      case 'begun':
        begun.names = await nodeNames(
          session,
          event.keptVolumes.flatMap((one) => (one.kind === 'local' ? one.nodeIds : [])),
        );
        begun.kept = event.keptVolumes.filter(
          ({ kind, name }) => !listed || (kind !== 'local' && !listed.volumes.includes(name)),
        );
        return;
      case 'removed':
        return report.isVerbose ? session.print(`removed ${event.what}`) : undefined;
      case 'refused':
        return void refusals.push(event.error.message);
      case 'waiting':
        return report.note(`waiting until the tasks of ${listOf(event.services)} have stopped`);
      case 'node-down':
        return report.warn(
          `node ${shownNodeName(event.node)} is down, and may run tasks of the stack until it is back`,
        );
    }
  };
  const keptLines = () => keptLinesOf(session, begun.kept ?? [], begun.names ?? new Map());
  await removeStack(session, stack, tell).catch(async (error: unknown) => {
    if (begun.kept === undefined) throw error;
    for (const line of keptLines()) await report.print(line);
    const command = commandLine(['swarmctl', 'stack', 'rm', ...(listed ? [listed.flag] : []), ...argv`${stack}`]);
    const next = { text: 'to continue, fix any errors, and run', command };
    report.explain({ interruption: 'interrupted', standing: [`stack ${stack} is not removed yet`], next });
    throw error instanceof RemovalsRefused ? new SwarmError(Code.ABORTED, refusals.join('; ')) : error;
  });
  const lines = [...(begun.isEmpty || report.isVerbose ? [] : [`removed stack ${stack}`]), ...keptLines()];
  if (listed?.flag !== '--volumes' && (await askForVariables(session, stack))?.variables.length) {
    const env = (verb: string): string => `${session.command} stack env ${verb} ${shellWord(stack)}`;
    lines.push(
      `kept the stored variables, which Compose does not read; to see them: ${env('ls --print')}; to delete them: ${env('rm --all')}`,
    );
  }
  return { lines, kept: begun.kept ?? [] };
}

function isLocal(volume: KeptVolume): volume is KeptVolume & { kind: 'local' } {
  return volume.kind === 'local';
}

/** A local volume that nothing else uses. */
function isPlain(volume: KeptVolume): volume is KeptVolume & { kind: 'local' } {
  return isLocal(volume) && volume.user === undefined;
}

/** The plain volumes of a node share a line. With `--verbose`, each has one that tells how to delete it by hand. */
function keptLinesOf(session: Session, all: readonly KeptVolume[], names: Names): readonly string[] {
  const volumes = all.filter((volume) => volume.kind !== 'local' || volume.nodeIds.length > 0);
  const plain = session.report.isVerbose ? [] : volumes.filter(isPlain);
  const byNode = [...Map.groupBy(plain, (volume) => placeOf(volume, names))].map(
    ([where, own]) =>
      `kept ${own.length === 1 ? 'volume' : 'volumes'} ${listOf(
        own.map(({ name }) => name),
        Infinity,
      )} on ${where}`,
  );
  const others = volumes.filter((volume) => !plain.some((one) => one === volume));
  const lines = new Set([...byNode, ...others.map((volume) => keptLine(session, volume, names))]);
  const old = all
    .filter(isLocal)
    .flatMap(({ copies = [] }) => copies.filter(({ isOutdated, directory }) => isOutdated && directory === ''));
  const oldLine = `kept ${old.length} old ${old.length === 1 ? 'copy' : 'copies'}; see ${session.command} data ls`;
  return [...[...lines].map(oneLine).sort(), ...(old.length === 0 ? [] : [oldLine])];
}

function placeOf({ hostname, nodeIds, copies }: KeptVolume & { kind: 'local' }, names: Names): string {
  // A node that was removed has only the name that the volume's record remembers.
  const nameOf = (id: string) => names.get(id) ?? copies?.find(({ nodeId }) => nodeId === id)?.hostname ?? hostname;
  return nodeIds
    .map((id) => nameOf(id) ?? id)
    .sort()
    .join(', ');
}

function keptLine({ command }: Session, volume: KeptVolume, names: Names): string {
  const { kind, name } = volume;
  if (kind === 'shared') return `kept volume ${name}; its data are on the storage of its driver`;
  if (kind !== 'local') return `kept cluster volume ${name}; see ${command} volume ls, and ${command} volume rm`;
  const where = placeOf(volume, names);
  if (volume.user !== undefined) return `kept volume ${name} on ${where}, which service ${volume.user} uses`;
  const forget = volume.hostname === undefined ? '' : `, then ${command} data forget ${shellWord(name)}`;
  return `kept volume ${name} on ${where}; to delete its data: docker volume rm ${shellWord(name)} there${forget}`;
}
