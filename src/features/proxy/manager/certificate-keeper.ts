import {
  AcmeAccountSchema,
  AcmeOrderSchema,
  create,
  HostRecordSchema,
  type AcmeAccount,
  type HostRecord,
  type ProxySettings,
} from '../../../api/index.js';
import {
  canceled,
  errorText,
  LinkedController,
  MINUTE_MS,
  noteFailure,
  orAborted,
  sleep,
  WakeUp,
  type Component,
  type FeatureLog,
  type Isolation,
  type Random,
} from '../../../base/index.js';
import { generateKey, keyPem, parsePrivateKey } from '../../../ca/index.js';
import { isProxyTask } from '../../../specs/labels.js';
import { runReconciler, type ObjectEvent, type ReconcilerDeps, type WriteTransaction } from '../../../store/index.js';
import { ACCOUNTS, CERTIFICATE_RECORDS, DNS_RECORDS, HOST_RECORDS, OWN_CERTIFICATES } from '../model/certificates.js';
import { enabledProxy, hasHostLabel, PROXY_KIND } from '../model/index.js';
import { AcmeClient, AcmeError, thumbprintOf, type AcmeDeps } from './acme-client.js';
import { issuedFor } from './certificate-files.js';
import {
  afterFailure,
  afterIssue,
  afterOrder,
  afterPreviewOrder,
  afterProbe,
  caSettingsDigest,
  keptUntilMs,
  orderAtMs,
  previewsWaitUntilMs,
  proxyAnswers,
  withOwner,
} from './certificate-rules.js';
import { probeHost } from './host-probe.js';
import { askAtMs, askForRenewal } from './renewal-info.js';
import { nextChangeMs, routedHostsOf, type RoutedHost } from './served-certificates.js';

/**
 * How many names are probed or ordered at the same time. Together they stay within the burst of ten nonce requests that
 * Let's Encrypt allows.
 */
const RECONCILES_MAX = { production: 8, previews: 2 };

/** The time between two probes of a name that points to the swarm. */
const PROBE_MS = 5 * MINUTE_MS;
/**
 * A name whose DNS points elsewhere is probed again after a tenth of the time for which it has done so, within these
 * limits.
 */
const REPROBE_MS_MIN = 5_000;
const REPROBE_MS_MAX = MINUTE_MS;
/** With many such names the delay grows by this much for each, so that the leader makes about two probes a second. */
const REPROBE_MS_PER_NAME = 500;
/**
 * The longest that an ACME order waits until all proxies can answer its challenge. A stuck proxy must not block orders.
 */
const ROUTES_WAIT_MS_MAX = 15_000;
const ROUTES_POLL_MS = 250;
/** The shortest wait before a name is handled again, if the result could not be stored. */
const RETRY_MS = 10_000;

export type KeeperDeps = ReconcilerDeps &
  AcmeDeps & {
    readonly log: FeatureLog;
    readonly random: Random;
    /** Whether all running proxies answer the CA's challenges for a name. */
    readonly answersChallenges: (name: string) => boolean;
  };

/** What all names share in one pass of the keeper. */
interface OrderContext {
  readonly settings: ProxySettings;
  readonly account: AcmeAccount;
  readonly client: AcmeClient;
}

/**
 * Probes the routed names, and orders and renews their certificates by the HTTP challenge. Each step is stored, so any
 * leader can continue.
 */
export class CertificateKeeper implements Component {
  readonly #deps: KeeperDeps;
  readonly #wakeUp = new WakeUp();
  /** The reconciles in progress, by name. A reconcile probes one name, and orders its certificate if that is due. */
  readonly #reconciles = new Map<string, { readonly isPreview: boolean; readonly done: Promise<void> }>();
  /** By name, on the monotonic clock: when the next probe is due, and until when to wait after `failures` errors. */
  readonly #timers = new Map<string, Partial<Record<'probeAtMs' | 'retryAtMs' | 'failures', number>>>();
  /** The names whose last probe has failed. */
  readonly #failingProbes = new Set<string>();
  /**
   * A cache of the probed names, and the period for which it is valid. Without it, the end of each reconcile would read
   * all records.
   */
  #hosts: { readonly all: readonly RoutedHost[]; readonly fromMs: number; readonly untilMs: number } | undefined;
  /** A cache of the results of `#schedule`. */
  readonly #dueMs = new Map<string, number>();
  #client: { readonly digest: string; readonly client: AcmeClient } | undefined;

  constructor(deps: KeeperDeps) {
    this.#deps = deps;
  }

  async run(signal: AbortSignal): Promise<void> {
    using reconciles = new LinkedController(signal);
    try {
      await runReconciler(
        () => {
          this.#hosts = undefined;
          return {
            tables: ['service', 'task', 'secret', 'resource'],
            filter: concernsCertificates,
            readsAll: true,
            observe: (event) => {
              if (event.table !== 'secret' || OWN_CERTIFICATES.holds(event.object) || DNS_RECORDS.holds(event.object))
                this.#hosts = undefined;
              else if (HOST_RECORDS.holds(event.object)) this.#dueMs.delete(HOST_RECORDS.recordIn(event.object).name);
            },
            act: (_pace, isolation) => this.#act(isolation, reconciles.signal),
          };
        },
        { ...this.#deps, wakeUp: this.#wakeUp },
        signal,
      );
    } finally {
      reconciles.abort(canceled('the orders of certificates'));
      await Promise.all([...this.#reconciles.values()].map(({ done }) => done));
      this.#timers.clear();
      this.#failingProbes.clear();
      this.#client = undefined;
    }
  }

  /** Starts the reconciles that are due. Returns the time at which the next one is due. */
  async #act(isolation: Isolation, signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.#deps;
    const settings = store.view(enabledProxy);
    if (settings === undefined) return undefined;
    const account = store.view((tx) => ACCOUNTS.get(tx, '')) ?? (await this.#createAccount(signal));
    const { all, untilMs } = await this.#currentHosts(signal);
    if (!store.view((tx) => proxyAnswers(tx, settings))) {
      this.#timers.clear();
      return undefined;
    }
    const context = { settings, account, client: this.#clientFor(settings, account) };
    const startMs = clock.monotonicMs();
    let wakeAtMs = startMs + untilMs - clock.nowMs();
    const due: { readonly host: RoutedHost; readonly atMs: number }[] = [];
    for (const host of all) {
      if (this.#reconciles.has(host.name)) continue;
      const atMs =
        this.#dueMs.get(host.name) ?? isolation.run(host.name, () => this.#schedule(host, context)) ?? Infinity;
      if (atMs <= startMs) due.push({ host, atMs });
      else wakeAtMs = Math.min(wakeAtMs, atMs);
    }
    for (const { host } of due.sort((a, b) => a.atMs - b.atMs)) {
      const { name, isPreview } = host;
      const running = [...this.#reconciles.values()].filter((other) => other.isPreview === isPreview);
      if (running.length >= RECONCILES_MAX[isPreview ? 'previews' : 'production']) continue;
      // The time is computed again, because other names may have used up the account's rate limit meanwhile.
      const atMs = this.#schedule(host, context);
      if (atMs > clock.monotonicMs()) wakeAtMs = Math.min(wakeAtMs, atMs);
      else this.#reconciles.set(name, { isPreview, done: this.#reconcileAndReschedule(host, context, signal) });
    }
    return wakeAtMs;
  }

  async #currentHosts(signal: AbortSignal) {
    const nowMs = this.#deps.clock.nowMs();
    if (this.#hosts !== undefined && nowMs >= this.#hosts.fromMs && nowMs < this.#hosts.untilMs) return this.#hosts;
    const routed = this.#deps.store.view((tx) => routedHostsOf(tx, nowMs));
    const all = routed.filter(({ isProbed }) => isProbed);
    await this.#forgetAllBut(routed, signal);
    this.#dueMs.clear();
    const untilMs = Math.min(Math.ceil(nextChangeMs(routed)), nowMs + PROBE_MS);
    this.#hosts = { all, fromMs: nowMs, untilMs };
    return this.#hosts;
  }

  /** Returns the time of the name's next reconcile, on the monotonic clock. */
  #schedule({ name, isOrdered, isPreview }: RoutedHost, { settings, account }: OrderContext): number {
    const { clock } = this.#deps;
    const { probeAtMs = -Infinity, retryAtMs = -Infinity } = this.#timers.get(name) ?? {};
    const nowMs = clock.nowMs();
    const waitMs = isOrdered ? orderAtMs(this.#recordOf(name), account, settings, nowMs, isPreview) - nowMs : Infinity;
    const atMs = Math.max(Math.min(probeAtMs, clock.monotonicMs() + waitMs), retryAtMs);
    this.#dueMs.set(name, atMs);
    return atMs;
  }

  #reconcileAndReschedule(host: RoutedHost, context: OrderContext, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#deps;
    const { name } = host;
    return this.#reconcile(host, context, signal)
      .then(() => ({ probeAtMs: clock.monotonicMs() + this.#probePeriodMs(name) }))
      .catch((error: unknown) => {
        if (signal.aborted) return {};
        log.warn({ name, error: errorText(error) }, 'cannot store the state of a host name, will retry');
        const failures = (this.#timers.get(name)?.failures ?? 0) + 1;
        return { failures, retryAtMs: clock.monotonicMs() + Math.max(RETRY_MS, noteFailure(log, error, failures)) };
      })
      .then((next) => {
        this.#dueMs.delete(name);
        this.#timers.set(name, next);
        this.#reconciles.delete(name);
        // The preview may have been removed meanwhile. Dropping the cache makes the next pass delete the name's record.
        if (host.isPreview && !this.#hosts?.all.includes(host)) this.#hosts = undefined;
        this.#wakeUp.notify();
      });
  }

  /** Probes a name, and orders its certificate if that is due. */
  async #reconcile(host: RoutedHost, context: OrderContext, signal: AbortSignal): Promise<void> {
    const { name, isOrdered, isPreview } = host;
    const { store, clock } = this.#deps;
    const result = await probeHost(name, context.account.thumbprint, this.#deps, signal);
    await this.#updateRecord(
      name,
      (record) => afterProbe(withOwner(record, isPreview, clock.nowMs()), result, clock.nowMs()),
      signal,
    );
    if (!isOrdered) return;
    await this.#fetchRenewalInfo(name, context, signal);
    const account = store.view((tx) => ACCOUNTS.get(tx, ''));
    const nowMs = clock.nowMs();
    if (orderAtMs(this.#recordOf(name), account, context.settings, nowMs, isPreview) <= nowMs)
      await this.#order(host, context, signal);
  }

  #probePeriodMs(name: string): number {
    const { elsewhere } = this.#recordOf(name);
    this.#failingProbes.delete(name);
    if (elsewhere?.disproved !== false) return PROBE_MS;
    this.#failingProbes.add(name);
    const backOffMs = Math.min((this.#deps.clock.nowMs() - elsewhere.sinceMs) / 10, REPROBE_MS_MAX);
    return Math.min(Math.max(backOffMs, REPROBE_MS_MIN, this.#failingProbes.size * REPROBE_MS_PER_NAME), PROBE_MS);
  }

  async #order(host: RoutedHost, context: OrderContext, signal: AbortSignal): Promise<void> {
    const { name } = host;
    const { clock, crypto, log } = this.#deps;
    const { settings, client } = context;
    const directory = settings.acmeDirectory;
    try {
      const { order: begun } = this.#recordOf(name);
      const order = begun?.directory === directory ? begun : await this.#beginOrder(host, context, signal);
      if (order === undefined) return;
      const key = await parsePrivateKey(crypto, order.keyPem, "the order's key");
      const endMs = clock.monotonicMs() + ROUTES_WAIT_MS_MAX;
      while (!this.#deps.answersChallenges(name) && clock.monotonicMs() < endMs)
        await sleep(clock, ROUTES_POLL_MS, signal);
      const chain = await client.finish(order.url, name, key, signal);
      const issued = { directory, ...issuedFor(name, chain, key) };
      await this.#endOrder(name, (record) => afterIssue(record, issued, clock.nowMs()), signal);
      log.info({ name }, 'got a certificate');
    } catch (error) {
      if (signal.aborted || !(error instanceof AcmeError)) throw error;
      await this.#endOrder(name, (record) => afterFailure(record, error, settings, clock.nowMs()), signal);
      log.warn({ name, error: error.message }, 'cannot get a certificate, will retry');
    }
  }

  /** Stores the result of an order, and corrects the count of the previews' certificates. */
  #endOrder(name: string, end: (record: HostRecord) => HostRecord, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#deps;
    const change = (record: HostRecord, tx: WriteTransaction): HostRecord => {
      const ended = end(record);
      const account = ACCOUNTS.get(tx, '');
      const url = record.order?.url ?? '';
      if (ended.order === undefined && account?.previewOrders[url] !== undefined)
        ACCOUNTS.put(tx, random, afterPreviewOrder(account, url, ended.failure ? 'refused' : 'issued', clock.nowMs()));
      return ended;
    };
    return this.#updateRecord(name, change, signal);
  }

  /**
   * Creates an order at the CA, and stores it with its key before the CA can issue anything. Returns no order if
   * another preview has taken the week's last certificate in the meantime.
   */
  async #beginOrder({ name, isPreview }: RoutedHost, { settings, account, client }: OrderContext, signal: AbortSignal) {
    const { clock, crypto, random } = this.#deps;
    const directory = settings.acmeDirectory;
    const { ordered } = this.#recordOf(name);
    const url = await client.begin(name, ordered?.directory === directory ? ordered.renewalId : '', signal);
    const order = create(AcmeOrderSchema, { directory, url, keyPem: keyPem(await generateKey(crypto)) });
    const change = (record: HostRecord, tx: WriteTransaction): HostRecord => {
      const nowMs = clock.nowMs();
      const counted = afterOrder(ACCOUNTS.get(tx, '') ?? account, nowMs);
      if (isPreview && previewsWaitUntilMs(counted, nowMs) > 0) return { ...record, order: undefined };
      ACCOUNTS.put(tx, random, isPreview ? afterPreviewOrder(counted, url, 'begun', nowMs) : counted);
      return { ...record, order };
    };
    await this.#updateRecord(name, change, signal);
    return this.#recordOf(name).order;
  }

  async #fetchRenewalInfo(name: string, { settings, client }: OrderContext, signal: AbortSignal): Promise<void> {
    const record = this.#recordOf(name);
    if (askAtMs(record, settings) > this.#deps.clock.nowMs()) return;
    await this.#updateRecord(name, await askForRenewal(client, record, this.#deps, signal), signal);
  }

  async #createAccount(signal: AbortSignal): Promise<AcmeAccount> {
    const { store, crypto, random } = this.#deps;
    const key = await generateKey(crypto);
    const account = create(AcmeAccountSchema, { keyPem: keyPem(key), thumbprint: await thumbprintOf(crypto, key) });
    await orAborted(
      store.update((tx) => ACCOUNTS.put(tx, random, account)),
      signal,
    );
    return account;
  }

  /**
   * Drops the timers and the records that no routed name needs any more. If production has taken over a preview's name,
   * the record is no longer marked as a preview's.
   */
  async #forgetAllBut(routed: readonly RoutedHost[], signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const hosts = new Map(routed.map((host) => [host.name, host]));
    for (const kept of [this.#timers, this.#failingProbes])
      for (const name of kept.keys()) if (!hosts.get(name)?.isProbed) kept.delete(name);
    for (const record of store.view(HOST_RECORDS.all)) {
      const { name, ofPreview } = record;
      const host = hosts.get(name);
      if (ofPreview && host?.isPreview === false)
        await this.#updateRecord(name, (stored) => ({ ...stored, ofPreview: false }), signal);
      const isKept = (host !== undefined || !ofPreview) && keptUntilMs(record) > clock.nowMs();
      if (host?.isProbed || this.#reconciles.has(name) || isKept) continue;
      await orAborted(
        store.update((tx) => HOST_RECORDS.remove(tx, name)),
        signal,
      );
    }
  }

  /** The ACME client, which is kept with its session until the CA's settings change. */
  #clientFor(settings: ProxySettings, account: AcmeAccount): AcmeClient {
    const { acmeDirectory: directory, acmeRoot: roots, email } = settings;
    const digest = caSettingsDigest(settings);
    if (this.#client?.digest !== digest) {
      this.#client = {
        digest,
        client: new AcmeClient({ directory, roots, email, keyPem: account.keyPem }, this.#deps),
      };
    }
    return this.#client.client;
  }

  /** The name's stored record, or a new one. */
  #recordOf(name: string): HostRecord {
    const { store, clock } = this.#deps;
    return store.view((tx) => HOST_RECORDS.get(tx, name)) ?? create(HostRecordSchema, { name, sinceMs: clock.nowMs() });
  }

  async #updateRecord(
    name: string,
    change: (record: HostRecord, tx: WriteTransaction) => HostRecord,
    signal: AbortSignal,
  ): Promise<void> {
    signal.throwIfAborted();
    const written = this.#deps.store.update((tx) => {
      const stored = HOST_RECORDS.get(tx, name);
      const record = change(stored ?? this.#recordOf(name), tx);
      if (record !== stored) HOST_RECORDS.put(tx, this.#deps.random, record);
    });
    await orAborted(written, signal);
  }
}

function concernsCertificates(event: ObjectEvent): boolean {
  if (event.table === 'service')
    return hasHostLabel(event.object.spec) || (event.kind === 'update' && hasHostLabel(event.oldObject.spec));
  if (event.table === 'task') return isProxyTask(event.object.spec);
  if (event.table === 'resource') return event.object.kind === PROXY_KIND.name;
  return event.table === 'secret' && event.object.spec?.annotations?.name.startsWith(CERTIFICATE_RECORDS) === true;
}
