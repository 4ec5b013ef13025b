// Builds the `swarmctl data move` that messages advise.
import type { DataRecord, Node } from '../../../api/index.js';
import { argv, type Argv } from '../../../base/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { copyAt } from './copy-list.js';

/**
 * @param to the node's name. Without one, the user has to choose a node.
 * @param replaced the volumes of which that node has a copy. `--replace` applies only to volumes that are named.
 */
export function moveCommand(volumes: readonly string[], to = 'NODE', replaced: readonly string[] = []): Argv {
  const names = [...new Set([...volumes, ...replaced])];
  return replaced.length === 0
    ? argv`swarmctl data move ${names} --to ${to}`
    : argv`swarmctl data move ${names} --to ${to} --replace`;
}

/**
 * The volumes that have left a copy on the node, and for which `--replace` can be advised without a look at that copy.
 */
export function replaceableOn(node: Node | undefined, records: readonly DataRecord[]): readonly string[] {
  if (node === undefined || !runsSwarmd(node)) return [];
  const hasOldCopy = (record: DataRecord): boolean =>
    node.id !== record.nodeId && copyAt(record, { nodeId: node.id, name: record.volume })?.isFound === false;
  return records.filter(hasOldCopy).map(({ volume }) => volume);
}
