import { NodeStatus_State, type DataRecord } from '../../../api/index.js';
import { runTogether, type Component } from '../../../base/index.js';
import { runReconciler, type ObjectEvent, type ReadTransaction, type Reconciler } from '../../../store/index.js';
import {
  checkOf,
  DATA_KIND,
  dataRecord,
  dataRecordIn,
  dataRecords,
  homeName,
  isMoving,
  putDataRecord,
} from '../model/index.js';
import { checkHome } from './checks.js';
import type { VolumeClaims } from './claims.js';
import type { DataDeps } from './deps.js';
import { RemoteVolume } from './remote-volume.js';
import { VolumeWorkQueue } from './volume-work-queue.js';

/** Stock and older nodes refuse until they are upgraded, and then they connect again. */
const RETRIES = { firstDelayMs: 1_000, maxDelayMs: 600_000, perLaneMax: 4 };

/**
 * Does not wait for the next task to have a record adopt its volume, which may be removed before then. Also tells the
 * earlier nodes of a volume that their copy is outdated: they remember that when a restored swarm does not.
 */
export class Stamper implements Component {
  constructor(
    private readonly deps: DataDeps,
    private readonly claims: VolumeClaims,
  ) {}

  run(signal: AbortSignal): Promise<void> {
    const queue = new VolumeWorkQueue(RETRIES, {
      ...this.deps,
      claims: this.claims,
      reconcile: (nodeId, volume, inner) => this.#reconcile(nodeId, volume, inner),
      complaint: 'cannot stamp, will retry',
    });
    return runTogether(signal, [
      (inner) => runReconciler((tx) => this.#begin(tx, queue), this.deps, inner),
      (inner) => queue.run(inner),
    ]);
  }

  #begin(tx: ReadTransaction, queue: VolumeWorkQueue): Reconciler {
    const plan = (record: DataRecord, nodeIds = nodesToReconcile(record)): void => {
      for (const id of nodeIds) queue.plan(id, record.volume);
    };
    for (const record of dataRecords(tx)) plan(record);
    const changedIds = new Set<string>();
    return {
      tables: ['resource', 'node'],
      filter: concerns,
      observe: (event) => {
        if (event.table === 'resource') plan(dataRecordIn(event.object));
        else changedIds.add(event.object.id);
      },
      act: async () => {
        for (const record of changedIds.size === 0 ? [] : this.deps.store.view(dataRecords)) {
          plan(
            record,
            nodesToReconcile(record).filter((id) => changedIds.has(id)),
          );
        }
        changedIds.clear();
        return undefined;
      },
    };
  }

  async #reconcile(nodeId: string, volume: string, signal: AbortSignal): Promise<void> {
    const { store, random } = this.deps;
    const [record, node] = store.view((tx) => [dataRecord(tx, volume), tx.get('node', nodeId)] as const);
    if (record === undefined || !nodesToReconcile(record).includes(nodeId)) return;
    if (node?.status?.state !== NodeStatus_State.READY) return;
    if (nodeId === record.nodeId) return void (await checkHome(record, this.deps, signal));
    const home = store.view((tx) => homeName(record, tx.get('node', record.nodeId)));
    await new RemoteVolume(volume, nodeId, this.deps, signal).stamp(home);
    await store.update((tx) => {
      const present = dataRecord(tx, volume);
      if (present?.nodeId !== record.nodeId || !nodesToReconcile(present).includes(nodeId)) return;
      putDataRecord(tx, random, { ...present, untoldNodeIds: present.untoldNodeIds.filter((id) => id !== nodeId) });
    });
  }
}

/** A move makes and removes volumes on its target until that has cleaned up. */
function nodesToReconcile(record: DataRecord): readonly string[] {
  const { nodeId, untoldNodeIds, unsettledNodeIds, movingTo } = record;
  const untold = untoldNodeIds.filter((id) => id !== nodeId && id !== movingTo && !unsettledNodeIds.includes(id));
  return checkOf(record) === undefined && !isMoving(record) ? [nodeId, ...untold] : untold;
}

function concerns(event: ObjectEvent): boolean {
  if (event.table === 'resource') return event.kind !== 'remove' && event.object.kind === DATA_KIND;
  return event.table === 'node' && event.kind === 'update' && event.object.status?.state === NodeStatus_State.READY;
}
