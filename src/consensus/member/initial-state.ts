import {
  create,
  toBinary,
  ClusterSnapshotSchema,
  raftpb,
  type RaftMember,
  RaftMemberSchema,
  type StoreSnapshot,
} from '../../api/index.js';
import { Code, makeDurableDirectory, SwarmError } from '../../base/index.js';
import type { Entry, HardState } from '../../raft/index.js';
import { DIRECTORY_MODE, SegmentLog, type SnapshotContents, writeSnapshot } from '../log/index.js';
import { nextGenerationTerm } from './generation.js';
import { type LogDeps, stateDirectories } from './load-state.js';

/** The initial state of a new group with a single member. */
export interface InitialState {
  /** The log is created in `raft` below it, which must not exist yet. */
  readonly stateDir: string;
  readonly member: RaftMember;
  /** The log continues after this entry; 1 or more. */
  readonly index: bigint;
  readonly term: bigint;
  /** Ids of former members, which must never be reused. */
  readonly removed: readonly bigint[];
  readonly store: StoreSnapshot;
}

/**
 * Writes the state of a single-member group that starts with existing data: a snapshot at an index, and an empty log
 * that continues it in a new generation. Durable when it resolves.
 */
export async function writeInitialState(state: InitialState, deps: LogDeps, signal: AbortSignal): Promise<void> {
  const { stateDir, index, term, member, store } = state;
  if (index < 1n || term < 1n) throw new SwarmError(Code.INVALID_ARGUMENT, 'index and term: must be 1 or more');
  const confState = create(raftpb.ConfStateSchema, { voters: [member.raftId] });
  const metadata = create(raftpb.SnapshotMetadataSchema, { index, term, confState });
  const membership = create(ClusterSnapshotSchema, { members: [member], removed: [...state.removed] });
  const snapshot = { metadata, membership, store };
  const hardState = { term: nextGenerationTerm(term, deps.clock.nowMs()), vote: 0n, commit: index };
  await writeMemberState(stateDir, { member, snapshot, entries: [], hardState }, deps, signal);
}

/** The durable state of a member. */
export interface MemberState {
  readonly member: RaftMember;
  readonly snapshot: SnapshotContents | undefined;
  /** All entries after the snapshot, in order. */
  readonly entries: readonly Entry[];
  readonly hardState: HardState;
}

/**
 * Writes the state of a member, so that it continues as the same one.
 * @param stateDir the log is created in `raft` below it, which must not exist yet.
 */
export async function writeMemberState(
  stateDir: string,
  { member, snapshot, entries, hardState }: MemberState,
  deps: LogDeps,
  signal: AbortSignal,
): Promise<void> {
  const { raft, wal, snapshots } = stateDirectories(stateDir);
  for (const path of [stateDir, raft, wal, snapshots]) await makeDurableDirectory(deps.disk, path, DIRECTORY_MODE);
  if (snapshot !== undefined) await writeSnapshot(snapshots, snapshot, deps, signal);
  const log = await SegmentLog.create({ directory: wal, growthBytes: 0 }, deps, toBinary(RaftMemberSchema, member));
  try {
    if (snapshot !== undefined) await log.reset(snapshot.metadata.index, snapshot.metadata.term, hardState);
    if (entries.length > 0) await log.append(entries, hardState);
  } finally {
    await log.close();
  }
}
