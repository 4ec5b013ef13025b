import {
  CopyCause,
  create,
  DataRecordSchema,
  nodeName,
  TaskState,
  taskState,
  type Copy,
  type DataRecord,
  type Service,
} from '../../../api/index.js';
import { by, removeResource, type Batch, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import {
  asksForRecord,
  byLastUse,
  copiedVolumes,
  currentCopies,
  dataRecord,
  dataResourceName,
  departure,
  externalRecord,
  homeOfSpread,
  isLasting,
  isMoving,
  lastNodesOf,
  livesApart,
  localVolumesOf,
  mayHaveCopies,
  moveTarget,
  nodesUsing,
  outgrowsRecord,
  putSpreadRecord,
  removeSpreadRecord,
  replicaNodesOf,
  servicesOf,
  spreadRecord,
  spreadRecords,
  staysWithData,
  tasksOfVolume,
  volumePatterns,
  withLeftOn,
  withoutStandby,
  withReplicasOn,
  withRunOn,
} from '../model/index.js';
import type { DataDeps } from './deps.js';
import { writeRecords } from './records.js';
import { evict } from './users.js';

type Deps = Pick<DataDeps, 'random' | 'clock'>;

/**
 * Once tasks have to run on several nodes, each node needs its own volume. This turns the data records that the swarm
 * has made by itself into spread records, and notes there which copies the replicas use.
 */
export function spreadOut(tx: WriteTransaction, serviceId: string, { random, clock }: Deps): void {
  const service = tx.get('service', serviceId);
  if (service === undefined) return;
  for (const volume of volumePatterns(service)) {
    const record = dataRecord(tx, volume);
    if (record?.isUnlabelled !== true || isMoving(record) || moveTarget(record) !== '') continue;
    const users = servicesOf(tx, [volume]);
    if (users.some(({ spec }) => staysWithData(spec))) continue;
    if (!outgrowsRecord(service, record) && !isNeededElsewhere(tx, volume, record.nodeId)) continue;
    removeResource(tx, dataResourceName(volume));
    putSpreadRecord(tx, random, withoutStandby(record));
  }
  for (const volume of copiedVolumes(service)) {
    if (dataRecord(tx, volume) !== undefined || externalRecord(tx, volume)?.isShared === true) continue;
    const record = spreadRecord(tx, volume) ?? create(DataRecordSchema, { volume });
    const next = withUseOfReplicas(tx, record, serviceId, clock.nowMs());
    if (next !== record) putSpreadRecord(tx, random, next);
  }
}

/** Makes current the copies on which the service's replicas have started, and leaves those that have lost theirs. */
function withUseOfReplicas(tx: ReadTransaction, record: DataRecord, serviceId: string, nowMs: number): DataRecord {
  const [used, known] = [lastNodesOf(tx, record.volume), replicaNodesOf(record)];
  const started = nodesBySlot(tx, serviceId, record.volume).filter((id) => used.has(id) || !known.includes(id));
  const next = started.reduce(withRunOn, withReplicasOn(record, started));
  // A copy does not lose its replica while none has a node, nor before it has had one.
  const unused = currentCopies(next).filter(({ nodeId, hasRun }) => used.size > 0 && hasRun && !used.has(nodeId));
  return withoutReplicas(tx, next, unused, nowMs);
}

/** No replica returns to a removed node. */
function withoutReplicas(tx: ReadTransaction, record: DataRecord, copies: readonly Copy[], nowMs: number): DataRecord {
  const why = departure(CopyCause.SCALING, nowMs);
  return copies.reduce((next, { nodeId }) => withLeftOn(next, nodeId, tx.get('node', nodeId) && why), record);
}

/**
 * Gives the volumes whose services are back at one replica their data records again. A replica that runs on another
 * node than the volume's home is replaced.
 */
export function gatherSpreadVolumes(batch: Batch, deps: Deps): void {
  for (const spread of batch.update(spreadRecords)) {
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
  spread: DataRecord,
  nowMs: number,
): DataRecord | 'none' | 'still spread' {
  const { volume, copies } = spread;
  // A user has assigned the volume to a node.
  if (dataRecord(tx, volume) !== undefined) return 'none';
  const [inUse, ...alsoInUse] = nodesUsing(tx, volume);
  const services = servicesOf(tx, [volume]);
  const isLabelled = services.some(({ spec }) => staysWithData(spec));
  // Several nodes are in use until the orchestrator has removed the other replicas.
  if (alsoInUse.length > 0 || (!isLabelled && hasSeveralCopies(tx, volume, services))) return 'still spread';
  const isWanted = services.length === 0 ? spread.nodeId !== '' : services.some((one) => asksForRecord(one, volume));
  const nodes = replicaNodesOf(spread).flatMap((id) => tx.get('node', id) ?? []);
  const home = homeOfSpread(spread, (id) => tx.get('node', id));
  // The home may have joined again with a new id.
  const likeliest = nodes.find((node) => nodeName(node) === spread.hostname) ?? nodes[0];
  const nodeId = home ?? inUse ?? likeliest?.id;
  if (!isWanted || nodeId === undefined) return 'none';
  if (!isLabelled && isNeededElsewhere(tx, volume, nodeId)) return 'still spread';
  const base = home === undefined ? create(DataRecordSchema, { volume, nodeId, isNew: true, copies }) : spread;
  const others = currentCopies(base).filter((copy) => copy.nodeId !== nodeId);
  // The volume may have been made anew while no record protected it.
  return { ...withoutReplicas(tx, base, others, nowMs), isUnlabelled: true, check: undefined };
}

/** Whether a service has several tasks, or services have last used different copies, even if one of them waits now. */
function hasSeveralCopies(tx: ReadTransaction, volume: string, services: readonly Service[]): boolean {
  if (services.some((service) => mayHaveCopies(service, volume))) return true;
  const used = byLastUse(tasksOfVolume(tx, volume)).filter(({ nodeId }) => tx.get('node', nodeId) !== undefined);
  const last = services.filter(isLasting).flatMap(({ id }) => used.find(({ serviceId }) => serviceId === id) ?? []);
  return new Set(last.map(({ nodeId }) => nodeId)).size > 1;
}

/** Whether one of the volume's services has never used it on this node, and {@link livesApart} from the others. */
function isNeededElsewhere(tx: ReadTransaction, volume: string, nodeId: string): boolean {
  const [users, home] = [servicesOf(tx, [volume]), tx.get('node', nodeId)];
  if (users.length < 2 || home === undefined) return false;
  const there = tasksOfVolume(tx, volume).filter((task) => task.nodeId === nodeId);
  const nodes = tx.find('node', by.all());
  return users.some(
    (user) => !there.some(({ serviceId }) => serviceId === user.id) && livesApart(user, users, home, nodes),
  );
}

/** The nodes on which the service's replicas have last started with the volume, with the lowest slot first. */
function nodesBySlot(tx: ReadTransaction, serviceId: string, volume: string): readonly string[] {
  const started = byLastUse(tx.find('task', by.service(serviceId))).filter(
    (task) =>
      taskState(task) >= TaskState.STARTING &&
      task.desiredState < TaskState.REMOVE &&
      localVolumesOf(task).includes(volume) &&
      tx.get('node', task.nodeId) !== undefined,
  );
  return [...Map.groupBy(started, ({ slot }) => slot).values()]
    .flatMap(([last]) => last ?? [])
    .sort((a, b) => Number(a.slot - b.slot))
    .map(({ nodeId }) => nodeId);
}
