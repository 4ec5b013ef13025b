import {
  create,
  createdMs,
  Deployment_Origin,
  isOnNode,
  isRunnable,
  nameOf,
  Rivalry,
  ServerWaitSchema,
  stackOf,
  taskState,
  TaskState,
  type ClaimDatabaseRequest,
  type DataRecord,
  type ServerWait,
  type Service,
  type Task,
} from '../../../api/index.js';
import { refusal, type Random } from '../../../base/index.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { deploymentsOf } from '../../stacks/model/index.js';
import {
  databaseNamed,
  dataRecord,
  mayShareFiles,
  localVolumesOf,
  mountsOfVolume,
  putDataRecord,
  rivalryOf,
  serviceAsWriter,
  taskAsWriter,
  writesTo,
  type Database,
  type SharingContext,
} from '../model/index.js';

/**
 * Answers a node that asks whether a task may start on the files of a database. Returns what the task has to wait for,
 * or undefined if it may start. It also stores in the volume's record which service serves those files, and stops an
 * older task that has the files if this task replaces it.
 *
 * It has the name of its RPC, and assigns no volume.
 */
export function claimDatabase(
  tx: WriteTransaction,
  request: ClaimDatabaseRequest,
  nodeId: string | undefined,
  random: Random,
): ServerWait | undefined {
  const task = tx.get('task', request.taskId);
  if (task === undefined || task.nodeId !== nodeId || !isOnNode(task)) {
    throw refusal('the leader has not given the task to this node');
  }
  const isOwnVolume = request.isVolume && localVolumesOf(task).includes(request.source);
  const found = isOwnVolume ? dataRecord(tx, request.source) : undefined;
  const record = found?.nodeId === nodeId ? found : undefined;
  const database = databaseNamed(request.database);
  const wait =
    runningRival(tx, task, request) ?? (record && database && absentRival(tx, task, request, record, database));
  if (wait !== undefined) stopIfReplaced(tx, tx.get('task', wait.holderTaskId), task);
  if (record !== undefined && database !== undefined) {
    noteWriter(tx, random, record, database, wait?.holderServiceId ?? task.serviceId);
  }
  return wait;
}

/** Reads from the store the facts that decide whether two services may share the files of a database. */
export function sharingContextIn(tx: ReadTransaction): SharingContext {
  return {
    services: () => tx.find('service', by.all()),
    wereDeclaredTogether: (...both) => {
      const last = deploymentsOf(tx, stackOf(both[0].spec) ?? '').findLast(
        ({ origin }) => origin === Deployment_Origin.DEPLOY,
      );
      return both.every(({ id }) => last?.services.some(({ serviceId }) => serviceId === id) === true);
    },
  };
}

/**
 * The node's request lists the containers that use the same files as the task (`rivals`). Returns the wait for the
 * first one that may not share the files with the task, or undefined if all may.
 */
function runningRival(tx: ReadTransaction, task: Task, request: ClaimDatabaseRequest): ServerWait | undefined {
  for (const { taskId, name, rivalry } of request.rivals) {
    const holder = tx.get('task', taskId);
    const other = holder?.nodeId === task.nodeId ? tx.get('service', holder.serviceId) : undefined;
    if (mayShareFiles([tx.get('service', task.serviceId), other], rivalry, request, sharingContextIn(tx))) continue;
    return waitFor(request, { holder: name, holderTaskId: taskId, holderServiceId: other?.id ?? '', rivalry });
  }
  return undefined;
}

/**
 * Finds a service that the record lists as the database's server and that conflicts with the task, even if it has no
 * container now. A service keeps its files while its task is replaced. Otherwise a waiting task would take them in that
 * gap.
 */
function absentRival(
  tx: ReadTransaction,
  task: Task,
  request: ClaimDatabaseRequest,
  record: DataRecord,
  database: Database,
): ServerWait | undefined {
  const writers = currentWriters(tx, record);
  if (writers.some(({ id }) => id === task.serviceId)) return undefined;
  for (const other of writers) {
    const rival = serviceAsWriter(other);
    if (!writesTo(rival, request)) continue;
    const rivalry = seenRivalry(tx, task, other) || rivalryOf(taskAsWriter(task), rival, database);
    const both = [tx.get('service', task.serviceId), other] as const;
    if (rivalry === Rivalry.NONE || mayShareFiles(both, rivalry, request, sharingContextIn(tx))) continue;
    return waitFor(request, { holder: `service ${nameOf(other)}`, holderServiceId: other.id, rivalry });
  }
  return undefined;
}

/**
 * Returns the conflict that the node found earlier, when it made the task wait for the service `other`. The task's
 * status still has it. It takes precedence over the specs, because the node also sees the containers' processes. It no
 * longer counts once another task of `other` runs (`runsAgain`), because the node had looked at the previous task.
 */
function seenRivalry(tx: ReadTransaction, { status }: Task, other: Service): Rivalry {
  const runsAgain = tx
    .find('task', by.service(other.id))
    .some(
      (task) =>
        isRunnable(task) && taskState(task) === TaskState.RUNNING && task.id !== status?.serverWait?.holderTaskId,
    );
  const wait = status?.serverWait;
  return wait?.holderServiceId === other.id && !runsAgain ? wait.rivalry : Rivalry.NONE;
}

/**
 * Stops `holder`, the task that has the files, if `next` replaces it in its slot. In a start-first update, each of the
 * two would otherwise wait for the other forever. A database gets such an update if its spec does not show that it is a
 * database, and only the node has found that out.
 */
function stopIfReplaced(tx: WriteTransaction, holder: Task | undefined, next: Task): void {
  if (holder === undefined || !isRunnable(holder) || !isRunnable(next) || next.jobIteration !== undefined) return;
  const isSameSlot = holder.serviceId === next.serviceId && holder.slot === next.slot && holder.nodeId === next.nodeId;
  if (isSameSlot && createdMs(holder) < createdMs(next))
    tx.update('task', { ...holder, desiredState: TaskState.SHUTDOWN });
}

function noteWriter(tx: WriteTransaction, random: Random, record: DataRecord, { name }: Database, id: string): void {
  const writers = currentWriters(tx, { ...record, writerServiceIds: [...new Set([...record.writerServiceIds, id])] });
  const writerServiceIds = writers.map((service) => service.id);
  if (record.database === name && writerServiceIds.join() === record.writerServiceIds.join()) return;
  putDataRecord(tx, random, { ...record, database: name, writerServiceIds });
}

/** The services in the record's `writerServiceIds` that still have replicas and still write to the volume. */
function currentWriters(tx: ReadTransaction, { volume, writerServiceIds }: DataRecord): readonly Service[] {
  return writerServiceIds
    .flatMap((id) => tx.get('service', id) ?? [])
    .filter((service) => {
      const mode = service.spec?.mode;
      return mode?.case === 'replicated' && mode.value.replicas > 0n && mountsOfVolume(service, volume).length > 0;
    });
}

function waitFor(
  { source, isVolume, database }: ClaimDatabaseRequest,
  holder: Partial<Pick<ServerWait, 'holder' | 'holderTaskId' | 'holderServiceId' | 'rivalry'>>,
): ServerWait {
  return { ...create(ServerWaitSchema, { source, isVolume, database }), ...holder };
}
