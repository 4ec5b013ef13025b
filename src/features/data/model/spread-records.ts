// If tasks on several nodes mount one name, each node has its own copy of the volume. A data record would tie them all to
// one node. So for that time, a spread record takes its place. It remembers the nodes with copies, to which replicas
// return, and the data record, to whose node a single replica returns.
import {
  CopyCause,
  create,
  SpreadRecordSchema,
  withCaseKept,
  type DataRecord,
  type Node,
  type Service,
  type SpreadRecord,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { fellowMembers } from '../../../specs/members.js';
import { resourceKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { isPerSlot, volumePatterns } from './local-volumes.js';
import { allowsNode, hasCopyOnEachNode, isLasting, mayHaveCopies } from './staying-volumes.js';

export const SPREAD_KIND = 'com.swarmkit.data.spread';

/** The most nodes that a record remembers, so that it stays small. */
const NODES_MAX = 64;

const KIND = { name: SPREAD_KIND, description: 'The nodes of local volumes that each replica has its own copy of' };

/** The keys of this kind are the results of `withCaseKept`. */
export const spreadRecords = resourceKind(KIND, SpreadRecordSchema, ({ volume }) => withCaseKept(volume));

export function spreadRecord(tx: ReadTransaction, volume: string): SpreadRecord | undefined {
  return spreadRecords.get(tx, withCaseKept(volume));
}

export function removeSpreadRecord(tx: WriteTransaction, volume: string): void {
  spreadRecords.remove(tx, withCaseKept(volume));
}

/** The spread record that takes the place of a data record. */
export function spreadRecordFor(single: DataRecord): SpreadRecord {
  const nodeIds = [...new Set([single.nodeId, ...nodesLeftByScaling(single)])];
  return create(SpreadRecordSchema, { volume: single.volume, nodeIds, single });
}

/** The nodes on which removed replicas have left their copies of the volume. */
export function nodesLeftByScaling({ formerCopies }: DataRecord): readonly string[] {
  return formerCopies
    .filter(({ departure, isDeleted }) => departure?.cause === CopyCause.SCALING && !isDeleted)
    .map(({ nodeId }) => nodeId);
}

/**
 * Whether the service's tasks need more copies than the one that the record names. Further replicas share that copy,
 * unless the service is spread, or they have had their own copies before.
 */
export function outgrowsRecord(service: Service, record: DataRecord): boolean {
  const { volume, isUnlabelled } = record;
  const hasLeftCopies = mayHaveCopies(service, volume) && nodesLeftByScaling(record).length > 0;
  return isUnlabelled && (hasCopyOnEachNode(service, volume) || hasLeftCopies);
}

/**
 * Whether a service that has not used the volume on this node is meant to have its own copy elsewhere, and not the
 * files of the other services that mount the name. It is so if its constraints allow only other nodes, or if it is
 * another member of their replicated group.
 */
export function livesApart(service: Service, others: readonly Service[], home: Node, nodes: readonly Node[]): boolean {
  const lasting = others.filter((other) => other.id !== service.id && isLasting(other));
  if (!isLasting(service) || lasting.length === 0) return false;
  if (fellowMembers(service, lasting).length > 0) return true;
  return !allowsNode(service, home) && nodes.some((node) => allowsNode(service, node));
}

/** Notes that these nodes have a copy of the volume. */
export function noteCopies(tx: WriteTransaction, random: Random, volume: string, nodeIds: readonly string[]): void {
  const record = spreadRecord(tx, volume) ?? create(SpreadRecordSchema, { volume });
  const known = record.nodeIds.filter((id) => tx.get('node', id) !== undefined);
  const all = [...new Set([...known, ...nodeIds])].slice(0, NODES_MAX);
  if (all.length > known.length) spreadRecords.put(tx, random, { ...record, nodeIds: all });
}

/** The node that had the volume's only copy before the service was scaled up. Undefined if it has been removed. */
export function homeOfSpread(
  record: SpreadRecord | undefined,
  nodeOf: (id: string) => Node | undefined,
): string | undefined {
  return record?.single && nodeOf(record.single.nodeId)?.id;
}

/** The orchestrator's `FirstNodeRule`: the node with the first copy of the service's volumes. */
export function firstNodeOf(tx: ReadTransaction, service: Service): { nodeId: string; isHome: boolean } | undefined {
  const volumes = volumePatterns(service).filter((pattern) => !isPerSlot(pattern));
  const records = volumes.flatMap((volume) => spreadRecord(tx, volume) ?? []);
  const [home] = records.flatMap((record) => homeOfSpread(record, (id) => tx.get('node', id)) ?? []);
  const nodeId = home ?? records[0]?.nodeIds[0];
  return nodeId === undefined ? undefined : { nodeId, isHome: home !== undefined };
}
