import { NodeStatus_State, type DataRecord } from '../../../api/index.js';
import { MINUTE_MS, runTogether, type Component } from '../../../base/index.js';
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

/**
 * The delay between retries grows to ten minutes, because a node with stock Docker or an older release refuses until it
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
    private readonly claims: VolumeClaims,
  ) {}

  run(signal: AbortSignal): Promise<void> {
    const queue = new VolumeWorkQueue(RETRIES, {
      ...this.deps,
      claims: this.claims,
      reconcile: (nodeId, volume, inner) => this.#reconcile(nodeId, volume, inner),
      failureMessage: 'cannot stamp, will retry',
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
        const records = changedIds.size === 0 ? [] : this.deps.store.view(dataRecords);
        for (const record of records) {
          const nodeIds = nodesToReconcile(record).filter((id) => changedIds.has(id));
          plan(record, nodeIds);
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
    if (nodeId === record.nodeId) {
      await checkHome(record, this.deps, signal);
      return;
    }
    const home = store.view((tx) => homeName(record, tx.get('node', record.nodeId)));
    await new RemoteVolume(volume, nodeId, this.deps, signal).stamp(home);
    await store.update((tx) => {
      const current = dataRecord(tx, volume);
      if (current?.nodeId !== record.nodeId || !nodesToReconcile(current).includes(nodeId)) return;
      putDataRecord(tx, random, { ...current, untoldNodeIds: current.untoldNodeIds.filter((id) => id !== nodeId) });
    });
  }
}

/**
 * The nodes that have yet to write the volume's stamp. The target of a move is left out until it has cleaned up,
 * because until then it creates and removes volumes of this name.
 */
function nodesToReconcile(record: DataRecord): readonly string[] {
  const { nodeId, untoldNodeIds, unsettledNodeIds, movingTo } = record;
  const untold = untoldNodeIds.filter((id) => id !== nodeId && id !== movingTo && !unsettledNodeIds.includes(id));
  return checkOf(record) === undefined && !isMoving(record) ? [nodeId, ...untold] : untold;
}

function concerns(event: ObjectEvent): boolean {
  if (event.table === 'resource') return event.kind !== 'remove' && event.object.kind === DATA_KIND;
  return event.table === 'node' && event.kind === 'update' && event.object.status?.state === NodeStatus_State.READY;
}
