import {
  create,
  CopiedNodeSchema,
  msFromTimestamp,
  nodeName,
  type CopiedNode,
  type Examination,
  type NodeCopy,
} from '../../../api/index.js';
import { argv, listOf, remedy } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import type { Diagnosis } from './diagnosis.js';

/** Maximum number of copied nodes in an examination: enough to act on. */
const LISTED_MAX = 50;

export function listCopiedNodes(tx: ReadTransaction, all: readonly NodeCopy[]): CopiedNode[] {
  return [...Map.groupBy(all, ({ nodeId }) => nodeId)].slice(0, LISTED_MAX).flatMap(([nodeId, copies]) => {
    const node = tx.get('node', nodeId);
    if (node === undefined) return [];
    return [create(CopiedNodeSchema, { nodeId, name: nodeName(node), addr: node.status?.addr ?? '', copies })];
  });
}

export function diagnoseCopies(leader: Examination | undefined): readonly Diagnosis[] {
  return (leader?.copiedNodes ?? []).map(({ nodeId, name, addr, copies }) => {
    const unstopped = copies.filter(({ hasStopped }) => !hasStopped);
    const outcome =
      unstopped.length === 0
        ? 'it is refused, and runs no tasks'
        : `it is refused, but ${placesOf(unstopped)} runs stock Docker: it keeps the containers that it has, and takes over if the node goes down`;
    return {
      severity: unstopped.length === 0 ? 'warning' : 'critical',
      code: 'node-copied',
      subject: name,
      what: `node ${name} at ${addr} has ${copies.length === 1 ? 'a copy' : 'copies'}: ${placesOf(copies)}`,
      why: `another machine has the node's certificate, as after cloning a disk; ${outcome}`,
      ...remedy(
        'shut the copy down, or run there:',
        argv`docker swarm leave`,
        'and join it as a new node',
        `if it should replace ${name}, follow its log`,
      ),
      nodeId,
      sinceMs: Math.min(...copies.map(({ since }) => msFromTimestamp(since))),
    };
  });
}

function placesOf(copies: readonly NodeCopy[]): string {
  return listOf(copies.map(({ hostname, addr }) => `${hostname} at ${addr}`));
}
