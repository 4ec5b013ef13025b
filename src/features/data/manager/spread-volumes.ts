import {
  create,
  DataRecordSchema,
  isOnNode,
  isRunnable,
  nodeName,
  type DataRecord,
  type SpreadRecord,
} from '../../../api/index.js';
import { removeResource, type Batch, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import {
  asksForRecord,
  dataRecord,
  dataResourceName,
  homeOfSpread,
  isMoving,
  moveTarget,
  needsCopyOnEachNode,
  nodesUsing,
  noteCopies,
  recordAfterScaling,
  removeSpreadRecord,
  servicesOf,
  spreadRecordFor,
  spreadRecords,
  spreadVolumes,
  tasksOfVolume,
  volumePatterns,
} from '../model/index.js';
import type { DataDeps } from './deps.js';
import { writeRecords } from './records.js';
import { evict } from './users.js';

type Deps = Pick<DataDeps, 'random' | 'clock'>;

/**
 * Once a service spreads several replicas over nodes, each node needs its own volume. This replaces the data records
 * that the service got while it had one replica by spread records, and notes the nodes of its replicas there.
 */
export function spreadOut(tx: WriteTransaction, serviceId: string, { random }: Deps): void {
  const service = tx.get('service', serviceId);
  if (service === undefined) return;
  for (const volume of volumePatterns(service)) {
    const record = dataRecord(tx, volume);
    if (record?.isUnlabelled !== true || isMoving(record) || moveTarget(record) !== '') continue;
    if (!needsCopyOnEachNode(tx, volume)) continue;
    removeResource(tx, dataResourceName(volume));
    spreadRecords.put(tx, random, spreadRecordFor(record));
  }
  for (const volume of spreadVolumes(service)) {
    if (dataRecord(tx, volume) === undefined) noteCopies(tx, random, volume, nodesBySlot(tx, volume));
  }
}

/**
 * Gives the volumes whose services are back at one replica their data records again. A replica that runs on another
 * node than the volume's home is replaced.
 */
export function gatherSpreadVolumes(batch: Batch, deps: Deps): void {
  for (const spread of batch.update(spreadRecords.all)) {
    const { volume } = spread;
    const next = batch.update((tx) => recordAfterSpreading(tx, spread, deps.clock.nowMs()));
    if (next === 'still spread') continue;
    if (next !== 'none') {
      evict(batch, [volume], next.nodeId, deps);
      writeRecords(batch, [next], deps);
    }
    batch.update((tx) => removeSpreadRecord(tx, volume));
  }
}

function recordAfterSpreading(
  tx: ReadTransaction,
  spread: SpreadRecord,
  nowMs: number,
): DataRecord | 'none' | 'still spread' {
  const { volume, single } = spread;
  // A user has assigned the volume to a node.
  if (dataRecord(tx, volume) !== undefined) return 'none';
  const [inUse, ...alsoInUse] = nodesUsing(tx, volume);
  // Several nodes are in use until the orchestrator has removed the other replicas.
  if (needsCopyOnEachNode(tx, volume) || alsoInUse.length > 0) return 'still spread';
  const services = servicesOf(tx, [volume]);
  const isWanted = services.length === 0 ? single !== undefined : services.some((one) => asksForRecord(one, volume));
  const nodes = spread.nodeIds.flatMap((id) => tx.get('node', id) ?? []);
  const home = homeOfSpread(spread, (id) => tx.get('node', id));
  // The home may have joined again with a new id.
  const likeliest = nodes.find((node) => nodeName(node) === single?.hostname) ?? nodes[0];
  const nodeId = home ?? inUse ?? likeliest?.id;
  if (!isWanted || nodeId === undefined) return 'none';
  const base = (home !== undefined && single) || create(DataRecordSchema, { volume, nodeId, isNew: true });
  // Replicas have used the copies on these nodes, so they must not be marked as outdated.
  const unused = (ids: readonly string[]): string[] => ids.filter((id) => !spread.nodeIds.includes(id));
  const record: DataRecord = {
    ...base,
    isUnlabelled: true,
    // The volume may have been made anew while no record protected it.
    check: undefined,
    earlierNodeIds: unused(base.earlierNodeIds),
    untoldNodeIds: unused(base.untoldNodeIds),
  };
  return nodes
    .filter(({ id }) => id !== nodeId)
    .reduce((result, node) => recordAfterScaling(result, node.id, nodeName(node), nowMs), record);
}

/** The nodes of the tasks that use the volume, with the lowest slot first. */
function nodesBySlot(tx: ReadTransaction, volume: string): readonly string[] {
  return tasksOfVolume(tx, volume)
    .filter((task) => isOnNode(task) && isRunnable(task))
    .sort((a, b) => Number(a.slot - b.slot))
    .map(({ nodeId }) => nodeId);
}
