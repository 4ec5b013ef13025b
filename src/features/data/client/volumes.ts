import {
  explainStockLeader,
  msFromTimestamp,
  TaskState,
  type AssignDataRequest,
  type AssignDataResponse,
  type DataLoss,
  type DataVolume,
  type ListDataResponse,
  type MoveDataRequest,
  type MoveDataResponse,
} from '../../../api/index.js';
import { Code, isSwarmError, SwarmError } from '../../../base/index.js';
import type { Connection, Report } from '../../connection.js';

/** What to tell the user if a move was interrupted, so that it is unknown whether the volume has switched nodes. */
export const UNLESS_SWITCHED = 'unless the copy was complete, the data stay where they were: see swarmctl data ls';

const explain = explainStockLeader('keep track of local volumes');

type Fields<T> = Partial<Omit<T, '$typeName' | '$unknown'>>;

export type MoveEvent =
  /** A step, in the leader's words, and how much it has copied. `totalBytes` is 0 if it is unknown. */
  | { readonly kind: 'step'; readonly step: string; readonly bytes: bigint; readonly totalBytes: bigint }
  /** It comes before the outage, while Ctrl-C can still avoid that. */
  | { readonly kind: 'warning'; readonly text: string }
  /** What the move is about to set aside. */
  | { readonly kind: 'losses'; readonly losses: readonly DataLoss[] };

/**
 * Lists the volumes that have data records.
 * @param measures whether the nodes are asked for the current sizes.
 */
export async function listVolumes({ data, call }: Connection, measures: boolean): Promise<readonly DataVolume[]> {
  return (await data.listData(measures ? { ageMsMax: 0 } : {}, call).catch(explain)).volumes;
}

/** Lists the volumes with their sizes, and the old copies on all nodes. */
export function listVolumesAndCopies({ data, call }: Connection): Promise<ListDataResponse> {
  return data.listData({ ageMsMax: 0, withOldCopies: true }, call).catch(explain);
}

/** The state of the volume's backups. */
export function backupStateOf(volume: DataVolume): 'no job' | 'none by this job' | 'failed' | 'good' {
  if (!volume.backupJob) return 'no job';
  if (volume.hasBackupFailed) return 'failed';
  return volume.backedUpAt === undefined ? 'none by this job' : 'good';
}

/**
 * Moves volumes to a node, and reports each step. Returns the moved volumes, and the services whose tasks now restart.
 */
export async function moveVolumes(
  { data, stream }: Pick<Connection, 'data' | 'stream'>,
  request: Fields<MoveDataRequest>,
  report: Report<MoveEvent>,
): Promise<MoveDataResponse> {
  try {
    for await (const message of data.moveData(request, stream)) {
      if (message.volumes.length > 0) return message;
      await report(eventOf(message));
    }
    throw new SwarmError(Code.UNAVAILABLE, 'the leader has ended the call');
  } catch (error) {
    if (!isSwarmError(error, Code.UNAVAILABLE)) return explain(error);
    throw new SwarmError(Code.ABORTED, `${error.message}; ${UNLESS_SWITCHED}`);
  }
}

function eventOf({ step, bytes, totalBytes, losses, warning }: MoveDataResponse): MoveEvent {
  if (losses.length > 0) return { kind: 'losses', losses };
  return warning ? { kind: 'warning', text: warning } : { kind: 'step', step, bytes, totalBytes };
}

/** The time from the stop of a move's tasks until the last of them ran again. Undefined while none runs. */
export async function outageMsOf(
  { control, call }: Connection,
  { serviceIds, stoppedAt }: MoveDataResponse,
): Promise<number | undefined> {
  if (serviceIds.length === 0) return undefined;
  const { tasks } = await control.listTasks({ filters: { serviceIds } }, call);
  const delaysMs = tasks
    .filter(({ status }) => status?.state === TaskState.RUNNING)
    .map(({ status }) => msFromTimestamp(status?.appliedAt) - msFromTimestamp(stoppedAt));
  return delaysMs.length === 0 ? undefined : Math.max(0, ...delaysMs);
}

/** Declares which node has the volumes. */
export async function assignVolumes({ data, stream }: Connection, request: Fields<AssignDataRequest>): Promise<void> {
  await data.assignData(request, stream).catch(explain);
}

/** Says what {@link assignVolumes} would do, and what it would leave behind. */
export function planAssignment(
  { data, stream }: Connection,
  request: Fields<AssignDataRequest>,
): Promise<AssignDataResponse> {
  return data.assignData({ ...request, dryRun: true }, stream).catch(explain);
}

/** Makes the swarm forget on which node the volume is. The volume's files are not deleted. */
export async function forgetVolume({ data, call }: Connection, volume: string): Promise<void> {
  await data.forgetData({ volume }, call).catch(explain);
}
