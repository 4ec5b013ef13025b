import { isDeepStrictEqual } from 'node:util';

import { equals } from '@bufbuild/protobuf';

import {
  create,
  hasEnded,
  hasRolledItselfBack,
  imageOfSpec,
  msFromTimestamp,
  nameOf,
  nodeName,
  ProxyStateSchema,
  stackOf,
  SwarmProxy,
  timestampFromMs,
  type ListedRoute,
  type ProxyState,
  type ReportRoutesRequest,
  type Secret,
  type Task,
} from '../../../api/index.js';
import { Code, SwarmError, WakeUp, type Component } from '../../../base/index.js';
import type { ChangeContext } from '../../../manager/control-api/index.js';
import { bindService, callingNode, type BoundService, type CallContext } from '../../../rpc/index.js';
import {
  by,
  runReconciler,
  type ObjectEvent,
  type ReadTransaction,
  type ReconcilerDeps,
} from '../../../store/index.js';
import { hasHostLabel } from '../model/labels.js';
import { authSecretName, basicAuthOf } from '../model/basic-auth.js';
import { ACCOUNTS, HOST_RECORDS } from '../model/certificates.js';
import {
  enabledProxy,
  labelledServices,
  PROXY_KIND,
  proxyState,
  putState,
  routeKey,
  storedSettings,
  urlOf,
  type Route,
} from '../model/index.js';
import { SITES_KIND } from '../model/site-states.js';
import { serviceKey } from '../model/traefik-balancers.js';
import { refusedPortText } from '../model/url-checks.js';
import { hostProblem } from './certificate-findings.js';
import { checkProxyPorts, disableProxy, enableProxy, requestedSettings } from './enable.js';
import { resolveImage, type ImageDeps } from './proxy-image.js';
import { nextChangeMs, routedHostsOf } from './served-certificates.js';
import { countersNote, outageProblem } from './site-findings.js';
import { SiteWatch, type SiteDeps } from './site-watch.js';
import type { Releases } from './splits.js';
import { tableOf, type Table } from './table.js';
import { withNewRouteLabels, runningTasks } from './routed-tasks.js';

/**
 * How long a symptom must last before it is stored, and so becomes a finding. `behind`: a node's proxy does not serve
 * the current table. `refusing`: a backend refuses connections; in this time each node reports twice.
 */
const GRACE_MS = { behind: 60_000, refusing: 20_000 };
const SYMPTOM_POLL_MS = 5_000;
/** The longest sleep. Certificates expire by the wall clock, which may be adjusted during a sleep. */
const EXPIRY_WAIT_MS_MAX = 60 * 60_000;

/** How many characters of the routes file go into one message. That is well below gRPC's limit. */
const PART_LENGTH = 2 ** 20;

/**
 * The most tasks whose route labels are updated in one transaction, well below the store's limit. These updates trigger
 * the next pass, which takes the next tasks.
 */
const RELABELLED_MAX = 20;

type ProxyDeps = ReconcilerDeps & ChangeContext & SiteDeps & ImageDeps & { readonly releases?: Releases };

type Symptom = keyof typeof GRACE_MS;

/**
 * Implements the RPC service `SwarmProxy`. On the leader, it computes the table of routes, sends it to the nodes, and
 * stores what their reports say about it.
 */
export class ProxyServer implements Component {
  readonly sites: SiteWatch;
  #table: Table | undefined;
  /** The ids of the proxy's own service and of the routed ones. */
  #serviceIds = new Set<string>();
  /** The names whose ACME challenges all running proxies are known to answer. */
  #answeredNames = new Set<string>();
  /** Wakes each stream that sends the table to a node. */
  readonly #followers = new Set<WakeUp>();
  readonly #wakeUp = new WakeUp();
  /** The last report of each node, by its id. */
  readonly #reports = new Map<string, ReportRoutesRequest>();
  /** When each symptom began: by node id for `behind`, and by backend for `refusing`. */
  readonly #sinceMs = { behind: new Map<string, number>(), refusing: new Map<string, number>() };

  constructor(private readonly deps: ProxyDeps) {
    const isCurrent = (id: string): boolean => this.#reports.get(id)?.version === this.#table?.version;
    this.sites = new SiteWatch({ ...deps, nodeIds: () => deps.store.view(proxyNodeIds).filter(isCurrent) });
  }

  service(): BoundService {
    const { deps } = this;
    return bindService(SwarmProxy, {
      enableProxy: async (request, { signal }) => {
        const portWarnings = await checkProxyPorts(deps.store, request, (query) => deps.inventory.list(query, signal));
        const wanted = requestedSettings(deps.store.view(storedSettings), request);
        const resolved = await resolveImage(wanted, request.fields.includes('image'), deps, signal);
        const { serviceId, warnings } = await deps.store.update((tx) => enableProxy(tx, request, deps, resolved.image));
        return { serviceId, warnings: [...portWarnings, ...resolved.warnings, ...warnings] };
      },
      disableProxy: ({ force }) => deps.store.update((tx) => disableProxy(tx, force, deps)).then(() => ({})),
      readProxy: async ({ historyOf }) => ({
        ...deps.store.view((tx) => this.#status(tx)),
        countersNote: deps.store.view((tx) => countersNote(tx, proxyNodeIds(tx), this.#reports)),
        ...(historyOf !== '' && { history: this.sites.historyOf(historyOf) }),
      }),
      checkUrls: async (request) => ({ urls: this.sites.checkUrls(request) }),
      reportUrls: async (report, context) => {
        this.sites.checker.take(callingNode(context), report);
        return {};
      },
      followRoutes: (_request, context) => this.#follow(context),
      reportRoutes: async (report, context) => {
        this.#reports.set(this.#proxyNode(context), report);
        if (report.traffic !== undefined) this.sites.count(report.traffic);
        this.#wakeUp.notify();
        return {};
      },
    });
  }

  answersChallenges(name: string): boolean {
    return this.#answeredNames.has(name);
  }

  async run(signal: AbortSignal): Promise<void> {
    const reconciler = {
      tables: ['resource', 'service', 'task', 'secret'] as const,
      filter: (event: ObjectEvent) => this.#concerns(event) && !isOrderProgress(event),
      readsAll: true,
      observe: () => undefined,
      act: () => this.#act(),
    };
    try {
      await runReconciler(() => reconciler, { ...this.deps, wakeUp: this.#wakeUp }, signal);
    } finally {
      this.#table = undefined;
      for (const kept of [this.#reports, this.#answeredNames, ...Object.values(this.#sinceMs)]) kept.clear();
    }
  }

  #concerns({ table, object }: ObjectEvent): boolean {
    if (table === 'resource') {
      const isOfRelease = this.#table !== undefined && this.deps.releases?.concerns(object) === true;
      return isOfRelease || object.kind === PROXY_KIND.name || object.kind === SITES_KIND.name;
    }
    if (table === 'service' && !this.#serviceIds.has(object.id) && !hasHostLabel(object.spec)) return false;
    return table === 'task' ? this.#serviceIds.has(object.serviceId) : this.#table !== undefined;
  }

  async #act(): Promise<number | undefined> {
    const { store, clock, random } = this.deps;
    const table = (this.#table = store.view((tx) => tableOf(tx, clock.nowMs(), this.deps.releases)));
    const proxyId = store.view(enabledProxy)?.serviceId;
    this.#serviceIds = new Set([proxyId ?? '', ...(table?.routes ?? []).map(({ service }) => service.id)]);
    for (const follower of this.#followers) follower.notify();
    this.sites.setRoutes(table?.routes ?? []);
    this.sites.releases.setBalancers(table?.balancers ?? []);
    if (table === undefined) return undefined;
    if (store.view(relabelledTasks).length > 0)
      await store.update((tx) => relabelledTasks(tx).forEach((task) => tx.update('task', task)));
    const state = store.view((tx) => this.#stateOf(tx, table));
    if (!equals(ProxyStateSchema, state, store.view(proxyState)))
      await store.update((tx) => putState(tx, random, state));
    const hasSymptoms = Object.values(this.#sinceMs).some(({ size }) => size > 0);
    const waitMs = Math.min(
      hasSymptoms ? SYMPTOM_POLL_MS : EXPIRY_WAIT_MS_MAX,
      nextChangeMs(table.hosts) - clock.nowMs(),
    );
    return clock.monotonicMs() + Math.ceil(waitMs);
  }

  #stateOf(tx: ReadTransaction, { routes, hosts, version, balancers }: Table): ProxyState {
    const stored = proxyState(tx);
    const nodeIds = proxyNodeIds(tx);
    const reports = nodeIds.flatMap((id) => this.#reports.get(id) ?? []);
    const isRefused = (backend: string): boolean =>
      reports.length === 0 ? backend in stored.refusing : reports.every(({ refused }) => refused.includes(backend));
    // A backend is not reported while it has tasks of an earlier version with another port, as they cannot know the new
    // one.
    const hasOtherPort = ({ backend, port }: Route): boolean =>
      balancers.some(({ name, tasks }) => name === serviceKey(backend) && tasks.some((task) => task.port !== port));
    const refusing = routes
      .filter(({ backend, service }) => isRefused(backend) && runningTasks(tx, service.id).length > 0)
      .filter((route) => !hasOtherPort(route))
      .map(({ backend }) => backend);
    const behind = nodeIds.filter((id) => this.#reports.get(id)?.version !== version);
    const ordered = hosts.flatMap(({ name, isOrdered }) => (isOrdered ? name : []));
    const isConfirmed = nodeIds.length > 0 && behind.length === 0;
    this.#answeredNames = new Set(ordered.filter((name) => isConfirmed || this.#answeredNames.has(name)));
    const held = routes.filter(({ problem }) => problem === '');
    return create(ProxyStateSchema, {
      holders: Object.fromEntries(held.map((route) => [routeKey(route), route.service.id])),
      behind: this.#lasting('behind', behind, stored),
      refusing: this.#lasting('refusing', refusing, stored),
    });
  }

  /**
   * Records since when these nodes or backends have had the symptom, and returns those that are past its grace period.
   */
  #lasting(symptom: Symptom, keys: readonly string[], stored: ProxyState): ProxyState[Symptom] {
    const nowMs = this.deps.clock.nowMs();
    const before = this.#sinceMs[symptom];
    const sinceMs = (key: string): number => before.get(key) ?? (msFromTimestamp(stored[symptom][key]) || nowMs);
    this.#sinceMs[symptom] = new Map(keys.map((key) => [key, sinceMs(key)]));
    const lasting = keys.filter((key) => nowMs - sinceMs(key) >= GRACE_MS[symptom]);
    return Object.fromEntries(lasting.map((key) => [key, timestampFromMs(sinceMs(key))]));
  }

  /** The answer to `proxy status`. Unlike the findings, it shows a symptom at once. */
  #status(tx: ReadTransaction) {
    const nowMs = this.deps.clock.nowMs();
    const settings = enabledProxy(tx);
    const table = tableOf(tx, nowMs);
    if (settings === undefined || table === undefined) return {};
    const hostProblems = new Map(
      routedHostsOf(tx, nowMs, table.routes).map((host) => [host.name, hostProblem(tx, host, nowMs)]),
    );
    const portProblem = ({ backend, port }: Route): string =>
      this.#sinceMs.refusing.has(backend) ? refusedPortText(port) : '';
    const problemOf = (route: Route): Pick<ListedRoute, 'problem' | 'isDown'> => {
      const isServed = !route.redirectTo;
      const first = route.problem || (isServed ? authProblem(tx, route) || portProblem(route) : '');
      const outage = isServed && first === '' ? outageProblem(tx, route) : '';
      return { problem: first || outage || (hostProblems.get(route.name) ?? ''), isDown: outage !== '' };
    };
    const routes = table.routes.map((route) => ({
      url: urlOf(route, settings),
      service: nameOf(route.service),
      stack: stackOf(route.service.spec) ?? '',
      port: route.port,
      ...problemOf(route),
      redirectTo: route.redirectTo ? urlOf({ ...route, name: route.redirectTo }, settings) : '',
      hasAuth: !route.redirectTo && authSecretName(route.service.spec) !== '',
      recent: this.sites.recentRequests(route),
    }));
    const nodes = proxyNodeIds(tx)
      .flatMap((id) => tx.get('node', id) ?? [])
      .map((node) => ({
        name: nodeName(node),
        traefikVersion: this.#reports.get(node.id)?.traefikVersion ?? '',
        isCurrent: this.#reports.get(node.id)?.version === table.version,
      }));
    const proxyService = tx.get('service', settings.serviceId);
    const image = imageOfSpec(proxyService?.spec?.task);
    const isRolledBack = proxyService !== undefined && hasRolledItselfBack(proxyService);
    return { settings, image, isRolledBack, routes, nodes: nodes.sort((a, b) => a.name.localeCompare(b.name)) };
  }

  /** Sends the table to a node, and again after each change. */
  async *#follow(context: CallContext) {
    const wakeUp = new WakeUp();
    this.#followers.add(wakeUp);
    try {
      for (let sent: Table | undefined; ; await wakeUp.wait(context.signal)) {
        this.#proxyNode(context);
        const table = this.#table;
        if (!table || (table.text === sent?.text && isDeepStrictEqual(table.balancers, sent.balancers))) continue;
        const { text, version, balancers } = table;
        for (let at = 0; at < text.length; at += PART_LENGTH) {
          const isLast = at + PART_LENGTH >= text.length;
          yield { text: text.slice(at, at + PART_LENGTH), ...(isLast && { version, balancers }) };
        }
        sent = table;
      }
    } finally {
      this.#followers.delete(wakeUp);
    }
  }

  /** The id of the calling node, which must have a task of the proxy. */
  #proxyNode(context: CallContext): string {
    const nodeId = callingNode(context);
    const tasks = this.deps.store.view((tx) => tx.find('task', by.service(enabledProxy(tx)?.serviceId ?? '-')));
    if (tasks.some((task) => task.nodeId === nodeId && !hasEnded(task))) return nodeId;
    throw new SwarmError(Code.PERMISSION_DENIED, `node ${nodeId} has no task of the proxy`);
  }
}

function relabelledTasks(tx: ReadTransaction): readonly Task[] {
  return labelledServices(tx)
    .flatMap((service) => runningTasks(tx, service.id).flatMap((task) => withNewRouteLabels(task, service) ?? []))
    .slice(0, RELABELLED_MAX);
}

function authProblem(tx: ReadTransaction, { service }: Route): string {
  const auth = basicAuthOf(tx, service.spec);
  if (auth === undefined) return '';
  if (auth.problem !== '') return `nobody can log in, because ${auth.problem}`;
  const [port] = service.endpoint?.ports ?? [];
  return port
    ? `its published port ${port.publishedPort} needs no password: remove it from ports`
    : (auth.warning ?? '');
}

/**
 * Whether the event only records the progress of a probe or an ACME order, without a new certificate. Such events are
 * frequent and do not change the table, so they are ignored.
 */
function isOrderProgress(event: ObjectEvent): boolean {
  if (event.table !== 'secret') return false;
  if (ACCOUNTS.holds(event.object)) return event.kind === 'update';
  const idIn = (secret: Secret) => HOST_RECORDS.recordIn(secret).ordered?.certificate?.id;
  return (
    HOST_RECORDS.holds(event.object) &&
    idIn(event.object) === (event.kind === 'update' ? idIn(event.oldObject) : undefined)
  );
}

function proxyNodeIds(tx: ReadTransaction): readonly string[] {
  return [...new Set(runningTasks(tx, enabledProxy(tx)?.serviceId ?? '-').map(({ nodeId }) => nodeId))];
}
