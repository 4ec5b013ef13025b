import { entriesBytes } from './entry-size.js';
import type { RaftState } from './raft-state.js';
import {
  isEmptyHardState,
  LOCAL_APPEND_THREAD,
  LOCAL_APPLY_THREAD,
  message,
  MessageType,
  NONE,
  sameHardState,
  type Entry,
  type HardState,
  type Message,
  type ReadState,
  type Snapshot,
  type SoftState,
} from './types.js';

/**
 * The work that a member requests. Do it in this order:
 * 1. Save hard state, entries and snapshot.
 * 2. Send messages.
 * 3. Apply committed entries.
 * 4. Advance.
 *
 * With async storage writes, only send the messages. Those to the local threads contain the rest of the work, and their
 * responses replace advancing.
 */
export interface Ready {
  /** Only present after a change. */
  readonly softState: SoftState | undefined;
  /** Only present after a change. */
  readonly hardState: HardState | undefined;
  readonly readStates: readonly ReadState[];
  /** Entries to save. */
  readonly entries: readonly Entry[];
  /** Snapshot to save. It replaces the log. */
  readonly snapshot: Snapshot | undefined;
  readonly committedEntries: readonly Entry[];
  readonly messages: readonly Message[];
  /** Whether hard state and entries must be on disk before the messages leave. */
  readonly mustSync: boolean;
}

/** The state that was handed out last. */
export interface Handed {
  softState: SoftState;
  hardState: HardState;
}

/** Whether there is any work. */
export function hasReady(raft: RaftState, handed: Handed): boolean {
  const { hardState, log } = raft;
  return (
    raft.messages.length > 0 ||
    raft.messagesAfterAppend.length > 0 ||
    raft.readStates.length > 0 ||
    log.unstable.hasNextEntries ||
    log.hasNextCommittedEntries(!raft.options.asyncStorageWrites) ||
    log.unstable.nextSnapshot() !== undefined ||
    !sameSoftState(raft.softState, handed.softState) ||
    (!isEmptyHardState(hardState) && !sameHardState(hardState, handed.hardState))
  );
}

/** All work to do. Does not change the member. */
export function readyOf(raft: RaftState, handed: Handed): Ready {
  const { softState, hardState, log } = raft;
  const { asyncStorageWrites } = raft.options;
  const entries = log.unstable.nextEntries();
  const isNewPromise = hardState.term !== handed.hardState.term || hardState.vote !== handed.hardState.vote;
  const ready = {
    softState: sameSoftState(softState, handed.softState) ? undefined : softState,
    hardState: sameHardState(hardState, handed.hardState) ? undefined : hardState,
    readStates: raft.readStates,
    entries,
    snapshot: log.unstable.nextSnapshot(),
    committedEntries: log.nextCommittedEntries(!asyncStorageWrites),
    messages: raft.messages,
    mustSync: entries.length > 0 || isNewPromise,
  };
  const more = asyncStorageWrites
    ? localMessages(raft, ready)
    : raft.messagesAfterAppend.filter(({ to }) => to !== raft.id);
  return more.length === 0 ? ready : { ...ready, messages: [...ready.messages, ...more] };
}

/**
 * Marks all work in `ready` as in progress. Without async storage writes, returns the messages to step when it is done.
 */
export function acceptReady(raft: RaftState, handed: Handed, ready: Ready): Message[] {
  if (ready.softState !== undefined) handed.softState = ready.softState;
  if (ready.hardState !== undefined) handed.hardState = ready.hardState;
  const steps = raft.options.asyncStorageWrites ? [] : stepsOnAdvance(raft, ready);
  // Never empty these arrays in place: they have been handed out.
  raft.readStates = [];
  raft.messages = [];
  raft.messagesAfterAppend = [];
  raft.log.unstable.acceptInProgress();
  const last = ready.committedEntries.at(-1);
  if (last !== undefined) {
    const bytes = entriesBytes(ready.committedEntries);
    raft.log.acceptApplying(last.Index, bytes, !raft.options.asyncStorageWrites);
  }
  return steps;
}

function stepsOnAdvance(raft: RaftState, ready: Ready): Message[] {
  const steps = raft.messagesAfterAppend.filter(({ to }) => to === raft.id);
  if (needsAppendAnswer(raft, ready)) steps.push(appendAnswer(raft, ready));
  if (ready.committedEntries.length > 0) steps.push(applyAnswer(raft, ready));
  return steps;
}

function localMessages(raft: RaftState, ready: Ready): Message[] {
  const { entries, hardState, snapshot, committedEntries } = ready;
  const messages: Message[] = [];
  const isWrite = entries.length > 0 || hardState !== undefined || snapshot !== undefined;
  if (isWrite || raft.messagesAfterAppend.length > 0) messages.push(appendMessage(raft, ready));
  if (committedEntries.length > 0) {
    const responses = [applyAnswer(raft, ready)];
    const fields = { to: LOCAL_APPLY_THREAD, from: raft.id, entries: committedEntries, responses };
    messages.push(message(MessageType.MsgStorageApply, fields));
  }
  return messages;
}

/**
 * The answer to the leader's own append comes before the answer that its entries are stable. Until then their terms can
 * still be looked up in memory.
 */
function appendMessage(raft: RaftState, ready: Ready): Message {
  const { entries, hardState, snapshot } = ready;
  const own = needsAppendAnswer(raft, ready) ? [appendAnswer(raft, ready)] : [];
  return message(MessageType.MsgStorageAppend, {
    to: LOCAL_APPEND_THREAD,
    from: raft.id,
    entries,
    snapshot,
    term: hardState?.term ?? 0n,
    vote: hardState?.vote ?? NONE,
    commit: hardState?.commit ?? 0n,
    responses: [...raft.messagesAfterAppend, ...own],
  });
}

/**
 * Also true if only the hard state changes. An answer to an earlier append may have been ignored because of its term,
 * and the entries would stay in memory forever.
 */
function needsAppendAnswer(raft: RaftState, ready: Ready): boolean {
  return raft.log.unstable.entryCount > 0 || ready.snapshot !== undefined;
}

/**
 * Contains the end of the log and the current term. If neither has changed when the answer returns, no later append can
 * replace the stable entries.
 */
function appendAnswer(raft: RaftState, { snapshot }: Ready): Message {
  const answer = { to: raft.id, from: LOCAL_APPEND_THREAD, term: raft.term, snapshot };
  if (raft.log.unstable.entryCount === 0) return message(MessageType.MsgStorageAppendResp, answer);
  const { term: logTerm, index } = raft.log.lastEntryId;
  return message(MessageType.MsgStorageAppendResp, { ...answer, index, logTerm });
}

/** Has no term, because committed entries stay committed in every term. */
function applyAnswer(raft: RaftState, { committedEntries }: Ready): Message {
  const fields = { to: raft.id, from: LOCAL_APPLY_THREAD, entries: committedEntries };
  return message(MessageType.MsgStorageApplyResp, fields);
}

function sameSoftState(a: SoftState, b: SoftState): boolean {
  return a.lead === b.lead && a.role === b.role;
}
