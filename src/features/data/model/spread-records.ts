// If tasks on several nodes mount one name, each node has its own copy of the volume. A data record would tie them all to
// one node. So for that time, the record is stored as another kind of resource. Its list has the copies to which
// replicas return, and its node is the one to which a single replica returns.
import {
  create,
  DataRecordSchema,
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
import { withCurrentAt } from './copy-changes.js';
import { currentCopies, nodesLeftByScaling, replicaNodesOf } from './copy-list.js';
import { forStorage } from './data-record.js';
import { isPerSlot, volumePatterns } from './local-volumes.js';
import { allowsNode, hasCopyOnEachNode, isLasting, mayHaveCopies } from './staying-volumes.js';

export const SPREAD_KIND = 'com.swarmkit.data.spread';

/** The most current copies that a record has, so that it stays small. */
const NODES_MAX = 64;

const KIND = { name: SPREAD_KIND, description: 'The nodes of local volumes that each replica has its own copy of' };

/** The keys of this kind are the results of `withCaseKept`. */
export const spreadResources = resourceKind(KIND, SpreadRecordSchema, ({ volume }) => withCaseKept(volume));

/** The data record that a resource of this kind holds. */
export function recordInSpread({ volume, single }: SpreadRecord): DataRecord {
  return { ...(single ?? create(DataRecordSchema)), volume };
}

export function spreadRecord(tx: ReadTransaction, volume: string): DataRecord | undefined {
  const spread = spreadResources.get(tx, withCaseKept(volume));
  return spread && recordInSpread(spread);
}

export function spreadRecords(tx: ReadTransaction): readonly DataRecord[] {
  return spreadResources.all(tx).map(recordInSpread);
}

export function putSpreadRecord(tx: WriteTransaction, random: Random, record: DataRecord): void {
  const single = forStorage(record, (id) => tx.get('node', id));
  spreadResources.put(tx, random, create(SpreadRecordSchema, { volume: record.volume, single }));
}

export function removeSpreadRecord(tx: WriteTransaction, volume: string): void {
  spreadResources.remove(tx, withCaseKept(volume));
}

/** The nodes that have a replica's copy of the volume, with the oldest copy first. Empty unless it is spread. */
export function spreadNodesOf(tx: ReadTransaction, volume: string): readonly string[] {
  const record = spreadRecord(tx, volume);
  return record === undefined ? [] : replicaNodesOf(record);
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

/** Notes that replicas use the copies on these nodes. */
export function withReplicasOn(record: DataRecord, nodeIds: readonly string[]): DataRecord {
  return nodeIds.reduce(
    (next, nodeId) =>
      currentCopies(next).length < NODES_MAX ? withCurrentAt(next, { nodeId, name: record.volume }) : next,
    record,
  );
}

/** The node that had the volume's only copy before the service was scaled up. Undefined if it has been removed. */
export function homeOfSpread(
  record: DataRecord | undefined,
  nodeOf: (id: string) => Node | undefined,
): string | undefined {
  return record && nodeOf(record.nodeId)?.id;
}

/** The orchestrator's `FirstNodeRule`: the node with the first copy of the service's volumes. */
export function firstNodeOf(tx: ReadTransaction, service: Service): { nodeId: string; isHome: boolean } | undefined {
  const volumes = volumePatterns(service).filter((pattern) => !isPerSlot(pattern));
  const records = volumes.flatMap((volume) => spreadRecord(tx, volume) ?? []);
  const [home] = records.flatMap((record) => homeOfSpread(record, (id) => tx.get('node', id)) ?? []);
  const nodeId = home ?? (records[0] && replicaNodesOf(records[0])[0]);
  return nodeId === undefined ? undefined : { nodeId, isHome: home !== undefined };
}
