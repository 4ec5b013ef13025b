import { create, fromBinary, RaftMemberSchema, toBinary, type RaftMember } from '../../api/index.js';
import { Code, isUnspecifiedHost, Pace, splitHostPort, SwarmError } from '../../base/index.js';
import { EMPTY_CONF_STATE, type AnyConfChange, type Entry } from '../../raft/index.js';
import { fromWireConfState } from '../group/index.js';
import { SegmentLog, snapshotBytes } from '../log/index.js';
import { nextGenerationTerm } from './generation.js';
import { type LoadedState, type LogDeps, loadState, logOptions } from './load-state.js';
import { ENTRIES_ALONE_MAX, type MemoryLog } from './memory-log.js';
import type { RaftNodeOptions, RaftStart } from './options.js';
import { outdatedLog, OutdatedMark } from './outdated-log.js';
import type { StateMachine } from './state-machine.js';
import { bootstrap, forcedStart, newMemberId } from './term-start.js';

const BOOTSTRAP: RaftStart = { kind: 'bootstrap' };

/** Size of an entry that counts as one more step, in bytes. */
const STEP_BYTES = 1_024;

/** A member's state, from which the core continues. */
export interface StartState {
  readonly segments: SegmentLog;
  /** This member with its current address. */
  readonly self: RaftMember;
  /** The members that a joining member was told about. */
  readonly firstPeers: readonly RaftMember[];
  /** Index of the newest snapshot on disk; 0 if there is none. */
  readonly snapshotIndex: bigint;
  /** Size of that snapshot. */
  readonly snapshotBytes: number;
  /** Applied membership changes that the core must still make. */
  readonly changes: readonly AnyConfChange[];
  readonly isNew: boolean;
}

/**
 * Opens or creates the log, and applies the entries that are known to be committed. Later entries go into `memory`; the
 * core decides about them.
 */
export async function prepareStart(
  options: RaftNodeOptions,
  deps: LogDeps,
  parts: { readonly machine: StateMachine; readonly memory: MemoryLog },
  signal: AbortSignal,
): Promise<StartState> {
  const mark = new OutdatedMark(options.stateDir, deps);
  const isOutdated = await mark.isSet();
  // An outdated log may be the last copy of the state.
  if (isOutdated && options.forceNewCluster !== true) throw outdatedLog(options.stateDir, await mark.cause());
  const loaded = await loadState(options, deps, signal);
  // A log without entries belongs to a member that was about to join. It asks to join again.
  const hasBegun = loaded !== undefined && (loaded.log.lastIndex > 0n || loaded.snapshot !== undefined);
  let segments = loaded?.log;
  try {
    const start = hasBegun ? undefined : ((await options.start?.(signal)) ?? BOOTSTRAP);
    if (segments !== undefined && isOfEarlierMember(segments, options, start)) {
      deps.log.info({}, 'the swarm has taken this node in as a new member: replacing the empty log of the earlier one');
      await segments.remove();
      segments = undefined;
    }
    segments ??= await createLog(options, start ?? BOOTSTRAP, deps);
    const owner = identify(options, segments);
    const replay = new Replay(segments, parts, new Pace(deps.clock, signal));
    const snapshotIndex = await replay.begin(loaded?.snapshot);
    await replay.to(options.forceNewCluster === true ? segments.lastIndex : committed(segments, snapshotIndex));
    const firstPeers = start?.kind === 'join' ? start.members : [];
    const recorded = parts.machine.membership.members.get(owner.raftId) ?? firstPeers.find(isSame(owner));
    const self = create(RaftMemberSchema, { ...owner, addr: presentAddr(options.addr, recorded) });
    const isRemoved = parts.machine.membership.removed.has(self.raftId);
    const hasMoved = hasBegun && recorded !== undefined && recorded.addr !== self.addr;
    if (hasMoved && !isRemoved) await options.leaveAddress?.(recorded.addr, signal);
    if (options.forceNewCluster === true && loaded !== undefined && !isRemoved) {
      const term = nextGenerationTerm(segments.hardState.term, deps.clock.nowMs());
      const forced = forcedStart(self, parts.machine.membership, segments.lastIndex, term);
      await segments.append(forced.entries, forced.hardState);
      await replay.to(segments.lastIndex);
      if (isOutdated) await mark.clear();
    }
    await replay.rest();
    const { term, vote } = segments.hardState;
    const confState = loaded?.snapshot?.contents.metadata.confState;
    parts.memory.setInitialState({ term, vote, commit: parts.machine.applied }, fromWireConfState(confState));
    const bytes = loaded?.snapshot === undefined ? 0 : await snapshotBytes(deps.disk, loaded.snapshot.name);
    return {
      segments,
      self,
      firstPeers,
      snapshotIndex,
      snapshotBytes: bytes,
      changes: replay.changes,
      isNew: loaded === undefined,
    };
  } catch (error) {
    await segments?.close();
    throw error;
  }
}

/** Whether the log is empty and of a member that the swarm has removed since, for instance by demoting this node. */
function isOfEarlierMember(log: SegmentLog, { nodeId }: RaftNodeOptions, start: RaftStart | undefined): boolean {
  const owner = fromBinary(RaftMemberSchema, log.metadata);
  return start?.kind === 'join' && owner.nodeId === nodeId && owner.raftId !== start.raftId;
}

/** The commit index is written with the next entries. So the index in the log may be too low, but never too high. */
function committed(segments: SegmentLog, snapshotIndex: bigint): bigint {
  const { commit } = segments.hardState;
  return commit > snapshotIndex ? commit : snapshotIndex;
}

async function createLog(options: RaftNodeOptions, start: RaftStart, deps: LogDeps): Promise<SegmentLog> {
  const { nodeId, addr } = options;
  const raftId = start.kind === 'join' ? start.raftId : newMemberId(deps.random);
  const self = create(RaftMemberSchema, { raftId, nodeId, addr });
  const metadata = toBinary(RaftMemberSchema, self);
  // A joining member starts with a log without entries, which also identifies it after a crash.
  const first = start.kind === 'join' ? undefined : bootstrap(self);
  return SegmentLog.create(logOptions(options), deps, metadata, first);
}

/** The identity of this member, as its log names it. */
function identify({ nodeId, stateDir }: RaftNodeOptions, log: SegmentLog): Pick<RaftMember, 'raftId' | 'nodeId'> {
  const owner = fromBinary(RaftMemberSchema, log.metadata);
  if (owner.nodeId !== nodeId) {
    const text = `the log in ${stateDir} belongs to node ${owner.nodeId}, and this is ${nodeId}: use that node's state directory`;
    throw new SwarmError(Code.FAILED_PRECONDITION, text, { details: { nodeId, owner: owner.nodeId } });
  }
  return { raftId: owner.raftId, nodeId };
}

/** A member's own address: the configured one or, if that names no host, the recorded one. */
export function presentAddr(given: string, recorded: RaftMember | undefined): string {
  const isOpen = isUnspecifiedHost(splitHostPort(given).host);
  return isOpen && recorded !== undefined && recorded.addr !== '' ? recorded.addr : given;
}

function isSame({ raftId }: Pick<RaftMember, 'raftId'>): (member: RaftMember) => boolean {
  return (member) => member.raftId === raftId;
}

/** Reads the log, starting at the snapshot. */
class Replay {
  readonly changes: AnyConfChange[] = [];
  readonly #segments: SegmentLog;
  readonly #machine: StateMachine;
  readonly #memory: MemoryLog;
  readonly #pace: Pace;

  constructor(
    segments: SegmentLog,
    { machine, memory }: { readonly machine: StateMachine; readonly memory: MemoryLog },
    pace: Pace,
  ) {
    this.#segments = segments;
    this.#machine = machine;
    this.#memory = memory;
    this.#pace = pace;
  }

  /** Restores the snapshot. Returns its index. */
  async begin(snapshot: LoadedState['snapshot']): Promise<bigint> {
    const { firstIndex } = this.#segments;
    this.#memory.reset({ index: firstIndex - 1n, term: this.#segments.term(firstIndex - 1n) ?? 0n });
    if (snapshot === undefined) {
      this.#machine.confState = EMPTY_CONF_STATE;
      return 0n;
    }
    const restore = await this.#machine.prepareRestore(snapshot.contents, this.#pace);
    restore();
    return snapshot.name.index;
  }

  /** Applies the entries up to `last`. Those before the snapshot are only kept in memory, for followers. */
  async to(last: bigint): Promise<void> {
    // A member without followers would drop older entries again.
    const neededFrom = last - ENTRIES_ALONE_MAX;
    const isNeeded = (entry: Entry): boolean => entry.Index >= neededFrom || this.#machine.membership.members.size > 1;
    const hasGaps = this.#segments.hollowIndex !== undefined;
    await this.#read(last, isNeeded, (entry) => {
      if (entry.Index <= this.#machine.applied) return;
      const applied = hasGaps ? this.#machine.replayOverGaps(entry) : this.#machine.replay(entry);
      if (applied.kind === 'change') this.changes.push(applied.change);
    });
    this.#machine.completeReplay();
  }

  /** Loads the remaining entries into memory. They are not known to be committed. */
  async rest(): Promise<void> {
    await this.#read(
      this.#segments.lastIndex,
      () => true,
      () => undefined,
    );
  }

  async #read(last: bigint, isNeeded: (entry: Entry) => boolean, take: (entry: Entry) => void): Promise<void> {
    let dropped: Entry | undefined;
    for await (const run of this.#segments.runs(this.#memory.lastIndex() + 1n, last + 1n)) {
      for (const entry of run) {
        if (isNeeded(entry)) {
          if (dropped !== undefined) this.#memory.reset({ index: dropped.Index, term: dropped.Term });
          dropped = undefined;
          this.#memory.append([entry]);
        } else dropped = entry;
        take(entry);
        if (this.#pace.isDue(1 + Math.floor(entry.Data.length / STEP_BYTES))) await this.#pace.rest();
      }
      this.#memory.trim(this.#machine.applied, this.#machine.membership.members.size <= 1);
    }
  }
}
