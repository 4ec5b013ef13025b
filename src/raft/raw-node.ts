import { becomeFollower } from './become.js';
import { asV2, confChangeEntry, type AnyConfChange } from './conf-change.js';
import { applyConfChange, restoreConfiguration } from './configure.js';
import { hex } from './describe/names.js';
import { assertInvariant } from './invariant-error.js';
import { checkOptions, type RaftOptions } from './options.js';
import { jointIds } from './quorum/joint.js';
import { RaftState, type RaftDeps } from './raft-state.js';
import { acceptReady, hasReady, readyOf, type Handed, type Ready } from './ready.js';
import type { Refusal } from './refusal.js';
import { traceStep } from './state-trace.js';
import { basicStatusOf, statusOf, type BasicStatus, type Status } from './status.js';
import { step } from './step.js';
import { tick } from './tick.js';
import {
  isEmptyHardState,
  isLocalThread,
  isLocalType,
  isResponseType,
  message,
  MessageType,
  NONE,
  sortedIds,
  unplacedEntry,
  type ConfState,
  type Entry,
  type HardState,
  type Message,
  type RaftId,
} from './types.js';
import { isWellFormed } from './well-formed.js';

/**
 * One member of a Raft group, without I/O, clock or threads. The owner passes in ticks, messages and proposals, asks
 * what to do ({@link RawNode.ready}), does it, and confirms it ({@link RawNode.advance}). A violated assumption on
 * either side throws an InvariantError. The member must then be discarded.
 */
export class RawNode {
  readonly #raft: RaftState;
  readonly #handed: Handed;
  #stepsOnAdvance: readonly Message[] = [];

  /** Continues from the state in storage. Throws a SwarmError if an option is invalid. */
  constructor(options: RaftOptions, deps: RaftDeps) {
    this.#raft = new RaftState(checkOptions(options), deps);
    traceStep(this.#raft, 'InitState');
    const { hardState, confState } = deps.storage.initialState();
    this.#load(hardState, confState);
    this.#handed = { softState: this.#raft.softState, hardState: this.#raft.hardState };
  }

  #load(hardState: HardState | undefined, confState: ConfState): void {
    const raft = this.#raft;
    const { log, logger, options } = raft;
    restoreConfiguration(raft, confState);
    if (hardState !== undefined && !isEmptyHardState(hardState)) {
      const isInside = hardState.commit >= log.committed && hardState.commit <= log.lastIndex;
      assertInvariant(isInside, () => {
        return `${hex(raft.id)} state.commit ${hardState.commit} is out of range [${log.committed}, ${log.lastIndex}]`;
      });
      log.committed = hardState.commit;
      raft.term = hardState.term;
      raft.vote = hardState.vote;
    }
    if (options.applied > 0n) log.appliedTo(options.applied, 0);
    becomeFollower(raft, raft.term, NONE);
    const peers = sortedIds(jointIds(raft.tracker.configuration.voters)).map(hex).join(',');
    const end = log.lastEntryId;
    const state = `term: ${raft.term}, commit: ${log.committed}, applied: ${log.applied}`;
    const last = `lastindex: ${end.index}, lastterm: ${end.term}`;
    logger.info(`newRaft ${hex(raft.id)} [peers: [${peers}], ${state}, ${last}]`);
  }

  /** Advances time by one tick. The owner decides how long a tick lasts. */
  tick(): void {
    tick(this.#raft);
  }

  /** Starts an election now. */
  campaign(): void {
    step(this.#raft, message(MessageType.MsgHup, {}));
  }

  /** Handles a message from another member or a local thread. The message is not changed and may be shared. */
  step(received: Message): Refusal | undefined {
    const { type, from } = received;
    if (!isLocalThread(from)) {
      if (isLocalType(type)) return 'localMessage';
      if (isResponseType(type) && !this.#raft.tracker.progress.has(from)) return 'peerNotFound';
    }
    return isWellFormed(received) ? step(this.#raft, received) : 'malformedMessage';
  }

  /** Proposes data, here or through the leader. An accepted proposal may still be lost. */
  propose(data: Uint8Array): Refusal | undefined {
    return this.proposeAll([data]);
  }

  /** Proposes several at once, one entry each, in this order. Either all are accepted or none. */
  proposeAll(data: readonly Uint8Array[]): Refusal | undefined {
    if (data.length === 0) return undefined;
    const entries = data.map((one) => unplacedEntry(one));
    return step(this.#raft, message(MessageType.MsgProp, { from: this.#raft.id, entries }));
  }

  /** Proposes a configuration change. It becomes an empty entry if no change is allowed now. */
  proposeConfChange(change: AnyConfChange): Refusal | undefined {
    return step(this.#raft, message(MessageType.MsgProp, { entries: [confChangeEntry(change)] }));
  }

  /**
   * Whether storage does not hold an accepted snapshot yet. The configuration is then the snapshot's: changes that were
   * handed out earlier must not be applied on top of it.
   */
  get isRestoring(): boolean {
    return this.#raft.log.unstable.snapshot !== undefined;
  }

  /** Must be called for every committed configuration change, except those that the application rejects. */
  applyConfChange(change: AnyConfChange): ConfState {
    return applyConfChange(this.#raft, asV2(change));
  }

  /** Whether {@link ready} would return any work. */
  hasReady(): boolean {
    return hasReady(this.#raft, this.#handed);
  }

  /** The work to do. It counts as in progress from now on. */
  ready(): Ready {
    const ready = readyOf(this.#raft, this.#handed);
    assertInvariant(this.#stepsOnAdvance.length === 0, () => 'two accepted Ready structs without call to Advance');
    this.#stepsOnAdvance = acceptReady(this.#raft, this.#handed, ready);
    traceStep(this.#raft, 'Ready');
    return ready;
  }

  /** Confirms that the work of the last {@link ready} is done. Not used with async storage writes. */
  advance(): void {
    const isSync = !this.#raft.options.asyncStorageWrites;
    assertInvariant(isSync, () => 'Advance must not be called when using AsyncStorageWrites');
    const steps = this.#stepsOnAdvance;
    this.#stepsOnAdvance = [];
    for (const one of steps) step(this.#raft, one);
  }

  status(): Status {
    return statusOf(this.#raft);
  }

  basicStatus(): BasicStatus {
    return basicStatusOf(this.#raft);
  }

  /** The last entry that this leader knows a member to have; undefined unless it leads. */
  match(id: RaftId): bigint | undefined {
    return this.#raft.role === 'leader' ? this.#raft.tracker.progress.get(id)?.match : undefined;
  }

  /** The newest entry of the log, stable or not. */
  get lastIndex(): bigint {
    return this.#raft.log.lastIndex;
  }

  /** The term of an entry; 0 if the log does not have it. */
  termAt(index: bigint): bigint {
    return this.#raft.log.termOrZero(index);
  }

  /** Undefined if the log does not have the entry. */
  entryAt(index: bigint): Entry | undefined {
    if (index > this.lastIndex) return undefined;
    const entries = this.#raft.log.slice(index, index + 1n, Number.POSITIVE_INFINITY);
    return entries === 'compacted' ? undefined : entries[0];
  }

  /** Asks the leader to transfer leadership to this member. */
  transferLeader(transferee: RaftId): void {
    step(this.#raft, message(MessageType.MsgTransferLeader, { from: transferee }));
  }

  /** Makes a follower forget its leader, so that it may grant votes at once. */
  forgetLeader(): void {
    step(this.#raft, message(MessageType.MsgForgetLeader, {}));
  }

  /**
   * Requests an index for a linearizable read: a member that has applied it sees everything acknowledged so far. The
   * answer comes in {@link Ready.readStates}.
   */
  readIndex(requestCtx: Uint8Array): void {
    step(this.#raft, message(MessageType.MsgReadIndex, { entries: [unplacedEntry(requestCtx)] }));
  }

  /** Reports that the last message to this member was lost. */
  reportUnreachable(id: RaftId): void {
    step(this.#raft, message(MessageType.MsgUnreachable, { from: id }));
  }

  /** Reports the outcome of a snapshot. Required for every MsgSnap. */
  reportSnapshot(id: RaftId, outcome: 'finish' | 'failure'): void {
    step(this.#raft, message(MessageType.MsgSnapStatus, { from: id, reject: outcome === 'failure' }));
  }

  /** Sets the election timeout until the next change of role, for tests that must not depend on chance. */
  setRandomizedElectionTicks(ticks: number): void {
    this.#raft.randomizedElectionTicks = ticks;
  }
}
