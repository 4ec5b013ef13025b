import type { LogReport, RaftMember } from '../../api/index.js';
import {
  canceled,
  Code,
  type Component,
  type DiskLock,
  errorText,
  LinkedController,
  makeDurableDirectory,
  SwarmError,
  toSwarmError,
} from '../../base/index.js';
import { NONE, type Message, type RaftId } from '../../raft/index.js';
import type { ProposalOutcome, Proposer, ReplicatedStore } from '../../store/index.js';
import {
  lostLeadership,
  type GroupMember,
  type GroupStatus,
  INITIAL_STATUS,
  RAFT_TEXTS,
  type RaftGroup,
  type RaftReceiver,
  type RaftTransport,
  type Removed,
} from '../group/index.js';
import { DIRECTORY_MODE, type SegmentLog } from '../log/index.js';
import { GroupChanges } from './group-changes.js';
import { KeyRotation } from './key-rotation.js';
import { LeadershipTransfer } from './leadership-transfer.js';
import { type LogDeps, stateDirectories } from './load-state.js';
import { type LoggedChange, readChanges } from './logged-changes.js';
import { Member } from './member.js';
import { MemoryLog } from './memory-log.js';
import { Observers } from './observers.js';
import { checkOptions, type RaftNodeOptions } from './options.js';
import { outdatedCause, outdatedLog, OutdatedMark } from './outdated-log.js';
import { secondMember } from './second-member.js';
import { prepareStart } from './start-state.js';
import { StateMachine } from './state-machine.js';
import { nodeRemoved, removedFromGroup } from './removal.js';
import { canRemove, laggingFollowers } from './status.js';
import { Ticker } from './ticker.js';

/** How long queued messages to other members may still be sent on closing. */
const DRAIN_MS = 2_000;

export interface RaftNodeDeps extends LogDeps {
  /** {@link RaftNode.open} fills it from the snapshot and the log. It proposes through this node. */
  readonly store: ReplicatedStore;
  readonly transport: RaftTransport;
}

/** Values for metrics. */
export interface RaftFigures {
  /** Duration of the last 256 writes to the log, including their syncs. */
  readonly syncMedianMs: number;
  readonly syncMaxMs: number;
  /** Number of proposals that are not applied yet. */
  readonly proposalsWaiting: number;
}

interface Opened {
  readonly kind: 'open';
  readonly member: Member;
  readonly segments: SegmentLog;
  readonly leadership: LeadershipTransfer;
  readonly changes: GroupChanges;
  readonly rotation: KeyRotation;
  readonly observers: Observers;
}

type State = { readonly kind: 'new' | 'closed' } | Opened | { readonly kind: 'failed'; readonly error: SwarmError };

/**
 * One member of the Raft group, with a durable log. Writes transactions to the disks of a quorum. Proposals that arrive
 * during a sync are combined into the next one. Messages to other members do not wait for syncs.
 *
 * Call {@link open}, then {@link run}, which closes it at the end.
 */
export class RaftNode implements Proposer, RaftGroup, RaftReceiver, Component {
  #state: State = { kind: 'new' };
  #stop: AbortController | undefined;
  /** Resources to release at the end. */
  #lock: DiskLock | undefined;
  #segments: SegmentLog | undefined;
  #member: Member | undefined;
  readonly #listeners = new Set<() => void>();
  #status = INITIAL_STATUS;
  #isConnected = false;
  #wasLeading = false;

  constructor(
    readonly options: RaftNodeOptions,
    readonly deps: RaftNodeDeps,
  ) {
    checkOptions(options);
  }

  /**
   * Locks the state directory, and loads the newest snapshot and the log into the store. Without a log, it starts as
   * the options say. The only member of a group leads it when this resolves.
   * @throws SwarmError FailedPrecondition when another process uses the directory, when its format is newer, when the
   * key does not fit, or when it belongs to another node; DataLoss when it is damaged.
   */
  async open(signal: AbortSignal): Promise<void> {
    if (this.#state.kind !== 'new') throw new SwarmError(Code.FAILED_PRECONDITION, 'the log was opened before');
    const { disk } = this.deps;
    const { raft, wal, snapshots } = stateDirectories(this.options.stateDir);
    for (const path of [this.options.stateDir, raft]) await makeDurableDirectory(disk, path, DIRECTORY_MODE);
    this.#lock = await disk.lock(raft);
    try {
      for (const path of [wal, snapshots]) await makeDurableDirectory(disk, path, DIRECTORY_MODE);
      await this.#start(signal);
    } catch (error) {
      if (outdatedCause(this.failure) === undefined) this.#state = { kind: 'closed' };
      await this.#release();
      throw this.failure ?? error;
    }
  }

  /** @inheritdoc */
  headIndex(): bigint {
    return this.#state.kind === 'open' ? this.#state.member.core.lastIndex : 0n;
  }

  /** @inheritdoc */
  propose(actions: Uint8Array, outcome: ProposalOutcome): void {
    this.#opened().member.propose(actions, outcome);
  }

  /**
   * Takes part in the group until the signal aborts, then closes.
   *
   * Rejects when the disk fails: the process must then end, because nothing more can be made durable. Rejects with
   * `REMOVED` in `details.kind` when the group has removed this member, and with PermissionDenied when its whole
   * node was removed from the swarm.
   */
  async run(signal: AbortSignal): Promise<void> {
    // The member may have learned of its removal since it was opened.
    if (this.failure !== undefined) await this.close();
    const { member, leadership, observers } = this.#opened();
    using children = new LinkedController(signal);
    const controller = new AbortController();
    this.#stop = controller;
    children.signal.addEventListener('abort', () => controller.abort(children.signal.reason), { once: true });
    if (children.signal.aborted) controller.abort(children.signal.reason);
    const tick = (lateMs: number): void => {
      member.tick();
      member.stuck.tick(member.tickMs, laggingFollowers(member));
      leadership.watch(lateMs);
      observers.tick();
    };
    const ticker = new Ticker({ clock: this.deps.clock, tickMs: () => member.tickMs, tick });
    if (member.machine.membership.removed.has(member.id)) this.#remove('member');
    const parts = [member.appends, member.applies, ticker].map((part) => this.#runPart(part, controller));
    try {
      await Promise.all(parts);
      if (this.failure === undefined) await member.finish();
    } catch (error) {
      this.#fail(toSwarmError(error));
    } finally {
      await this.close();
    }
    const failure = this.failure;
    if (failure !== undefined) throw failure;
  }

  /** Drops pending work, closes the files and unlocks the directory. Only for a node whose `run` was never called. */
  async close(): Promise<void> {
    const state = this.#state;
    if (state.kind !== 'open') return this.#release();
    this.#leave({ kind: 'closed' });
    state.member.end(new SwarmError(Code.UNAVAILABLE, RAFT_TEXTS.stopped));
    try {
      await state.member.appends.saveCommit();
    } catch (error) {
      this.deps.log.warn({ error: errorText(error) }, 'cannot save the commit index of the log');
    } finally {
      await this.#release();
    }
  }

  /**
   * The committed transactions after `index`, in order; undefined if the log no longer has all of them. Rejects with
   * OutOfRange if they are compacted during the read.
   */
  changesSince(index: bigint): AsyncGenerator<LoggedChange, void, undefined> | undefined {
    const { member, segments } = this.#opened();
    if (index + 1n < segments.firstIndex) return undefined;
    return readChanges(member, segments, index + 1n);
  }

  /** Names no members before the start. After the end, it never shows this member as leader. */
  status(): GroupStatus {
    if (this.#state.kind === 'open') this.#status = this.#state.observers.status();
    return this.#status;
  }

  /** @inheritdoc */
  get isLeading(): boolean {
    return this.#state.kind === 'open' && this.#state.member.isLeading;
  }

  /** The error that ended this member, if it failed. Other components may then fail because of it. */
  get failure(): SwarmError | undefined {
    return this.#state.kind === 'failed' ? this.#state.error : undefined;
  }

  /** The address at which other members reach this one. */
  get addr(): string {
    return this.#state.kind === 'open' ? this.#state.member.addr : this.options.addr;
  }

  /** @inheritdoc */
  subscribe(listener: () => void): Disposable {
    const own = (): void => listener();
    this.#listeners.add(own);
    return { [Symbol.dispose]: () => void this.#listeners.delete(own) };
  }

  figures(): RaftFigures {
    const { member } = this.#opened();
    const { medianMs, maxMs } = member.syncs.summary();
    return { syncMedianMs: medianMs, syncMaxMs: maxMs, proposalsWaiting: member.pending.length };
  }

  /** @inheritdoc */
  async readBarrier(signal: AbortSignal): Promise<void> {
    const { member } = this.#opened();
    if (!member.isLeading) throw lostLeadership();
    // The only voter has applied everything acknowledged, and no other member can have acknowledged anything.
    if (!member.isAlone) await member.reads.wait(signal);
  }

  /** @inheritdoc */
  async addMember(
    { nodeId, addr }: { readonly nodeId: string; readonly addr: string },
    signal: AbortSignal,
  ): Promise<GroupMember> {
    const raftId = await this.#opened().changes.add(nodeId, addr, signal);
    const member = this.status().members.find((one) => one.raftId === raftId);
    if (member === undefined) throw new SwarmError(Code.NOT_FOUND, RAFT_TEXTS.memberUnknown);
    return member;
  }

  /** @inheritdoc */
  canRemoveMember(raftId: RaftId): boolean {
    return canRemove(this.#opened().member, raftId);
  }

  /** @inheritdoc */
  async removeMember(raftId: RaftId, signal: AbortSignal): Promise<void> {
    await this.#opened().changes.remove(raftId, signal);
  }

  /** @inheritdoc */
  async transferLeadership(signal: AbortSignal, to?: RaftId): Promise<void> {
    await this.#opened().leadership.transfer(signal, to);
  }

  /**
   * Seals with another key from now on. Resolves when nothing on disk is sealed with an older key, so that older keys
   * may be deleted. May be called again with the same key after a restart.
   */
  async rotateKey(dek: Uint8Array, signal: AbortSignal): Promise<void> {
    await this.#opened().rotation.rotate(dek, signal);
  }

  /** @inheritdoc */
  get memberId(): RaftId {
    return this.#state.kind === 'open' ? this.#state.member.id : 0n;
  }

  /** @inheritdoc */
  addressOf(id: RaftId): string | undefined {
    if (this.#state.kind !== 'open') return undefined;
    return id === this.memberId ? this.addr : this.#state.member.peers.addressOf(id);
  }

  /** @inheritdoc */
  logReport(asker: RaftId, theirs: LogReport | undefined): LogReport | undefined {
    if (this.#state.kind !== 'open' || asker === NONE) return undefined;
    return this.#state.member.histories.answer(asker, theirs);
  }

  /** The node id of a member; undefined for an unknown member. */
  nodeOf(id: RaftId): string | undefined {
    return this.#state.kind === 'open' ? this.#state.member.machine.membership.members.get(id)?.nodeId : undefined;
  }

  /** The size of the newest snapshot and the entries after it. */
  stateBytes(): number {
    const { member, segments } = this.#opened();
    return member.snapshotter.bytes + segments.bytesBetween(member.snapshotter.index, segments.lastIndex);
  }

  /** See {@link secondMember}. Undefined while the group has a leader, which knows more. */
  async secondMember(): Promise<RaftMember | undefined> {
    if (this.#state.kind !== 'open' || this.#state.member.core.view.leaderId !== NONE) return undefined;
    const { member, segments } = this.#state;
    const found = await secondMember(member, segments);
    return member.core.view.leaderId === NONE ? found : undefined;
  }

  /** @inheritdoc */
  isRemoved(id: RaftId): boolean {
    return this.#state.kind === 'open' && this.#state.member.isRemoved(id);
  }

  /** @inheritdoc */
  async receive(message: Message): Promise<void> {
    if (this.#state.kind !== 'open') throw new SwarmError(Code.UNAVAILABLE, RAFT_TEXTS.stopped);
    await this.#state.member.receive(message);
  }

  async #start(signal: AbortSignal): Promise<void> {
    const { deps, options } = this;
    const { memoryBytesMax } = checkOptions(options);
    const machine = new StateMachine(deps.store);
    const memory = new MemoryLog({ bytesMax: memoryBytesMax });
    const start = await prepareStart(options, deps, { machine, memory }, signal);
    const { segments, isNew } = start;
    this.#segments = segments;
    const member = new Member(
      options,
      deps,
      { ...start, machine, memory },
      {
        changed: () => this.#changed(),
        failed: (error) => this.#fail(error),
        removed: (what) => this.#remove(what),
        outdated: (cause) => this.#fail(outdatedLog(options.stateDir, cause)),
      },
    );
    this.#member = member;
    const observers = new Observers(this.#listeners, { ...deps, member });
    const leadership = new LeadershipTransfer({ ...deps, member });
    const changes = new GroupChanges({ member, leadership, random: deps.random });
    const rotation = new KeyRotation({ ...deps, member });
    this.#state = { kind: 'open', member, segments, leadership, changes, rotation, observers };
    this.#isConnected = true;
    await member.begin();
    await this.#recordAddress(member, changes, signal);
    const failure = this.failure;
    if (failure !== undefined) throw failure;
    const fields = {
      'raft.term': member.core.view.term.toString(),
      'raft.index': member.core.lastIndex.toString(),
      cut_bytes: segments.cutBytes,
    };
    deps.log.info(fields, isNew ? 'new log' : 'log opened');
  }

  /** Records a new address at once if this is the only member. Other members do that when they lead. */
  async #recordAddress(member: Member, changes: GroupChanges, signal: AbortSignal): Promise<void> {
    const { addr } = member;
    if (!member.isLeading || member.machine.membership.members.get(member.id)?.addr === addr) return;
    const proposed = member.changes.nextProposal();
    const recorded = changes.add(this.options.nodeId, addr, signal);
    await Promise.race([proposed, recorded]);
    await member.settle();
    await recorded;
  }

  async #runPart(part: Component, controller: AbortController): Promise<void> {
    try {
      await part.run(controller.signal);
    } catch (error) {
      if (controller.signal.aborted) return;
      this.#fail(toSwarmError(error));
    }
  }

  #changed(): void {
    if (this.#state.kind !== 'open') return;
    const { member, leadership, observers, changes } = this.#state;
    leadership.changed();
    observers.changed();
    const isLeading = member.isLeading;
    const hasJustBegun = isLeading && !this.#wasLeading;
    this.#wasLeading = isLeading;
    if (!hasJustBegun || this.#stop === undefined) return;
    const { addr } = member;
    if (member.machine.membership.members.get(member.id)?.addr === addr) return;
    changes.add(this.options.nodeId, addr, this.#stop.signal).catch((error: unknown) => {
      this.deps.log.warn({ error: errorText(error) }, 'cannot store the new address of this manager');
    });
  }

  #opened(): Opened {
    if (this.#state.kind === 'open') return this.#state;
    if (this.#state.kind === 'new') throw notYetMember();
    throw new SwarmError(Code.UNAVAILABLE, RAFT_TEXTS.stopped, this.failure && { cause: this.failure });
  }

  #remove(what: Removed): void {
    this.deps.log.warn({ removed: what }, 'this manager was removed from its swarm');
    this.#end(what === 'member' ? removedFromGroup() : nodeRemoved());
  }

  #fail(error: SwarmError): void {
    if (this.#state.kind !== 'open') return;
    this.deps.log.error({ error: error.message }, 'the log failed: this manager stops');
    this.#end(error);
  }

  #end(error: SwarmError): void {
    if (this.#state.kind !== 'open') return;
    const { member } = this.#state;
    this.#leave({ kind: 'failed', error });
    // The error is about this member. The others may still commit its proposals, and answer its readers.
    member.end(member.isAlone ? error : new SwarmError(Code.UNAVAILABLE, error.message, { cause: error }));
    this.#stop?.abort(canceled('the raft member'));
  }

  /** Tells listeners that this member no longer leads, before its proposals are rejected. */
  #leave(state: State): void {
    this.#status = { ...this.status(), role: 'follower', isLeading: false, leaderId: 0n };
    this.#state = state;
    for (const listener of this.#listeners) listener();
  }

  /** Without the mark, a recovery would find no fault. So a failure to write it becomes this member's error. */
  async #markOutdated(): Promise<void> {
    const cause = outdatedCause(this.failure);
    if (cause === undefined) return;
    try {
      await new OutdatedMark(this.options.stateDir, this.deps).set(cause);
    } catch (error) {
      this.#state = { kind: 'failed', error: toSwarmError(error) };
    }
  }

  async #release(): Promise<void> {
    const member = this.#member;
    const segments = this.#segments;
    const lock = this.#lock;
    this.#member = undefined;
    this.#segments = undefined;
    this.#lock = undefined;
    if (lock !== undefined) await this.#markOutdated();
    if (this.#isConnected) await this.deps.transport.close(DRAIN_MS);
    this.#isConnected = false;
    // A snapshot that is being written, and the compaction after it, still use the directory.
    await member?.idle();
    await segments?.close();
    await lock?.release();
  }
}

function notYetMember(): SwarmError {
  return new SwarmError(Code.UNAVAILABLE, RAFT_TEXTS.notYetMember);
}
