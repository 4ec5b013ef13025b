import {
  create,
  createdMs,
  minuteText,
  msFromTimestamp,
  nameOf,
  UrlCheck_State,
  UrlCheckSchema,
  type Service,
  type UrlCheck,
} from '../../../api/index.js';
import type { Clock } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { enabledProxy, hasHostLabel, routesOf } from '../model/index.js';
import { isMonitored, siteStates } from '../model/site-states.js';
import { MAINTENANCE_STATUS, UNAVAILABLE } from '../model/url-checks.js';
import { checkState } from './site-rules.js';
import { watchedSites } from './watched-site.js';
import { runningTasks } from './routed-tasks.js';
import type { UrlChecker } from './url-checker.js';

/** A wait for which `check` has not been called for this long is forgotten. */
const KEPT_MS = 120_000;

const OUTDATED = 'the proxy lacks the arguments for checks: an admin can run swarmctl proxy enable';
const UNABLE = 'no task of the proxy could send the requests: see swarmctl proxy status';

/**
 * Tracks the waits of deployments and restores for their URLs to answer. The waits are only in memory, so they start
 * again under a new leader.
 */
export class UrlWaits {
  readonly #waits = new Map<string, { readonly startedMs: number; readonly askedMs: number }>();

  constructor(private readonly deps: { readonly clock: Clock; readonly checker: UrlChecker }) {}

  /**
   * What the services' URLs have answered since the first call with this id. Call it again until no check is pending.
   * @param changedMs when the services were changed, by the wall clock. A failure that began earlier is only a warning.
   * @param pagesMs a service whose tasks were all replaced since this time must not answer 404 where it had a page.
   */
  check(tx: ReadTransaction, id: string, services: readonly Service[], changedMs = 0, pagesMs = Infinity): UrlCheck[] {
    const { clock, checker } = this.deps;
    const served = services.filter((one) => hasHostLabel(one.spec) && runningTasks(tx, one.id).length > 0);
    const settings = enabledProxy(tx);
    if (served.length === 0 || settings === undefined) return [];
    const nowMs = clock.monotonicMs();
    const startedMs = this.#startOf(id, nowMs);
    const routes = routesOf(tx).filter(({ service }) => served.some((one) => one.id === service.id));
    const states = siteStates(tx);
    const worked = new Set(states.worked);
    const pages = new Set(states.pages);
    const hadPage = (url: string, { id: serviceId }: Service): boolean =>
      (pages.has(url) || msFromTimestamp(states.missingSince[url]) >= pagesMs) &&
      runningTasks(tx, serviceId).every((task) => createdMs(task) >= pagesMs);
    const canCheck = isMonitored(tx);
    return watchedSites(routes, settings).flatMap((site) => {
      const { url: route, target, service } = site;
      if (target === undefined) return [];
      const check = create(UrlCheckSchema, { route, url: target.url, service: nameOf(service) });
      if (!canCheck) return { ...check, state: UrlCheck_State.SKIPPED, reason: OUTDATED };
      const last = checker.answerOf(site);
      const answer = last !== undefined && last.askedMs >= startedMs ? last : undefined;
      const sinceMs = msFromTimestamp(states.failingSince[site.id]) || Infinity;
      const past = {
        hasWorked: worked.has(site.id),
        wasFailing: sinceMs < changedMs,
        hadPage: hadPage(target.url, service),
      };
      const state = checkState(answer, { spec: service.spec, ...past, startedMs, nowMs });
      if (state === UrlCheck_State.PENDING) checker.request(site, startedMs);
      const status = answer?.status === MAINTENANCE_STATUS ? UNAVAILABLE : (answer?.status ?? 0);
      if (state === UrlCheck_State.FAILED_BEFORE) return { ...check, state, status, reason: minuteText(sinceMs) };
      return { ...check, state, status, reason: state === UrlCheck_State.SKIPPED ? UNABLE : '' };
    });
  }

  clear(): void {
    this.#waits.clear();
  }

  #startOf(id: string, nowMs: number): number {
    for (const [key, { askedMs }] of this.#waits) if (nowMs - askedMs > KEPT_MS) this.#waits.delete(key);
    const startedMs = this.#waits.get(id)?.startedMs ?? nowMs;
    this.#waits.set(id, { startedMs, askedMs: nowMs });
    return startedMs;
  }
}
