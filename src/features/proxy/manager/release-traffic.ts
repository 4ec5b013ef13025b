import {
  UrlCheck_State,
  type Balancer,
  type RequestCounts,
  type Service,
  type Task,
  type TrafficReport,
} from '../../../api/index.js';
import type { Clock } from '../../../base/index.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import type { ReadTransaction } from '../../../store/index.js';
import { enabledProxy } from '../model/index.js';
import { noRequests, sumOf } from '../model/request-counts.js';
import { siteStates } from '../model/site-states.js';
import {
  answerText,
  isPage,
  isServerError,
  MAINTENANCE_STATUS,
  NO_ANSWER,
  NOT_FOUND,
  UNAVAILABLE,
  type Admission,
} from '../model/url-checks.js';
import { addressIn } from './balancers.js';
import { checkState, type Answer } from './site-rules.js';
import { HISTORY_MINUTES, type Traffic } from './traffic.js';
import type { UrlChecker } from './url-checker.js';
import { siteOfTask, type WatchedSite } from './watched-site.js';

/** The most URLs of a service that a joining task must pass. */
const CHECKED_MAX = 5;

/** The answers of a task for which nobody has asked for this long are forgotten. */
const KEPT_MS = 15_000;

/** The states of an admission, from the one that decides first. */
const PRECEDENCE = ['failed', 'failing', 'pending', 'excused'] as const;

const { ANSWERED, SKIPPED, FAILED } = UrlCheck_State;

const PASSED: Admission = { state: 'passed', answer: '' };
const PENDING: Admission = { state: 'pending', answer: '' };

/** A check since its first request. */
interface Asked {
  readonly sinceMs: number;
  readonly answer: Answer | undefined;
}

interface TrafficDeps {
  readonly clock: Clock;
  readonly checker: UrlChecker;
  /** The sites whose requests reach the service. */
  readonly sitesOf: (serviceId: string) => readonly WatchedSite[];
  /** Undefined until a proxy has reported to this leader. */
  readonly trafficOf: (site: WatchedSite) => Traffic | undefined;
}

/** The requests that a service has answered since they were last taken. */
export interface TakenRequests {
  readonly all: RequestCounts;
  /** By task id. It is empty unless the service's requests are split. */
  readonly byTask: ReadonlyMap<string, RequestCounts>;
  /** The time from the last report with a request of the service to the last report of all. */
  readonly silentMs: number;
}

/** What the proxies see of services that have a release: their requests, and the URL checks of joining tasks. */
export class ReleaseTraffic {
  /** The requests that were not taken yet, by service id and by the address of a task. */
  #ofServices = new Map<string, RequestCounts>();
  #ofAddresses = new Map<string, RequestCounts>();
  /** When the last report came, and by service id when the last one with requests did. */
  #reportedMs = 0;
  readonly #requestedMs = new Map<string, number>();
  #comparedIds = new Set<string>();
  /** By the id of a task's check: when it was first and last asked for. */
  readonly #checks = new Map<string, { readonly sinceMs: number; readonly askedMs: number }>();
  /** The services with a joining task that has answered with a maintenance page. */
  readonly #closed = new Set<string>();

  constructor(private readonly deps: TrafficDeps) {}

  /** Counts only for these balancers from now on. */
  setBalancers(balancers: readonly Balancer[]): void {
    const counted = balancers.filter(({ countPeriodMs }) => countPeriodMs > 0);
    const addresses = counted.flatMap(({ isSplit, tasks }) => (isSplit ? tasks.map(({ address }) => address) : []));
    this.#ofServices = new Map(counted.map(({ serviceId: id }) => [id, this.#ofServices.get(id) ?? noRequests()]));
    this.#ofAddresses = new Map(addresses.map((one) => [one, this.#ofAddresses.get(one) ?? noRequests()]));
    this.#comparedIds = new Set(counted.filter(({ isSplit }) => isSplit).map(({ serviceId }) => serviceId));
    for (const kept of [this.#closed, this.#requestedMs])
      for (const id of kept.keys()) if (!this.#ofServices.has(id)) kept.delete(id);
  }

  isWatched(serviceId: string): boolean {
    return this.#ofServices.has(serviceId);
  }

  isCompared(serviceId: string): boolean {
    return this.#comparedIds.has(serviceId);
  }

  count({ routers, servers }: TrafficReport): void {
    this.#reportedMs = this.deps.clock.monotonicMs();
    for (const [serviceId, before] of this.#ofServices) {
      const added = this.deps.sitesOf(serviceId).flatMap(({ router }) => routers[router] ?? []);
      this.#ofServices.set(serviceId, sumOf([before, ...added]));
      if (added.length > 0) this.#requestedMs.set(serviceId, this.#reportedMs);
    }
    for (const [url, counts] of Object.entries(servers)) {
      const address = /\/\/([\d.]+):/.exec(url)?.[1] ?? '';
      const before = this.#ofAddresses.get(address);
      if (before !== undefined) this.#ofAddresses.set(address, sumOf([before, counts]));
    }
  }

  /** The ids of the checks whose answers are still needed. */
  checkIds(): readonly string[] {
    const nowMs = this.deps.clock.monotonicMs();
    for (const [id, { askedMs }] of this.#checks) if (nowMs - askedMs > KEPT_MS) this.#checks.delete(id);
    return [...this.#checks.keys()];
  }

  /** Undefined while that is unknown. */
  requestsPerSecond(serviceId: string): number | undefined {
    const { clock, sitesOf, trafficOf } = this.deps;
    const rates = sitesOf(serviceId).map((site) => trafficOf(site)?.requestsPerSecond(clock.monotonicMs()));
    return rates.includes(undefined) ? undefined : rates.reduce((sum: number, rate) => sum + (rate ?? 0), 0);
  }

  /** The service's requests of the last hour. */
  lastHour(serviceId: string): RequestCounts {
    const { clock, sitesOf, trafficOf } = this.deps;
    return sumOf(
      sitesOf(serviceId).flatMap((site) => trafficOf(site)?.minutes(HISTORY_MINUTES, clock.monotonicMs()) ?? []),
    );
  }

  /** Takes the new requests of the service, and of these tasks. Maintenance pages do not count as errors. */
  take(tx: ReadTransaction, serviceId: string, tasks: readonly Task[]): TakenRequests {
    const { inMaintenance } = siteStates(tx);
    const isClosed =
      this.#closed.has(serviceId) || this.deps.sitesOf(serviceId).some(({ id }) => inMaintenance.includes(id));
    const taken = (from: Map<string, RequestCounts>, key: string): RequestCounts => {
      const counts = from.get(key);
      if (counts === undefined) return noRequests();
      from.set(key, noRequests());
      return isClosed && counts.errorStatus === UNAVAILABLE ? { ...counts, serverErrors: 0 } : counts;
    };
    const networkId = enabledProxy(tx)?.networkId ?? '';
    return {
      silentMs: this.#reportedMs - (this.#requestedMs.get(serviceId) ?? 0),
      all: taken(this.#ofServices, serviceId),
      byTask: new Map(tasks.map((task) => [task.id, taken(this.#ofAddresses, addressIn(task, networkId))])),
    };
  }

  /**
   * Checks a joining task at the URLs that have worked before. Call it again until the task has passed or failed.
   * @param peer a task of the other version. A URL that fails there too says nothing about the joining one.
   */
  admissionOf(tx: ReadTransaction, service: Service, task: Task, peer: Task | undefined): Admission {
    if (peer === undefined) return PASSED;
    const { worked } = siteStates(tx);
    const sites = this.deps.sitesOf(service.id).filter(({ id, target }) => target && worked.includes(id));
    const all = sites.slice(0, CHECKED_MAX).map((site) => this.#admissionAt(site, task, peer));
    return PRECEDENCE.flatMap((state) => all.filter((one) => one.state === state))[0] ?? PASSED;
  }

  clear(): void {
    this.setBalancers([]);
    this.#checks.clear();
  }

  #admissionAt(site: WatchedSite, task: Task, peer: Task): Admission {
    const { spec } = site.service;
    const nowMs = this.deps.clock.monotonicMs();
    const stateOf = ({ sinceMs: startedMs, answer }: Asked, hadPage: boolean, mustAnswer = false): UrlCheck_State =>
      checkState(answer, { spec, hasWorked: true, wasFailing: false, hadPage, mustAnswer, startedMs, nowMs });
    const own = this.#ask(siteOfTask(site, task.id));
    // A page that only the new version has is no fault of the old task in a doubt.
    const isNew = sameProgram(task.spec, spec?.task);
    const alone = stateOf(own, isNew);
    // On a busy node, the check of a task that hangs takes so long that its result gets lost.
    const status = alone === SKIPPED ? NO_ANSWER : own.answer?.status;
    if (status === undefined) return PENDING;
    if (status === MAINTENANCE_STATUS) this.#closed.add(site.service.id);
    if (status === MAINTENANCE_STATUS || alone === ANSWERED) return PASSED;
    const ofPeer = this.#ask(siteOfTask(site, peer.id));
    const peerStatus = ofPeer.answer?.status ?? 0;
    const needsPeer = alone === SKIPPED || status === NOT_FOUND;
    if (needsPeer && peerStatus === 0) return stateOf(ofPeer, false) === SKIPPED ? PASSED : PENDING;
    const state = stateOf(own, isNew && isPage(peerStatus), true);
    if (state === ANSWERED) return PASSED;
    if (isServerError(peerStatus)) return { state: 'excused', answer: '' };
    const answer = answerText({ url: site.target?.url ?? site.url, status });
    return { state: state === FAILED ? 'failed' : 'failing', answer };
  }

  /** Requests a check that is due, and returns the last answer since the first request. */
  #ask(check: WatchedSite): Asked {
    const { clock, checker } = this.deps;
    const askedMs = clock.monotonicMs();
    const sinceMs = this.#checks.get(check.id)?.sinceMs ?? askedMs;
    this.#checks.set(check.id, { sinceMs, askedMs });
    const last = checker.answerOf(check);
    checker.request(check, sinceMs);
    return { sinceMs, answer: last !== undefined && last.askedMs >= sinceMs ? last : undefined };
  }
}
