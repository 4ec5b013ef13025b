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

/** Let's Encrypt allows a name 5 failed validations, and one more every 12 minutes. */
const REFUSALS: TokenBucket = { burst: 4, periodMs: 15 * MINUTE_MS };
/** It allows an account 300 orders, and one more every 36 seconds. */
const ORDERS: TokenBucket = { burst: 250, periodMs: 40_000 };

/** Previews leave production half of these orders, and half of the 50 certificates that a domain gets in a week. */
const PREVIEW_ORDERS: TokenBucket = { ...ORDERS, burst: ORDERS.burst / 2 };
export const PREVIEW_CERTIFICATES_MAX = 25;
const WEEK_MS = 7 * DAY_MS;

/** A name that seems to lead elsewhere is still ordered after this time, because NAT may hide a node from itself. */
const ORDER_ANYWAY_MS = 2 * MINUTE_MS;
/** The longest Retry-After that is obeyed. The longest limit of Let's Encrypt lasts a week. */
const RETRY_AFTER_MS_MAX = WEEK_MS;
/** How often to ask for Renewal Information, unless the CA names a time. Source: RFC 9773. */
const RENEWAL_INFO_PERIOD_MS = 6 * HOUR_MS;

/** Whether a task of the proxy runs. It then serves a table, and so answers probes. */
export function proxyAnswers(tx: ReadTransaction, { serviceId }: ProxySettings): boolean {
  return tx
    .find('task', by.service(serviceId))
    .some(({ status, desiredState }) => status?.state === TaskState.RUNNING && desiredState === TaskState.RUNNING);
}

/** Whether the name's DNS records lead away from the swarm, as far as is known. A certificate from the CA disproves that. */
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
  // A failure in the future comes from a clock that was ahead, and must not stop all orders.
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
 * Counts a preview's order against their weekly limit: from its start, and anew once it is issued. A refused order no
 * longer counts.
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
 * Sets `ofPreview`, which has a record deleted with its route. A record that production still needs stays production's
 * while a preview has the name. Returns the same record if nothing changes.
 */
export function withOwner(record: HostRecord, isPreview: boolean, nowMs: number): HostRecord {
  const ofPreview = isPreview && (record.ofPreview || keptUntilMs(record) <= nowMs);
  return ofPreview === record.ofPreview ? record : { ...record, ofPreview };
}

/**
 * Whether a certificate must be replaced because the CA has changed. A change to a staging CA does not count, because
 * browsers do not trust it.
 */
export function isFromFormerCa({ directory }: OrderedCertificate, { acmeDirectory }: ProxySettings): boolean {
  return directory !== acmeDirectory && !isStaging(acmeDirectory);
}

export function isStaging(directory: string): boolean {
  return directory.includes('staging');
}

/** The last failure, unless the user has changed the settings since. */
export function failureOf({ failure }: HostRecord, settings: ProxySettings): OrderFailure | undefined {
  return failure && failure.settings === caSettingsDigest(settings) ? failure : undefined;
}

/** Changes with the settings that can make an order fail. */
export const caSettingsDigest = cached(({ acmeDirectory, acmeRoot, email }: ProxySettings) =>
  createHash('sha256').update(`${acmeDirectory}\n${email}\n${acmeRoot}`).digest('base64url'),
);

/** The back-off after a failure: half as long as the failures have lasted. It is longer after refusals, which count against the CA's limits. */
function retryAtMs({ refused, sinceMs, atMs, retryAfterMs }: OrderFailure, record: HostRecord): number {
  const afterRefusal = { minMs: pointsElsewhere(record) ? HOUR_MS : MINUTE_MS, maxMs: DAY_MS };
  const { minMs, maxMs } = refused ? afterRefusal : { minMs: 10_000, maxMs: 15 * MINUTE_MS };
  const backOffMs = Math.min(Math.max((atMs - sinceMs) / 2, minMs), maxMs);
  return Math.max(atMs + backOffMs, retryAfterMs);
}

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
    // The order is kept, but only for a day: the CA may be unable to finish just this one.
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

export function afterIssue(
  record: HostRecord,
  issued: Pick<OrderedCertificate, 'directory' | 'renewalId'> & { readonly certificate: SiteCertificate },
  nowMs: number,
): HostRecord {
  const { notBeforeMs, notAfterMs } = issued.certificate;
  const lifeMs = notAfterMs - notBeforeMs;
  // The second time keeps a leader whose clock is far ahead from ordering without end.
  const renewAtMs = Math.max(notBeforeMs + (lifeMs * 2) / 3, nowMs + lifeMs / 10);
  const ordered = create(OrderedCertificateSchema, { ...issued, renewAtMs, askAtMs: nowMs + RENEWAL_INFO_PERIOD_MS });
  const elsewhere = record.elsewhere && { ...record.elsewhere, disproved: !record.elsewhere.partly };
  return { ...record, ordered, order: undefined, failure: undefined, elsewhere };
}

/**
 * Moves the renewal into the window that the CA suggests, but not into the certificate's last tenth.
 * @param chance in [0, 1).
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
  // Behind NAT, other addresses are the only sign of a correction. But some names change theirs forever.
  const mayBeCorrected = before !== undefined && failure !== undefined && nowMs - failure.sinceMs < DAY_MS;
  const elsewhere = create(HostElsewhereSchema, { addresses, partly, sinceMs, disproved });
  return { ...record, elsewhere, ...(mayBeCorrected && { failure: { ...failure, atMs: 0 } }) };
}

/** Ends the wait after a failure. The rate limits and the CA's Retry-After still hold. */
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

/** The stored time, or 0 if it is later than any use could have made it. It then comes from a clock that was ahead. */
function plausibleRefilledMs({ burst, periodMs }: TokenBucket, refilledMs: number, nowMs: number): number {
  return refilledMs > nowMs + 2 * burst * periodMs ? 0 : refilledMs;
}
