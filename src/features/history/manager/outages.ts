// Detects outages of the swarm and reboots of nodes after they have happened, by comparing the current state with what
// was written to the history file before.

import type { HistoryRecord } from '../../../api/index.js';
import { DAY_MS, instantOf, type Clock, type Instant } from '../../../base/index.js';
import type { GroupStatus } from '../../../consensus/group/index.js';
import type { PastProblem } from '../../alerts/manager/index.js';
import { durationWords } from '../../explain/manager/index.js';
import type { Boot } from '../../usage/manager/index.js';
import { KEPT_MS } from '../model/ranges.js';
import { keyPrefix, newerRecord, PAGE_SIZE, type HistoryFile } from './history-file.js';
import type { TimelineEvent } from './timeline.js';

/** The shortest time without a leader that counts as an outage. A shorter one is an election or a restart of swarmd. */
const OUTAGE_MIN_MS = 30_000;

/**
 * The name of a note in the file. It holds the time at which this manager last knew a leader, a space, and the boot id
 * of its machine.
 */
const LEADER_SEEN_NOTE = 'leader seen';

/** How often that note is written. After a restart, the start of an outage is known only to this precision. */
const NOTE_PERIOD_MS = 5_000;

/** The series with one record for each node, which holds the node's last boot id. */
const BOOTS = 'boots';

/** The time since this manager last knew a leader. */
interface Gap {
  readonly startMs: number;
  /** What has happened to this manager in that time, such as a reboot, as a text for the entry. */
  readonly why: string;
  readonly hasRebooted: boolean;
}

/**
 * Detects that the swarm was without a leader. A manager that has seen no leader for a while may merely have been cut
 * off. It reports an outage only if it then becomes the leader: had the others continued without it, its Raft log would
 * be too old for it to be elected.
 */
export class OutageWatch {
  /** Undefined until this process has known a leader. */
  #leaderSeen: Instant | undefined;
  /** On the monotonic clock. */
  #savedMs = -Infinity;
  /** The note that an earlier process has left. */
  #note: string | undefined;

  constructor(
    private readonly bootId: string,
    private readonly file: HistoryFile,
    private readonly clock: Clock,
  ) {}

  /** Reads the note, for as long as this process has known no leader. Call it before {@link check}. */
  async load(): Promise<void> {
    if (this.#leaderSeen === undefined) this.#note ??= await this.file.note(LEADER_SEEN_NOTE);
  }

  /** Call it every second. Returns the outage that has just ended, which is both an event and an alert. */
  check(status: GroupStatus, managerName: string): (TimelineEvent & PastProblem) | undefined {
    const { leaderId, memberId, isLeading } = status;
    const isElectedButNotReady = leaderId === memberId && !isLeading;
    if (leaderId === 0n || isElectedButNotReady) return undefined;
    const now = instantOf(this.clock);
    const { startMs, why, hasRebooted } = this.#gapUntil(now, managerName);
    this.#leaderSeen = now;

    const lengthMs = Math.max(0, now.nowMs - startMs);
    const isOutage = lengthMs >= OUTAGE_MIN_MS || hasRebooted;
    if (!isLeading || !isOutage) return undefined;
    const what = `the swarm had no leader for ${durationWords(lengthMs)}`;
    return { topic: 'outage', kind: 'outage', tone: 'failed', startMs, endMs: startMs + lengthMs, what, why };
  }

  /** Writes the time at which a leader was last seen to the file, if that is due. swarmd reads it after a restart. */
  async save(): Promise<void> {
    const seen = this.#leaderSeen;
    if (seen === undefined || seen.monotonicMs - this.#savedMs < NOTE_PERIOD_MS) return;
    await this.file.setNote(LEADER_SEEN_NOTE, `${seen.nowMs} ${this.bootId}`);
    this.#savedMs = seen.monotonicMs;
  }

  #gapUntil(now: Instant, name: string): Gap {
    if (this.#leaderSeen !== undefined) {
      const elapsedMs = now.monotonicMs - this.#leaderSeen.monotonicMs;
      const why = `swarmd on ${name} did not restart, but reached too few managers or was suspended`;
      return { startMs: now.nowMs - elapsedMs, why, hasRebooted: false };
    }
    const [notedTime, notedBootId = this.bootId] = this.#note?.split(' ') ?? [];
    const startMs = Number(notedTime) || now.nowMs;
    if (notedBootId !== this.bootId) return { startMs, why: `the machine ${name} restarted`, hasRebooted: true };
    const isBootKnown = notedBootId !== '';
    const why = `swarmd on ${name} restarted${isBootKnown ? ', but its machine did not' : ''}`;
    return { startMs, why, hasRebooted: false };
  }
}

/**
 * Stores the boot ids that nodes have reported, in one write. Returns the times of the reboots of those nodes that had
 * another one before, by node id.
 */
export async function recordBoots(
  file: HistoryFile,
  boots: readonly (readonly [nodeId: string, Boot])[],
  nowMs: number,
): Promise<ReadonlyMap<string, number>> {
  const keys = boots.map(([nodeId]) => keyPrefix(nodeId));
  const stored = await file.withPrefixes(BOOTS, keys, 1);
  const records: HistoryRecord[] = [];
  const reboots = new Map<string, number>();
  for (const [at, [nodeId, boot]] of boots.entries()) {
    const value = Buffer.from(boot.id);
    const old = stored[at]?.[0];
    const isSameBoot = old !== undefined && value.equals(old.value);
    // An unchanged record is written again once a day, so that it does not expire while its node exists.
    if (isSameBoot && nowMs - old.endMs < DAY_MS) continue;
    records.push(newerRecord({ series: BOOTS, key: keyPrefix(nodeId), subject: '', endMs: nowMs, value }, old, nowMs));
    // The reported boot time is used only if it is later than the old record. A node in a system container may report
    // the boot time of its host, which is earlier.
    if (old !== undefined && !isSameBoot) reboots.set(nodeId, boot.atMs > old.endMs ? boot.atMs : nowMs);
  }
  if (records.length > 0) await file.put(records);
  return reboots;
}

/** Removes the boot ids of nodes that have reported none for as long as the history is kept. */
export function expireBoots(file: HistoryFile, nowMs: number): Promise<void> {
  return file.expire(BOOTS, nowMs - KEPT_MS, PAGE_SIZE);
}
