import { CopyCause, NodeStatus_State, type DataRecord, type FormerCopy, type Node } from '../../../api/index.js';
import { MINUTE_MS, refusal, runTogether, type Component } from '../../../base/index.js';
import { isNodeFailure } from '../../../rpc/index.js';
import { by, runReconciler, type ObjectEvent, type ReadTransaction, type Reconciler } from '../../../store/index.js';
import {
  checkOf,
  DATA_KIND,
  dataRecord,
  dataRecordIn,
  dataRecords,
  departureOn,
  homeName,
  isMoving,
  isStampAhead,
  nodeTrouble,
  putDataRecord,
  recordAfterRejoining,
} from '../model/index.js';
import { askNodes } from './ask-nodes.js';
import { checkHome } from './checks.js';
import type { VolumeLocks } from './volume-locks.js';
import type { DataDeps } from './deps.js';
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
 * remember the move even if the swarm is restored from an older backup. A node that has joined again under a new id is
 * asked for the copies that it had under its old one.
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
      const nodeIds = [...nodesToReconcile(record), ...rejoinedNodes(now, record)];
      for (const id of nodeIds.filter(isWanted)) queue.plan(id, record.volume);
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
    const { store, random } = this.deps;
    await this.#findRejoined(nodeId, volume, signal);
    const [record, node] = store.view((tx) => [dataRecord(tx, volume), tx.get('node', nodeId)] as const);
    if (record === undefined || !nodesToReconcile(record).includes(nodeId)) return;
    if (node?.status?.state !== NodeStatus_State.READY) return;
    if (nodeId === record.nodeId) {
      await checkHome(record, this.deps, signal);
      return;
    }
    const home = store.view((tx) => homeName(record, tx.get('node', record.nodeId)));
    const departure = departureOn(record, nodeId);
    // Scaling up may use the copy of a removed replica again, so that copy is not marked as outdated.
    const movedTo = departure?.cause === CopyCause.SCALING ? undefined : home;
    const remote = new RemoteVolume(volume, nodeId, this.deps, signal);
    // A mark that the record does not know of is the only trace of the way to the newest files, so it stays.
    const isOwnMove = departure?.cause === CopyCause.MOVE && !departure.isDiscontinued;
    if (isOwnMove || !(await hasStampAhead(remote, record))) await remote.stamp(movedTo, departure);
    await store.update((tx) => {
      const current = dataRecord(tx, volume);
      if (current?.nodeId !== record.nodeId || !nodesToReconcile(current).includes(nodeId)) return;
      putDataRecord(tx, random, { ...current, untoldNodeIds: current.untoldNodeIds.filter((id) => id !== nodeId) });
    });
  }

  async #findRejoined(nodeId: string, volume: string, signal: AbortSignal): Promise<void> {
    const { store, random } = this.deps;
    const leftThere = (tx: ReadTransaction) => copiesLeftOn(tx, dataRecord(tx, volume), nodeId);
    if (store.view(leftThere).length === 0) return;
    const { byName, failures } = await askNodes([nodeId], this.deps, signal);
    const failure = failures.get(nodeId);
    if (failure !== undefined) throw refusal(failure);
    await store.update((tx) => {
      for (const former of leftThere(tx)) {
        const record = dataRecord(tx, volume);
        const next = record && recordAfterRejoining(record, former, byName.get(volume) ?? []);
        if (next !== undefined && next !== record) putDataRecord(tx, random, next);
      }
    });
  }
}

/** Asks the node for its copy, and applies {@link isStampAhead}. */
async function hasStampAhead(remote: RemoteVolume, record: DataRecord): Promise<boolean> {
  const { volume, nodeId } = remote;
  try {
    const { volumes } = await remote.ask({ case: 'list', value: true }, '', [volume]);
    return volumes.some((one) => one.name === volume && isStampAhead(record, { ...one, nodeId }));
  } catch (error) {
    if (isNodeFailure(error, 'unsupported')) return false;
    throw error;
  }
}

/** The former copies whose nodes are down or removed. */
function lostCopies(tx: ReadTransaction, record: DataRecord): readonly FormerCopy[] {
  const isLost = (node: Node | undefined): boolean => node === undefined || nodeTrouble(node) === 'down';
  return record.formerCopies.filter(({ isDeleted, nodeId }) => !isDeleted && isLost(tx.get('node', nodeId)));
}

/** The former copies on lost nodes that had the same host name as this ready node. */
function copiesLeftOn(tx: ReadTransaction, record: DataRecord | undefined, nodeId: string): readonly FormerCopy[] {
  const node = tx.get('node', nodeId);
  if (record === undefined || node?.status?.state !== NodeStatus_State.READY) return [];
  return lostCopies(tx, record).filter(({ hostname }) => hostname === node.description?.hostname);
}

/** The ids of the nodes that have the host name of a lost node with a former copy. */
function rejoinedNodes(tx: ReadTransaction, record: DataRecord): readonly string[] {
  return lostCopies(tx, record)
    .flatMap(({ hostname }) => (hostname === '' ? [] : tx.find('node', by.name(hostname))))
    .flatMap(({ id }) => (copiesLeftOn(tx, record, id).length > 0 ? id : []));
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
