import type { Finding } from '../../../api/index.js';
import {
  errorText,
  isBug,
  isSwarmError,
  LONG_STEP,
  Pace,
  runPeriodically,
  runTogether,
  type Component,
  type FeatureLog,
} from '../../../base/index.js';
import { by, type ReadTransaction, type ReconcilerDeps } from '../../../store/index.js';
import { lastBackups } from '../../backups/model/index.js';
import { stackFindings } from '../../deployments/manager/index.js';
import { backupFindings, trustFindings } from '../../backups/manager/index.js';
import { dataFindings } from '../../data/manager/index.js';
// Imported directly: through that folder's index, swarmctl would load the Control service at every start.
import { deploymentFindings } from '../../deployments/manager/deployment-rules.js';
import { traefikFindings } from '../../deployments/manager/checks/traefik-names.js';
import { encryptionFindings } from '../../encryption/model/findings.js';
import { loginFindings } from '../../logins/manager/index.js';
import type { Diagnosis } from '../../operator/manager/index.js';
import { clientIpFindings } from '../../ports/model/findings.js';
import { certificateFindings } from '../../proxy/manager/certificate-findings.js';
import { routeFindings } from '../../proxy/manager/route-findings.js';
import { siteFindings } from '../../proxy/manager/site-findings.js';
import { payloadFindings } from '../../secret-versions/manager/index.js';
import { takeoverFindings } from '../../adoption/manager/takeover-rules.js';
import { holdFindings, nodeFindings, stockManagerFindings } from './cluster-rules.js';
import { isDismissed } from './dismissals.js';
import { logFindings } from '../../logs/manager/findings.js';
import { failedCheck, failureFindings } from './failure-rules.js';
import { identified, listed, superseded, withPreviewsLast } from './listing.js';
import { memberFindings } from './member-rules.js';
import { ServiceFindings } from './service-findings.js';
import type { ServiceFacts } from './shortage.js';

/** The interval of the background scans, which give findings their start times, and feed the metrics. */
const PERIOD_MS = 5_000;

/** How long an examination is reused for requests, and for background scans. Each one calls every manager. */
const EXAMINED_MS = 15_000;
const EXAMINED_IDLE_MS = 60_000;

/**
 * A scan of the store is reused for this many times as long as it took, so that a large swarm spends little on scans.
 */
const REUSE_FACTOR = 50;
const REUSE_MS_MAX = 15_000;

/** A source of findings. Every finding in the list comes from one. */
export interface FindingRule {
  /** What the rule reads, which decides how long its findings are reused. `managers` means calls to other machines. */
  readonly reads: 'managers' | 'store' | 'memory';
  /** A finding replaces those of earlier rules that have its id, or that it covers. */
  readonly find: (scan: Scan) => readonly Finding[] | Promise<readonly Finding[]>;
}

interface Scan {
  readonly nowMs: number;
  readonly pace: Pace;
  /** Whether a user waits for it, and expects no earlier results. */
  readonly isFresh: boolean;
  readonly signal: AbortSignal;
  /** The findings of the earlier rules with the same `reads`. */
  readonly found: readonly Finding[];
}

export interface FindingsDeps extends Pick<ReconcilerDeps, 'store' | 'clock'>, Pick<ServiceFacts, 'heapBytes'> {
  readonly log: FeatureLog;
  /** Further rules, which need more than the store. */
  readonly rules?: () => readonly FindingRule[];
  /** A value that changes when the last examination is outdated, as after an election. */
  readonly standing?: () => string;
}

export function examinationRule(examine: (signal: AbortSignal) => Promise<readonly Diagnosis[]>): FindingRule {
  // The examination only counts these nodes. The store has a finding for each.
  const isListed = ({ code }: Diagnosis): boolean => code !== 'nodes-not-ready';
  return {
    reads: 'managers',
    find: async ({ signal, nowMs }) => identified((await examine(signal)).filter(isListed), nowMs),
  };
}

/** Findings of the same severity and age are listed in this order. */
function storeRules(store: FindingsDeps['store'], services: ServiceFindings): readonly FindingRule[] {
  const viewing =
    (rule: (tx: ReadTransaction, nowMs: number) => readonly Finding[]): FindingRule['find'] =>
    ({ nowMs }) =>
      store.view((tx) => rule(tx, nowMs));
  const ofNodes = async ({ nowMs, pace }: Scan): Promise<readonly Finding[]> => {
    const findings: Finding[] = [];
    for (const node of store.view((tx) => tx.find('node', by.all()))) {
      findings.push(...(await nodeFindings(store, node, { nowMs, pace })));
      if (pace.isDue()) await pace.rest();
    }
    return findings;
  };
  return [
    ...[holdFindings, stockManagerFindings, loginFindings, backupFindings, trustFindings].map(viewing),
    ofNodes,
    viewing((tx) => tx.find('node', by.all()).flatMap(failureFindings)),
    viewing(logFindings),
    ({ pace, isFresh, signal }: Scan) => services.scan(pace, isFresh, signal),
    ...[
      (tx: ReadTransaction, nowMs: number) => dataFindings(tx, nowMs, lastBackups(tx)),
      memberFindings,
      encryptionFindings,
      clientIpFindings,
      routeFindings,
      siteFindings,
      certificateFindings,
      stackFindings,
      takeoverFindings,
      payloadFindings,
    ].map(viewing),
    viewing(traefikFindings),
    ({ found, nowMs }: Scan) => store.view((tx) => deploymentFindings(tx, found, services.shortages, nowMs)),
  ].map((find) => ({ reads: 'store', find }));
}

/** Keeps the list of findings. Every manager has its own, so the list needs no leader and outlasts one. */
export class FindingsWatch implements Component {
  readonly #deps: FindingsDeps;
  readonly #services: ServiceFindings;
  readonly #storeRules: readonly FindingRule[];
  #examined = { atMs: -Infinity, standing: '', findings: [] as readonly Finding[] };
  #stored = { untilMs: -Infinity, findings: [] as readonly Finding[] };
  /**
   * The last result of each rule, by its index. A rule that fails keeps its findings, or alerts would call them
   * resolved.
   */
  readonly #results = new Map<number, { readonly findings: readonly Finding[]; readonly failure?: string }>();
  #latest: readonly Finding[] | undefined;

  constructor(deps: FindingsDeps) {
    this.#deps = deps;
    this.#services = new ServiceFindings(deps);
    this.#storeRules = storeRules(deps.store, this.#services);
  }

  /** The result of the last check; undefined before the first. */
  get latest(): readonly Finding[] | undefined {
    return this.#latest;
  }

  run(signal: AbortSignal): Promise<void> {
    return runTogether(signal, [(inner) => this.#services.run(inner), (inner) => this.#keepScanning(inner)]);
  }

  /**
   * All findings but the dismissed ones, the worst first.
   * @param fresh uses no earlier results.
   */
  list(signal: AbortSignal, fresh = false): Promise<readonly Finding[]> {
    return this.#scan(fresh ? 0 : EXAMINED_MS, signal);
  }

  #keepScanning(signal: AbortSignal): Promise<never> {
    const work = () => this.#scan(EXAMINED_IDLE_MS, signal);
    return runPeriodically(
      { periodMs: PERIOD_MS, failure: 'cannot update the findings, will retry', work },
      this.#deps,
      signal,
    );
  }

  async #scan(ageMsMax: number, signal: AbortSignal): Promise<readonly Finding[]> {
    const { store, clock } = this.#deps;
    const atMs = clock.monotonicMs();
    const standing = this.#deps.standing?.() ?? '';
    if (atMs - this.#examined.atMs >= ageMsMax || standing !== this.#examined.standing) {
      const findings = await this.#apply('managers', signal);
      if (atMs >= this.#examined.atMs) this.#examined = { atMs, standing, findings };
    }
    const startMs = clock.monotonicMs();
    if (ageMsMax === 0 || startMs >= this.#stored.untilMs) {
      const findings = await this.#apply('store', signal, ageMsMax === 0);
      this.#stored = {
        untilMs: startMs + Math.min(REUSE_MS_MAX, REUSE_FACTOR * (clock.monotonicMs() - startMs)),
        findings,
      };
    }
    const kept = await this.#apply('memory', signal);
    const found = [...this.#examined.findings, ...this.#stored.findings, ...kept];
    if ([...this.#results.values()].some(({ failure }) => failure !== undefined))
      found.push(failedCheck(clock.nowMs()));
    const open = store.view((tx) => found.filter((finding) => !isDismissed(tx, finding)));
    this.#latest = store.view((tx) => withPreviewsLast(tx, listed(open, this.#latest ?? [])));
    return this.#latest;
  }

  async #apply(reads: FindingRule['reads'], signal: AbortSignal, isFresh = true): Promise<readonly Finding[]> {
    const { clock } = this.#deps;
    const scan = { nowMs: clock.nowMs(), pace: new Pace(clock, signal), signal, isFresh };
    let found: readonly Finding[] = [];
    for (const [index, rule] of [...this.#storeRules, ...(this.#deps.rules?.() ?? [])].entries()) {
      if (rule.reads !== reads) continue;
      try {
        this.#results.set(index, { findings: await rule.find({ ...scan, found }) });
      } catch (error) {
        if (signal.aborted || (reads === 'managers' && isSwarmError(error) && !isBug(error))) throw error;
        const { findings = [], failure } = this.#results.get(index) ?? {};
        if (failure !== errorText(error))
          this.#deps.log.error({ error: errorText(error), stack: (error as Error).stack }, 'a check has failed');
        this.#results.set(index, { findings, failure: errorText(error) });
      }
      found = superseded(found, this.#results.get(index)?.findings ?? []);
      if (scan.pace.isDue(LONG_STEP)) await scan.pace.rest();
    }
    return found;
  }
}
