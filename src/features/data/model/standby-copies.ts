// The standby copy in a volume's list of copies. Only its node knows which round it has, since rounds are not stored.
import {
  CopyRole,
  CopySchema,
  create,
  VolumeTrouble,
  type Copy,
  type DataRecord,
  type StandbyRound,
} from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { copyId, withCopies } from './copy-changes.js';
import { heirsOf, homeCopy, rivalsOf } from './copy-list.js';
import { checkOf } from './data-record.js';
import { isNodeLost } from './data-records.js';

/** A volume has one at most. */
export function standbyOf(record: DataRecord | undefined): Copy | undefined {
  return record?.copies.find(({ role }) => role < CopyRole.CURRENT);
}

/** The standby on which tasks could continue: it is filled, and from the current files or from those that moved there. */
export function usableStandby(record: DataRecord | undefined): Copy | undefined {
  const standby = standbyOf(record);
  return record && standby?.role === CopyRole.STANDBY && leadsToHome(record, standby.parentId) ? standby : undefined;
}

/** Whether the current copy is the one with this id, or began with all its writes. */
export function leadsToHome(record: DataRecord, id: string): boolean {
  const copy = record.copies.find((one) => one.id === id);
  return copy !== undefined && [copy, ...heirsOf(record, copy)].some((one) => one.id === homeCopy(record)?.id);
}

/** Whether the record's node is up, and was last seen with the current files. */
export function isSourceIntact(tx: ReadTransaction, record: DataRecord): boolean {
  const home = homeCopy(record);
  const isDoubted = home?.isUnconfirmed !== false || rivalsOf(record, home).length > 0;
  return !isDoubted && !isNodeLost(tx, record.nodeId) && checkOf(record)?.trouble === VolumeTrouble.NONE;
}

/**
 * What may be done with a standby that has a round of the copy `sourceId`.
 * - `disposable`: a node that answers has the same or newer files.
 * - `needed`: tasks may have to continue on it.
 * - `last`: tasks have continued on other files, and its source is out of reach. It must become an old copy.
 */
export function judgeStandby(
  tx: ReadTransaction,
  record: DataRecord | undefined,
  sourceId: string,
): 'disposable' | 'needed' | 'last' {
  if (record === undefined) return 'last';
  if (leadsToHome(record, sourceId)) return isSourceIntact(tx, record) ? 'disposable' : 'needed';
  const source = record.copies.find(({ id }) => id === sourceId);
  return source?.role === CopyRole.LEFT && !isNodeLost(tx, source.nodeId) ? 'disposable' : 'last';
}

/** Gives the volume a new standby, which is a child of the current copy. */
export function withStandbyOn(record: DataRecord, nodeId: string, name: string, role = CopyRole.FILLING): DataRecord {
  const { copies } = withoutStandby(record);
  const parentId = homeCopy(record)?.id ?? '';
  const id = copyId(name, nodeId, ...copies.map((copy) => copy.id));
  return withCopies(record, [...copies, create(CopySchema, { id, parentId, role, nodeId, name })]);
}

/** No task has used it, so it leaves no trace in the history. Its node is then asked what it still has. */
export function withoutStandby(record: DataRecord): DataRecord {
  return withCopies(
    record,
    record.copies.filter(({ role }) => role >= CopyRole.CURRENT),
  );
}

/** Notes that the standby's files have the volume's name now, and that tasks use them. They lack the last writes. */
export function withStandbyCurrent(record: DataRecord, nodeId: string): DataRecord {
  const { volume: name } = record;
  const standby = standbyOf(record) ?? standbyOf(withStandbyOn(record, nodeId, name));
  const promoted = standby && { ...standby, role: CopyRole.CURRENT, nodeId, name, at: undefined };
  return {
    ...withCopies(record, [...withoutStandby(record).copies, ...(promoted ? [promoted] : [])]),
    standbyProblem: undefined,
  };
}

/** The record after the standby's node has told which round it has. Mostly it is the same record. */
export function withRound(record: DataRecord, nodeId: string, round: StandbyRound | undefined): DataRecord {
  const standby = standbyOf(record);
  if (standby?.nodeId !== nodeId) return record;
  const role = round !== undefined && leadsToHome(record, round.copyId) ? CopyRole.STANDBY : CopyRole.FILLING;
  const isUpToDate = standby.role === role && standby.parentId === homeCopy(record)?.id && standby.at === undefined;
  return isUpToDate ? record : withStandbyOn(record, nodeId, standby.name, role);
}
