import { Code, orAborted, SwarmError, NEVER, Pace } from '../../base/index.js';
import {
  message as newMessage,
  MessageType,
  NONE,
  type AnyConfChange,
  type ConfChange,
  type Entry,
  type HardState,
  type Message,
  type RaftId,
  type ReadState,
  type Snapshot,
} from '../../raft/index.js';
import type { ProposalOutcome, ReplicatedStore } from '../../store/index.js';
import {
  lostLeadership,
  RAFT_TEXTS,
  type RaftTransport,
  type Removed,
  type TransportListener,
} from '../group/index.js';
import { AppendLoop } from './append-loop.js';
import { ApplyLoop } from './apply-loop.js';
import { ConfigurationChanges } from './configuration-changes.js';
import { coreOptions } from './core-options.js';
import { DiskGuard } from './disk-guard.js';
import { Durations } from './durations.js';
import { generationOf } from './generation.js';
import { HeldAppends } from './held-appends.js';
import { Histories } from './histories.js';
import { IncomingSnapshots } from './incoming-snapshots.js';
import { type LogDeps, stateDirectories } from './load-state.js';
import { LossDetector } from './loss-detector.js';
import { MemberCore, type CoreOwner, type CoreView } from './member-core.js';
import type { MemoryLog } from './memory-log.js';
import { checkOptions, type RaftNodeOptions, type SnapshotPolicy } from './options.js';
import { gathered } from './outbox.js';
import type { OutdatedCause } from './outdated-log.js';
import { Peers } from './peers.js';
import { encodeRequest, PendingProposals } from './proposals.js';
import { Reads } from './reads.js';
import { checkReceived } from './receive-check.js';
import { policyOf } from './snapshot-policy.js';
import { SnapshotSender } from './snapshot-sender.js';
import { Snapshotter } from './snapshotter.js';
import { presentAddr, type StartState } from './start-state.js';
import type { StateMachine } from './state-machine.js';
import { StuckFollowers } from './stuck-followers.js';
import { newMemberId } from './term-start.js';
import { tickMs, type Timing } from './timing.js';

/** Number of applied entries after which the snapshot policy is read again. */
const POLICY_ENTRIES = 8n;

/** Heartbeats that a leader may miss before it counts as silent: a single one may just be late or lost. */
const HEARTBEATS_MISSED_MAX = 2;

/** Messages that only a leader sends. */
const LEADERS_MESSAGES: ReadonlySet<MessageType> = new Set([
  MessageType.MsgApp,
  MessageType.MsgHeartbeat,
  MessageType.MsgSnap,
]);

export interface MemberDeps extends LogDeps {
  readonly store: ReplicatedStore;
  readonly transport: RaftTransport;
}

/** Callbacks to the owner of a {@link Member}. */
export interface MemberOwner {
  /** Role, leader, members or reachability may have changed. */
  changed(): void;
  /** The member cannot continue. */
  failed(error: SwarmError): void;
  /** The group has removed this member. */
  removed(what: Removed): void;
  /** The log no longer fits that of the group. */
  outdated(cause: OutdatedCause): void;
}

export interface MemberStart extends StartState {
  readonly machine: StateMachine;
  readonly memory: MemoryLog;
}

/** One running member of a Raft group: the core, its log, and the applied state. */
export class Member implements CoreOwner, TransportListener {
  readonly core: MemberCore;
  readonly machine: StateMachine;
  readonly peers: Peers;
  readonly histories: Histories;
  readonly stuck = new StuckFollowers();
  readonly pending = new PendingProposals();
  readonly changes: ConfigurationChanges;
  readonly reads: Reads;
  readonly syncs = new Durations();
  readonly snapshotter: Snapshotter;
  readonly #diskGuard: DiskGuard;
  readonly appends: AppendLoop;
  readonly applies: ApplyLoop;
  readonly timing: Timing;
  readonly #deps: MemberDeps;
  readonly #defaults: SnapshotPolicy;
  readonly #owner: MemberOwner;
  readonly #start: MemberStart;
  readonly #givenAddr: string;
  readonly #sender: SnapshotSender;
  readonly #held: HeldAppends;
  readonly #loss: LossDetector;
  /** By receiver: the newest append that tells of a change in {@link OpenChanges}. */
  readonly #withheld = new Map<RaftId, Message>();
  readonly #incoming = new IncomingSnapshots();
  /** Aborts the work that runs beside the loops. */
  readonly #life = new AbortController();
  #policy: SnapshotPolicy;
  #policyIndex = 0n;
  #nextRequestId: bigint;
  #wasLeading = false;
  /**
   * True while the core changes its configuration. The applied membership already has the change, {@link
   * StateMachine.confState} does not.
   */
  #isReconfiguring = false;
  /** Ticks since the last message that only a leader sends. */
  #silentTicks = 0;
  #appliers: { readonly index: bigint; readonly resolve: () => void }[] = [];
  #hasEnded = false;

  constructor(options: RaftNodeOptions, deps: MemberDeps, start: MemberStart, owner: MemberOwner) {
    const { policy, timing, snapshotIntervalBytes } = checkOptions(options);
    const { clock, random, transport } = deps;
    const { machine, memory, segments, self } = start;
    this.#deps = deps;
    this.#defaults = policy;
    this.#policy = policy;
    this.#owner = owner;
    this.#start = start;
    this.#givenAddr = options.addr;
    this.machine = machine;
    this.timing = timing;
    this.#nextRequestId = newMemberId(random);
    this.peers = new Peers({ self: self.raftId, first: start.firstPeers }, { transport, clock });
    this.changes = new ConfigurationChanges((change) => this.#proposeChange(change));
    this.reads = new Reads((context) => this.core.act((raw) => raw.readIndex(context)));
    this.#held = new HeldAppends({ clock, send: (messages) => transport.send(messages) });
    this.#loss = new LossDetector(segments.hardState.term, timing.electionTicks);
    this.histories = new Histories(timing.electionTicks, {
      log: deps.log,
      own: () => this.core.history,
      isMember: (id) => this.peers.addressOf(id) !== undefined,
      isAlone: () => this.isAlone,
      joinedCount: () => machine.membership.members.size + machine.membership.removed.size,
      stop: () => owner.outdated('diverged'),
    });
    this.#sender = new SnapshotSender({
      clock,
      log: deps.log,
      machine,
      send: (message) => transport.send([message]),
      failed: (to) => this.snapshotSent(to, 'failure'),
    });
    memory.snapshotSource = () => (this.#isReconfiguring ? undefined : this.#sender.capture());
    this.core = new MemberCore(coreOptions(self.raftId, machine.applied, timing), { ...deps, storage: memory }, this);
    this.snapshotter = new Snapshotter(
      {
        directory: stateDirectories(options.stateDir).snapshots,
        index: start.snapshotIndex,
        bytes: start.snapshotBytes,
        intervalBytes: snapshotIntervalBytes,
      },
      { ...deps, segments, compact: (index) => this.#compact(index) },
    );
    this.#diskGuard = new DiskGuard({
      ...deps,
      segments,
      snapshotter: this.snapshotter,
      shrink: () => this.#shrinkLog(),
    });
    this.appends = new AppendLoop({
      clock,
      segments,
      memory,
      syncs: this.syncs,
      restore: (snapshot, hardState) => this.#restore(snapshot, hardState),
      collect: () => this.core.collect(),
      written: (responses) => {
        this.#tellWithheld();
        this.#deliver(responses);
      },
    });
    this.applies = new ApplyLoop({
      clock,
      apply: (entry) => this.#apply(entry),
      applied: (responses) => this.#applied(responses),
    });
  }

  get id(): RaftId {
    return this.#start.self.raftId;
  }

  /** The address at which other members reach this one. */
  get addr(): string {
    const { self } = this.#start;
    return presentAddr(this.#givenAddr, this.machine.membership.members.get(self.raftId) ?? self);
  }

  /** Whether this member leads and has applied everything that its log held at its election. */
  get isLeading(): boolean {
    return this.core.view.role === 'leader' && this.machine.applied >= this.core.leadsFrom && !this.#isOut;
  }

  /** Whether the group has removed this member. */
  get #isOut(): boolean {
    return this.machine.membership.removed.has(this.id);
  }

  /** Whether the leader is another member and has missed heartbeats. */
  get isLeaderSilent(): boolean {
    const { role, leaderId } = this.core.view;
    if (role === 'leader' || leaderId === NONE) return false;
    return this.#silentTicks > HEARTBEATS_MISSED_MAX * this.timing.heartbeatTicks;
  }

  /** Whether this is the only voter. */
  get isAlone(): boolean {
    const [only, ...others] = this.machine.confState.voters;
    return only === this.id && others.length === 0 && this.machine.confState.votersOutgoing.length === 0;
  }

  /** See {@link GroupStatus.outsiders}. */
  get outsiders(): readonly string[] {
    return this.histories.outsiders.map((id) => this.#deps.transport.callerAddr?.(id) ?? `member ${id.toString(16)}`);
  }

  /** The current election timeout, in milliseconds. */
  get electionMs(): number {
    return this.timing.electionTicks * this.tickMs;
  }

  /** The current duration of a tick, in milliseconds. */
  get tickMs(): number {
    return tickMs(this.timing, this.peers.programs());
  }

  /**
   * Brings the core to the configuration in the log, and connects. The only member of a group leads when this resolves.
   */
  async begin(): Promise<void> {
    for (const change of this.#start.changes) {
      this.machine.confState = this.core.act((raw) => raw.applyConfChange(change));
    }
    if (this.#start.segments.hollowIndex !== undefined) await this.#replaceHollowLog();
    // Before the first write, which fails if the log has filled the disk.
    this.#policy = policyOf(this.#deps.store, this.#defaults);
    this.#snapshotIfDue();
    await this.snapshotter.idle();
    this.#deps.transport.start(this);
    this.peers.update(this.machine.membership);
    if (!this.isAlone) return;
    this.core.act((raw) => raw.campaign());
    await this.settle();
  }

  /** Followers and watches must never get a hollow entry, so the start fails if this does. */
  async #replaceHollowLog(): Promise<void> {
    await this.#start.segments.endSegment();
    await this.snapshotter.saveNow(this.machine.save(), this.#life.signal);
  }

  /** Completes all pending work. For use before the loops run. */
  async settle(): Promise<void> {
    for (this.core.collect(); !this.appends.isIdle || !this.applies.isIdle; this.core.collect()) {
      await this.appends.writeNext();
      await this.applies.applyWaiting();
    }
  }

  /** Proposes a transaction. @throws SwarmError Unavailable when this member does not lead. */
  propose(actions: Uint8Array, outcome: ProposalOutcome): void {
    if (!this.isLeading) throw lostLeadership();
    const data = encodeRequest(this.#nextRequestId, actions);
    this.pending.checkCapacity(data.length);
    if (this.core.act((raw) => raw.propose(data)) !== undefined) throw lostLeadership();
    this.#nextRequestId = BigInt.asUintN(64, this.#nextRequestId + 1n);
    const { lastIndex: index, view } = this.core;
    this.pending.push({ index, term: view.term, bytes: data.length, outcome });
  }

  #proposeChange(change: ConfChange): { readonly index: bigint; readonly term: bigint } | undefined {
    if (!this.isLeading) return undefined;
    const id = this.#nextRequestId++;
    if (this.core.act((raw) => raw.proposeConfChange({ ...change, id })) !== undefined) return undefined;
    return { index: this.core.lastIndex, term: this.core.view.term };
  }

  /** Whether the group has removed this member, and other members may know it. */
  isRemoved(id: RaftId): boolean {
    const { first } = this.appends.openChanges;
    return this.machine.membership.removed.has(id) && (first === undefined || first > this.machine.applied);
  }

  /** Handles a message of another member. @throws SwarmError when it is refused. */
  async receive(message: Message): Promise<void> {
    if (!this.#hasAlwaysBeenAlone && !this.#sharesHistory(message)) return;
    const loss = this.#judgeLoss(message);
    if (loss === 'lost') this.#owner.outdated('outdated');
    if (loss !== 'take') return;
    const reception = checkReceived(message, {
      memberId: this.id,
      lastIndex: this.core.lastIndex,
      isLeader: this.core.view.role === 'leader',
      isRemoved: (id) => this.isRemoved(id),
    });
    const fields = { 'raft.peer': message.from.toString(16), type: message.type };
    if (reception.kind === 'drop') {
      this.#deps.log.debug({ ...fields, reason: reception.reason }, 'dropped a raft message');
      return;
    }
    this.peers.heardFrom(message.from);
    if (this.#rejectsAcknowledged(message)) return;
    if (LEADERS_MESSAGES.has(message.type)) this.#heardLeader();
    if (message.type !== MessageType.MsgSnap) return this.#step(message);
    const read = await this.#incoming.read(message, this.#deps.clock, this.#life.signal);
    if (read !== undefined && !this.#hasEnded) this.#step(read);
  }

  #sharesHistory(message: Message): boolean {
    const { from, to, term } = message;
    if (to !== this.id || from === to || this.machine.membership.removed.has(from)) return true;
    const verdict = this.histories.judge(message);
    if (verdict === 'ask') {
      this.#deps.transport.send([newMessage(MessageType.MsgHeartbeatResp, { from: to, to: from, term })]);
    }
    return verdict === 'take';
  }

  /** Such a rejection is late, or comes from another history. The core would repeat its append without a pause. */
  #rejectsAcknowledged({ type, reject, term, from, index }: Message): boolean {
    if (type !== MessageType.MsgAppResp || !reject || term !== this.core.view.term) return false;
    return index <= (this.core.ask((raw) => raw.match(from)) ?? -1n);
  }

  #judgeLoss(message: Message): ReturnType<LossDetector['judge']> {
    const { type, from, to } = message;
    const { membership, confState } = this.machine;
    if (!LEADERS_MESSAGES.has(type) || to !== this.id || from === to || membership.removed.has(from)) return 'take';
    const { view, lastIndex } = this.core;
    return this.#loss.judge(message, {
      term: view.term,
      committed: view.committed,
      lastIndex,
      voters: confState.voters.length,
      hasAlwaysBeenAlone: this.#hasAlwaysBeenAlone,
    });
  }

  /** Another leader can only know such a member if its disk went back, so no comparison of the logs is needed. */
  get #hasAlwaysBeenAlone(): boolean {
    const wasForced = generationOf(this.core.view.term) > 0n;
    return this.isLeading && this.isAlone && this.machine.membership.removed.size === 0 && !wasForced;
  }

  #heardLeader(): void {
    const wasSilent = this.isLeaderSilent;
    this.#silentTicks = 0;
    if (wasSilent) this.#owner.changed();
  }

  #step(message: Message): void {
    const refusal = this.core.act((raw) => raw.step(message));
    if (refusal === 'malformedMessage' || refusal === 'localMessage') {
      throw new SwarmError(Code.INVALID_ARGUMENT, `message: refused, because no correct member sends it (${refusal})`);
    }
  }

  /** Advances time by one tick. */
  tick(): void {
    this.#silentTicks++;
    this.#loss.tick();
    this.core.act((raw) => raw.tick());
    // Any other member has campaigned by now. One that has just joined cannot, and would wait for its leader forever.
    if (this.isLeaderSilent && this.#silentTicks >= 2 * this.timing.electionTicks) {
      this.core.act((raw) => raw.forgetLeader());
    }
    this.peers.tick();
    // Last, because it may end this member.
    this.histories.tick();
  }

  /** Transfers leadership to a member, if it accepts. */
  transferTo(id: RaftId): void {
    this.core.act((raw) => raw.transferLeader(id));
  }

  // Work that the core requests.

  append(message: Message): void {
    this.appends.push(message);
  }

  apply(message: Message): void {
    this.applies.push(message);
  }

  send(messages: readonly Message[]): void {
    const ready = this.#held.sift(this.#withoutOpenChanges(gathered(messages)));
    const snapshots = ready.filter(({ type }) => type === MessageType.MsgSnap);
    const others = ready.filter((one) => one.type !== MessageType.MsgSnap && this.histories.allows(one));
    if (others.length > 0) this.#deps.transport.send(others);
    for (const snapshot of snapshots) this.#sender.prepare(snapshot, this.#life.signal);
  }

  #withoutOpenChanges(messages: readonly Message[]): readonly Message[] {
    const { first } = this.appends.openChanges;
    if (first === undefined) return messages;
    return messages.map((message) => {
      if (message.commit < first || !LEADERS_MESSAGES.has(message.type)) return message;
      if (message.type === MessageType.MsgApp) this.#withheld.set(message.to, message);
      return { ...message, commit: first - 1n };
    });
  }

  #tellWithheld(): void {
    if (this.#withheld.size === 0) return;
    const { first } = this.appends.openChanges;
    const ready = [...this.#withheld.values()].filter(({ commit }) => first === undefined || commit < first);
    for (const { to } of ready) this.#withheld.delete(to);
    if (ready.length > 0) this.#deps.transport.send(ready);
  }

  readsConfirmed(reads: readonly ReadState[]): void {
    this.reads.confirmed(reads, this.machine.applied);
  }

  collected(): void {
    if (this.reads.hasNext) this.reads.begin();
  }

  leadershipLost(committed: bigint, hasQuorum: boolean): void {
    this.#wasLeading = false;
    const error = lostLeadership();
    this.pending.loseAfter(committed, error);
    this.changes.loseAfter(committed, error);
    this.reads.fail(hasQuorum ? error : new SwarmError(Code.UNAVAILABLE, RAFT_TEXTS.lostQuorum));
    this.#deps.log.warn({ 'raft.term': this.core.view.term.toString() }, 'this manager lost the leadership');
  }

  moved(before: CoreView, after: CoreView): void {
    const isNews = before.role !== after.role || before.leaderId !== after.leaderId || before.term !== after.term;
    if (!isNews) return;
    this.#owner.changed();
    if (before.leaderId !== after.leaderId && after.leaderId !== NONE) {
      const fields = { 'raft.term': after.term.toString(), 'raft.leader': after.leaderId.toString(16) };
      this.#deps.log.info(fields, 'the swarm has a leader');
    }
  }

  broken(error: SwarmError): void {
    this.#owner.failed(error);
  }

  // Events of the transport.

  unreachable(id: RaftId): void {
    if (!this.#hasEnded) this.core.act((raw) => raw.reportUnreachable(id));
  }

  snapshotSent(id: RaftId, outcome: 'finish' | 'failure'): void {
    if (!this.#hasEnded) this.core.act((raw) => raw.reportSnapshot(id, outcome));
  }

  removed(what: Removed): void {
    this.#owner.removed(what);
  }

  peerChanged(): void {
    this.#owner.changed();
  }

  // Results of completed work.

  #deliver(responses: readonly Message[]): void {
    if (this.#hasEnded) return;
    // Combine acknowledgements to itself as well: only the newest matters.
    const ready = gathered(responses);
    const others = ready.filter(({ to }) => to !== this.id);
    for (const response of others) this.#loss.sent(response);
    if (others.length > 0) this.send(others);
    this.core.actNow((raw) => {
      for (const response of ready) if (response.to === this.id) raw.step(response);
    });
  }

  #apply(entry: Entry): void {
    const own = this.pending.take(entry.Index, entry.Term);
    const applied = this.machine.apply(entry, own?.outcome);
    if (applied.kind === 'change') {
      // A removed member must learn of its removal while it can still be reached.
      this.#held.release();
      if (!this.#isRestoring) this.#reconfigure(applied.change);
      this.peers.update(this.machine.membership);
      // Ask again, because no other member is left whose answers could confirm the pending reads.
      if (this.isAlone) this.reads.askAgain();
      this.#owner.changed();
    } else if (applied.kind === 'refused') {
      const fields = { 'raft.index': entry.Index.toString(), reason: applied.reason };
      this.#deps.log.warn(fields, 'ignored a committed change of the membership that no longer applies');
    }
    this.changes.applied(entry, applied);
    // A leader continues until another member knows of its removal and says so. Otherwise that one could need its vote.
    if (this.#isOut && this.core.view.role !== 'leader') this.#owner.removed('member');
  }

  /** Whether the core already continues from a snapshot that will replace the applied state. */
  get #isRestoring(): boolean {
    return this.core.ask((raw) => raw.isRestoring);
  }

  #reconfigure(change: AnyConfChange): void {
    this.#isReconfiguring = true;
    this.machine.confState = this.core.act((raw) => raw.applyConfChange(change));
    this.#isReconfiguring = false;
  }

  #applied(responses: readonly Message[]): void {
    this.#deliver(responses);
    if (this.#hasEnded) return;
    const { applied } = this.machine;
    this.reads.applied(applied);
    this.#tellAppliers();
    this.#start.memory.trim(applied, this.machine.membership.members.size <= 1);
    if (this.#wasLeading !== this.isLeading) this.#owner.changed();
    this.#wasLeading = this.isLeading;
    if (applied - this.#policyIndex >= POLICY_ENTRIES) {
      this.#policyIndex = applied;
      this.#policy = policyOf(this.#deps.store, this.#defaults);
    }
    this.#snapshotIfDue();
    this.#diskGuard.applied(applied, this.#life.signal);
  }

  async #shrinkLog(): Promise<void> {
    const { signal } = this.#life;
    // The newest segment is never removed, so its entries must be in an earlier one.
    await this.untilApplied(await orAborted(this.appends.endSegment(), signal), signal);
    if (!this.#isRestoring) await this.snapshotter.saveNow(this.machine.save(), signal);
  }

  #snapshotIfDue(): void {
    if (!this.snapshotter.isDue(this.machine.applied, this.#policy) || this.#isRestoring) return;
    this.snapshotter.start(this.machine.save(), this.#policy, this.#life.signal);
  }

  /** Replaces everything with a snapshot. All earlier work is durable; its committed entries must be applied first. */
  async #restore(snapshot: Snapshot, hardState: HardState): Promise<void> {
    const contents = this.#incoming.take(snapshot);
    if (contents === undefined)
      throw new SwarmError(Code.INTERNAL, 'the core took over a snapshot that was never read');
    await this.applies.idle();
    // Proposals that this member made as leader and has not applied are lost: the snapshot replaces their entries.
    this.pending.loseAfter(-1n, lostLeadership());
    this.changes.loseAfter(-1n, lostLeadership());
    const { index, term } = snapshot.metadata;
    const restore = await this.machine.prepareRestore(contents, new Pace(this.#deps.clock, NEVER));
    await this.snapshotter.adopt(contents, NEVER);
    await this.#start.segments.reset(index, term, { ...hardState, commit: index });
    this.#start.memory.reset({ index, term });
    restore();
    this.#tellAppliers();
    this.peers.update(this.machine.membership);
    this.#owner.changed();
    this.#deps.log.info({ 'raft.index': index.toString() }, 'installed a snapshot from another manager');
    await this.snapshotter.removeOlder(Number(policyOf(this.#deps.store, this.#defaults).keptSnapshots));
  }

  /**
   * Removes entries up to `index` from memory. Keeps those that an active follower still needs, unless memory is full.
   */
  #compact(index: bigint): bigint {
    const { memory } = this.#start;
    let last = index;
    for (const [id, { state, match }] of memory.isFull ? [] : this.core.ask((raw) => raw.status()).progress) {
      if (id === this.id || state === 'snapshot' || match >= last) continue;
      if (this.peers.isHeard(id, this.electionMs)) last = match;
    }
    memory.compact(last);
    return last;
  }

  #tellAppliers(): void {
    const { applied } = this.machine;
    for (const { index, resolve } of this.#appliers) if (index <= applied) resolve();
    this.#appliers = this.#appliers.filter(({ index }) => index > applied);
  }

  /** Resolves when everything up to `index` is applied. */
  async untilApplied(index: bigint, signal: AbortSignal): Promise<void> {
    if (this.machine.applied >= index) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#appliers.push({ index, resolve });
    await orAborted(promise, signal);
  }

  /** Applies what is already committed, then ends. */
  async finish(): Promise<void> {
    await this.applies.applyWaiting();
    this.end(new SwarmError(Code.UNAVAILABLE, RAFT_TEXTS.stopped));
  }

  /** Resolves when no snapshot is being written or prepared. */
  async idle(): Promise<void> {
    await this.#diskGuard.idle();
    await this.snapshotter.idle();
    await this.#sender.idle();
  }

  /** Ends at once and drops all pending work. */
  end(error: SwarmError): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.core.stop();
    this.applies.halt();
    this.#held.stop();
    this.#life.abort(error);
    this.pending.loseAfter(-1n, error);
    this.changes.loseAfter(-1n, error);
    this.reads.fail(error);
  }
}
