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
  noteFailure,
  orAborted,
  reportBug,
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
  afterAsking,
  afterFailure,
  afterIssue,
  afterOrder,
  afterPreviewOrder,
  afterProbe,
  digestOf,
  keptUntilMs,
  MINUTE_MS,
  orderAtMs,
  previewsWaitUntilMs,
  proxyAnswers,
  withOwner,
} from './certificate-rules.js';
import { probeHost } from './host-probe.js';
import { nextChangeMs, routedHostsOf, type RoutedHost } from './served-certificates.js';

/** Names that are probed or ordered at the same time. Let's Encrypt takes bursts of ten requests for a nonce. */
const RECONCILES_MAX = { production: 8, previews: 2 };

/** Between two probes of a name that leads here. */
const PROBE_MS = 5 * MINUTE_MS;
/** One that does not is probed after a tenth of the time for which that has lasted, within these limits. */
const REPROBE_MS_MIN = 5_000;
const REPROBE_MS_MAX = MINUTE_MS;
/** Many such names take turns, so that they cost the leader about two probes a second. */
const REPROBE_MS_PER_NAME = 500;
/** An order waits this long for all proxies to answer its challenge. One that is stuck must not stop the orders. */
const ROUTES_WAIT_MS_MAX = 15_000;
const ROUTES_POLL_MS = 250;
/** After a reconcile whose result could not be stored. */
const REST_MS = 10_000;

export type KeeperDeps = ReconcilerDeps &
  AcmeDeps & {
    readonly log: FeatureLog;
    readonly random: Random;
    /** Whether all running proxies answer the CA's challenges for a name. */
    readonly answersChallenges: (name: string) => boolean;
  };

/** What all visits of one pass share. */
interface Setting {
  readonly settings: ProxySettings;
  readonly account: AcmeAccount;
  readonly client: AcmeClient;
}

/**
 * Probes the routed names, and orders and renews their certificates. Each step is stored, so any leader can continue.
 */
export class CertificateKeeper implements Component {
  readonly #deps: KeeperDeps;
  readonly #wakeUp = new WakeUp();
  readonly #reconciles = new Map<string, { readonly isPreview: boolean; readonly done: Promise<void> }>();
  /** By name, on the monotonic clock: when the next reconcile is due, and before which time there is none. */
  readonly #next = new Map<string, Partial<Record<'probeAtMs' | 'restUntilMs' | 'failures', number>>>();
  /** The names whose last probe has failed. */
  readonly #failing = new Set<string>();
  /** Caches, so that the end of one reconcile does not read the records of all names. */
  #sites: { readonly all: readonly RoutedHost[]; readonly fromMs: number; readonly untilMs: number } | undefined;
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
          this.#sites = undefined;
          return {
            tables: ['service', 'task', 'secret', 'resource'],
            filter: concernsCertificates,
            observe: (event) => {
              if (event.table !== 'secret' || OWN_CERTIFICATES.holds(event.object) || DNS_RECORDS.holds(event.object))
                this.#sites = undefined;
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
      this.#next.clear();
      this.#failing.clear();
      this.#client = undefined;
    }
  }

  async #act(isolation: Isolation, signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.#deps;
    const settings = store.view(enabledProxy);
    if (settings === undefined) return undefined;
    const account = store.view((tx) => ACCOUNTS.get(tx, '')) ?? (await this.#createAccount(signal));
    const { all, untilMs } = await this.#currentSites(signal);
    if (!store.view((tx) => proxyAnswers(tx, settings))) {
      this.#next.clear();
      return undefined;
    }
    const setting = { settings, account, client: this.#clientFor(settings, account) };
    const startMs = clock.monotonicMs();
    let wakeAtMs = startMs + untilMs - clock.nowMs();
    const due: { readonly site: RoutedHost; readonly atMs: number }[] = [];
    for (const site of all) {
      if (this.#reconciles.has(site.name)) continue;
      const atMs =
        this.#dueMs.get(site.name) ?? isolation.run(site.name, () => this.#schedule(site, setting)) ?? Infinity;
      if (atMs <= startMs) due.push({ site, atMs });
      else wakeAtMs = Math.min(wakeAtMs, atMs);
    }
    for (const { site } of due.sort((a, b) => a.atMs - b.atMs)) {
      const { name, isPreview } = site;
      const running = [...this.#reconciles.values()].filter((other) => other.isPreview === isPreview);
      if (running.length >= RECONCILES_MAX[isPreview ? 'previews' : 'production']) continue;
      // Other names may have used up the account's orders since.
      const atMs = this.#schedule(site, setting);
      if (atMs > clock.monotonicMs()) wakeAtMs = Math.min(wakeAtMs, atMs);
      else this.#reconciles.set(name, { isPreview, done: this.#attempt(site, setting, signal) });
    }
    return wakeAtMs;
  }

  async #currentSites(signal: AbortSignal) {
    const nowMs = this.#deps.clock.nowMs();
    if (this.#sites !== undefined && nowMs >= this.#sites.fromMs && nowMs < this.#sites.untilMs) return this.#sites;
    const routed = this.#deps.store.view((tx) => routedHostsOf(tx, nowMs));
    const all = routed.filter(({ isProbed }) => isProbed);
    await this.#forgetAllBut(routed, signal);
    this.#dueMs.clear();
    return (this.#sites = { all, fromMs: nowMs, untilMs: Math.min(Math.ceil(nextChangeMs(routed)), nowMs + PROBE_MS) });
  }

  /** Returns the time of the name's next reconcile, on the monotonic clock. */
  #schedule({ name, isOrdered, isPreview }: RoutedHost, { settings, account }: Setting): number {
    const { clock } = this.#deps;
    const { probeAtMs = -Infinity, restUntilMs = -Infinity } = this.#next.get(name) ?? {};
    const nowMs = clock.nowMs();
    const waitMs = isOrdered ? orderAtMs(this.#recordOf(name), account, settings, nowMs, isPreview) - nowMs : Infinity;
    const atMs = Math.max(Math.min(probeAtMs, clock.monotonicMs() + waitMs), restUntilMs);
    this.#dueMs.set(name, atMs);
    return atMs;
  }

  #attempt(host: RoutedHost, setting: Setting, signal: AbortSignal): Promise<void> {
    const [{ clock, log }, { name }] = [this.#deps, host];
    return this.#reconcile(host, setting, signal)
      .then(() => ({ probeAtMs: clock.monotonicMs() + this.#probePeriodMs(name) }))
      .catch((error: unknown) => {
        if (signal.aborted) return {};
        log.warn({ name, error: errorText(error) }, 'cannot store the state of a host name, will retry');
        const failures = (this.#next.get(name)?.failures ?? 0) + 1;
        return { failures, restUntilMs: clock.monotonicMs() + Math.max(REST_MS, noteFailure(log, error, failures)) };
      })
      .then((next) => {
        this.#dueMs.delete(name);
        this.#next.set(name, next);
        this.#reconciles.delete(name);
        // A preview that was removed in the meantime has left its record.
        if (host.isPreview && !this.#sites?.all.includes(host)) this.#sites = undefined;
        this.#wakeUp.notify();
      });
  }

  async #reconcile(host: RoutedHost, setting: Setting, signal: AbortSignal): Promise<void> {
    const { name, isOrdered, isPreview } = host;
    const { store, clock } = this.#deps;
    const result = await probeHost(name, setting.account.thumbprint, this.#deps, signal);
    await this.#change(
      name,
      (record) => afterProbe(withOwner(record, isPreview, clock.nowMs()), result, clock.nowMs()),
      signal,
    );
    if (!isOrdered) return;
    await this.#askForWindow(name, setting, signal);
    const account = store.view((tx) => ACCOUNTS.get(tx, ''));
    const nowMs = clock.nowMs();
    if (orderAtMs(this.#recordOf(name), account, setting.settings, nowMs, isPreview) <= nowMs)
      await this.#order(host, setting, signal);
  }

  #probePeriodMs(name: string): number {
    const { elsewhere } = this.#recordOf(name);
    this.#failing.delete(name);
    if (elsewhere?.disproved !== false) return PROBE_MS;
    this.#failing.add(name);
    const backOffMs = Math.min((this.#deps.clock.nowMs() - elsewhere.sinceMs) / 10, REPROBE_MS_MAX);
    return Math.min(Math.max(backOffMs, REPROBE_MS_MIN, this.#failing.size * REPROBE_MS_PER_NAME), PROBE_MS);
  }

  async #order(host: RoutedHost, setting: Setting, signal: AbortSignal): Promise<void> {
    const { name } = host;
    const { clock, crypto, log } = this.#deps;
    const { settings, client } = setting;
    const directory = settings.acmeDirectory;
    try {
      const { order: begun } = this.#recordOf(name);
      const order = begun?.directory === directory ? begun : await this.#begin(host, setting, signal);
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
      const [ended, account, url = ''] = [end(record), ACCOUNTS.get(tx, ''), record.order?.url];
      if (ended.order === undefined && account?.previewOrders[url] !== undefined)
        ACCOUNTS.put(tx, random, afterPreviewOrder(account, url, ended.failure ? 'refused' : 'issued', clock.nowMs()));
      return ended;
    };
    return this.#change(name, change, signal);
  }

  /**
   * The CA issues nothing before the order and its key are stored. Returns no order if another preview has taken the
   * week's last certificate in the meantime.
   */
  async #begin({ name, isPreview }: RoutedHost, { settings, account, client }: Setting, signal: AbortSignal) {
    const { clock, crypto, random } = this.#deps;
    const directory = settings.acmeDirectory;
    const { ordered } = this.#recordOf(name);
    const url = await client.begin(name, ordered?.directory === directory ? ordered.renewalId : '', signal);
    const order = create(AcmeOrderSchema, { directory, url, keyPem: keyPem(await generateKey(crypto)) });
    const change = (record: HostRecord, tx: WriteTransaction): HostRecord => {
      const nowMs = clock.nowMs();
      const spent = afterOrder(ACCOUNTS.get(tx, '') ?? account, nowMs);
      if (isPreview && previewsWaitUntilMs(spent, nowMs) > 0) return { ...record, order: undefined };
      ACCOUNTS.put(tx, random, isPreview ? afterPreviewOrder(spent, url, 'begun', nowMs) : spent);
      return { ...record, order };
    };
    await this.#change(name, change, signal);
    return this.#recordOf(name).order;
  }

  async #askForWindow(name: string, { settings, client }: Setting, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#deps;
    const { ordered } = this.#recordOf(name);
    if (ordered?.directory !== settings.acmeDirectory || ordered.renewalId === '' || ordered.askAtMs > clock.nowMs())
      return;
    // Without an answer, the time of the renewal stays.
    const window = await client
      .renewalWindow(ordered.renewalId, signal)
      .catch((error: unknown) => reportBug(this.#deps.log, error));
    const change = (record: HostRecord): HostRecord => ({
      ...record,
      ordered: record.ordered && afterAsking(record.ordered, window, random.float(), clock.nowMs()),
    });
    await this.#change(name, change, signal);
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

  async #forgetAllBut(routed: readonly RoutedHost[], signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const sites = new Map(routed.map((site) => [site.name, site]));
    for (const kept of [this.#next, this.#failing])
      for (const name of kept.keys()) if (!sites.get(name)?.isProbed) kept.delete(name);
    for (const record of store.view(HOST_RECORDS.all)) {
      const { name, ofPreview } = record;
      const site = sites.get(name);
      if (ofPreview && site?.isPreview === false)
        await this.#change(name, (stored) => ({ ...stored, ofPreview: false }), signal);
      const isKept = (site !== undefined || !ofPreview) && keptUntilMs(record) > clock.nowMs();
      if (site?.isProbed || this.#reconciles.has(name) || isKept) continue;
      await orAborted(
        store.update((tx) => HOST_RECORDS.remove(tx, name)),
        signal,
      );
    }
  }

  #clientFor(settings: ProxySettings, account: AcmeAccount): AcmeClient {
    const { acmeDirectory: directory, acmeRoot: roots, email } = settings;
    const digest = digestOf(settings);
    if (this.#client?.digest !== digest) {
      this.#client = {
        digest,
        client: new AcmeClient({ directory, roots, email, keyPem: account.keyPem }, this.#deps),
      };
    }
    return this.#client.client;
  }

  #recordOf(name: string): HostRecord {
    const { store, clock } = this.#deps;
    return store.view((tx) => HOST_RECORDS.get(tx, name)) ?? create(HostRecordSchema, { name, sinceMs: clock.nowMs() });
  }

  async #change(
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
