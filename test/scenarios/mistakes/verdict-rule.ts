import type { Finding } from '../../../src/api/index.js';
import { seconds } from './journal.js';
import type { Knowledge } from './knowledge.js';
import { troublesOf } from './troubles.js';

/** The list may be this far behind what a leader has heard. */
const DELAY_MS = 10_000;

/** After a change of leader, managers and nodes may have findings for this long. */
const RECOVERY_MS = 30_000;

const OF_THE_USER = /^(hold$|service:|cron:|stack:|secret:|labels:)/;

/**
 * The verdict is OK exactly when the simulator's own knowledge says so. Each finding is judged by itself, so that one
 * problem does not hide another.
 */
export class VerdictRule {
  /** By the id of the finding: since when it is needed, and when it last had a cause. */
  #neededMs: ReadonlyMap<string, number> = new Map();
  readonly #causedMs = new Map<string, number>();
  readonly #everListed = new Set<string>();
  #listed = '';

  constructor(private readonly known: Knowledge) {}

  check(findings: readonly Finding[]): void {
    const problems = findings.filter(({ severity }) => severity !== 'note');
    const listed = problems.map(({ id, code }) => `${id} (${code})`).join(', ');
    if (listed !== this.#listed) this.known.journal.note(`  findings: ${listed || 'none'}`);
    this.#listed = listed;
    this.#checkNoneLacks(problems);
    this.#checkAllHaveCause(problems);
  }

  #checkNoneLacks(problems: readonly Finding[]): void {
    const { journal } = this.known;
    const neededMs = new Map<string, number>();
    for (const [id, trouble] of troublesOf(this.known)) {
      this.#causedMs.set(id, journal.nowMs);
      if (trouble === 'unclear') continue;
      const key = `${id} ${trouble}`;
      const sinceMs = this.#neededMs.get(key) ?? journal.nowMs;
      neededMs.set(key, sinceMs);
      if (!this.#isPast(sinceMs)) continue;
      const isListed = problems.some((each) => each.id === id && each.why !== '' && each.steps.length > 0);
      journal.judge(trouble, `${id} since ${seconds(sinceMs)}`, isListed, 'no finding says so');
    }
    this.#neededMs = neededMs;
  }

  #checkAllHaveCause(problems: readonly Finding[]): void {
    const { journal, ledSinceMs } = this.known;
    const isRecovering = journal.nowMs < ledSinceMs + RECOVERY_MS;
    for (const { id } of problems) this.#everListed.add(id);
    for (const id of this.#everListed) {
      const causedMs = this.#causedMs.get(id) ?? -Infinity;
      if (!this.#isPast(causedMs) || (isRecovering && !OF_THE_USER.test(id))) continue;
      const left = problems.find((each) => each.id === id);
      const subject = `${id} after ${seconds(causedMs)}`;
      journal.judge('verdict: a problem has ended', subject, left === undefined, `${left?.what}: ${left?.why}`);
    }
    const wellMs = Math.max(0, ...this.#causedMs.values());
    if (isRecovering || !this.#isPast(wellMs)) return;
    journal.judge('verdict: OK', `since ${seconds(wellMs)}`, problems.length === 0, this.#listed);
  }

  #isPast(atMs: number): boolean {
    return this.known.journal.nowMs >= this.known.reportedMs(atMs + DELAY_MS);
  }
}
