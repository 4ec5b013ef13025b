import { create, DataRecordSchema, type AssignDataRequest, type VolumeSight } from '../../../api/index.js';
import { isNodeFailure } from '../../../rpc/index.js';
import { byLastUse, dataRecord, homeName, tasksOfVolume } from '../model/index.js';
import { withCheckResult } from './checks.js';
import type { DataDeps } from './deps.js';
import { recordAfterAssigning, writeRecords } from './records.js';
import { RemoteVolume } from './remote-volume.js';
import { checkAssignment, checkNoStrayTask } from './rules.js';
import { evict } from './users.js';

/**
 * Implements `swarmctl data assign`: records that the volumes are on a node, and moves their tasks there. No files are
 * copied. Returns a sentence for each volume that says which files the tasks will get.
 */
export async function assign(request: AssignDataRequest, deps: DataDeps, signal: AbortSignal): Promise<string[]> {
  const { nodeId } = request;
  const volumes = [...new Set(request.volumes)];
  deps.store.view((tx) => checkAssignment(tx, request));
  const consequences: string[] = [];
  for (const volume of volumes)
    consequences.push(await consequenceOf(new RemoteVolume(volume, nodeId, deps, signal), deps));
  if (request.dryRun) return consequences;
  const sights = new Map<string, VolumeSight | undefined>();
  for (const volume of volumes) {
    const target = new RemoteVolume(volume, nodeId, deps, signal);
    sights.set(volume, await target.stampIfAble(request.keepOutdated ? undefined : ''));
  }
  signal.throwIfAborted();
  await deps.store.batch((batch) => {
    const records = batch.update((tx) => {
      checkAssignment(tx, request);
      return volumes.map((volume) => {
        const usedNodeIds = byLastUse(tasksOfVolume(tx, volume)).map((task) => task.nodeId);
        const record = recordAfterAssigning(
          dataRecord(tx, volume) ?? create(DataRecordSchema, { volume }),
          nodeId,
          usedNodeIds,
        );
        const restoredFrom = request.restoredFrom || record.restoredFrom;
        const accepted = { ...record, isNew: true, restoredFrom };
        const sight = sights.get(volume);
        return sight === undefined ? accepted : withCheckResult(accepted, sight);
      });
    });
    // The tasks are replaced before the records are written, so that writing the records also gives the new tasks their
    // constraint for the new node. The scheduler cannot run in between.
    evict(batch, volumes, nodeId, deps);
    writeRecords(batch, records, deps);
  });
  deps.log.info({ volumes, 'node.id': nodeId }, 'assigned volumes');
  return consequences;
}

/**
 * Says in a sentence which files the tasks will get on the target node. It also has that node remove any partial copy
 * from an interrupted move. If the node has rejoined under a new id, no record knows of such a copy.
 */
async function consequenceOf(target: RemoteVolume, { store }: DataDeps): Promise<string> {
  const { volume, nodeId, nodeName } = target;
  const record = store.view((tx) => dataRecord(tx, volume));
  const canInspect = await target.ask({ case: 'inspect', value: true }).then(
    () => true,
    (error: unknown) => {
      if (isNodeFailure(error, 'unsupported') && record?.unsettledNodeIds.includes(nodeId) !== true) return false;
      throw error;
    },
  );
  const homeNode = record && store.view((tx) => tx.get('node', record.nodeId));
  const home = record && homeName(record, homeNode);
  const nothingCopied = home === undefined || home === nodeName ? '' : ` Nothing is copied from ${home}.`;
  if (!canInspect)
    return `Tasks will use the volume ${volume} of ${nodeName}, or an EMPTY one if it has none.${nothingCopied}`;
  const state = await target.settle(record);
  store.view((tx) => checkNoStrayTask(tx, target, state));
  if (!state.exists) return `${nodeName} has no volume ${volume}: tasks will start on an EMPTY one.${nothingCopied}`;
  const isOutdated = Boolean((await target.stampIfAble())?.stamp?.movedTo);
  const which = isOutdated || record?.earlierNodeIds.includes(nodeId) === true ? 'OLDER copy of' : 'volume';
  return `Tasks will use the ${which} ${volume} that ${nodeName} has.${nothingCopied}`;
}
