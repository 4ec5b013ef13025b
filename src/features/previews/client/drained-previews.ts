import { shownNodeName, type DataVolume, type Node } from '../../../api/index.js';
import { commandLine, listOf } from '../../../base/index.js';
import { previewsAmong, previewWords } from '../../../specs/preview-tasks.js';
import type { Connection } from '../../connection.js';
import { volumesOn, type NodeVolumes } from '../../data/client/node-volumes.js';
import { isLeaderStock } from '../../leader-abilities.js';
import { prefixOf } from '../model/records.js';
import { moveCommand } from '../../data/model/move-command.js';
import { readPreviews } from './previews.js';

/** What previews have on a node. A safe drain waits for none of it. */
export interface DrainedPreviews {
  /** The previews that have tasks or volumes there. */
  readonly names: readonly string[];
  readonly volumes: readonly string[];
}

/**
 * The volumes with which a safe drain has to deal, and apart from them what previews have on the node. A stock leader
 * drains a preview like any other stack.
 */
export async function volumesToDrain(
  connection: Connection,
  node: Node,
): Promise<NodeVolumes & { readonly previews: DrainedPreviews }> {
  if (isLeaderStock((await connection.control.listNodes({}, connection.call)).nodes))
    return { ...(await volumesOn(connection, node)), previews: { names: [], volumes: [] } };
  const [{ recorded }, previews, { tasks }] = await Promise.all([
    volumesOn(connection, node),
    readPreviews(connection),
    connection.control.listTasks({ filters: { nodeIds: [node.id] } }, connection.call),
  ]);
  const ownerOf = ({ name, stack }: DataVolume): string => stack || (prefixOf(name) ?? '');
  const staying = recorded.filter((volume) => previews.has(ownerOf(volume)));
  return {
    node,
    recorded: recorded.filter((volume) => !staying.includes(volume)),
    previews: {
      names: [...new Set([...previewsAmong(tasks), ...staying.map(ownerOf)])].sort(),
      volumes: staying.map(({ name }) => name),
    },
  };
}

/** What a safe drain means for the previews, and how their volumes can follow. Undefined if the node has none. */
export function previewsAdvice(node: Node, { names, volumes }: DrainedPreviews) {
  if (names.length === 0) return undefined;
  const name = shownNodeName(node);
  const stops = `note: the drain does not wait for ${previewWords(names)}, whose tasks on ${name} stop, and start elsewhere if they can`;
  if (volumes.length === 0) return { text: stops, remedies: [] };
  return {
    text: `${stops}\nnote: the data in ${listOf(volumes)} stay on ${name}, so their services wait until it is active again`,
    remedies: [{ text: 'to run those elsewhere', command: commandLine(moveCommand([...volumes])) }],
  };
}
