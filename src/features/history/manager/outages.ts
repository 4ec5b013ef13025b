import { instantOf, type Clock, type Instant } from '../../../base/index.js';
import type { GroupStatus } from '../../../consensus/group/index.js';
import type { PastProblem } from '../../alerts/manager/index.js';
import { durationWords } from '../../explain/manager/index.js';
import type { Boot } from '../../usage/manager/index.js';
import { DAY_MS } from '../model/ranges.js';
import { keyOf, nextRecord, type HistoryFile } from './history-file.js';
import type { Happening } from './timeline.js';

/** Elections and restarts of swarmd are over sooner. */
const OUTAGE_MS = 30_000;

/** How exactly the start of an outage is known. */
const NOTE_PERIOD_MS = 5_000;
const NOTE = 'leader seen';

export const BOOTS = 'boots';

/**
 * Notices that the swarm was without a leader. Only a manager that leads right after such a time knows that: if the
 * others had continued without it, its log would be too old for it to be elected.
 */
export class OutageWatch {
  #seen: Instant | undefined;
  #notedMs = -Infinity;

  constructor(
    private readonly bootId: string,
    private readonly file: HistoryFile,
    private readonly clock: Clock,
  ) {}

  /** Returns the outage that has just ended. */
  check({ leaderId, memberId, isLeading }: GroupStatus, name: string): (Happening & PastProblem) | undefined {
    if (leaderId === 0n || (leaderId === memberId && !isLeading)) return undefined;
    const now = instantOf(this.clock);
    const { startMs, why, hasRebooted } = this.#lastSeen(now, name);
    this.#seen = now;
    const lengthMs = Math.max(0, now.nowMs - startMs);
    if (!isLeading || (lengthMs < OUTAGE_MS && !hasRebooted)) return undefined;
    const what = `the swarm had no leader for ${durationWords(lengthMs)}`;
    return { topic: 'outage', kind: 'outage', tone: 'failed', startMs, endMs: startMs + lengthMs, what, why };
  }

  save(): void {
    if (this.#seen === undefined || this.#seen.monotonicMs - this.#notedMs < NOTE_PERIOD_MS) return;
    this.file.setNote(NOTE, `${this.#seen.nowMs} ${this.bootId}`);
    this.#notedMs = this.#seen.monotonicMs;
  }

  #lastSeen({ nowMs, monotonicMs }: Instant, name: string) {
    if (this.#seen !== undefined) {
      const why = `swarmd on ${name} did not restart, but reached too few managers or was suspended`;
      return { startMs: nowMs - (monotonicMs - this.#seen.monotonicMs), why, hasRebooted: false };
    }
    const [time, bootId = this.bootId] = this.file.note(NOTE)?.split(' ') ?? [];
    const hasRebooted = bootId !== this.bootId;
    const alone = `swarmd on ${name} restarted${bootId === '' ? '' : ', but its machine did not'}`;
    return { startMs: Number(time) || nowMs, why: hasRebooted ? `the machine ${name} restarted` : alone, hasRebooted };
  }
}

/** Remembers which boot a node is in. Returns when it restarted, if it was in another one before. */
export function noteBoot(file: HistoryFile, nodeId: string, { id, atMs }: Boot, nowMs: number): number | undefined {
  const [key, value] = [keyOf(nodeId), Buffer.from(id)];
  const [old] = file.withPrefix(BOOTS, key, 1);
  const isSame = old !== undefined && value.equals(old.value);
  // It is written again each day, so that only the records of removed nodes expire.
  if (isSame && nowMs - old.endMs < DAY_MS) return undefined;
  file.put([nextRecord({ series: BOOTS, key, subject: '', endMs: nowMs, value }, old, nowMs)]);
  if (old === undefined || isSame) return undefined;
  // A node in a system container may report the uptime of its host.
  return atMs > old.endMs ? atMs : nowMs;
}
