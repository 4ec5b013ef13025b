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
import { runTogether, WakeUp, type Component } from '../../../base/index.js';
import type { Reading } from '../../../manager/metrics/index.js';
import { uptimeMs } from '../../../specs/replicas.js';
import { runReconciler, type ReadTransaction, type ReconcilerDeps } from '../../../store/index.js';
import { enabledProxy, labelledServices, type Route } from '../model/index.js';
import { noRequests, RECENT_MINUTES, sumOf } from '../model/request-counts.js';
import { isMonitored, putSiteStates, routeId, siteStates } from '../model/site-states.js';
import { isServerError } from '../model/url-checks.js';
import { isStaying, taskBackend } from './balancers.js';
import { outagesOf, type DownSite, type OutageDeps } from './outages.js';
import { failingAmong } from './replica-rules.js';
import { outageStatus, sortedFailures } from './site-rules.js';
import { watchedSites, type WatchedSite } from './watched-site.js';
import { runningTasks } from './table.js';
import { HISTORY_MINUTES, MINUTE_MS, minuteOf, Traffic, WINDOW_MS } from './traffic.js';
import { UrlChecker, type CheckerDeps } from './url-checker.js';
import { UrlWaits } from './url-waits.js';

const POLL_MS = 2_500;

export type SiteDeps = ReconcilerDeps & OutageDeps & Omit<CheckerDeps, 'nodeIds'>;

/**
 * Sums up the proxies' counters on the leader, and stores which sites are down. It checks a URL until that has worked
 * once, and after that only while it fails or its clients get errors.
 */
export class SiteWatch implements Component {
  readonly checker: UrlChecker;
  readonly waits: UrlWaits;
  readonly #wakeUp = new WakeUp();
  /** Undefined while the proxy is disabled. Both maps have the ids of routes as their keys. */
  #sites: ReadonlyMap<string, WatchedSite> | undefined;
  readonly #traffic = new Map<string, Traffic>();
  /** By route: the checks of its single tasks, while one of them may be failing. */
  #replicas = new Map<string, readonly WatchedSite[]>();
  #firstReportMs = Infinity;

  constructor(private readonly deps: SiteDeps & CheckerDeps) {
    this.checker = new UrlChecker(deps, () => this.#wakeUp.notify());
    this.waits = new UrlWaits({ clock: deps.clock, checker: this.checker });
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
      [this.#sites, this.#firstReportMs] = [undefined, Infinity];
      for (const kept of [this.#traffic, this.#replicas, this.waits]) kept.clear();
    }
  }

  setRoutes(routes: readonly Route[]): void {
    const settings = this.deps.store.view(enabledProxy);
    const sites = settings && new Map(watchedSites(routes, settings).map((site) => [site.id, site]));
    if (sites?.size !== this.#sites?.size) this.#wakeUp.notify();
    this.#sites = sites;
  }

  count({ routers }: TrafficReport): void {
    const nowMs = this.deps.clock.monotonicMs();
    this.#firstReportMs = Math.min(this.#firstReportMs, nowMs);
    for (const [router, counts] of Object.entries(routers)) {
      const id = router.slice(router.indexOf('-') + 1);
      if (this.#sites?.get(id)?.router !== router) continue;
      const traffic = this.#traffic.get(id) ?? new Traffic();
      this.#traffic.set(id, traffic);
      traffic.add(counts, nowMs);
    }
  }

  /** Undefined until a proxy has reported counters. */
  recentRequests(route: Route): RequestCounts | undefined {
    if (this.#firstReportMs === Infinity) return undefined;
    return sumOf(this.#traffic.get(routeId(route))?.minutes(RECENT_MINUTES, this.deps.clock.monotonicMs()) ?? []);
  }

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

  readings(): readonly Reading[] {
    return [...(this.#sites?.values() ?? [])].flatMap((site) => this.#traffic.get(site.id)?.readings(site) ?? []);
  }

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
    this.checker.keepOnly(new Set([...sites.keys(), ...[...this.#replicas.values()].flat().map(({ id }) => id)]));
    for (const id of this.#traffic.keys()) if (!sites.has(id)) this.#traffic.delete(id);
    if (store.view(isMonitored)) {
      store.view((tx) => changes.observe(tx));
      const stored = store.view(siteStates);
      const { down, ...results } = store.view((tx) => this.#examine(tx, [...sites.values()], stored));
      const failingReplicas = store.view((tx) => this.#examineReplicas(tx, [...sites.values()], stored));
      const states = {
        ...stored,
        ...results,
        failingReplicas,
        outages: await outagesOf(down, stored.outages, this.deps, signal),
      };
      if (!equals(SiteStatesSchema, states, stored)) await store.update((tx) => putSiteStates(tx, random, states));
    }
    return sites.size === 0 ? undefined : clock.monotonicMs() + POLL_MS;
  }

  #examine(tx: ReadTransaction, sites: readonly WatchedSite[], stored: SiteStates) {
    const { clock } = this.deps;
    const [nowMs, monotonicMs, none] = [clock.nowMs(), clock.monotonicMs(), noRequests()];
    const [worked, failing] = [new Set(stored.worked), new Set(stored.failing)];
    const outages = new Map(stored.outages.flatMap(({ routeIds, status }) => routeIds.map((id) => [id, status])));
    const found = { worked: [] as string[], failing: [] as string[], down: [] as DownSite[] };
    for (const site of sites) {
      const { id, service, target } = site;
      const [answer, traffic] = [this.checker.answerOf(site), this.#traffic.get(id)];
      const isFailing = answer === undefined ? target !== undefined && failing.has(id) : isServerError(answer.status);
      const hasWorked = worked.has(id) || (answer !== undefined && !isFailing);
      if (hasWorked) found.worked.push(id);
      if (isFailing) found.failing.push(id);
      const window = traffic?.window(monotonicMs) ?? none;
      if (hasWorked && !isFailing && !outages.has(id) && !isSuspect(window)) continue;
      const tasks = runningTasks(tx, service.id);
      // A new leader knows nothing against a stored outage until it has an answer or counters.
      const isUnknown = failing.has(id) ? isFailing && !answer : monotonicMs - this.#firstReportMs < WINDOW_MS;
      if (tasks.length === 0) continue;
      this.checker.request(site);
      const status =
        outageStatus({
          spec: service.spec,
          answer,
          // A gRPC server may never answer a check, and then only its calls speak for it.
          window: hasWorked && isFailing ? { ...window, successes: window.successes - window.unverified } : window,
          minutes: traffic?.minutes(RECENT_MINUTES + 1, monotonicMs).slice(0, -1) ?? [],
          uptimeMs: tasks.reduce((ms, task) => Math.max(ms, uptimeMs(task, nowMs)), 0),
          wasDown: outages.has(id) && (isFailing || !failing.has(id)),
        }) ?? (isUnknown ? outages.get(id) : undefined);
      const ageMs = isFailing && answer !== undefined ? monotonicMs - answer.sinceMs : WINDOW_MS;
      if (status !== undefined) found.down.push({ site, status, sinceMs: nowMs - ageMs });
    }
    const failed = sites.filter(({ id }) => found.failing.includes(id));
    const answers = new Map(failed.map((site) => [site.id, this.checker.answerOf(site)]));
    return { ...found, ...sortedFailures(stored, answers, nowMs) };
  }

  #examineReplicas(tx: ReadTransaction, sites: readonly WatchedSite[], states: SiteStates): FailingReplica[] {
    const [{ clock }, before] = [this.deps, this.#replicas];
    this.#replicas = new Map();
    return sites.flatMap((site) => {
      const { id, service, target } = site;
      const stored = states.failingReplicas.filter((one) => one.routeId === id);
      const window = this.#traffic.get(id)?.window(clock.monotonicMs());
      const hasFailed = before.get(id)?.some((check) => isServerError(this.checker.answerOf(check)?.status ?? 0));
      if (target === undefined || !(stored.length > 0 || hasFailed || (window && isSuspect(window)))) return [];
      const tasks = runningTasks(tx, service.id).filter(isStaying);
      if (tasks.length < 2) return [];
      const replicas = tasks.map(({ id: taskId }) => {
        const check = {
          ...site,
          id: `${id} ${taskId}`,
          target: { ...target, backend: taskBackend(target.backend, taskId) },
        };
        this.checker.request(check);
        const known = stored.find((one) => one.taskId === taskId);
        return { taskId, routeId: id, check, answer: this.checker.answerOf(check), stored: known };
      });
      this.#replicas.set(
        id,
        replicas.map(({ check }) => check),
      );
      return failingAmong(replicas, clock.nowMs());
    });
  }
}

function isSuspect({ serverErrors, canceled, unverified }: RequestCounts): boolean {
  return serverErrors + canceled + unverified > 0;
}
