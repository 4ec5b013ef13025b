import { isDeepStrictEqual } from 'node:util';

import {
  isRunnable,
  NodeStatus_State,
  TaskState,
  taskState,
  stackOf,
  type Resource,
  type Service,
  type Task,
} from '../../../api/index.js';
import { errorText, runTogether, type Component, type Isolation, type Pace } from '../../../base/index.js';
import { servicesGroupedWith } from '../../../specs/groups.js';
import { stockManagers } from '../../../specs/node-programs.js';
import {
  by,
  removeResource,
  runReconciler,
  type Batch,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
} from '../../../store/index.js';
import {
  asksForRecord,
  DATA_KIND,
  DATA_LABEL,
  dataRecord,
  dataRecordIn,
  dataRecords,
  dataResourceName,
  declinesToKeep,
  isAtRest,
  isCacheOf,
  isPerSlot,
  localVolumesOf,
  mountsVolume,
  moveTarget,
  putDataRecord,
  recordVolume,
  servicesOf,
  volumePatterns,
  volumeUsers,
  withUses,
} from '../model/index.js';
import type { VolumeLocks } from './volume-locks.js';
import type { DataDeps } from './deps.js';
import { imageVolumeKeeper } from './image-volumes.js';
import { keepOptionVolumes } from './option-volumes.js';
import { recordAfterFailedMove, recordAfterSettling } from './records.js';
import { RemoteVolume } from './remote-volume.js';
import { gatherSpreadVolumes, spreadOut } from './spread-volumes.js';
import { hasLocalVolumes, needsRecords, repin } from './users.js';
import { VolumeWorkQueue } from './volume-work-queue.js';

/** The retries for a node that cannot clean up after a move, such as while a container mounts the partial copy. */
const RETRIES = { firstDelayMs: 1_000, maxDelayMs: 30_000, perLaneMax: 4 };

/**
 * Keeps the data records up to date on the leader. It records the volumes that services stay with, notes which stacks
 * and services mount them, and updates the pins, which are the constraints that tie services to their volumes' nodes.
 * It also cleans up after moves whose command has ended before they were finished.
 */
export class DataKeeper implements Component {
  constructor(
    private readonly deps: DataDeps,
    private readonly locks: VolumeLocks,
  ) {}

  run(signal: AbortSignal): Promise<void> {
    const settling = new VolumeWorkQueue(RETRIES, {
      ...this.deps,
      locks: this.locks,
      reconcile: (nodeId, volume, inner) => this.#settle(nodeId, volume, inner),
      failureMessage: 'cannot clean up, will retry',
    });
    return runTogether(signal, [
      (inner) => runReconciler((tx) => this.#begin(tx, settling), { ...this.deps, wakeUp: this.locks.released }, inner),
      (inner) => runReconciler((tx) => imageVolumeKeeper(tx, this.deps), this.deps, inner),
      (inner) => settling.run(inner),
    ]);
  }

  #begin(tx: ReadTransaction, settling: VolumeWorkQueue): Reconciler {
    const all = new Set(
      tx.find('service', by.all()).flatMap((service) => (hasLocalVolumes(service) ? service.id : [])),
    );
    let dirty = new Set(all);
    return {
      tables: ['service', 'resource', 'node', 'task'],
      filter: concerns,
      readsAll: true,
      observe: (event) => {
        const { table, kind, object } = event;
        if (table === 'node' && changesStockManagers(event)) dirty = new Set(all);
        if (table === 'resource')
          for (const { id } of this.deps.store.view((now) => servicesNear(now, object))) dirty.add(id);
        if (event.table === 'task') dirty.add(event.object.serviceId);
        if (table !== 'service') return;
        for (const ids of [all, dirty]) {
          if (kind === 'remove') ids.delete(object.id);
          else ids.add(object.id);
        }
      },
      act: async (pace, isolation) => {
        const serviceIds = dirty;
        dirty = new Set();
        await this.deps.store.batch((batch) => this.#keep(batch, serviceIds, pace, isolation));
        for (const id of serviceIds) if (isolation.hasFailed(id)) dirty.add(id);
        for (const { volume, unsettledNodeIds, copyingTo } of this.deps.store.view(dataRecords)) {
          for (const nodeId of unsettledNodeIds) if (nodeId !== copyingTo) settling.plan(nodeId, volume);
        }
        return undefined;
      },
    };
  }

  /** One round: abandons the moves whose command has ended, and updates the records and pins of these services. */
  async #keep(batch: Batch, serviceIds: ReadonlySet<string>, pace: Pace, isolation: Isolation): Promise<void> {
    const { random, log } = this.deps;
    for (const record of batch.update(dataRecords)) {
      if (moveTarget(record) === '' || this.locks.has(record.volume)) continue;
      isolation.run(`move of ${record.volume}`, () => {
        batch.update((tx) => putDataRecord(tx, random, recordAfterFailedMove(record)));
        log.warn({ volume: record.volume, 'node.id': record.nodeId }, 'abandoned a move: the volume stays on its node');
      });
    }
    isolation.run('volumes of spread services', () => gatherSpreadVolumes(batch, this.deps));
    for (const id of serviceIds) {
      isolation.run(id, () => {
        for (const volume of batch.update((tx) => stayingVolumes(tx, id)))
          batch.update((tx) => recordVolume(tx, random, volume));
        releaseCaches(batch, id);
        batch.update((tx) => spreadOut(tx, id, this.deps));
        keepOptionVolumes(batch, id, this.deps);
        repin(batch, id);
      });
      if (pace.isDue()) await pace.rest();
    }
    isolation.run('uses of volumes', () => this.#noteUses(batch, isolation));
  }

  #noteUses(batch: Batch, isolation: Isolation): void {
    const users = batch.update(volumeUsers);
    for (const record of batch.update(dataRecords)) {
      if (this.locks.has(record.volume)) continue;
      isolation.run(record.volume, () =>
        batch.update((tx) => {
          const next = withUses(tx, record, users);
          if (!isDeepStrictEqual(next, record)) putDataRecord(tx, this.deps.random, next);
        }),
      );
    }
  }

  /** Has a node keep or undo the copy that a move has made there, and notes the outcome in the record. */
  async #settle(nodeId: string, volume: string, signal: AbortSignal): Promise<void> {
    const { store, random } = this.deps;
    const [record, node] = store.view((tx) => [dataRecord(tx, volume), tx.get('node', nodeId)] as const);
    if (record?.unsettledNodeIds.includes(nodeId) !== true) return;
    if (node !== undefined && node.status?.state !== NodeStatus_State.READY) return;
    // If the record has changed meanwhile, nothing is written. That change itself queues another attempt.
    const write = (next: typeof record): Promise<void> =>
      store.update((tx) => {
        if (isDeepStrictEqual(dataRecord(tx, volume), record)) putDataRecord(tx, random, next);
      });
    try {
      if (node !== undefined) await new RemoteVolume(volume, nodeId, this.deps, signal).confirm(record);
    } catch (error) {
      if (!signal.aborted && record.settleError === '') await write({ ...record, settleError: errorText(error) });
      throw error;
    }
    await write(recordAfterSettling(record, nodeId));
  }
}

/** The services with local volumes that mount the record's volume, or are in a group or a stack with one that does. */
function servicesNear(tx: ReadTransaction, record: Resource): readonly Service[] {
  const users = servicesOf(tx, [dataRecordIn(record).volume]);
  const stacks = users.flatMap(({ spec }) => stackOf(spec) ?? []);
  return [...users, ...servicesGroupedWith(tx, users), ...tx.find('service', by.or(...stacks.map(by.stack)))].filter(
    hasLocalVolumes,
  );
}

function concerns(event: ObjectEvent): boolean {
  if (event.table === 'service') return hasLocalVolumes(event.object);
  if (event.table === 'resource') return event.object.kind === DATA_KIND;
  if (event.table === 'task') return event.kind === 'update' && changesCopy(event.object, event.oldObject);
  if (event.table !== 'node' || event.kind !== 'update') return event.kind === 'remove';
  return event.object.status?.state !== event.oldObject.status?.state || changesStockManagers(event);
}

/** Plain services have their pins only while there is a stock manager. */
function changesStockManagers(event: ObjectEvent & { readonly table: 'node' }): boolean {
  const before = event.kind === 'update' ? [event.oldObject] : [];
  return stockManagers([event.object]).length !== stockManagers(before).length;
}

/** Removes the records that the swarm has made by itself, once the service says that its volumes are caches. */
function releaseCaches(batch: Batch, serviceId: string): void {
  const service = batch.update((tx) => tx.get('service', serviceId));
  if (service === undefined || !declinesToKeep(service.spec?.annotations?.labels)) return;
  for (const record of batch.update(dataRecords)) {
    const { volume, isUnlabelled } = record;
    if (!isUnlabelled || !isAtRest(record) || !mountsVolume(service, volume)) continue;
    batch.update((tx) => {
      if (isCacheOf(servicesOf(tx, [volume]), volume)) removeResource(tx, dataResourceName(volume));
    });
  }
}

/** Whether the task starts or is told to stop, and may be one of several replicas that have their own copy of a volume. */
function changesCopy(task: Task, before: Task): boolean {
  const starts = taskState(task) >= TaskState.STARTING && taskState(before) < TaskState.STARTING;
  const stops = isRunnable(before) && !isRunnable(task);
  if (!(starts || stops) || task.slot === 0n || localVolumesOf(task).length === 0) return false;
  return task.serviceAnnotations?.labels[DATA_LABEL] === undefined;
}

/** The volumes for which the service asks for a record. */
function stayingVolumes(tx: ReadTransaction, serviceId: string): ReadonlySet<string> {
  const service = tx.get('service', serviceId);
  if (service === undefined || !needsRecords(tx, service)) return new Set();
  const ofTasks = tx
    .find('task', by.service(serviceId))
    .filter(({ desiredState }) => desiredState < TaskState.REMOVE)
    .flatMap(localVolumesOf);
  const shared = volumePatterns(service).filter((pattern) => !isPerSlot(pattern));
  const mounted = [...shared, ...ofTasks.filter((volume) => mountsVolume(service, volume))];
  return new Set(mounted.filter((volume) => asksForRecord(service, volume)));
}
