import {
  explainOlderLeader,
  type AssignDataRequest,
  type DataVolume,
  type MoveDataRequest,
  type MoveDataResponse,
} from '../../../api/index.js';
import { Code, isSwarmError, SwarmError } from '../../../base/index.js';
import type { Connection, Report } from '../../connection.js';

/** After a move that has not told how it ended. */
export const UNLESS_SWITCHED = 'unless the copy was complete, the data stay where they were: see swarmctl data ls';

const explain = explainOlderLeader('keep track of local volumes');

type Fields<T> = Partial<Omit<T, '$typeName' | '$unknown'>>;

/** A step of a move, in the leader's words, and how much it has copied. */
export type MoveEvent = { readonly kind: 'step'; readonly step: string; readonly bytes: bigint };

/** @param measures whether the nodes measure the sizes now. */
export async function listVolumes({ data, call }: Connection, measures: boolean): Promise<readonly DataVolume[]> {
  return (await data.listData(measures ? { ageMsMax: 0 } : {}, call).catch(explain)).volumes;
}

export function backupStateOf(volume: DataVolume): 'unknown' | 'no job' | 'no run yet' | 'failed' | 'good' {
  if (volume.backupJob === undefined) return 'unknown';
  if (volume.backupJob === '') return 'no job';
  if (volume.hasBackupFailed) return 'failed';
  return volume.backedUpAt === undefined ? 'no run yet' : 'good';
}

/** Returns the moved volumes, and the services whose tasks now start again. */
export async function moveVolumes(
  { data, stream }: Connection,
  request: Fields<MoveDataRequest>,
  report: Report<MoveEvent>,
): Promise<MoveDataResponse> {
  try {
    for await (const message of data.moveData(request, stream)) {
      if (message.volumes.length > 0) return message;
      await report({ kind: 'step', step: message.step, bytes: message.bytes });
    }
    throw new SwarmError(Code.UNAVAILABLE, 'the leader has ended the call');
  } catch (error) {
    if (!isSwarmError(error, Code.UNAVAILABLE)) return explain(error);
    throw new SwarmError(Code.ABORTED, `${error.message}; ${UNLESS_SWITCHED}`);
  }
}

/** Says which node has volumes. Returns the consequences, which a dry run only foresees. */
export async function assignVolumes(
  { data, stream }: Connection,
  request: Fields<AssignDataRequest>,
): Promise<readonly string[]> {
  return (await data.assignData(request, stream).catch(explain)).consequences;
}

export async function forgetVolume({ data, call }: Connection, volume: string): Promise<void> {
  await data.forgetData({ volume }, call).catch(explain);
}
