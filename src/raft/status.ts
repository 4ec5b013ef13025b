import type { RaftState } from './raft-state.js';
import type { Configuration } from './tracker/configuration.js';
import type { Progress } from './tracker/progress.js';
import type { HardState, RaftId, SoftState } from './types.js';

/** The state of a member, as it sees itself. */
export interface BasicStatus extends HardState, SoftState {
  readonly id: RaftId;
  readonly applied: bigint;
  readonly leadTransferee: RaftId;
}

/** Adds the configuration and, at a leader, the progress of all members. */
export interface Status extends BasicStatus {
  readonly configuration: Configuration;
  /** Copies, in ascending order of the ids; empty unless the member leads. */
  readonly progress: ReadonlyMap<RaftId, Progress>;
}

/** Cheap enough for frequent calls. */
export function basicStatusOf(raft: RaftState): BasicStatus {
  const { id, leadTransferee, log } = raft;
  const { term, vote, commit } = raft.hardState;
  const { lead, role } = raft.softState;
  return { id, term, vote, commit, lead, role, applied: log.applied, leadTransferee };
}

/** Copies everything. */
export function statusOf(raft: RaftState): Status {
  const { configuration, progress } = raft.tracker;
  const seen = raft.role === 'leader' ? progress : new Map<RaftId, Progress>();
  const copies = [...seen].map(([id, one]): [RaftId, Progress] => [id, one.copy(one.inflights.clone())]);
  return { ...basicStatusOf(raft), configuration, progress: new Map(copies) };
}
