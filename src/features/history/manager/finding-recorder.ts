import type { Finding, FindingCode } from '../../../api/index.js';
import { instantOf, type Clock, type Instant, type Pace } from '../../../base/index.js';
import type { Store } from '../../../store/index.js';
import { keyOf } from './history-file.js';
import { ownerOf } from './owner.js';
import type { Timeline } from './timeline.js';

/** A new leader must hear from the nodes before it knows that a problem has ended. */
const SETTLE_MS = 30_000;

/** The worst ones, as in the doctor's list. */
const FINDINGS_MAX = 1_000;

/** The entry of an outage tells of these. */
const LEADERLESS: readonly FindingCode[] = ['no-leader', 'quorum-lost'];

interface Deps {
  readonly timeline: Timeline;
  readonly store: Pick<Store, 'view'>;
  readonly clock: Clock;
}

/** Opens and closes the entries of findings, for as long as one manager records. */
export class FindingRecorder {
  readonly #settledMs: number;
  /** Since when the findings of ongoing entries are gone, by the entry's id. */
  #gone = new Map<string, Instant>();

  /** @param last the list from before this manager began to record, which is out of date. */
  constructor(
    private last: readonly Finding[] | undefined,
    private readonly deps: Deps,
  ) {
    this.#settledMs = deps.clock.monotonicMs() + SETTLE_MS;
  }

  async record(findings: readonly Finding[] | undefined, pace: Pace): Promise<void> {
    if (findings === undefined || findings === this.last) return;
    this.last = findings;
    const { timeline, clock } = this.deps;
    const problems = findings.filter(({ severity, code }) => severity !== 'note' && !LEADERLESS.includes(code));
    const byId = new Map(problems.map((finding) => [finding.id, finding]));
    const covered = new Set(problems.flatMap(({ covers = [] }) => covers));
    const ongoing = await timeline.ongoing(pace);
    const [now, gone, recorded] = [instantOf(clock), new Map<string, Instant>(), new Set<Finding>()];
    for (const entry of ongoing) {
      const finding = byId.get(entry.findingId);
      if (finding !== undefined && entry.id.startsWith(keyOf(topicOf(finding)))) recorded.add(finding);
      else if (!covered.has(entry.findingId)) gone.set(entry.id, this.#gone.get(entry.id) ?? now);
      const endMs = gone.get(entry.id)?.nowMs;
      if (endMs !== undefined && now.monotonicMs >= this.#settledMs)
        timeline.put({ ...entry, isOngoing: false, endMs: Math.max(entry.startMs, endMs) });
      if (pace.isDue()) await pace.rest();
    }
    this.#gone = gone;
    const known = new Set(ongoing.map(({ findingId }) => findingId));
    for (const finding of problems.slice(0, FINDINGS_MAX).filter((one) => !recorded.has(one))) {
      // A finding that has turned into another one keeps the start of the first.
      this.#open(finding, known.has(finding.id) ? now.nowMs : Math.min(now.nowMs, finding.sinceMs || Infinity));
      if (pace.isDue()) await pace.rest();
    }
  }

  #open(finding: Finding, startMs: number): void {
    const { timeline, store } = this.deps;
    const { id: findingId, severity, what, why, serviceId = '', nodeId = '', stack } = finding;
    const topic = topicOf(finding);
    const [last] = timeline.latest(topic);
    if (last !== undefined && startMs <= last.endMs)
      return timeline.put({ ...last, isOngoing: true, findingCode: finding.code });
    const owner = store.view((tx) => ownerOf(tx, tx.get('service', serviceId)?.spec?.annotations));
    const tone = severity === 'critical' ? 'failed' : 'warning';
    const about = { ...owner, ...(stack && { stack }), nodeId, findingId, findingCode: finding.code };
    timeline.add({ topic, kind: 'finding', tone, startMs, isOngoing: true, what, why, ...about });
  }
}

function topicOf({ id, code, severity }: Finding): string {
  return `finding ${id} ${code} ${severity}`;
}
