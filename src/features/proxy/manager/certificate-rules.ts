// When to order a certificate, and how each result changes a name's record. All functions but `proxyAnswers` are pure.
import { createHash } from 'node:crypto';

import {
  create,
  HostElsewhereSchema,
  OrderedCertificateSchema,
  OrderFailureSchema,
  TaskState,
  type AcmeAccount,
  type HostRecord,
  type OrderedCertificate,
  type OrderFailure,
  type ProxySettings,
  type SiteCertificate,
} from '../../../api/index.js';
import { cached, DAY_MS, HOUR_MS, MINUTE_MS } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import type { AcmeError } from './acme-client.js';
import type { ProbeResult } from './host-probe.js';

/**
 * A rate limit of `burst` uses at once, and then one for each period. Its state is one stored time, `refilledMs`, at
 * which the bucket is full again.
 */
interface TokenBucket {
  readonly burst: number;
  readonly periodMs: number;
}

/** Our limit for failed validations of a name. It stays below Let's Encrypt's: 5, and one more every 12 minutes. */
const REFUSALS: TokenBucket = { burst: 4, periodMs: 15 * MINUTE_MS };
/** Our limit for new orders. It stays below Let's Encrypt's for an account: 300, and one more every 36 seconds. */
const ORDERS: TokenBucket = { burst: 250, periodMs: 40_000 };

/** Previews may use only half of that burst, so that the rest is left for production. */
const PREVIEW_ORDERS: TokenBucket = { ...ORDERS, burst: ORDERS.burst / 2 };
/** The certificates that previews may get in a week: half of the 50 that Let's Encrypt allows a domain. */
export const PREVIEW_CERTIFICATES_MAX = 25;
const WEEK_MS = 7 * DAY_MS;

/**
 * A name whose DNS seems to point elsewhere is still ordered after this time. Behind NAT, the leader's probe can fail
 * although the CA reaches the swarm.
 */
const ORDER_ANYWAY_MS = 2 * MINUTE_MS;
/** The longest Retry-After that is obeyed. The longest limit of Let's Encrypt lasts a week. */
const RETRY_AFTER_MS_MAX = WEEK_MS;
/** How often to ask for Renewal Information, unless the CA names a time. Source: RFC 9773. */
const RENEWAL_INFO_PERIOD_MS = 6 * HOUR_MS;

/** Whether any task of the proxy runs, so that probes and challenges can be answered. */
export function proxyAnswers(tx: ReadTransaction, { serviceId }: ProxySettings): boolean {
  return tx
    .find('task', by.service(serviceId))
    .some(({ status, desiredState }) => status?.state === TaskState.RUNNING && desiredState === TaskState.RUNNING);
}

/**
 * Whether the probes say that the name's DNS records do not lead to the swarm, and no issued certificate has disproved
 * that.
 */
export function pointsElsewhere({ elsewhere }: HostRecord): boolean {
  return elsewhere?.disproved === false;
}

/** When to begin or continue an order, by the wall clock. */
export function orderAtMs(
  record: HostRecord,
  account: AcmeAccount | undefined,
  settings: ProxySettings,
  nowMs: number,
  isPreview = false,
): number {
  const failure = failureOf(record, settings);
  // A failure with a time in the future was stored by a clock that was ahead. It is ignored, or it would block the
  // orders.
  const retryMs = failure === undefined || failure.atMs > nowMs + HOUR_MS ? 0 : retryAtMs(failure, record);
  const hasOpenOrder = record.order?.directory === settings.acmeDirectory;
  if (hasOpenOrder) return retryMs;
  const { ordered, elsewhere } = record;
  const renewalMs = ordered === undefined || isFromFormerCa(ordered, settings) ? 0 : ordered.renewAtMs;
  const waitsForDns = elsewhere !== undefined && pointsElsewhere(record) && elsewhere.sinceMs <= nowMs;
  return Math.max(
    renewalMs,
    retryMs,
    waitsForDns ? elsewhere.sinceMs + ORDER_ANYWAY_MS : 0,
    allowedAtMs(REFUSALS, record.refusalsRefilledMs, nowMs),
    allowedAtMs(isPreview ? PREVIEW_ORDERS : ORDERS, account?.ordersRefilledMs ?? 0, nowMs),
    isPreview ? previewsWaitUntilMs(account, nowMs) : 0,
  );
}

/** When previews may order again. Zero unless they have used up their certificates of the last seven days. */
export function previewsWaitUntilMs(account: AcmeAccount | undefined, nowMs: number): number {
  const timesMs = recentPreviewOrders(account, nowMs).map(([, atMs]) => atMs);
  return timesMs.length < PREVIEW_CERTIFICATES_MAX ? 0 : Math.min(...timesMs) + WEEK_MS;
}

/**
 * The account with a preview's order counted against the weekly limit for previews. An order counts from its start, and
 * once it is issued, from that time. A refused order no longer counts.
 */
export function afterPreviewOrder(
  account: AcmeAccount,
  url: string,
  step: 'begun' | 'issued' | 'refused',
  nowMs: number,
): AcmeAccount {
  const others = Object.fromEntries(recentPreviewOrders(account, nowMs).filter(([other]) => other !== url));
  return { ...account, previewOrders: step === 'refused' ? others : { ...others, [url]: nowMs } };
}

function recentPreviewOrders(account: AcmeAccount | undefined, nowMs: number): readonly [string, number][] {
  return Object.entries(account?.previewOrders ?? {}).filter(([, atMs]) => Math.abs(nowMs - atMs) < WEEK_MS);
}

/**
 * Sets `ofPreview`, which causes the record to be deleted together with its route. A record that production may still
 * need is not marked, even while a preview has the name. Returns the same record if nothing changes.
 */
export function withOwner(record: HostRecord, isPreview: boolean, nowMs: number): HostRecord {
  const ofPreview = isPreview && (record.ofPreview || keptUntilMs(record) <= nowMs);
  return ofPreview === record.ofPreview ? record : { ...record, ofPreview };
}

/**
 * Whether a certificate must be replaced because the user has chosen another CA. A change to a staging CA does not
 * count, because browsers do not trust its certificates.
 */
export function isFromFormerCa({ directory }: OrderedCertificate, { acmeDirectory }: ProxySettings): boolean {
  return directory !== acmeDirectory && !isStaging(acmeDirectory);
}

/** Whether the URL is that of a CA's staging environment, whose certificates browsers do not trust. */
export function isStaging(directory: string): boolean {
  return directory.includes('staging');
}

/** The last failure of the name's order, unless the user has changed the CA's settings since. */
export function failureOf({ failure }: HostRecord, settings: ProxySettings): OrderFailure | undefined {
  return failure && failure.settings === caSettingsDigest(settings) ? failure : undefined;
}

/** A hash of the settings that can make an order fail: the CA's directory, its root and the email address. */
export const caSettingsDigest = cached(({ acmeDirectory, acmeRoot, email }: ProxySettings) =>
  createHash('sha256').update(`${acmeDirectory}\n${email}\n${acmeRoot}`).digest('base64url'),
);

/**
 * When to try again after a failure. The back-off is half as long as the failures have lasted, within limits. These are
 * higher after refusals, which count against the CA's rate limits.
 */
function retryAtMs({ refused, sinceMs, atMs, retryAfterMs }: OrderFailure, record: HostRecord): number {
  const afterRefusal = { minMs: pointsElsewhere(record) ? HOUR_MS : MINUTE_MS, maxMs: DAY_MS };
  const { minMs, maxMs } = refused ? afterRefusal : { minMs: 10_000, maxMs: 15 * MINUTE_MS };
  const backOffMs = Math.min(Math.max((atMs - sinceMs) / 2, minMs), maxMs);
  return Math.max(atMs + backOffMs, retryAfterMs);
}

/** The name's record after its order has failed. */
export function afterFailure(record: HostRecord, error: AcmeError, settings: ProxySettings, nowMs: number): HostRecord {
  const before = failureOf(record, settings);
  const refused = error.kind !== 'unusable';
  const failure = create(OrderFailureSchema, {
    settings: caSettingsDigest(settings),
    refused,
    error: error.message,
    sinceMs: before?.refused === refused ? Math.min(before.sinceMs, nowMs) : nowMs,
    atMs: nowMs,
    retryAfterMs: nowMs + Math.min(error.waitMs, RETRY_AFTER_MS_MAX),
  });
  if (error.kind !== 'refused') {
    // The order stays open for the next attempt, but only for a day, in case the CA can never finish this particular
    // order.
    const isGivenUp = nowMs - failure.sinceMs > DAY_MS;
    return { ...record, failure, ...(isGivenUp && { order: undefined }) };
  }
  const refusalsRefilledMs = refilledAfterUse(REFUSALS, record.refusalsRefilledMs, nowMs);
  const elsewhere = record.elsewhere && { ...record.elsewhere, disproved: false };
  return { ...record, failure, order: undefined, refusalsRefilledMs, elsewhere };
}

/** Counts a new order against the account's limit. */
export function afterOrder(account: AcmeAccount, nowMs: number): AcmeAccount {
  return { ...account, ordersRefilledMs: refilledAfterUse(ORDERS, account.ordersRefilledMs, nowMs) };
}

/** The name's record after the CA has issued its certificate. The renewal is due after two thirds of the lifetime. */
export function afterIssue(
  record: HostRecord,
  issued: Pick<OrderedCertificate, 'directory' | 'renewalId'> & { readonly certificate: SiteCertificate },
  nowMs: number,
): HostRecord {
  const { notBeforeMs, notAfterMs } = issued.certificate;
  const lifeMs = notAfterMs - notBeforeMs;
  // The renewal is at least a tenth of the lifetime from now. Otherwise a leader whose clock is far ahead would find
  // each new certificate due at once, and order without end.
  const renewAtMs = Math.max(notBeforeMs + (lifeMs * 2) / 3, nowMs + lifeMs / 10);
  const ordered = create(OrderedCertificateSchema, { ...issued, renewAtMs, askAtMs: nowMs + RENEWAL_INFO_PERIOD_MS });
  const elsewhere = record.elsewhere && { ...record.elsewhere, disproved: !record.elsewhere.partly };
  return { ...record, ordered, order: undefined, failure: undefined, elsewhere };
}

/**
 * Moves the renewal to a random time in the window that the CA suggests, but not into the last tenth of the
 * certificate's lifetime.
 * @param chance a random number in [0, 1).
 */
export function afterRenewalInfo(
  ordered: OrderedCertificate,
  window: { readonly startMs: number; readonly endMs: number; readonly waitMs: number } | undefined,
  chance: number,
  nowMs: number,
): OrderedCertificate {
  const askAtMs = nowMs + Math.min(Math.max(window?.waitMs || RENEWAL_INFO_PERIOD_MS, HOUR_MS), DAY_MS);
  if (window === undefined || ordered.certificate === undefined || ordered.renewAtMs <= nowMs)
    return { ...ordered, askAtMs };
  const chosenMs = window.startMs + chance * (window.endMs - window.startMs);
  return { ...ordered, askAtMs, renewAtMs: Math.max(nowMs, Math.min(chosenMs, lastTenthMs(ordered.certificate))) };
}

/** When the last tenth of the certificate's lifetime begins. */
export function lastTenthMs({ notBeforeMs, notAfterMs }: SiteCertificate): number {
  return notAfterMs - (notAfterMs - notBeforeMs) / 10;
}

/** The record with a probe's result. Returns the same record if the probe has shown nothing new. */
export function afterProbe(record: HostRecord, result: ProbeResult, nowMs: number): HostRecord {
  const { elsewhere: before, failure } = record;
  if (result.kind !== 'elsewhere') {
    if (before === undefined || result.kind === 'unknown') return record;
    return { ...withoutBackOff(record, nowMs), elsewhere: undefined };
  }
  const { addresses, partly } = result;
  if (before?.addresses.join() === addresses.join() && before.partly === partly) return record;
  const disproved = before?.disproved === true && !partly;
  const sinceMs = before?.disproved === disproved ? before.sinceMs : nowMs;
  // Changed addresses end the back-off of a failed order, because behind NAT they are the only sign that the user has
  // corrected DNS. That holds only on the first day of failures, since some names change their addresses all the time.
  const mayBeCorrected = before !== undefined && failure !== undefined && nowMs - failure.sinceMs < DAY_MS;
  const elsewhere = create(HostElsewhereSchema, { addresses, partly, sinceMs, disproved });
  return { ...record, elsewhere, ...(mayBeCorrected && { failure: { ...failure, atMs: 0 } }) };
}

/** The record without the back-off after a failure. The rate limits and the CA's Retry-After still hold. */
export function withoutBackOff(record: HostRecord, nowMs: number): HostRecord {
  const { failure } = record;
  return {
    ...record,
    sinceMs: nowMs,
    failure: failure && failure.retryAfterMs > nowMs ? { ...failure, atMs: 0 } : undefined,
  };
}

/**
 * Until when a name without a route keeps its record: while its certificate or its order could be used again, or a
 * limit of the CA still applies to it.
 */
export function keptUntilMs({ ordered, order, failure, refusalsRefilledMs, sinceMs }: HostRecord): number {
  const orderMs = order === undefined ? 0 : (ordered?.renewAtMs ?? sinceMs) + RETRY_AFTER_MS_MAX;
  return Math.max(ordered?.certificate?.notAfterMs ?? 0, failure?.retryAfterMs ?? 0, refusalsRefilledMs, orderMs);
}

function allowedAtMs(bucket: TokenBucket, refilledMs: number, nowMs: number): number {
  return plausibleRefilledMs(bucket, refilledMs, nowMs) - (bucket.burst - 1) * bucket.periodMs;
}

function refilledAfterUse(bucket: TokenBucket, refilledMs: number, nowMs: number): number {
  return Math.max(plausibleRefilledMs(bucket, refilledMs, nowMs), nowMs) + bucket.periodMs;
}

/**
 * The stored `refilledMs`, or 0 if it is too far in the future, which means that it came from a clock that was ahead.
 */
function plausibleRefilledMs({ burst, periodMs }: TokenBucket, refilledMs: number, nowMs: number): number {
  return refilledMs > nowMs + 2 * burst * periodMs ? 0 : refilledMs;
}
