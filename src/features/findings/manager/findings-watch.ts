import type { Finding } from '../../../api/index.js';
import { errorText, Pace, runTogether, sleep, type Component } from '../../../base/index.js';
import { by, type ReconcilerDeps } from '../../../store/index.js';
import { payloadFindings } from '../../automation/manager/index.js';
import { stackFindings } from '../../deployments/manager/index.js';
import { backupFindings } from '../../backups/manager/index.js';
import { dataFindings } from '../../data/manager/index.js';
// Not through the index of that folder: swarmctl would then load the Control service at every start.
import { deploymentFindings } from '../../deployments/manager/deployment-rules.js';
import { FEATURES } from '../../index.js';
import { loginFindings } from '../../logins/manager/index.js';
import type { Diagnosis } from '../../operator/manager/index.js';
import { holdFindings, nodeFindings, olderManagerFindings } from './cluster-rules.js';
import { isDismissed } from './dismissals.js';
import { identified, listed, superseded } from './listing.js';
import { ServiceFindings } from './service-findings.js';

/** Time between two looks while nobody asks. They give findings their start times, and feed the metrics. */
const PERIOD_MS = 5_000;

/** How long an examination holds while somebody asks, and while nobody does. Each one calls every manager. */
const EXAMINED_MS = 15_000;
const EXAMINED_IDLE_MS = 60_000;

/** A look at the store holds this many times as long as it took, so that a large swarm spends little on it. */
const REST_FACTOR = 50;
const REST_MS_MAX = 15_000;

export interface FindingsDeps extends Pick<ReconcilerDeps, 'store' | 'clock' | 'log'> {
  /** Finds what the store does not tell: how the managers are, and what nodes report. */
  readonly examine: (signal: AbortSignal) => Promise<readonly Diagnosis[]>;
  /** Changes when the last examination is outdated, as after an election. */
  readonly standing?: () => string;
  /** Findings that other components keep. */
  readonly others?: () => readonly Finding[];
}

/** Keeps the list of findings. Every manager has its own, so the list needs no leader and outlasts one. */
export class FindingsWatch implements Component {
  readonly #deps: FindingsDeps;
  readonly #services: ServiceFindings;
  #examined = { atMs: -Infinity, standing: '', findings: [] as readonly Finding[] };
  #stored = { untilMs: -Infinity, findings: [] as readonly Finding[] };
  #latest: readonly Finding[] | undefined;

  constructor(deps: FindingsDeps) {
    this.#deps = deps;
    this.#services = new ServiceFindings(deps);
  }

  /** The result of the last look; undefined before the first. */
  get latest(): readonly Finding[] | undefined {
    return this.#latest;
  }

  run(signal: AbortSignal): Promise<void> {
    return runTogether(signal, [(inner) => this.#services.run(inner), (inner) => this.#keepLooking(inner)]);
  }

  /**
   * All findings but the dismissed ones, the worst first.
   * @param fresh uses no earlier results.
   */
  list(signal: AbortSignal, fresh = false): Promise<readonly Finding[]> {
    return this.#look(fresh ? 0 : EXAMINED_MS, signal);
  }

  async #keepLooking(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#deps;
    while (!signal.aborted) {
      try {
        await sleep(clock, PERIOD_MS, signal);
        await this.#look(EXAMINED_IDLE_MS, signal);
      } catch (error) {
        if (!signal.aborted) log.warn({ error: errorText(error) }, 'cannot update the findings, will retry');
      }
    }
  }

  async #look(ageMsMax: number, signal: AbortSignal): Promise<readonly Finding[]> {
    const { store, clock, others } = this.#deps;
    await this.#examine(ageMsMax, signal);
    if (ageMsMax === 0 || clock.monotonicMs() >= this.#stored.untilMs) await this.#readStore(signal);
    const found = [...this.#examined.findings, ...this.#stored.findings, ...(others?.() ?? [])];
    const open = store.view((tx) => found.filter((finding) => !isDismissed(tx, finding)));
    this.#latest = listed(open, this.#latest ?? []);
    return this.#latest;
  }

  async #examine(ageMsMax: number, signal: AbortSignal): Promise<void> {
    const { clock, examine } = this.#deps;
    const [atMs, standing] = [clock.monotonicMs(), this.#deps.standing?.() ?? ''];
    if (atMs - this.#examined.atMs < ageMsMax && standing === this.#examined.standing) return;
    // The examination only counts these nodes. The store has a finding for each.
    const diagnoses = (await examine(signal)).filter(({ code }) => code !== 'nodes-not-ready');
    if (atMs >= this.#examined.atMs)
      this.#examined = { atMs, standing, findings: identified(diagnoses, clock.nowMs()) };
  }

  async #readStore(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const [startMs, nowMs] = [clock.monotonicMs(), clock.nowMs()];
    const pace = new Pace(clock, signal);
    // Findings of the same severity and age are listed in this order.
    const findings = store.view((tx) => [
      ...holdFindings(tx),
      ...olderManagerFindings(tx, nowMs),
      ...loginFindings(tx),
      ...backupFindings(tx, nowMs),
      ...dataFindings(tx, nowMs),
      ...FEATURES.flatMap((feature) => feature.findings?.(tx, nowMs) ?? []),
      ...stackFindings(tx, nowMs),
      ...payloadFindings(tx, nowMs),
    ]);
    for (const node of store.view((tx) => tx.find('node', by.all()))) {
      findings.push(...store.view((tx) => nodeFindings(tx, node, nowMs)));
      if (pace.isDue()) await pace.rest();
    }
    const covered = new Set(findings.flatMap(({ covers = [] }) => covers));
    const ofServices = (await this.#services.look(pace)).filter(({ id }) => !covered.has(id));
    const found = [...findings, ...ofServices];
    const all = superseded(
      found,
      store.view((tx) => deploymentFindings(tx, found, this.#services.shortages)),
    );
    const restMs = Math.min(REST_MS_MAX, REST_FACTOR * (clock.monotonicMs() - startMs));
    this.#stored = { untilMs: startMs + restMs, findings: all };
  }
}
