import { create, LogReportSchema, type LogReport } from '../../api/index.js';
import { MessageType, NONE, type Entry, type EntryId, type Message, type RaftId } from '../../raft/index.js';
import { crc32c } from '../log/index.js';

/** This member's log at one moment. */
export interface History {
  readonly term: bigint;
  readonly isLeader: boolean;
  /** The leader of the term; NONE if none is known. */
  readonly leaderId: RaftId;
  readonly committed: EntryId;
  readonly last: EntryId;
  /** Undefined if the log does not have the entry yet, or only in a snapshot. */
  readonly entryAt: (index: bigint) => Entry | undefined;
}

export function reportOf({ committed, last, entryAt }: History): LogReport {
  const entry = entryAt(committed.index);
  return create(LogReportSchema, {
    committedIndex: committed.index,
    committedTerm: committed.term,
    lastTerm: last.term,
    ...(entry && { committedChecksum: crc32c(entry.Data) }),
  });
}

/** Whether a report proves another history. That of a member which only lags, or is ahead, never does. */
export function reportContradicts(own: History, report: LogReport): boolean {
  const committed = committedOf(report);
  const isAheadOfLeader = own.isLeader && committed.term === own.term && committed.index > own.last.index;
  if (isSecondLeader(own, report.leaderId, report.term)) return true;
  return isAheadOfLeader || excludes(own, committed) || hasOtherData(own, committed, () => report.committedChecksum);
}

/** Whether a message proves another history. This needs nothing but Raft, so it also works for stock members. */
export function messageContradicts(own: History, message: Message): boolean {
  const { type, from, term, index, logTerm, commit, entries, snapshot, reject } = message;
  if (type === MessageType.MsgHeartbeat) return isSecondLeader(own, from, term);
  if (type === MessageType.MsgAppResp) return own.isLeader && term === own.term && !reject && index > own.last.index;
  if (type === MessageType.MsgSnap) return snapshot !== undefined && excludes(own, snapshot.metadata);
  if (type !== MessageType.MsgApp) return false;
  // A current leader has every committed entry (Raft, section 5.4). But a snapshot is saved before its sender's term.
  const isCurrent = (): boolean => term >= own.term && own.entryAt(own.committed.index) !== undefined;
  const isExcluded = (id: EntryId): boolean => excludes(own, id) && (id.index <= commit || isCurrent());
  return (
    isExcluded({ index, term: logTerm }) ||
    entries.some(({ Index, Term, Data }) => {
      const id = { index: Index, term: Term };
      return isExcluded(id) || hasOtherData(own, id, () => crc32c(Data));
    })
  );
}

/**
 * Whether the term has had a leader already, or the candidate lacks a committed entry. Such a candidate can only win if
 * a voter has forgotten something (Raft, sections 5.2 and 5.4.1).
 *
 * Reports of two histories would rule out everybody, so a disputed commit does not count. Nor does one that a later
 * leader has replaced in this log: this member could not vote for those who have it.
 */
export function rulesOut(own: History, reports: ReadonlyMap<bigint, LogReport>, request: Message): boolean {
  const all = [...reports.values()];
  return [...reports].some(([id, report]) => {
    const committed = committedOf(report);
    const isDisputed = all.some((other) => other.divergedIds.includes(id) || cross(committedOf(other), committed));
    if (isDisputed || replaces(own.last, committed) || excludes(own, committed)) return false;
    return request.term <= report.lastTerm || request.logTerm < committed.term || request.index < committed.index;
  });
}

/** One history has at most one leader in each term (Raft, section 5.2). */
function isSecondLeader(own: History, leaderId: RaftId, term: bigint | undefined): boolean {
  return term === own.term && leaderId !== NONE && own.leaderId !== NONE && leaderId !== own.leaderId;
}

function committedOf({ committedIndex, committedTerm }: LogReport): EntryId {
  return { index: committedIndex, term: committedTerm };
}

/** Whether no log can have both this entry and the committed ones. A term of 0 is unknown. */
function excludes({ committed, entryAt }: History, id: EntryId): boolean {
  if (id.term === 0n) return false;
  return cross(committed, id) || (id.index < committed.index && (entryAt(id.index)?.Term ?? id.term) !== id.term);
}

/** Whether no log can have both entries, because its terms never fall. */
function cross(a: EntryId, b: EntryId): boolean {
  return replaces(a, b) || replaces(b, a);
}

function replaces(later: EntryId, earlier: EntryId): boolean {
  return earlier.term > 0n && later.term > earlier.term && later.index <= earlier.index;
}

/** A majority that was set back uses its terms a second time. Then only the data tell the entries apart. */
function hasOtherData(own: History, { index, term }: EntryId, checksum: () => number | undefined): boolean {
  const entry = own.entryAt(index);
  if (entry?.Term !== term) return false;
  const theirs = checksum();
  return theirs !== undefined && theirs !== crc32c(entry.Data);
}
