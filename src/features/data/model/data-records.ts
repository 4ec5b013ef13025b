import {
  create,
  createdMs,
  DataRecordSchema,
  isOnNode,
  isRunnable,
  taskState,
  TaskState,
  type DataRecord,
  type Service,
  type Task,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { CRON_LABEL, CRON_OF_LABEL } from '../../../specs/labels.js';
import { by, putResource, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { DATA_KIND, dataRecordIn, dataResource, dataResourceName } from './data-record.js';
import {
  isPerSlot,
  localVolumesOf,
  mountsVolume,
  slotOfVolume,
  sourcesWith,
  staysWithData,
  storageIn,
  volumePatterns,
} from './local-volumes.js';
import { hasCopyOnEachNode, isSpread, unlabelledPatterns } from './unlabelled-volumes.js';

const KIND = { name: DATA_KIND, description: 'The nodes of local volumes, for swarmctl data' };

export function dataRecord(tx: ReadTransaction, volume: string): DataRecord | undefined {
  const [resource] = tx.find('resource', by.name(dataResourceName(volume)));
  return resource && dataRecordIn(resource);
}

/** All records, sorted by volume. */
export function dataRecords(tx: ReadTransaction): readonly DataRecord[] {
  const records = tx.find('resource', by.resourceKind(DATA_KIND)).map(dataRecordIn);
  return records.sort((a, b) => (a.volume < b.volume ? -1 : 1));
}

/** The records that bind a task to a node. */
export function dataOfTask(tx: ReadTransaction, task: Task): readonly DataRecord[] {
  return localVolumesOf(task).flatMap((volume) => dataRecord(tx, volume) ?? []);
}

/** Stores a record with the current host name of its node, which messages need after the node is removed. */
export function putDataRecord(tx: WriteTransaction, random: Random, record: DataRecord): void {
  const hostname = tx.get('node', record.nodeId)?.description?.hostname ?? record.hostname;
  putResource(tx, random, KIND, dataResource({ ...record, hostname }));
}

/**
 * Gives a volume its first record, with the node of its last task, or else `firstNodeId`. Does nothing without either,
 * or if each node is meant to have its own volume of this name.
 */
export function recordVolume(tx: WriteTransaction, random: Random, volume: string, firstNodeId?: string): void {
  if (dataRecord(tx, volume) !== undefined || isOnEachNode(tx, volume)) return;
  const isUnlabelled = !servicesOf(tx, [volume]).some(({ spec }) => staysWithData(spec));
  const hasSeveralCopies = isUnlabelled && (needsCopyOnEachNode(tx, volume) || nodesUsing(tx, volume).size > 1);
  if (hasSeveralCopies) return;
  // The finished runs of a job must not tie a forgotten volume to its lost node again.
  const isEvidence = (task: Task): boolean =>
    task.jobIteration === undefined || tx.get('node', task.nodeId) !== undefined;
  const nodeId = byLastUse(tasksOfVolume(tx, volume)).find(isEvidence)?.nodeId ?? firstNodeId;
  if (nodeId === undefined) return;
  putDataRecord(tx, random, create(DataRecordSchema, { volume, nodeId, isNew: true, isUnlabelled }));
}

/** Whether the service asks for a record of this volume, with the label or without. */
export function asksForRecord(service: Service, volume: string): boolean {
  return staysWithData(service.spec) || isUnlabelledVolumeOf(service, volume);
}

function isUnlabelledVolumeOf(service: Service, volume: string): boolean {
  return unlabelledPatterns(service).some((pattern) => slotOfVolume(pattern, volume) !== undefined);
}

/** Whether a service mounts the volume on several nodes, and none has the label that would prevent that. */
export function needsCopyOnEachNode(tx: ReadTransaction, volume: string): boolean {
  const users = servicesOf(tx, [volume]);
  return users.some((service) => hasCopyOnEachNode(service, volume)) && !users.some(({ spec }) => staysWithData(spec));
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
 * Whether a volume with driver options is used as one per node, such as a cache in a tmpfs, or a directory on which each
 * node mounts a NAS. It then gets no record, unless a service has nothing else to stay with.
 */
export function isOnEachNode(tx: ReadTransaction, volume: string): boolean {
  const users = servicesOf(tx, [volume]);
  if (users.some((service) => needsRecord(service, volume))) return false;
  if (users.some(isSpread)) return true;
  if (dataRecord(tx, volume) !== undefined) return false;
  const otherRecords = users.flatMap(volumePatterns).flatMap((pattern) => dataRecord(tx, pattern) ?? []);
  return new Set([...nodesUsing(tx, volume), ...otherRecords.map(({ nodeId }) => nodeId)]).size > 1;
}

/** Whether the service needs the volume to be on one node, even if other services treat it as one per node. */
function needsRecord(service: Service, volume: string): boolean {
  const hasOnlyOptionVolumes = staysWithData(service.spec) && sourcesWith(service.spec?.task, 'plain').length === 0;
  return hasOnlyOptionVolumes || storageIn(service, volume) === 'plain' || isUnlabelledVolumeOf(service, volume);
}

/** The services that mount one of the volumes. */
export function servicesOf(tx: ReadTransaction, volumes: readonly string[]): readonly Service[] {
  const candidates = tx.find('service', by.or(...[...volumes, '{{'].map(by.mountSource)));
  return candidates.filter((service) => volumes.some((volume) => mountsVolume(service, volume)));
}

/** The tasks in any state that mount the volume, of the services that still do. */
export function tasksOfVolume(tx: ReadTransaction, volume: string): readonly Task[] {
  return servicesOf(tx, [volume])
    .flatMap(({ id }) => tx.find('task', by.service(id)))
    .filter((task) => localVolumesOf(task).includes(volume));
}

/**
 * The tasks that may have written on their node or are about to. Those that should be running come first, and then the
 * newest.
 */
export function byLastUse(tasks: readonly Task[]): readonly Task[] {
  const rank = (task: Task): number => Number(isOnNode(task) && isRunnable(task));
  return tasks.filter(mayHaveRun).sort((a, b) => rank(b) - rank(a) || createdMs(b) - createdMs(a));
}

function mayHaveRun(task: Task): boolean {
  if (task.nodeId === '' || taskState(task) < TaskState.ASSIGNED) return false;
  const { runtimeStatus } = task.status ?? {};
  // The constraint enforcer also rejects tasks that run.
  return taskState(task) !== TaskState.REJECTED || (runtimeStatus?.value?.containerId ?? '') !== '';
}

/**
 * The id of the node to which the service is to be pinned, because it has the data of all its tasks. Empty if no single
 * node has, and for global services and cron jobs, which get no pin.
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
  return others.length === 0 ? nodeId : '';
}
