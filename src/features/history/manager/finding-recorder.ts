import type { Finding, FindingCode, TimelineEntry } from '../../../api/index.js';
import { instantOf, type Clock, type Instant, type Pace } from '../../../base/index.js';
import type { Store } from '../../../store/index.js';
import { keyPrefix, pagesOf } from './history-file.js';
import { serviceAndStackOf } from './subjects.js';
import { withTexts, type Timeline, type TimelineEvent } from './timeline.js';

/**
 * A manager that begins to record closes no entry for this long. It must hear from the nodes before it can know that a
 * problem has ended.
 */
const WARM_UP_MS = 30_000;

/** The limit on the findings that get entries. The list has the worst findings first, so those are kept. */
const FINDINGS_MAX = 1_000;

/** These findings get no entries, because `OutageWatch` adds one entry for the whole outage. */
const OUTAGE_CODES: readonly FindingCode[] = ['no-leader', 'quorum-lost'];

interface FindingRecorderDeps {
  readonly timeline: Timeline;
  readonly store: Pick<Store, 'view'>;
  readonly clock: Clock;
}

/**
 * Keeps an ongoing entry in the timeline for each finding, which is a problem that `swarmctl cluster doctor` lists. It
 * closes the entry when the finding is gone. An instance exists for as long as its manager is the one that records.
 */
export class FindingRecorder {
  /** On the monotonic clock. */
  readonly #warmUpEndMs: number;
  /** The time at which each entry's finding was first missing from the list, by the entry's id. */
  #missingSince = new Map<string, Instant>();

  /**
   * @param lastList the findings from before this manager began to record. They are out of date, and get no entries.
   */
  constructor(
    private lastList: readonly Finding[] | undefined,
    private readonly deps: FindingRecorderDeps,
  ) {
    this.#warmUpEndMs = deps.clock.monotonicMs() + WARM_UP_MS;
  }

  /** Opens and closes entries so that they match this list of findings. It does nothing if the list is the last one. */
  async record(list: readonly Finding[] | undefined, pace: Pace): Promise<void> {
    if (list === undefined || list === this.lastList) return;
    this.lastList = list;
    const findings = list.filter(({ severity, code }) => severity !== 'note' && !OUTAGE_CODES.includes(code));
    const ongoing = await this.deps.timeline.ongoing(pace);
    const now = instantOf(this.deps.clock);
    const recorded = await this.#updateOngoing(ongoing, findings, now, pace);

    const ongoingIds = new Set(ongoing.map(({ findingId }) => findingId));
    const unrecorded = findings.slice(0, FINDINGS_MAX).filter((finding) => !recorded.has(finding));
    const startOf = ({ id, sinceMs }: Finding): number =>
      // A finding that has got another code or severity still has its old `sinceMs`, but its new entry begins now.
      ongoingIds.has(id) ? now.nowMs : Math.min(now.nowMs, sinceMs || Infinity);
    for (const page of pagesOf(unrecorded)) {
      await this.#open(page, startOf);
      if (pace.isDue(page.length)) await pace.rest();
    }
  }

  /** Closes the entries whose findings are gone, and renews the texts of the others. Returns their findings. */
  async #updateOngoing(
    ongoing: readonly TimelineEntry[],
    findings: readonly Finding[],
    now: Instant,
    pace: Pace,
  ): Promise<ReadonlySet<Finding>> {
    const byId = new Map(findings.map((finding) => [finding.id, finding]));
    // A finding that another finding explains, and names in `covers`, is missing from the list, but has not ended.
    const coveredIds = new Set(findings.flatMap(({ covers = [] }) => covers));
    const isWarm = now.monotonicMs >= this.#warmUpEndMs;
    const recorded = new Set<Finding>();
    const missingSince = new Map<string, Instant>();
    const changed: TimelineEntry[] = [];
    for (const entry of ongoing) {
      const finding = byId.get(entry.findingId);
      if (finding !== undefined && entry.id.startsWith(keyPrefix(topicOf(finding)))) {
        recorded.add(finding);
        const reworded = withTexts(entry, finding);
        if (reworded !== entry) changed.push(reworded);
      } else if (!coveredIds.has(entry.findingId)) {
        const since = this.#missingSince.get(entry.id) ?? now;
        missingSince.set(entry.id, since);
        if (isWarm) changed.push({ ...entry, isOngoing: false, endMs: Math.max(entry.startMs, since.nowMs) });
      }
      if (pace.isDue()) await pace.rest();
    }
    this.#missingSince = missingSince;
    for (const page of pagesOf(changed)) await this.deps.timeline.put(page);
    return recorded;
  }

  /** Makes the last entry of each finding ongoing again if the finding began within it, and otherwise adds one. */
  async #open(findings: readonly Finding[], startOf: (finding: Finding) => number): Promise<void> {
    const { timeline } = this.deps;
    const latest = await timeline.latest(findings.map(topicOf));
    const continued: TimelineEntry[] = [];
    const begun: TimelineEvent[] = [];
    for (const finding of findings) {
      const startMs = startOf(finding);
      const last = latest.get(topicOf(finding))?.[0];
      const continuesLast = last !== undefined && startMs <= last.endMs;
      if (continuesLast) continued.push({ ...last, isOngoing: true, findingCode: finding.code });
      else begun.push(this.#eventOf(finding, startMs));
    }
    await timeline.put(continued);
    await timeline.add(begun);
  }

  #eventOf(finding: Finding, startMs: number): TimelineEvent {
    const { store } = this.deps;
    const { id: findingId, code: findingCode, severity, what, why, serviceId = '', nodeId = '' } = finding;
    const names = store.view((tx) => serviceAndStackOf(tx, tx.get('service', serviceId)?.spec?.annotations));
    return {
      topic: topicOf(finding),
      kind: 'finding',
      tone: severity === 'critical' ? 'failed' : 'warning',
      startMs,
      isOngoing: true,
      what,
      why,
      service: names.service,
      stack: finding.stack || names.stack,
      nodeId,
      findingId,
      findingCode,
    };
  }
}

function topicOf({ id, code, severity }: Finding): string {
  return `finding ${id} ${code} ${severity}`;
}
