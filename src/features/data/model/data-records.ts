import {
  create,
  createdMs,
  DataRecordSchema,
  isOnNode,
  isRunnable,
  taskState,
  TaskState,
  type DataRecord,
  type Resource,
  type Service,
  type Task,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { CRON_LABEL, CRON_OF_LABEL } from '../../../specs/labels.js';
import { runsSwarmd, stockManagers } from '../../../specs/node-programs.js';
import { by, putResource, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { withCurrentAt, withHomeCopy, withLeftOn, withRunOn } from './copy-changes.js';
import { DATA_KIND, dataRecordIn, dataResource, dataResourceName, forStorage, nodeTrouble } from './data-record.js';
import { externalRecord } from './external-records.js';
import { isPlainService } from './kept-volumes.js';
import {
  hasLocalVolume,
  isPerSlot,
  localVolumesOf,
  mountsFixedName,
  mountsVolume,
  slotOfVolume,
  sourcesWith,
  staysWithData,
  storageIn,
  volumePatterns,
} from './local-volumes.js';
import { putSpreadRecord, spreadNodesOf, spreadRecord } from './spread-records.js';
import { hasCopyOnEachNode, isSpread, mayHaveCopies, staysWithVolume } from './staying-volumes.js';

const KIND = { name: DATA_KIND, description: 'The nodes of local volumes, for swarmctl data' };

/** The record that says on which node the volume is. Undefined if the volume has none. */
export function dataRecord(tx: ReadTransaction, volume: string): DataRecord | undefined {
  const resource = dataResourceOf(tx, volume);
  return resource && dataRecordIn(resource);
}

export function dataResourceOf(tx: ReadTransaction, volume: string): Resource | undefined {
  return tx.find('resource', by.name(dataResourceName(volume)))[0];
}

/** All records, sorted by volume. */
export function dataRecords(tx: ReadTransaction): readonly DataRecord[] {
  const records = tx.find('resource', by.resourceKind(DATA_KIND)).map(dataRecordIn);
  return records.sort((a, b) => (a.volume < b.volume ? -1 : 1));
}

/** The records of the task's local volumes. They decide on which node the task may run. */
export function dataOfTask(tx: ReadTransaction, task: Task): readonly DataRecord[] {
  return localVolumesOf(task).flatMap((volume) => dataRecord(tx, volume) ?? []);
}

export function putDataRecord(tx: WriteTransaction, random: Random, record: DataRecord): void {
  putResource(tx, random, KIND, dataResource(forStorage(withHomeCopy(record), (id) => tx.get('node', id))));
}

/** The record that has the volume's list of copies, whether or not the volume is spread. */
export function storedRecord(tx: ReadTransaction, volume: string): DataRecord | undefined {
  return dataRecord(tx, volume) ?? spreadRecord(tx, volume);
}

/** Stores a change of the result of {@link storedRecord}. */
export function putStoredRecord(tx: WriteTransaction, random: Random, record: DataRecord): void {
  (dataRecord(tx, record.volume) === undefined ? putSpreadRecord : putDataRecord)(tx, random, record);
}

/**
 * A record without a node, for a volume that has no data record. It has the list of a spread volume. Any other list
 * begins with the nodes on which tasks have used the volume.
 */
export function firstRecord(tx: ReadTransaction, volume: string): DataRecord {
  const empty = create(DataRecordSchema, { volume });
  const spread = spreadRecord(tx, volume);
  if (spread !== undefined) return { ...empty, copies: spread.copies };
  const tasks = tasksOfReplicas(tx, volume);
  const lastNodeIds = lastNodesOf(tx, volume);
  const earlier = [...new Set(tasks.map(({ nodeId }) => nodeId))].filter((id) => !lastNodeIds.has(id));
  return [...lastNodeIds].reduce(
    (record, nodeId) => {
      const next = withCurrentAt(record, { nodeId, name: volume });
      const hasRun = tasks.some((task) => task.nodeId === nodeId && taskState(task) >= TaskState.RUNNING);
      return hasRun ? withRunOn(next, nodeId) : next;
    },
    earlier.reduce((record, nodeId) => withLeftOn(record, nodeId), empty),
  );
}

/** The nodes on which tasks use the volume. The last task of each replica counts, so a stopped one keeps its copy. */
export function lastNodesOf(tx: ReadTransaction, volume: string): ReadonlySet<string> {
  const tasks = tasksOfReplicas(tx, volume);
  const replicas = Map.groupBy(tasks, ({ serviceId, slot, nodeId }) => `${serviceId} ${slot === 0n ? nodeId : slot}`);
  return new Set([...nodesUsing(tx, volume), ...[...replicas.values()].flatMap(([last]) => last?.nodeId ?? [])]);
}

/** The tasks that may have written to the volume, the last one first. */
function tasksOfReplicas(tx: ReadTransaction, volume: string): readonly Task[] {
  return byLastUse(tasksOfVolume(tx, volume)).filter(
    ({ desiredState, jobIteration }) => desiredState < TaskState.REMOVE && jobIteration === undefined,
  );
}

/**
 * Creates the first record of a volume. It names the node of the volume's last task, or `firstNodeId` if no task has
 * used the volume. No record is created if neither node is known, or if each node is meant to have its own volume of
 * this name. Nor is one created while the volume has a spread record, which the keeper turns into a record.
 */
export function recordVolume(tx: WriteTransaction, random: Random, volume: string, firstNodeId?: string): void {
  if (dataRecord(tx, volume) !== undefined || isOnEachNode(tx, volume)) return;
  if (spreadRecord(tx, volume) !== undefined) return;
  const users = servicesOf(tx, [volume]);
  const isUnlabelled = !users.some(({ spec }) => staysWithData(spec));
  if (isUnlabelled && externalRecord(tx, volume)?.isShared === true) return;
  if (isUnlabelled && (users.some((user) => mayHaveCopies(user, volume)) || nodesUsing(tx, volume).size > 1)) return;
  // The finished tasks of a job do not count if their node was removed. They would otherwise record a volume on that
  // node again after `swarmctl data forget`.
  const isEvidence = (task: Task): boolean =>
    task.jobIteration === undefined || tx.get('node', task.nodeId) !== undefined;
  const lastNodeId = byLastUse(tasksOfVolume(tx, volume)).find(isEvidence)?.nodeId;
  const nodeId = lastNodeId ?? firstNodeId;
  if (nodeId === undefined) return;
  // Only our own nodes report that the volume exists before a task writes to it.
  const isTentative = isUnlabelled && lastNodeId === undefined && runsSwarmd(tx.get('node', nodeId) ?? {});
  putDataRecord(tx, random, {
    ...firstRecord(tx, volume),
    nodeId,
    isNew: true,
    isUnlabelled,
    isTentative,
    keepsStandby: lastNodeId === undefined,
  });
}

/**
 * Whether each node needs its own volume of this name: a service that is spread over nodes mounts it, and no service
 * that mounts it has the label `com.swarmkit.data=stay`.
 */
export function needsCopyOnEachNode(tx: ReadTransaction, volume: string): boolean {
  const users = servicesOf(tx, [volume]);
  return users.some((service) => hasCopyOnEachNode(service, volume)) && !users.some(({ spec }) => staysWithData(spec));
}

/** The volumes without a data record of which the task's node has its own copy, and that the task stays with. */
export function copiesOfTask(tx: ReadTransaction, task: Task): readonly string[] {
  const service = tx.get('service', task.serviceId);
  if (service === undefined) return [];
  return localVolumesOf(task).filter(
    (volume) => spreadNodesOf(tx, volume).includes(task.nodeId) && staysWithVolume(service, volume),
  );
}

/** The ids of the nodes that have a task which mounts the volume and is meant to run. */
export function nodesUsing(tx: ReadTransaction, volume: string): ReadonlySet<string> {
  const running = tasksOfVolume(tx, volume).filter((task) => isOnNode(task) && isRunnable(task));
  return new Set(running.map(({ nodeId }) => nodeId));
}

/** A volume that will get a record, but has none yet. */
export interface UnplacedVolume {
  readonly volume: string;
  /** The node of its last task. Undefined for a new volume. */
  readonly lastNodeId: string | undefined;
}

/** The volumes that all tasks of the service share, and that {@link recordVolume} has yet to give a node. */
export function unplacedVolumes(tx: ReadTransaction, service: Service): readonly UnplacedVolume[] {
  return volumePatterns(service)
    .filter((volume) => staysWithData(service.spec) && !isPerSlot(volume) && needsRecord(service, volume))
    .filter((volume) => dataRecord(tx, volume) === undefined)
    .map((volume) => ({ volume, lastNodeId: byLastUse(tasksOfVolume(tx, volume))[0]?.nodeId }));
}

/**
 * Whether each node has its own instance of a volume with driver options, such as a cache in a tmpfs, or a directory on
 * which every node mounts a NAS. Such a volume gets no record. The result is false if a service with the label
 * `com.swarmkit.data=stay` mounts only volumes with options, because that service needs their records.
 */
export function isOnEachNode(tx: ReadTransaction, volume: string): boolean {
  const users = servicesOf(tx, [volume]);
  if (users.some((service) => needsRecord(service, volume))) return false;
  if (users.some(isSpread)) return true;
  if (dataRecord(tx, volume) !== undefined) return false;
  const otherRecords = users.flatMap(volumePatterns).flatMap((pattern) => dataRecord(tx, pattern) ?? []);
  return new Set([...nodesUsing(tx, volume), ...otherRecords.map(({ nodeId }) => nodeId)]).size > 1;
}

/** Whether the service needs the volume to be on a single node, even if other services expect one on each node. */
function needsRecord(service: Service, volume: string): boolean {
  const hasOnlyOptionVolumes = staysWithData(service.spec) && sourcesWith(service.spec?.task, 'plain').length === 0;
  const isOfSlot = !mountsFixedName(service, volume);
  const isUnlabelledSlot = isOfSlot && !staysWithData(service.spec) && staysWithVolume(service, volume);
  return hasOnlyOptionVolumes || storageIn(service, volume) === 'plain' || isUnlabelledSlot;
}

/** The services that mount one of the volumes. */
export function servicesOf(tx: ReadTransaction, volumes: readonly string[]): readonly Service[] {
  const candidates = tx.find('service', by.or(...[...volumes, '{{'].map(by.mountSource)));
  return candidates.filter((service) => volumes.some((volume) => mountsVolume(service, volume)));
}

/** The tasks that mount the volume, in any state. Only tasks of services that still mount the volume are found. */
export function tasksOfVolume(tx: ReadTransaction, volume: string): readonly Task[] {
  return servicesOf(tx, [volume])
    .flatMap(({ id }) => tx.find('task', by.service(id)))
    .filter((task) => hasLocalVolume(task, volume));
}

/**
 * Sorts tasks by how recently they have used their volumes: first the tasks that should be running, and then the
 * others, the newest first. Tasks that cannot have written anything, such as those without a node, are left out.
 */
export function byLastUse(tasks: readonly Task[]): readonly Task[] {
  const rank = (task: Task): number => Number(isOnNode(task) && isRunnable(task));
  return tasks.filter(mayHaveRun).sort((a, b) => rank(b) - rank(a) || createdMs(b) - createdMs(a));
}

function mayHaveRun(task: Task): boolean {
  if (task.nodeId === '' || taskState(task) < TaskState.ASSIGNED) return false;
  const { runtimeStatus } = task.status ?? {};
  // A rejected task counts if it had a container, because the constraint enforcer also rejects running tasks.
  return taskState(task) !== TaskState.REJECTED || (runtimeStatus?.value?.containerId ?? '') !== '';
}

/**
 * The id of the node that has the volumes of all tasks of the service. The leader adds a constraint for that node to
 * the spec, which is called the pin. The result is empty if the volumes have no records or are on several nodes. It is
 * also empty for global services and cron jobs, which get no pin. A plain service gets one only while a stock manager
 * could lead, because its spec should read back as it was written.
 */
export function pinFor(tx: ReadTransaction, service: Pick<Service, 'id' | 'spec'>): string {
  const { mode, annotations } = service.spec ?? {};
  const isCron = (annotations?.labels[CRON_LABEL] ?? annotations?.labels[CRON_OF_LABEL]) !== undefined;
  if (isCron || (mode?.case !== 'replicated' && mode?.case !== 'replicatedJob')) return '';
  const records = volumePatterns(service).flatMap((pattern) => {
    if (!isPerSlot(pattern)) return dataRecord(tx, pattern) ?? [];
    const ofSlots = dataRecords(tx).filter(({ volume }) => slotOfVolume(pattern, volume) !== undefined);
    return mode.case === 'replicated' && ofSlots.length >= mode.value.replicas ? ofSlots : [];
  });
  const [nodeId = '', ...others] = new Set(records.map((record) => record.nodeId));
  if (nodeId === '' || others.length > 0) return '';
  return isPlainService(service.spec) && stockManagers(tx.find('node', by.all())).length === 0 ? '' : nodeId;
}

/** Whether the node is down or removed. */
export function isNodeLost(tx: ReadTransaction, nodeId: string): boolean {
  const trouble = nodeTrouble(tx.get('node', nodeId));
  return trouble === 'down' || trouble === 'removed';
}
