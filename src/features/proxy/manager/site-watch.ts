import { equals } from '@bufbuild/protobuf';

import {
  create,
  SiteStatesSchema,
  stackOf,
  timestampFromMs,
  TrafficHistorySchema,
  type CheckUrlsRequest,
  type FailingReplica,
  type RequestCounts,
  type SiteStates,
  type TrafficHistory,
  type TrafficReport,
  type UrlCheck,
} from '../../../api/index.js';
import { instantOf, MINUTE_MS, runTogether, WakeUp, type Component } from '../../../base/index.js';
import type { Reading } from '../../../manager/metrics/index.js';
import { uptimeMs } from '../../../specs/replicas.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import { runReconciler, type ReadTransaction, type ReconcilerDeps } from '../../../store/index.js';
import { enabledProxy, labelledServices, type Route } from '../model/index.js';
import { noRequests, RECENT_MINUTES, sumOf } from '../model/request-counts.js';
import { isMonitored, putSiteStates, routeId, siteStates } from '../model/site-states.js';
import { isServerError } from '../model/url-checks.js';
import { outagesOf, type DownSite, type OutageDeps } from './outages.js';
import { ReleaseTraffic } from './release-traffic.js';
import { isStaying, mayNewestAnswer, runningTasks } from './routed-tasks.js';
import { classifyFailures, classifyPages, failingAmong, outageStatus } from './site-rules.js';
import { siteOfTask, watchedSites, type WatchedSite } from './watched-site.js';
import { HISTORY_MINUTES, minuteOf, Traffic, WINDOW_MS } from './traffic.js';
import { UrlChecker, type CheckerDeps } from './url-checker.js';
import { UrlWaits } from './url-waits.js';

const POLL_MS = 2_500;

/** Errors are reported once they have been in doubt for this long. A new leader needs up to twice that to find them. */
const LASTING_MS = MINUTE_MS;

export type SiteDeps = ReconcilerDeps & OutageDeps & Omit<CheckerDeps, 'nodeIds'>;

/**
 * Sums up the proxies' request counters on the leader, and stores which sites are down. It checks a URL until the URL
 * has worked once, and after that only before a new version, while it fails, or while its clients get errors.
 */
export class SiteWatch implements Component {
  readonly checker: UrlChecker;
  readonly waits: UrlWaits;
  readonly releases: ReleaseTraffic;
  readonly #wakeUp = new WakeUp();
  /** The watched sites, by route id. Undefined while the proxy is disabled. */
  #sites: ReadonlyMap<string, WatchedSite> | undefined;
  /** Those of them that lead to a service, by its id. */
  #sitesOfServices = new Map<string, readonly WatchedSite[]>();
  /** The request counters, by route id. */
  readonly #traffic = new Map<string, Traffic>();
  /** By route id: the URL checks of the route's individual tasks, while one of those tasks may be failing. */
  #replicaChecks = new Map<string, readonly WatchedSite[]>();
  /** When this leader got its first counters, on the monotonic clock. */
  #firstReportMs = Infinity;
  /** Whether a report to this leader has covered some time. An agent's first one does not. */
  #hasCounted = false;

  constructor(private readonly deps: SiteDeps & CheckerDeps) {
    this.checker = new UrlChecker(deps, () => this.#wakeUp.notify());
    this.waits = new UrlWaits({ clock: deps.clock, checker: this.checker });
    this.releases = new ReleaseTraffic({
      clock: deps.clock,
      checker: this.checker,
      sitesOf: (serviceId) => this.#sitesOfServices.get(serviceId) ?? [],
      trafficOf: ({ id }) => this.#traffic.get(id) ?? (this.#hasCounted ? new Traffic() : undefined),
    });
  }

  async run(signal: AbortSignal): Promise<void> {
    const watch = (inner: AbortSignal): Promise<void> => {
      const reconciler = { tables: [], observe: () => undefined, act: () => this.#act(inner) };
      return runReconciler(() => reconciler, { ...this.deps, wakeUp: this.#wakeUp }, inner);
    };
    try {
      await runTogether(signal, [watch, (inner) => this.checker.run(inner)]);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#sites = undefined;
      this.#firstReportMs = Infinity;
      this.#hasCounted = false;
      for (const kept of [this.#traffic, this.#replicaChecks, this.waits, this.releases]) kept.clear();
    }
  }

  setRoutes(routes: readonly Route[]): void {
    const settings = this.deps.store.view(enabledProxy);
    const sites = settings && new Map(watchedSites(routes, settings).map((site) => [site.id, site]));
    if (sites?.size !== this.#sites?.size) this.#wakeUp.notify();
    for (const site of sites?.values() ?? []) this.#askOldVersion(site);
    this.#sites = sites;
    const served = [...(sites?.values() ?? [])].filter(({ isRedirect }) => !isRedirect);
    this.#sitesOfServices = Map.groupBy(served, ({ service }) => service.id);
  }

  /** Checks a site once more before a new version takes over, which must not be blamed for a page that is gone by now. */
  #askOldVersion(site: WatchedSite): void {
    const old = this.#sites?.get(site.id)?.service;
    if (old !== undefined && old !== site.service && !sameProgram(old.spec?.task, site.service.spec?.task))
      this.checker.request(site, this.deps.clock.monotonicMs());
  }

  /** Adds a node's counters. */
  count(report: TrafficReport): void {
    const { routers, periodMs } = report;
    const nowMs = this.deps.clock.monotonicMs();
    this.#firstReportMs = Math.min(this.#firstReportMs, nowMs);
    this.#hasCounted ||= periodMs > 0;
    this.releases.count(report);
    for (const [router, counts] of Object.entries(routers)) {
      const id = router.slice(router.indexOf('-') + 1);
      if (this.#sites?.get(id)?.router !== router) continue;
      const traffic = this.#traffic.get(id) ?? new Traffic();
      this.#traffic.set(id, traffic);
      traffic.add(counts, nowMs, periodMs);
    }
  }

  /** The route's requests of the last minutes. Undefined until a proxy has reported counters. */
  recentRequests(route: Route): RequestCounts | undefined {
    if (this.#firstReportMs === Infinity) return undefined;
    return sumOf(this.#traffic.get(routeId(route))?.minutes(RECENT_MINUTES, this.deps.clock.monotonicMs()) ?? []);
  }

  /** The requests of a stack in each minute of the last hour. */
  historyOf(stack: string): TrafficHistory {
    const { clock } = this.deps;
    const nowMs = clock.monotonicMs();
    const length = Math.max(0, Math.min(HISTORY_MINUTES, minuteOf(nowMs) - minuteOf(this.#firstReportMs) + 1));
    const routes = [...this.#traffic]
      .filter(([id]) => stackOf(this.#sites?.get(id)?.service.spec) === stack)
      .map(([, traffic]) => traffic.minutes(length, nowMs));
    return create(TrafficHistorySchema, {
      minutes: Array.from({ length }, (_, at) => sumOf(routes.flatMap((minutes) => minutes[at] ?? []))),
      lastMinuteAt: timestampFromMs(Math.round(clock.nowMs() - (nowMs % MINUTE_MS))),
    });
  }

  /** The metrics for Prometheus. */
  readings(): readonly Reading[] {
    return [...(this.#sites?.values() ?? [])].flatMap((site) => this.#traffic.get(site.id)?.readings(site) ?? []);
  }

  /** Starts or continues a client's wait for the URLs of these services, and of the others in their stacks. */
  checkUrls({ id, serviceIds }: CheckUrlsRequest): UrlCheck[] {
    return this.deps.store.view((tx) => {
      const stacks = new Set(serviceIds.flatMap((one) => stackOf(tx.get('service', one)?.spec) ?? []));
      const services = labelledServices(tx).filter(
        (service) => serviceIds.includes(service.id) || stacks.has(stackOf(service.spec) ?? ''),
      );
      return this.waits.check(tx, `client ${id}`, services);
    });
  }

  async #act(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock, random, changes } = this.deps;
    const sites = this.#sites;
    if (sites === undefined) return undefined;
    const replicaCheckIds = [...this.#replicaChecks.values()].flat().map(({ id }) => id);
    this.checker.keepOnly(new Set([...sites.keys(), ...replicaCheckIds, ...this.releases.checkIds()]));
    for (const id of this.#traffic.keys()) if (!sites.has(id)) this.#traffic.delete(id);
    if (store.view(isMonitored)) {
      store.view((tx) => changes.observe(tx));
      const stored = store.view(siteStates);
      const { down, ...results } = store.view((tx) => this.#examine(tx, [...sites.values()], stored));
      const failingReplicas = store.view((tx) => this.#examineReplicas(tx, [...sites.values()], stored));
      const erring = store.view((tx) => this.#examineErrors(tx, [...sites.values()], stored, down));
      const states = {
        ...stored,
        ...results,
        ...store.view((tx) => this.#examinePages(tx, [...sites.values()], stored)),
        failingReplicas,
        outages: await outagesOf(down, stored.outages, this.deps, signal),
        lastingErrors: await outagesOf(erring, stored.lastingErrors, this.deps, signal),
      };
      if (!equals(SiteStatesSchema, states, stored)) await store.update((tx) => putSiteStates(tx, random, states));
    }
    return sites.size === 0 ? undefined : clock.monotonicMs() + POLL_MS;
  }

  /** Decides which sites have worked, fail their check, or are down. It also requests the checks that are due. */
  #examine(tx: ReadTransaction, sites: readonly WatchedSite[], stored: SiteStates) {
    const { clock } = this.deps;
    const nowMs = clock.nowMs();
    const monotonicMs = clock.monotonicMs();
    const none = noRequests();
    const worked = new Set(stored.worked);
    const failing = new Set(stored.failing);
    const pages = new Set(stored.pages);
    const outages = new Map(stored.outages.flatMap(({ routeIds, status }) => routeIds.map((id) => [id, status])));
    const found = { worked: [] as string[], failing: [] as string[], down: [] as DownSite[] };
    for (const site of sites) {
      const { id, service, target } = site;
      const answer = this.checker.answerOf(site);
      const isFailing = answer === undefined ? target !== undefined && failing.has(id) : isServerError(answer.status);
      const hasWorked = worked.has(id) || (answer !== undefined && !isFailing);
      if (hasWorked) found.worked.push(id);
      if (isFailing) found.failing.push(id);

      const traffic = this.#traffic.get(id);
      const window = traffic?.window(monotonicMs) ?? none;
      const isHealthy = hasWorked && !isFailing && !outages.has(id) && !mayHaveFailures(window);
      // The next deployment must know whether there is a page, also after an upgrade or with another path to check.
      const isKnown = target === undefined || answer !== undefined || pages.has(target.url);
      if (isHealthy && isKnown) continue;
      const tasks = runningTasks(tx, service.id);
      if (tasks.length === 0) continue;
      this.checker.request(site);

      const observedStatus = outageStatus({
        spec: service.spec,
        answer,
        // gRPC calls of unknown status count as successes, unless a check that once worked now fails.
        window: hasWorked && isFailing ? { ...window, successes: window.successes - window.unverified } : window,
        minutes: traffic?.minutes(RECENT_MINUTES + 1, monotonicMs).slice(0, -1) ?? [],
        uptimeMs: tasks.reduce((ms, task) => Math.max(ms, uptimeMs(task, nowMs)), 0),
        wasDown: outages.has(id) && (isFailing || !failing.has(id)),
      });
      // A new leader keeps a stored outage until it has the answer to a check, or the counters of a full `WINDOW_MS`.
      const lacksEvidence = failing.has(id) ? isFailing && !answer : monotonicMs - this.#firstReportMs < WINDOW_MS;
      const status = observedStatus ?? (lacksEvidence ? outages.get(id) : undefined);
      const ageMs = isFailing && answer !== undefined ? monotonicMs - answer.sinceMs : WINDOW_MS;
      if (status !== undefined) found.down.push({ site, status, sinceMs: nowMs - ageMs });
    }
    const failed = sites.filter(({ id }) => found.failing.includes(id));
    const answers = new Map(failed.map((site) => [site.id, this.checker.answerOf(site)]));
    return { ...found, ...classifyFailures(stored, answers, nowMs) };
  }

  #examinePages(tx: ReadTransaction, sites: readonly WatchedSite[], stored: SiteStates) {
    const answers = sites.flatMap((site) => {
      const { target, service } = site;
      const isOfNewest = () => mayNewestAnswer(tx, service);
      return target ? { url: target.url, status: this.checker.answerOf(site)?.status ?? 0, isOfNewest } : [];
    });
    return classifyPages(stored, answers, this.deps.clock.nowMs());
  }

  /** The sites that keep failing many requests, unless they are down or closed, or a release judges them. */
  #examineErrors(tx: ReadTransaction, sites: readonly WatchedSite[], stored: SiteStates, down: readonly DownSite[]) {
    const { nowMs, monotonicMs } = instantOf(this.deps.clock);
    const isNewLeader = monotonicMs - this.#firstReportMs < 2 * LASTING_MS;
    return sites.flatMap((site): readonly DownSite[] => {
      const { id, service } = site;
      const traffic = this.#traffic.get(id);
      const known = stored.lastingErrors.find(({ routeIds }) => routeIds.includes(id));
      const sinceMs = traffic?.doubtedSinceMs;
      if (sinceMs === undefined && !(known && isNewLeader)) return [];
      const { serverErrors, errorStatus } = sumOf(traffic?.minutes(RECENT_MINUTES, monotonicMs) ?? []);
      const isExplained =
        down.some((one) => one.site.service.id === service.id) ||
        stored.inMaintenance.includes(id) ||
        this.releases.isWatched(service.id) ||
        runningTasks(tx, service.id).length === 0;
      if (isExplained || (serverErrors === 0 && !isNewLeader)) {
        traffic?.acquit();
        return [];
      }
      const ageMs = monotonicMs - (sinceMs ?? monotonicMs);
      const isLasting = ageMs >= LASTING_MS && (traffic?.window(monotonicMs).serverErrors ?? 0) > 0;
      return known || isLasting ? [{ site, status: known?.status ?? errorStatus, sinceMs: nowMs - ageMs }] : [];
    });
  }

  /** Checks each task of the sites that show errors, and returns the tasks that must get no more requests. */
  #examineReplicas(tx: ReadTransaction, sites: readonly WatchedSite[], states: SiteStates): FailingReplica[] {
    const { clock } = this.deps;
    const before = this.#replicaChecks;
    this.#replicaChecks = new Map();
    return sites.flatMap((site) => {
      const { id, service, target } = site;
      const stored = states.failingReplicas.filter((one) => one.routeId === id);
      const window = this.#traffic.get(id)?.window(clock.monotonicMs());
      const hasFailed = before.get(id)?.some((check) => isServerError(this.checker.answerOf(check)?.status ?? 0));
      const needsChecks = stored.length > 0 || hasFailed || (window && mayHaveFailures(window));
      if (target === undefined || !needsChecks) return [];
      // While two versions are compared, the scores decide. A task that left the rotation would hide its errors.
      if (this.releases.isCompared(service.id)) return stored;
      const tasks = runningTasks(tx, service.id).filter(isStaying);
      if (tasks.length < 2) return [];
      const replicas = tasks.map(({ id: taskId }) => {
        const check = siteOfTask(site, taskId);
        this.checker.request(check);
        const known = stored.find((one) => one.taskId === taskId);
        return { taskId, routeId: id, check, answer: this.checker.answerOf(check), stored: known };
      });
      this.#replicaChecks.set(
        id,
        replicas.map(({ check }) => check),
      );
      return failingAmong(replicas, clock.nowMs());
    });
  }
}

/** Whether clients have got 5xx, given up, or made gRPC calls whose status Traefik has not seen. */
function mayHaveFailures({ serverErrors, canceled, unverified }: RequestCounts): boolean {
  return serverErrors + canceled + unverified > 0;
}
