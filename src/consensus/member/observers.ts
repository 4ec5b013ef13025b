import { type Clock, errorText, type Logger } from '../../base/index.js';
import { NONE } from '../../raft/index.js';
import type { GroupStatus } from '../group/index.js';
import type { Member } from './member.js';
import { statusOf } from './status.js';

/**
 * Time without a leader until callers are told that too few managers may be online. It is longer than a few elections,
 * so that callers wait during a failover or a restart instead of failing.
 */
const LOST_QUORUM_MS_MIN = 5_000;

/** Notifies listeners of changes, and provides the status that they then read. */
export class Observers {
  readonly #member: Member;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #listeners: ReadonlySet<() => void>;
  #status: GroupStatus | undefined;
  /** The news of {@link Observers.#status}. */
  #news = '';
  #leaderlessTicks = 0;
  #told = '';
  #isScheduled = false;

  constructor(
    listeners: ReadonlySet<() => void>,
    deps: { readonly member: Member; readonly clock: Clock; readonly log: Logger },
  ) {
    this.#listeners = listeners;
    this.#member = deps.member;
    this.#clock = deps.clock;
    this.#log = deps.log;
  }

  /** The member's status. Returns the same object as long as nothing changes. */
  status(): GroupStatus {
    const next = statusOf(this.#member, this.#hasLostQuorum);
    const news = newsOf(next);
    if (this.#status !== undefined && news === this.#news && hasSameProgress(this.#status, next)) return this.#status;
    this.#news = news;
    this.#status = next;
    return next;
  }

  /** Advances time by one tick. Reachability may have changed without any message. */
  tick(): void {
    const { leaderId } = this.#member.core.view;
    this.#leaderlessTicks = leaderId === NONE ? this.#leaderlessTicks + 1 : 0;
    this.changed();
  }

  /**
   * Call this whenever something may have changed. Notifies the listeners only of real changes, once the event loop is
   * free.
   */
  changed(): void {
    if (this.#isScheduled || this.#listeners.size === 0) return;
    this.#isScheduled = true;
    this.#clock.setTimer(0, () => {
      this.#isScheduled = false;
      this.#tell();
    });
  }

  get #hasLostQuorum(): boolean {
    const { core, timing, electionMs } = this.#member;
    const ticksMin = timing.electionTicks * Math.max(1, LOST_QUORUM_MS_MIN / electionMs);
    return core.view.leaderId === NONE && this.#leaderlessTicks > ticksMin;
  }

  #tell(): void {
    this.status();
    if (this.#news === this.#told) return;
    this.#told = this.#news;
    for (const listener of this.#listeners) {
      try {
        listener();
      } catch (error) {
        this.#log.error({ error: errorText(error) }, 'a listener of the raft member failed');
      }
    }
  }
}

/** The part of the status whose changes are reported. */
function newsOf(status: GroupStatus): string {
  const { role, isLeading, leaderId, isLeaderSilent, hasLostQuorum, isChanging, members, removed } = status;
  const others = [...removed, ...(status.outsiders ?? [])];
  const each = members.map(
    ({ raftId, addr, reachable, program, replicationFault }) =>
      `${raftId}@${addr} ${reachable} ${program} ${replicationFault}`,
  );
  return [role, isLeading, leaderId, isLeaderSilent, hasLostQuorum, isChanging, ...each, ...others].join(';');
}

function hasSameProgress(a: GroupStatus, b: GroupStatus): boolean {
  return (
    a.term === b.term &&
    a.committedIndex === b.committedIndex &&
    a.appliedIndex === b.appliedIndex &&
    a.lastIndex === b.lastIndex &&
    a.snapshotIndex === b.snapshotIndex &&
    a.members.every(({ matchIndex }, at) => matchIndex === b.members[at]?.matchIndex)
  );
}
