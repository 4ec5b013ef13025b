import { create, DataRecordSchema } from '../../../api/index.js';
import { servicesGroupedWith } from '../../../specs/groups.js';
import { removeResource, type Batch, type ReadTransaction } from '../../../store/index.js';
import {
  dataRecord,
  dataRecords,
  dataResourceName,
  earlierNodesOf,
  isMoving,
  isOnEachNode,
  mountsVolume,
  putDataRecord,
  servicesOf,
  sourcesWithOptions,
  volumePatterns,
} from '../model/index.js';
import type { DataDeps } from './deps.js';
import { withCompanions } from './rules.js';
import { evict, isDeclaredAs, movesWithoutCopy } from './users.js';

/**
 * Updates the records of a service's volumes that have driver options. If it turns out that each node is meant to have
 * its own instance of such a volume, the record is removed. A tmpfs or a volume that is bound to a host directory is
 * reassigned to the node of the volumes that are mounted with it, and the other tasks that mount it move there too.
 */
export function keepOptionVolumes(batch: Batch, serviceId: string, deps: Pick<DataDeps, 'random' | 'clock'>): void {
  for (const volume of batch.update((tx) => recordedWithOptions(tx, serviceId))) {
    if (batch.update((tx) => isOnEachNode(tx, volume))) {
      batch.update((tx) => removeResource(tx, dataResourceName(volume)));
      continue;
    }
    const nodeId = batch.update((tx) => nodeToFollow(tx, volume));
    if (nodeId === undefined) continue;
    batch.update((tx) => putDataRecord(tx, deps.random, create(DataRecordSchema, { volume, nodeId, isNew: true })));
    evict(batch, [volume], nodeId, deps);
  }
}

function recordedWithOptions(tx: ReadTransaction, serviceId: string): readonly string[] {
  const service = tx.get('service', serviceId);
  const task = service?.spec?.task;
  if (service === undefined || sourcesWithOptions(task).length === 0) return [];
  return dataRecords(tx).flatMap((record) =>
    mountsVolume(service, record.volume) && !isMoving(record) ? record.volume : [],
  );
}

/**
 * The node to which a tmpfs or a bound directory is to be reassigned: the one that has all other volumes that are
 * mounted with it. Undefined if there is no such node, or the volume is there already.
 */
function nodeToFollow(tx: ReadTransaction, volume: string): string | undefined {
  if (!movesWithoutCopy(tx, volume)) return undefined;
  const companions = withCompanions(tx, [volume], followsGroup(tx, volume) ? 'groups' : 'tasks');
  const withFiles = companions.filter((other) => !movesWithoutCopy(tx, other));
  const [nodeId, ...others] = new Set(withFiles.flatMap((other) => dataRecord(tx, other)?.nodeId ?? []));
  return others.length === 0 && nodeId !== dataRecord(tx, volume)?.nodeId ? nodeId : undefined;
}

/**
 * Whether a tmpfs or bound directory is reassigned to the node that has the volumes of its services' groups. A group is
 * a set of services that the label `com.swarmkit.group` keeps on one node. A bound directory follows only if the group
 * has moved away from the directory's node: merely adding the label must not take a service away from its files.
 */
function followsGroup(tx: ReadTransaction, volume: string): boolean {
  const { nodeId } = dataRecord(tx, volume) ?? {};
  const elsewhere = [...new Set(servicesGroupedWith(tx, servicesOf(tx, [volume])).flatMap(volumePatterns))]
    .flatMap((other) => dataRecord(tx, other) ?? [])
    .filter((record) => record.nodeId !== nodeId);
  return elsewhere.some((record) => earlierNodesOf(record)[0] === nodeId || !isDeclaredAs(tx, volume, 'bound'));
}
