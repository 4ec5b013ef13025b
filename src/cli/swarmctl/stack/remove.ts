import { shownNodeName } from '../../../api/index.js';
import { argv, Code, commandLine, isSwarmError, listOf, oneLine, shellWord, SwarmError } from '../../../base/index.js';
import { readAdopted } from '../../../features/adoption/client/adopted-project.js';
import { recordedVolumes } from '../../../features/data/client/node-volumes.js';
import {
  RemovalsRefused,
  removeStack,
  type KeptVolume,
  type RemovalEvent,
} from '../../../features/deployments/client/index.js';
import { folderOfVolume } from '../../../features/folders/model/folder-names.js';
import { askForVariables } from '../../../features/variables/client/stored-variables.js';
import { nodeNames, type Names } from '../names.js';
import type { Advice } from '../render/report.js';
import type { Session } from '../session.js';

/** What a removal has done, and what it leaves behind. */
interface Removed {
  readonly lines: readonly string[];
  /** Whether `--volumes` would find something to delete. */
  readonly keepsData: boolean;
}

/** Removes a stack, and ends with what it leaves behind. */
export async function removeKeepingData(session: Session, stack: string): Promise<void> {
  const { lines, keepsData } = await removeAndShow(session, stack);
  const deletion = { text: 'to delete its data too', command: commandLine(argv`swarmctl stack rm --volumes ${stack}`) };
  const next = [...(keepsData ? [deletion] : []), ...(await adviseWayBack(session, stack))];
  await session.report.result(lines.join('\n'), { next, isOutput: true });
}

/** After a plain removal. Only admins can ask for a plan, and only a current leader has one. */
async function adviseWayBack(session: Session, stack: string): Promise<readonly Advice[]> {
  const advice: Advice[] = [];
  try {
    const adopted = await readAdopted(session, stack);
    const hasFolders = (await recordedVolumes(session)).some(({ name }) => folderOfVolume(stack, name) !== undefined);
    if (adopted !== undefined)
      advice.push({ text: 'to go back to Compose with the current data, run', command: wayBack(stack) });
    if (!hasFolders) return advice;
    const { deliveries, hostname } = await session.handbacks.planHandback({ stack }, session.call);
    for (const { volume, to } of deliveries.filter((one) => one.to.case === 'directory' && !one.isInPlace)) {
      const remedy = `the current files are in volume ${volume}, and ${wayBack(stack)} brings them back`;
      session.report.warn(`${to.value} on ${hostname} is outdated: ${remedy}`);
    }
  } catch (error) {
    if (!isSwarmError(error) || session.signal.aborted) throw error;
  }
  return advice;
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
    const command = commandLine(argv`swarmctl stack rm ${listed?.flag ?? []} ${stack}`);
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
  return { lines, keepsData: begun.kept?.some(isPlain) === true };
}

/** A local volume that nothing else uses. */
function isPlain(volume: KeptVolume): volume is KeptVolume & { kind: 'local' } {
  return volume.kind === 'local' && volume.user === undefined;
}

/** The plain volumes of a node share a line. With `--verbose`, each has one that tells how to delete it by hand. */
function keptLinesOf(session: Session, volumes: readonly KeptVolume[], names: Names): readonly string[] {
  const plain = session.report.isVerbose ? [] : volumes.filter(isPlain);
  const byNode = [...Map.groupBy(plain, (volume) => placeOf(volume, names))].map(
    ([where, own]) =>
      `kept ${own.length === 1 ? 'volume' : 'volumes'} ${listOf(
        own.map(({ name }) => name),
        Infinity,
      )} on ${where}`,
  );
  const others = volumes.filter((volume) => !plain.some((one) => one === volume));
  return [...new Set([...byNode, ...others.map((volume) => keptLine(session, volume, names))])].map(oneLine).sort();
}

function placeOf({ hostname, nodeIds }: KeptVolume & { kind: 'local' }, names: Names): string {
  return hostname ?? nodeIds.map((id) => names.get(id) ?? id).join(', ');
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
