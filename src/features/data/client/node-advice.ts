import {
  CopyCause,
  DataLoss_Fate,
  shownNodeName,
  type DataCopy,
  type DataLoss,
  type DataVolume,
} from '../../../api/index.js';
import { argv, commandLine, listOf } from '../../../base/index.js';
import { DATA_LABEL, lossOf, nodeTrouble } from '../model/index.js';
import type { NodeVolumes } from './node-volumes.js';

/** What a drain means for the node's volumes, and the commands that let their tasks run again. */
export function drainAdvice(volumes: NodeVolumes) {
  const { node, recorded } = volumes;
  const name = shownNodeName(node);
  const lines = recorded.map(({ name: volume, services }) =>
    services.length === 0
      ? `note: volume ${volume} stays on ${name}, and no service uses it`
      : `warning: volume ${volume} stays on ${name}, so ${listOf(services)} cannot run while the node is drained`,
  );
  const remedies = [
    { text: 'to run elsewhere', command: moveCommand(recorded) },
    { text: 'to run there again', command: commandLine(argv`swarmctl node activate ${name}`) },
  ];
  return { lines: [...unrecordedLines(volumes), ...lines], remedies: recorded.length > 0 ? remedies : [] };
}

/**
 * Warns that the node's volumes would be lost. It is shown after the removal of the node was refused, because the user
 * may try `--force` next.
 */
export function refusedRemovalAdvice({ node, recorded }: NodeVolumes): readonly string[] {
  if (recorded.length === 0) return [];
  const name = shownNodeName(node);
  const volumes = listOf(recorded.map(withServices), Infinity);
  const first = nodeTrouble(node) === 'down' ? 'bring it back, and run' : 'run';
  return [
    `warning: a removal of ${name} would take the files of ${volumes} out of the swarm: first ${first} ${moveCommand(recorded)}`,
  ];
}

/**
 * The writes that leave the swarm with a node. If the node is down, a copy that a move may have left there is not
 * reported, because nothing suggests that it has changed.
 */
export function removalLosses(nodeId: string, copies: readonly DataCopy[]): readonly DataLoss[] {
  const isHarmless = ({ isSeen, isOutdated, departure }: DataCopy): boolean =>
    !isSeen && isOutdated && (departure?.cause === CopyCause.MOVE || departure?.cause === CopyCause.UNKNOWN);
  return copies
    .filter((copy) => copy.nodeId === nodeId && !isHarmless(copy))
    .flatMap((copy) => lossOf(copy, DataLoss_Fate.LEFT_BEHIND, 'leaves the swarm with that node') ?? []);
}

/** What the removal of a node has meant for its volumes, and how to get the files back. */
export function removalAdvice(volumes: NodeVolumes): readonly string[] {
  const { node, recorded } = volumes;
  const name = shownNodeName(node);
  const lines = recorded.map((volume) => {
    const restore = commandLine(argv`swarmctl data restore ${volume.name}`);
    const forget = commandLine(argv`swarmctl data forget ${volume.name}`);
    const choices = [
      ...(volume.backupJob ? [`to restore its backup: ${restore}`] : []),
      ...(volume.services.length === 0 ? [`if you do not need it: ${forget}`] : []),
    ];
    const loss = volume.services.length === 0 ? '' : `, so ${listOf(volume.services)} cannot run`;
    return [`warning: volume ${volume.name} has left the swarm with ${name}${loss}`, ...choices].join('; ');
  });
  const assign = commandLine(argv`swarmctl data assign ${recorded.map((one) => one.name)} --node NODE`);
  const remedy = `if that machine still has the files, let it join again, and run ${assign}`;
  return [...unrecordedLines(volumes), ...lines, ...(recorded.length > 0 ? [remedy] : [])];
}

function unrecordedLines({ node, unrecorded }: NodeVolumes): readonly string[] {
  if (unrecorded.length === 0) return [];
  return [
    `warning: tasks start elsewhere without the files of ${listOf(unrecorded, Infinity)}, which stay on ${shownNodeName(node)}; ` +
      `the label ${DATA_LABEL}=stay keeps a service with its volumes`,
  ];
}

function withServices({ name, services }: DataVolume): string {
  return services.length === 0 ? name : `${name} (${listOf(services)})`;
}

function moveCommand(volumes: readonly DataVolume[]): string {
  return commandLine(argv`swarmctl data move ${volumes.map(({ name }) => name)} --to NODE`);
}
