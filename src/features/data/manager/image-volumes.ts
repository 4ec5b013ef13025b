import {
  create,
  DataRecordSchema,
  inheritReads,
  isOnNode,
  isRunnable,
  nameOf,
  stackOf,
  TaskFilesSchema,
  TaskState,
  taskState,
  type ReportFilesRequest,
  type Service,
  type Task,
} from '../../../api/index.js';
import { invalid, refusal, type Random } from '../../../base/index.js';
import { isAnonymousName, keptMountsOf } from '../../../specs/kept-mounts.js';
import {
  by,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type WriteTransaction,
} from '../../../store/index.js';
import {
  byLastUse,
  dataRecord,
  declaresMountAt,
  hasDatabaseInImageVolume,
  keepsImageVolumes,
  keptRecords,
  mayKeepImageVolumes,
  putDataRecord,
  withHomeCopy,
  withKeptVolumes,
  withRecordedMounts,
  withRunOn,
} from '../model/index.js';
import type { DataDeps } from './deps.js';

/** The most volumes that a task may report, because their records must fit into one transaction. */
const VOLUMES_MAX = 64;

/** An absolute path in a container. The limit on its length is PATH_MAX of Linux. */
const TARGET = /^\/[^\0]{1,4095}$/;

/**
 * Stores a node's report of the anonymous volumes and other files in the container of its task.
 * @returns why the task must never start; empty if it may.
 */
export function noteFiles(
  tx: WriteTransaction,
  { taskId, files = create(TaskFilesSchema), isStarting }: ReportFilesRequest,
  nodeId: string | undefined,
  random: Random,
): string {
  const reported = tx.get('task', taskId);
  if (reported === undefined || reported.nodeId !== nodeId)
    throw refusal('the leader has not given the task to this node');
  const volumes = Object.entries(files.imageVolumes);
  const isWellFormed = volumes.every(([target, name]) => TARGET.test(target) && isAnonymousName(name));
  if (volumes.length > VOLUMES_MAX || !isWellFormed) {
    throw invalid(`image_volumes: must be at most ${VOLUMES_MAX} absolute paths, each with an anonymous volume`);
  }
  // The volumes of the previous task are recorded first, so that they take precedence over this one's.
  if (isStarting) keepImageVolumes(tx, reported.serviceId, random);
  const kept = isStarting ? keptMountsOf(tx.get('service', reported.serviceId)?.spec?.task) : [];
  const missed = kept.find(({ source, target }) => (files.imageVolumes[target] ?? source) !== source);
  const isUnused = files.isUnused || missed !== undefined;
  tx.update('task', { ...(tx.get('task', taskId) ?? reported), files: { ...files, isUnused } });
  keepImageVolumes(tx, reported.serviceId, random);
  if (missed === undefined) return '';
  return `it would start without the files in ${missed.target}, which the swarm has only just found: the next task gets them`;
}

/**
 * The reconciler that records the anonymous volumes of services that start to keep them. Their nodes have reported the
 * volumes earlier: to another leader, before the service's labels changed, or before it was scaled down to one replica.
 */
export function imageVolumeKeeper(
  tx: ReadTransaction,
  { store, random }: Pick<DataDeps, 'store' | 'random'>,
): Reconciler {
  let dirty = new Set(tx.find('service', by.all()).flatMap(({ id, spec }) => (mayKeepImageVolumes(spec) ? id : [])));
  return {
    tables: ['service', 'task'],
    filter: concerns,
    observe: (event) => void dirty.add(event.table === 'task' ? event.object.serviceId : event.object.id),
    act: async (pace, isolation) => {
      const serviceIds = dirty;
      dirty = new Set();
      await store.batch(async (batch) => {
        for (const id of serviceIds) {
          isolation.run(id, () => batch.update((inner) => keepImageVolumes(inner, id, random)));
          if (isolation.hasFailed(id)) dirty.add(id);
          if (pace.isDue()) await pace.rest();
        }
      });
      return undefined;
    },
  };
}

function concerns(event: ObjectEvent): boolean {
  if (event.table === 'service') return mayKeepImageVolumes(event.object.spec);
  return event.table === 'task' && event.object.files !== undefined;
}

/**
 * Records the anonymous volumes of the service's last task, and adds their mounts to the service's specs. The versions
 * of the specs do not change, so no task is replaced.
 */
function keepImageVolumes(tx: WriteTransaction, serviceId: string, random: Random): void {
  const service = tx.get('service', serviceId);
  if (service?.spec === undefined || !mayKeepImageVolumes(service.spec)) return;
  const tasks = tx.find('task', by.service(serviceId)).filter(({ desiredState }) => desiredState < TaskState.REMOVE);
  const last = lastToRun(tasks);
  const isOnKnownNode = last !== undefined && tx.get('node', last.nodeId) !== undefined;
  if (isOnKnownNode && (keepsImageVolumes(service.spec) || hasDatabaseInImageVolume(service.spec, last)))
    recordVolumes(tx, service, last, random);
  const records = keptRecords(tx, service.spec);
  if (records.length === 0) return;
  mountInSpecs(tx, service);
  for (const task of tasks) {
    // A task that has a node may already have its container, so its spec gets only the mounts of that container.
    const inContainer = [
      ...Object.values(task.files?.imageVolumes ?? {}),
      ...keptMountsOf(task.spec).map(({ source }) => source),
    ];
    const isWaitingForNode = task.nodeId === '' && isRunnable(task);
    if (task !== last && !isWaitingForNode) continue;
    const toMount = records.filter(({ volume }) => task !== last || inContainer.includes(volume));
    const spec = task.spec && withRecordedMounts(task.spec, toMount);
    if (spec !== task.spec) tx.update('task', { ...task, spec });
  }
}

/** The task whose anonymous volumes have the newest files. Undefined while the service still has several replicas. */
function lastToRun(tasks: readonly Task[]): Task | undefined {
  if (new Set(tasks.filter(isRunnable).map(({ slot }) => slot)).size > 1) return undefined;
  return byLastUse(tasks).find(hasRunContainer);
}

/** Whether the task's container has ever run. The node's report tells that, or else the task's status. */
function hasRunContainer(task: Task): boolean {
  if (task.files !== undefined) return !task.files.isUnused;
  return taskState(task) >= TaskState.RUNNING && Boolean(task.status?.runtimeStatus.value?.containerId);
}

/**
 * Records the task's anonymous volumes as kept by the service. If the service already keeps another volume for a path,
 * the task's volume replaces that one only while the task is running. The replaced volume keeps its record, so its
 * files are not deleted.
 */
function recordVolumes(tx: WriteTransaction, service: Service, task: Task, random: Random): void {
  const stack = stackOf(service.spec) ?? '';
  for (const [target, volume] of Object.entries(task.files?.imageVolumes ?? {})) {
    if (dataRecord(tx, volume) !== undefined || declaresMountAt(service.spec?.task, target)) continue;
    const earlier = keptRecords(tx, service.spec).find(({ keptFor }) => keptFor?.target === target);
    if (earlier !== undefined && !(isOnNode(task) && isRunnable(task))) continue;
    if (earlier !== undefined) putDataRecord(tx, random, { ...earlier, keptFor: undefined });
    const keptFor = { stack, service: nameOf(service), target, serviceId: stack === '' ? service.id : '' };
    const record = withHomeCopy(create(DataRecordSchema, { volume, nodeId: task.nodeId, stack, keptFor }));
    putDataRecord(tx, random, withRunOn(record, task.nodeId));
  }
}

function mountInSpecs(tx: WriteTransaction, service: Service): void {
  const spec = service.spec && withKeptVolumes(tx, service.spec);
  const previousSpec = service.previousSpec && withKeptVolumes(tx, service.previousSpec);
  if (spec === service.spec && previousSpec === service.previousSpec) return;
  if (service.spec !== undefined && spec !== undefined) inheritReads(service.spec, spec);
  tx.update('service', { ...service, spec, previousSpec });
}
