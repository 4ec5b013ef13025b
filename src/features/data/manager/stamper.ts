import { NodeStatus_State, type Copy, type DataRecord } from '../../../api/index.js';
import { MINUTE_MS, runTogether, type Component } from '../../../base/index.js';
import { runReconciler, type ObjectEvent, type ReadTransaction, type Reconciler } from '../../../store/index.js';
import {
  checkOf,
  DATA_KIND,
  dataRecord,
  dataRecordIn,
  dataRecords,
  departureOn,
  homeCopy,
  homeName,
  isGivenUp,
  isMoving,
  leftCopies,
  lostTwinOf,
  putDataRecord,
  STAMP_ID_LENGTH_MAX,
  withCopy,
} from '../model/index.js';
import { checkHome } from './checks.js';
import type { VolumeLocks } from './volume-locks.js';
import type { DataDeps } from './deps.js';
import { storeReports } from './node-reports.js';
import { RemoteVolume } from './remote-volume.js';
import { VolumeWorkQueue } from './volume-work-queue.js';

/**
 * The delay between retries grows to ten minutes, because a node with stock Docker refuses until it
 * is upgraded. After an upgrade the node reconnects, which triggers an attempt at once.
 */
const RETRIES = { firstDelayMs: 1_000, maxDelayMs: 10 * MINUTE_MS, perLaneMax: 4 };

/**
 * Has nodes write the stamps of their volumes in the background. A stamp is a file that identifies a volume on a node.
 *
 * A new record so learns the stamp of its volume at once. If it waited for the next task, the volume might be removed
 * and recreated unnoticed before that. The earlier nodes of a moved volume mark their copies as outdated, and so
 * remember the move even if the swarm is restored from an older backup.
 */
export class Stamper implements Component {
  constructor(
    private readonly deps: DataDeps,
    private readonly locks: VolumeLocks,
  ) {}

  run(signal: AbortSignal): Promise<void> {
    const queue = new VolumeWorkQueue(RETRIES, {
      ...this.deps,
      locks: this.locks,
      reconcile: (nodeId, volume, inner) => this.#reconcile(nodeId, volume, inner),
      failureMessage: 'cannot stamp, will retry',
    });
    return runTogether(signal, [
      (inner) => runReconciler((tx) => this.#begin(tx, queue), this.deps, inner),
      (inner) => queue.run(inner),
    ]);
  }

  #begin(tx: ReadTransaction, queue: VolumeWorkQueue): Reconciler {
    const plan = (now: ReadTransaction, record: DataRecord, isWanted = (_id: string) => true): void => {
      const nodeIds = [...nodesToReconcile(record).filter(isWanted), ...rejoinedNodes(now, record)];
      for (const id of nodeIds) queue.plan(id, record.volume);
    };
    for (const record of dataRecords(tx)) plan(tx, record);
    const changedRecords: DataRecord[] = [];
    const changedIds = new Set<string>();
    return {
      tables: ['resource', 'node'],
      filter: concerns,
      observe: (event) => {
        if (event.table === 'resource') changedRecords.push(dataRecordIn(event.object));
        else changedIds.add(event.object.id);
      },
      act: async () => {
        this.deps.store.view((now) => {
          for (const record of changedRecords.splice(0)) plan(now, record);
          const records = changedIds.size === 0 ? [] : dataRecords(now);
          for (const record of records) plan(now, record, (id) => changedIds.has(id));
        });
        changedIds.clear();
        return undefined;
      },
    };
  }

  async #reconcile(nodeId: string, volume: string, signal: AbortSignal): Promise<void> {
    const { store } = this.deps;
    const [record, node] = store.view((tx) => [dataRecord(tx, volume), tx.get('node', nodeId)] as const);
    if (record === undefined || node?.status?.state !== NodeStatus_State.READY) return;
    if (nodeId === record.nodeId && lacksCheck(record)) await checkHome(record, this.deps, signal);
    if (untoldCopyOn(record, nodeId) === undefined && !store.view((tx) => rejoinedNodes(tx, record)).includes(nodeId))
      return;
    // The node may have other files by now, or a stamp that knows more than the list.
    await storeReports({ nodeIds: [nodeId], volumes: [volume] }, { ...this.deps, locks: this.locks }, signal);
    await this.#tell(nodeId, volume, signal);
  }

  /** Writes into the stamp of a left copy why it was left, and where the current one is. */
  async #tell(nodeId: string, volume: string, signal: AbortSignal): Promise<void> {
    const { store, random } = this.deps;
    const record = store.view((tx) => dataRecord(tx, volume));
    const copy = record && untoldCopyOn(record, nodeId);
    if (record === undefined || copy === undefined) return;
    const home = store.view((tx) => homeName(record, tx.get('node', record.nodeId)));
    const remote = new RemoteVolume(volume, nodeId, this.deps, signal);
    const { stamp } = await remote.stamp(isGivenUp(copy) ? home : undefined, departureOn(record, nodeId));
    const told = {
      toldId: homeCopy(record)?.id ?? '',
      stampId: stamp?.id.slice(0, STAMP_ID_LENGTH_MAX) || copy.stampId,
    };
    await store.update((tx) => {
      const now = dataRecord(tx, volume);
      if (now !== undefined && untoldCopyOn(now, nodeId)?.id === copy.id)
        putDataRecord(tx, random, withCopy(now, copy, told));
    });
  }
}

function lacksCheck(record: DataRecord): boolean {
  return checkOf(record) === undefined && !isMoving(record);
}

/**
 * The left copies whose stamps do not know of the current one. The target of a move is left out until it has cleaned
 * up, because until then it creates and removes volumes of this name. A mark that the list has not ordered is the only
 * trace of the way to the newest files, so it stays.
 */
function untoldCopies(record: DataRecord): readonly Copy[] {
  const { volume, movingTo, unsettledNodeIds } = record;
  const homeId = homeCopy(record)?.id ?? '';
  return leftCopies(record)
    .filter(
      ({ name, isFound, overtakenBy, toldId }) => name === volume && !isFound && !overtakenBy && toldId !== homeId,
    )
    .filter(({ nodeId }) => nodeId !== movingTo && !unsettledNodeIds.includes(nodeId));
}

function untoldCopyOn(record: DataRecord, nodeId: string): Copy | undefined {
  return untoldCopies(record).find((copy) => copy.nodeId === nodeId);
}

/** The nodes that have yet to write the volume's stamp. */
function nodesToReconcile(record: DataRecord): readonly string[] {
  return [...(lacksCheck(record) ? [record.nodeId] : []), ...untoldCopies(record).map(({ nodeId }) => nodeId)];
}

/** The nodes that had listed a copy before it was left, or before their old id counted as lost. */
function rejoinedNodes(tx: ReadTransaction, record: DataRecord): readonly string[] {
  return record.copies.flatMap((copy) => (copy.isFound && lostTwinOf(tx, record, copy) ? copy.nodeId : []));
}

function concerns(event: ObjectEvent): boolean {
  if (event.table === 'resource') return event.kind !== 'remove' && event.object.kind === DATA_KIND;
  if (event.table !== 'node' || event.kind !== 'update') return event.kind === 'remove';
  const { state } = event.object.status ?? {};
  return state === NodeStatus_State.READY || state !== event.oldObject.status?.state;
}
