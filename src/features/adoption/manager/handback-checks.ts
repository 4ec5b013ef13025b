import { posix } from 'node:path';

import {
  CopyCause,
  CopyStanding,
  DataLoss_Fate,
  DataLoss_Kind,
  type DataLoss,
  type HandbackPlan,
} from '../../../api/index.js';
import { argv, commandLine, errorText, isSwarmError } from '../../../base/index.js';
import { lossOfKind, withLossId } from '../../../specs/losses.js';
import { FULL_SEARCH } from '../../data/manager/copy-finder.js';
import type { DataDeps } from '../../data/manager/deps.js';
import type { DataServer } from '../../data/manager/index.js';
import { RemoteVolume } from '../../data/manager/remote-volume.js';
import { lossesOfCopies, type Consequence, type KnownCopy } from '../../data/model/index.js';
import { storedVariables } from '../../variables/model/records.js';
import { DOT_ENV } from '../../variables/model/variables.js';
import { DEFAULT_FILES } from '../model/file-flags.js';
import { variableLosses } from '../model/handback-variables.js';
import { unrecordedUses } from './handback-plan.js';

/**
 * A handback moves volumes to the project's node, and delivers their files to where Compose expects them. That node may
 * have earlier files in those places. This function asks what they hold, and returns the plan with the answers. A copy
 * that another contains is listed as unchanged, and will be deleted. Any other is set aside, and is a loss. So are the
 * copies of volumes without a record, which stay on their nodes, and the volumes that Compose will not find.
 */
export async function withCopiesChecked(
  stack: string,
  plan: HandbackPlan,
  { deps, copies: finder }: DataServer['shared'],
  signal: AbortSignal,
): Promise<HandbackPlan> {
  const { nodeId } = plan;
  const replaced = plan.moves.flatMap((move) => move.replaced);
  const deliveries = plan.deliveries.filter(({ isInPlace }) => !isInPlace);
  const targets = deliveries.flatMap(({ to }) => to.value ?? []);
  const otherVolumes = deliveries.flatMap(({ to }) => (to.case === 'otherVolume' ? to.value : []));
  const unrecorded = deps.store.view((tx) => unrecordedUses(tx, stack)).map(({ volume }) => volume);
  const volumes = [
    ...replaced,
    ...deliveries.map(({ volume }) => volume),
    ...otherVolumes,
    ...unrecorded,
    ...plan.unseenVolumes,
  ];
  if (volumes.length === 0) return plan;
  const { copies } = await finder.find({ volumes, detailsNodeId: nodeId }, FULL_SEARCH, signal);
  const inTheWay = copies.filter(
    (copy) => copy.nodeId === nodeId && (replaced.includes(copy.name) || targets.includes(copy.directory || copy.name)),
  );
  const elsewhere = copies.filter(
    (copy) => unrecorded.includes(copy.volume) && copy.standing === CopyStanding.CURRENT && copy.nodeId !== nodeId,
  );
  const unseen = copies.filter(
    ({ name, standing }) => plan.unseenVolumes.includes(name) && standing === CopyStanding.CURRENT,
  );
  const losses = [
    ...plan.losses,
    ...lossesOfCopies(inTheWay, setAside),
    ...lossesOfUnrecorded(elsewhere, nodeId),
    ...lossesOfCopies(unseen, () => leftBehind('Compose starts without them unless you copy them')),
  ];
  const isContained = (name: string): boolean =>
    inTheWay.some((copy) => copy.name === name && copy.standing === CopyStanding.CONTAINED);
  const moves = plan.moves.map((move) => ({ ...move, unchanged: move.replaced.filter(isContained) }));
  return { ...plan, moves, losses };
}

/** If the swarm does not know the project's node, the user may start Compose on the node of this very copy. */
function lossesOfUnrecorded(copies: readonly KnownCopy[], projectNodeId: string): readonly DataLoss[] {
  if (projectNodeId !== '') return lossesOfCopies(copies, () => leftBehind('stays there unused'));
  const losses = lossesOfCopies(copies, () => leftBehind('stays there unused unless you start Compose on that node'));
  return losses.map((loss) => ({ ...loss, isUncertain: true }));
}

/** What was written after the move has never been served, and no earlier request has given it up. */
function setAside({ departure, hostname }: KnownCopy): Consequence {
  const consequence = { fate: DataLoss_Fate.SET_ASIDE, outcome: 'will be set aside' };
  if (departure?.cause !== CopyCause.OTHER_WRITER) return consequence;
  const text = `to keep that, first copy it from ${hostname} into a task with swarmctl task cp`;
  return { ...consequence, advice: { text, command: '' }, request: 'handback' };
}

function leftBehind(outcome: string): Consequence {
  return { fate: DataLoss_Fate.LEFT_BEHIND, outcome, request: 'handback' };
}

/**
 * Warns if the project's node no longer has the Compose files, so that the command which starts Compose would fail while
 * the application is down. A node that cannot tell gets no warning.
 */
export async function missingFileWarnings(
  { isAdopted, nodeId, hostname, directory, composeFiles }: HandbackPlan,
  deps: DataDeps,
  signal: AbortSignal,
): Promise<string[]> {
  if (!isAdopted || directory === '') return [];
  const node = new RemoteVolume('all', nodeId, deps, signal);
  try {
    for (const file of [...composeFiles.slice(0, 1), ...DEFAULT_FILES]) {
      const { envFile } = await node.ask({ case: 'readEnvFile', value: posix.resolve(directory, file) });
      if (envFile.length > 0) return [];
    }
  } catch (error) {
    if (!isSwarmError(error) || signal.aborted) throw error;
    return [];
  }
  return [`found no Compose file in ${directory} on ${hostname}: put the project there before you remove the stack`];
}

/**
 * Compares the variables that the swarm stores for the stack with the env files on the project's node.
 * After the handback, Compose reads only those files.
 */
export async function compareVariables(
  stack: string,
  { nodeId, hostname, directory }: HandbackPlan,
  deps: DataDeps,
  signal: AbortSignal,
): Promise<readonly DataLoss[]> {
  const stored = deps.store.view((tx) => storedVariables(tx, stack));
  if (stored.length === 0) return [];
  const list = commandLine(argv`swarmctl stack env ls ${stack} --print`);
  const manualAdvice = (why: string): readonly DataLoss[] => {
    const text = `Compose reads no stored variables, and ${why}`;
    const loss = lossOfKind(DataLoss_Kind.SETTING, DOT_ENV, text, 'first compare its env files with the output of');
    return [withLossId({ ...loss, remedyCommand: list, isUncertain: true }, stack)];
  };
  if (directory === '') return manualAdvice("the project's folder is unknown");
  // Every request to the node names a volume. This one is about no volume, so `all` is only a placeholder.
  const node = new RemoteVolume('all', nodeId, deps, signal);
  const texts = new Map<string, string>();
  try {
    for (const file of new Set([DOT_ENV, ...stored.map((variable) => variable.file)])) {
      const { envFile } = await node.ask({ case: 'readEnvFile', value: posix.resolve(directory, file) });
      texts.set(file, new TextDecoder().decode(envFile));
    }
  } catch (error) {
    if (!isSwarmError(error) || signal.aborted) throw error;
    return manualAdvice(`its files cannot be read (${errorText(error)})`);
  }
  return variableLosses(stored, { stack, hostname, texts });
}
