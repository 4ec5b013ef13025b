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
import { refusal } from '../../../base/index.js';
import { bindService, callingNode, type BoundService } from '../../../rpc/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { checkOf, dataOfTask, dataRecord, isMoving, mustHandOver, putDataRecord } from '../model/index.js';
import { serviceNeeding } from '../model/needed-volumes.js';
import type { DataDeps } from './deps.js';
import { noteFiles } from './image-volumes.js';
import { notePlainServers } from './plain-servers.js';
import { RemoteVolume } from './remote-volume.js';
import { claimDatabase } from './server-claims.js';
import { troubleText } from './troubles.js';

/** Nodes choose both, and users paste the second into their shell. */
const STAMP_ID_LENGTH_MAX = 64;
const HOSTNAME = /^\w[\w.-]{0,252}$/;

/** The VolumeChecks service. */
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
      return { obstacle: obstacles.find((obstacle) => obstacle !== '') ?? '' };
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

/** The record after its node has seen this. Until a record has a stamp, it adopts the volume that is there. */
export function judged(record: DataRecord, { exists, stamp }: VolumeSight): DataRecord {
  if (!exists && record.isNew) return record;
  const { nodeId, moveId } = record;
  const before = checkOf(record);
  const [known, seen] = [before?.stampId ?? '', stamp?.id.slice(0, STAMP_ID_LENGTH_MAX)];
  const noted = (trouble: VolumeTrouble, stampId: string, movedTo = ''): DataRecord => ({
    ...record,
    isNew: false,
    check: create(VolumeCheckSchema, { nodeId, moveId, stampId, trouble, movedTo }),
  });
  if (!exists) return noted(VolumeTrouble.MISSING, known);
  if (stamp?.movedTo)
    return noted(VolumeTrouble.OUTDATED, known, HOSTNAME.test(stamp.movedTo) ? stamp.movedTo : 'NODE');
  const isOther = known === '' || seen === undefined ? wasRemoved(record) : seen !== known;
  if (isOther) return noted(VolumeTrouble.MADE_ANEW, known);
  const adopted = noted(VolumeTrouble.NONE, known || (seen ?? ''));
  return before === undefined ? { ...adopted, untoldNodeIds: record.earlierNodeIds } : adopted;
}

/** Has the record's node look at the volume, and stores the result. Throws if the node cannot. */
export async function checkHome(record: DataRecord, deps: DataDeps, signal: AbortSignal): Promise<DataRecord> {
  const sight = await new RemoteVolume(record.volume, record.nodeId, deps, signal).stamp();
  return (await recordInspection(record, sight, deps)) ?? record;
}

/** Refuses to copy a volume that is not the recorded one. Elsewhere it would pass for that, and may even replace it. */
export async function checkSourceOfMove(record: DataRecord, deps: DataDeps, signal: AbortSignal): Promise<void> {
  const present = await checkHome(record, deps, signal);
  const text = deps.store.view((tx) => troubleText(tx, present, deps.lastBackups(tx)));
  if (text !== undefined) throw refusal(text);
}

/** Without stamps, only a volume that was once seen to be missing is known to be another one. */
export function wasRemoved(record: DataRecord): boolean {
  const trouble = checkOf(record)?.trouble;
  return trouble === VolumeTrouble.MISSING || trouble === VolumeTrouble.MADE_ANEW;
}

/** Returns the current record, or undefined if the volume has changed its node since `record` was read. */
async function recordInspection(
  record: DataRecord,
  sight: VolumeSight,
  deps: DataDeps,
): Promise<DataRecord | undefined> {
  let next: DataRecord | undefined;
  await deps.store.update((tx) => {
    const present = dataRecord(tx, record.volume);
    if (present === undefined || !isSamePlace(present, record)) return;
    // An inspection from before the volume was made or accepted may arrive after a later one.
    next = isDeepStrictEqual(present.check, record.check) ? judged(present, sight) : present;
    if (!isDeepStrictEqual(next, present)) putDataRecord(tx, deps.random, next);
  });
  return next;
}

function isSamePlace(a: DataRecord, b: DataRecord): boolean {
  return a.nodeId === b.nodeId && a.moveId === b.moveId && !isMoving(a);
}

async function obstacleIn(task: Task, record: DataRecord, sight: VolumeSight, deps: DataDeps) {
  // Its agent has restarted while it waited for the container's health.
  if (sight.runningTasks.some((name) => taskIdIn(name) === task.id)) return undefined;
  const present = await recordInspection(record, sight, deps);
  if (present === undefined) return `its volume ${record.volume} is being moved`;
  return deps.store.view((tx) => troubleText(tx, present, deps.lastBackups(tx)) ?? holderText(tx, task, sight));
}

/** The scheduler waits for tasks that stop, but knows nothing of those that the leader has given up or forgotten. */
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
