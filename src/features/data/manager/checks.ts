import { isDeepStrictEqual } from 'node:util';

import {
  create,
  isOnNode,
  taskIdIn,
  VolumeChecks,
  VolumeCheckSchema,
  VolumeTrouble,
  type CheckVolumesRequest,
  type DataRecord,
  type Task,
  type VolumeSight,
} from '../../../api/index.js';
import { argv, commandLine, refusal } from '../../../base/index.js';
import { bindService, callingNode, type BoundService } from '../../../rpc/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import {
  checkOf,
  dataOfTask,
  dataRecord,
  homeCopy,
  homeName,
  isMoving,
  mustHandOver,
  putDataRecord,
  STAMP_ID_LENGTH_MAX,
  wasRemoved,
  withAccepted,
  withRunOn,
} from '../model/index.js';
import { serviceNeeding } from '../model/needed-volumes.js';
import type { DataDeps } from './deps.js';
import { noteFiles } from './image-volumes.js';
import { notePlainServers } from './plain-servers.js';
import { RemoteVolume } from './remote-volume.js';
import { claimDatabase } from './server-permits.js';
import { restoreDoubt, troubleText } from './troubles.js';

/** The host name in a volume's stamp is checked, because it appears in commands that users paste into their shell. */
const HOSTNAME = /^\w[\w.-]{0,252}$/;

/** The RPC service that agents call before they start a task on local volumes, and to report files and containers. */
export function volumeChecksService(deps: DataDeps): BoundService {
  return bindService(VolumeChecks, {
    checkVolumes: async (request, { peer }) => {
      const task = deps.store.view((tx) => tx.get('task', request.taskId));
      if (task === undefined || task.nodeId !== peer?.nodeId || !isOnNode(task)) {
        return { obstacle: 'the leader has not given the task to this node' };
      }
      const records = deps.store.view((tx) => dataOfTask(tx, task)).filter(({ nodeId }) => nodeId === task.nodeId);
      const unseenVolumes = records.flatMap(({ volume }) => (inspectionIn(request, volume) ? [] : volume));
      if (unseenVolumes.length > 0) return { unseenVolumes };
      const obstacles: string[] = [];
      for (const record of records) {
        const sight = inspectionIn(request, record.volume) as VolumeSight;
        obstacles.push((await obstacleIn(task, record, sight, deps)) ?? '');
      }
      const obstacle = obstacles.find((text) => text !== '') ?? '';
      if (obstacle === '') await noteRun(task, request.sights, deps);
      return { obstacle };
    },
    reportFiles: async (request, { peer }) => ({
      failure: await deps.store.update((tx) => noteFiles(tx, request, peer?.nodeId, deps.random)),
    }),
    claimDatabase: async (request, { peer }) => {
      const wait = await deps.store.update((tx) => claimDatabase(tx, request, peer?.nodeId, deps.random));
      return wait === undefined ? {} : { wait };
    },
    reportPlainServers: async ({ servers }, context) => {
      await deps.store.update((tx) => notePlainServers(tx, callingNode(context), servers, deps.random));
      return {};
    },
    findVolumeUser: async ({ volume }, context) => ({
      service: deps.store.view((tx) => serviceNeeding(tx, volume, callingNode(context))),
    }),
  });
}

/**
 * Returns the record with the result of a check: the node has the recorded volume, or the volume is missing, outdated
 * or recreated. A record that has no stamp id yet accepts the volume that the node has, and stores its stamp id.
 */
export function withCheckResult(record: DataRecord, { exists, stamp, directory }: VolumeSight): DataRecord {
  if (!exists && record.isNew) return record;
  const { nodeId, moveId } = record;
  const before = checkOf(record);
  const recordedStampId = before?.stampId ?? '';
  const seenStampId = stamp?.id.slice(0, STAMP_ID_LENGTH_MAX);
  const withCheck = (trouble: VolumeTrouble, stampId: string, movedTo = ''): DataRecord => ({
    ...record,
    isNew: false,
    isTentative: false,
    check: create(VolumeCheckSchema, { nodeId, moveId, stampId, trouble, movedTo }),
  });
  if (!exists) return withCheck(VolumeTrouble.MISSING, recordedStampId);
  if (stamp?.movedTo)
    return withCheck(VolumeTrouble.OUTDATED, recordedStampId, HOSTNAME.test(stamp.movedTo) ? stamp.movedTo : 'NODE');
  const lacksStamp = recordedStampId === '' || seenStampId === undefined;
  const isRecreated = lacksStamp ? wasRemoved(record) : seenStampId !== recordedStampId;
  if (isRecreated) return withCheck(VolumeTrouble.MADE_ANEW, recordedStampId);
  const stampId = recordedStampId || (seenStampId ?? '');
  return withAccepted(withCheck(VolumeTrouble.NONE, stampId), stampId, directory);
}

/** Has the recorded node inspect the volume, and stores the result in the record. Throws if the node cannot do that. */
export async function checkHome(record: DataRecord, deps: DataDeps, signal: AbortSignal): Promise<DataRecord> {
  const sight = await new RemoteVolume(record.volume, record.nodeId, deps, signal).stamp();
  return (await recordInspection(record, sight, deps)) ?? record;
}

/**
 * Refuses a move if the source node's volume is missing or recreated, or may be outdated. Its copy on the target would count as
 * the recorded volume from then on, and might even replace the right files there.
 */
export async function checkSourceOfMove(record: DataRecord, deps: DataDeps, signal: AbortSignal): Promise<void> {
  const current = await checkHome(record, deps, signal);
  const text = deps.store.view((tx) => troubleText(tx, current, deps.lastBackups(tx)) ?? unconfirmedText(tx, current));
  if (text !== undefined) throw refusal(text);
}

/**
 * Stores what the node has seen. Returns the current record, or undefined if the volume is moving or has moved since
 * `record` was read.
 */
async function recordInspection(
  record: DataRecord,
  sight: VolumeSight,
  deps: DataDeps,
): Promise<DataRecord | undefined> {
  let next: DataRecord | undefined;
  await deps.store.update((tx) => {
    const current = dataRecord(tx, record.volume);
    if (current === undefined || !isSamePlace(current, record)) return;
    // The inspection is dropped if the record's check has changed meanwhile. It may be from before the volume was
    // created or assigned, and must not overwrite a newer result.
    next = isDeepStrictEqual(current.check, record.check) ? withCheckResult(current, sight) : current;
    if (!isDeepStrictEqual(next, current)) putDataRecord(tx, deps.random, next);
  });
  return next;
}

function isSamePlace(a: DataRecord, b: DataRecord): boolean {
  return a.nodeId === b.nodeId && a.moveId === b.moveId && !isMoving(a);
}

/** Why the task may not start on the volume that its node has inspected; undefined if it may. */
async function obstacleIn(task: Task, record: DataRecord, sight: VolumeSight, deps: DataDeps) {
  // The task's own container runs already, so nothing is checked. That happens if its agent has restarted while it
  // waited for the container to become healthy.
  if (sight.runningTasks.some((name) => taskIdIn(name) === task.id)) return undefined;
  const current = await recordInspection(record, sight, deps);
  if (current === undefined) return `its volume ${record.volume} is being moved`;
  return deps.store.view(
    (tx) =>
      troubleText(tx, current, deps.lastBackups(tx)) ?? unconfirmedText(tx, current) ?? holderText(tx, task, sight),
  );
}

/** Notes before a task starts that it may write to its copies. A job, such as a backup, is taken to only read. */
async function noteRun(task: Task, sights: readonly VolumeSight[], { store, random }: DataDeps): Promise<void> {
  const isFirstRun = (record: DataRecord): boolean =>
    record.nodeId === task.nodeId &&
    homeCopy(record)?.hasRun === false &&
    sights.some(({ volume, exists }) => volume === record.volume && exists);
  const unused = (tx: ReadTransaction) => dataOfTask(tx, task).filter(isFirstRun);
  if (task.jobIteration !== undefined || store.view(unused).length === 0) return;
  await store.update((tx) => {
    for (const record of unused(tx)) putDataRecord(tx, random, withRunOn(record, task.nodeId));
  });
}

function unconfirmedText(tx: ReadTransaction, record: DataRecord): string | undefined {
  const { volume, nodeId } = record;
  const doubt = restoreDoubt(tx, record);
  if (doubt === undefined) return undefined;
  if (doubt.advice === undefined) return `${doubt.text}: asking the nodes`;
  const accept = commandLine(argv`swarmctl data assign ${volume} --node ${homeName(record, tx.get('node', nodeId))}`);
  return `${doubt.text}: ${doubt.advice.action}, or continue with these files by ${accept}`;
}

/**
 * Says which container on the node has to stop before the task may use the volume. The scheduler already waits for
 * tasks that are stopping, but it cannot see containers whose tasks the leader has given up or deleted.
 */
function holderText(tx: ReadTransaction, next: Task, { volume, runningTasks }: VolumeSight): string | undefined {
  for (const name of runningTasks) {
    const holder = tx.get('task', taskIdIn(name));
    if (holder?.nodeId !== next.nodeId) {
      return `container ${name}, which is not a task of this node, still uses volume ${volume}: if it stays, stop it with docker stop`;
    }
    if (mustHandOver(holder, tx.get('service', holder.serviceId), volume, next)) {
      return `an earlier task is still stopping, and has volume ${volume}`;
    }
  }
  return undefined;
}

function inspectionIn({ sights }: CheckVolumesRequest, volume: string): VolumeSight | undefined {
  return sights.find((sight) => sight.volume === volume);
}
