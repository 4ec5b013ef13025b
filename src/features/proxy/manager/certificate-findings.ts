import { createHash } from 'node:crypto';

import {
  minuteText,
  stackOf,
  type Finding,
  type HostRecord,
  type ProxySettings,
  type SiteCertificate,
} from '../../../api/index.js';
import { argv, commandLine, DAY_MS, listOf, MINUTE_MS, remedy } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { ACCOUNTS, DNS_RECORDS, HOST_RECORDS, orderCommand } from '../model/certificates.js';
import { enabledProxy, HTTPS_LABEL, wildcardOf } from '../model/index.js';
import {
  failureOf,
  isFromFormerCa,
  lastTenthMs,
  PREVIEW_CERTIFICATES_MAX,
  pointsElsewhere,
  previewsWaitUntilMs,
  proxyAnswers,
} from './certificate-rules.js';
import { noticeMs, OWN_NOTICE_MS, shadowedBy, routedHostsOf, type RoutedHost } from './served-certificates.js';

/**
 * How long DNS may point elsewhere before that is reported. The next two limits are for failing ACME orders, and for
 * certificates that are missing without a failure. They cover a restart of a node or of the CA.
 */
const ELSEWHERE_MS = 30_000;
const FAILING_MS = MINUTE_MS;
const MISSING_MS = 5 * MINUTE_MS;
/** The same for the DNS challenge. Some DNS providers take a quarter of an hour to publish a record. */
const MISSING_BY_DNS_MS = 20 * MINUTE_MS;

const PREVIEW_LIMIT = `previews have used up their ${PREVIEW_CERTIFICATES_MAX} certificates of the last seven days`;

const ADD_COMMAND = argv`swarmctl certificate add --cert FILE --key FILE`;

/** A problem with one host name. Problems with the same `cause`, or else the same id, are merged into one finding. */
type Problem = Omit<Finding, 'subject' | 'what'> & {
  readonly host: RoutedHost;
  /** The id of a finding that several names share. */
  readonly cause?: string;
  readonly what: (names: string) => string;
};

/** The findings about certificates that are missing or about to expire, and about DNS records that point elsewhere. */
export function certificateFindings(tx: ReadTransaction, nowMs: number): readonly Finding[] {
  const settings = enabledProxy(tx);
  // Nothing is reported while the proxy does not run, because its service has a finding then.
  if (settings === undefined || !proxyAnswers(tx, settings)) return [];
  const hosts = routedHostsOf(tx, nowMs);
  const problems = hosts.flatMap((host) => {
    if (host.dnsName !== undefined) return [];
    const record = HOST_RECORDS.get(tx, host.name);
    const ofDns = record && host.isProbed ? elsewhereProblem(host, record, nowMs) : undefined;
    const needsOrder = host.isOrdered && host.own === undefined;
    const ofCertificate = needsOrder
      ? record && (limitProblem(tx, host, record, nowMs) ?? orderProblem(host, record, settings, nowMs))
      : ownProblem(host, record, settings, nowMs);
    return [ofDns, ofCertificate].filter((problem) => problem !== undefined);
  });
  const groups = Map.groupBy(
    [...problems, ...shadowedProblems(problems, hosts, nowMs)],
    ({ id, cause }) => cause ?? id,
  );
  const byDns = settings.acmeDirectory === '' ? [] : DNS_RECORDS.all(tx);
  return [
    ...[...groups.values()].flatMap(mergedFinding),
    ...byDns.flatMap((record) => dnsFinding(record, hosts, settings, nowMs) ?? []),
  ];
}

/**
 * The finding about a certificate by the DNS challenge. It stands for all routed names that this certificate covers.
 */
function dnsFinding(
  record: HostRecord,
  hosts: readonly RoutedHost[],
  settings: ProxySettings,
  nowMs: number,
): Finding | undefined {
  const { name, ordered, order, dns } = record;
  const failure = failureOf(record, settings);
  const sinceMs = failure?.sinceMs ?? Math.max(record.sinceMs, ordered?.renewAtMs ?? 0);
  if (!failure?.refused && nowMs - sinceMs < (failure ? FAILING_MS : MISSING_BY_DNS_MS)) return undefined;
  const isLate = hosts.some(
    (host) => host.dnsName === name && host.certificate && nowMs >= lastTenthMs(host.certificate),
  );
  const certificate = ordered?.certificate;
  const waiting = order
    ? "lego's job has not ended yet"
    : 'the order waits for its turn, or for a leader of this release';
  const retryAfterMs = failure?.retryAfterMs ?? 0;
  const steps =
    retryAfterMs > nowMs
      ? remedy(
          `the swarm orders again at ${minuteText(retryAfterMs)}, as the CA asks; until then you can add your own:`,
          ADD_COMMAND,
        )
      : remedy(
          'the swarm retries automatically; to correct the provider, its keys, the resolvers or the image:',
          orderCommand(name, dns),
        );
  return {
    id: `certificate:${name}`,
    subject: name,
    severity: isLate ? 'critical' : 'warning',
    code: certificate === undefined ? 'certificate-missing' : 'certificate-expires',
    what:
      certificate === undefined
        ? `there is no certificate for ${name}`
        : `the certificate for ${name} is not renewed, and ${expiryOf(certificate, nowMs)}`,
    why: failure?.error ?? waiting,
    ...steps,
    sinceMs,
  };
}

/** Until when the weekly limit for previews delays the name's first ACME order. Zero if it does not. */
function limitedUntilMs(tx: ReadTransaction, host: RoutedHost, nowMs: number): number {
  const waits = host.isPreview && host.isOrdered && !host.certificate && !HOST_RECORDS.get(tx, host.name)?.order;
  return waits ? previewsWaitUntilMs(ACCOUNTS.get(tx, ''), nowMs) : 0;
}

function limitProblem(
  tx: ReadTransaction,
  host: RoutedHost,
  { sinceMs }: HostRecord,
  nowMs: number,
): Problem | undefined {
  const untilMs = limitedUntilMs(tx, host, nowMs);
  if (untilMs === 0) return undefined;
  return {
    host,
    id: `certificate:${host.name}`,
    cause: `certificates:previews-${wildcardOf(host.name)}`,
    severity: 'warning',
    code: 'certificate-missing',
    what: (names) => `there is no certificate for ${names}`,
    why: `${PREVIEW_LIMIT}, and get the next one at ${minuteText(untilMs)}; the rest of the CA's limit is kept for production`,
    ...remedy('order one wildcard for all previews:', orderCommand(wildcardOf(host.name))),
    sinceMs,
  };
}

/** Extends each problem of an expiring certificate to the other names for which Traefik may serve that certificate. */
function shadowedProblems(
  problems: readonly Problem[],
  hosts: readonly RoutedHost[],
  nowMs: number,
): readonly Problem[] {
  const expiring = problems.filter(({ code }) => code === 'certificate-expires');
  return [...new Map(expiring.map((problem) => [problem.host.certificate, problem]))].flatMap(
    ([certificate, problem]) =>
      certificate && certificate.notAfterMs > nowMs
        ? shadowedBy(certificate, hosts).map((host) => ({ ...problem, host }))
        : [],
  );
}

/** Why a browser cannot use the name right now, for `proxy status`. Empty if no reason is known. */
export function hostProblem(tx: ReadTransaction, host: RoutedHost, nowMs: number): string {
  const { name, isHttps, isOrdered, isProbed, dnsName, certificate } = host;
  if (certificate && certificate.notAfterMs <= nowMs) return `its certificate ${expiryOf(certificate, nowMs)}`;
  if (limitedUntilMs(tx, host, nowMs) > 0) {
    const command = commandLine(orderCommand(wildcardOf(name)));
    return `it has no certificate, because ${PREVIEW_LIMIT}; an admin can order a wildcard: ${command}`;
  }
  const { elsewhere } = HOST_RECORDS.get(tx, name) ?? {};
  if (isProbed && elsewhere?.disproved === false) {
    return `DNS does not ${elsewhere.partly ? 'always ' : ''}point to this swarm`;
  }
  if (!isHttps || certificate !== undefined) return '';
  return isOrdered || dnsName !== undefined ? 'it has no certificate yet' : 'it has no certificate';
}

/**
 * Merges related problems into one finding. It has the texts of the worst problem, and lists the names of all problems
 * with the same code.
 */
function mergedFinding(problems: readonly Problem[]): readonly Finding[] {
  const weight = ({ severity, code }: Problem): number =>
    (severity === 'critical' ? 2 : 0) + (code === 'certificate-missing' ? 1 : 0);
  const endMs = ({ host }: Problem): number => host.certificate?.notAfterMs ?? 0;
  const [worst] = problems.toSorted((a, b) => weight(b) - weight(a) || endMs(a) - endMs(b));
  if (worst === undefined) return [];
  const { host, what, event, cause, ...finding } = worst;
  const names = problems.filter(({ code }) => code === worst.code).map((each) => each.host.name);
  const isDismissible = event !== undefined && problems.every((each) => each.event !== undefined);
  const stack = stackOf(host.service.spec);
  const isOfStack = stack && problems.every((each) => stackOf(each.host.service.spec) === stack);
  const about = { subject: host.name, ...(isOfStack && { stack }), ...(isDismissible && { event }) };
  return [
    {
      ...finding,
      ...about,
      ...(cause && problems.length > 1 && { id: cause }),
      what: what(listOf([...new Set(names)])),
    },
  ];
}

/** The problem of a name whose DNS records do not point to the swarm. */
function elsewhereProblem(host: RoutedHost, { elsewhere, ordered }: HostRecord, nowMs: number): Problem | undefined {
  if (elsewhere === undefined || elsewhere.disproved || nowMs - elsewhere.sinceMs < ELSEWHERE_MS) return undefined;
  const { addresses, partly, sinceMs } = elsewhere;
  const needsCa = host.isOrdered && host.own === undefined;
  const certificate = needsCa ? ordered?.certificate : undefined;
  const isOrderDue = needsCa && nowMs >= (ordered?.renewAtMs ?? 0);
  const seen =
    addresses.length === 0
      ? 'the leader finds no A or AAAA record'
      : `the leader gets no answer from this swarm's proxy at ${listOf(addresses)}, port 80`;
  const loss =
    certificate === undefined ? 'a CA may issue no certificate' : `the certificate ${expiryOf(certificate, nowMs)}`;
  return {
    host,
    id: `host-elsewhere:${addresses.length === 0 ? 'no-address' : addresses.join()}`,
    severity: certificate && nowMs >= lastTenthMs(certificate) ? 'critical' : 'warning',
    code: 'host-elsewhere',
    what: (names) => `DNS for ${names} does not ${partly ? 'always ' : ''}point to this swarm`,
    why: isOrderDue ? `${seen}, and ${loss}` : seen,
    ...remedy(
      'point every A and AAAA record at a node that is up, and let ports 80 and 443 through to it; the swarm notices that automatically',
      addresses.length > 0 && 'a proxy in front must forward /.well-known/acme-challenge/',
      isOrderDue && remedy('to see what the CA says:', argv`swarmctl certificate ls`),
    ),
    sinceMs,
    // With an `event`, users can dismiss the finding. That is allowed while no order is due, because until then nothing
    // can show that the leader's probe is wrong.
    ...(!isOrderDue && { event: needsCa ? `${sinceMs}` : 'unordered' }),
  };
}

/** The problem of a name whose first order or renewal by the HTTP challenge is overdue. */
function orderProblem(
  host: RoutedHost,
  record: HostRecord,
  settings: ProxySettings,
  nowMs: number,
): Problem | undefined {
  const { ordered } = record;
  const failure = failureOf(record, settings);
  const isCaUnusable = failure?.refused === false;
  // If DNS points elsewhere, `elsewhereProblem` already reports the cause.
  if (pointsElsewhere(record) && !isCaUnusable) return undefined;
  const certificate = ordered && !isFromFormerCa(ordered, settings) ? ordered.certificate : undefined;
  const isLate = ordered?.certificate !== undefined && nowMs >= lastTenthMs(ordered.certificate);
  // Without a failure, the time counts from when the order became due: a stock leader never tries one.
  const sinceMs = failure?.sinceMs ?? Math.max(record.sinceMs, ordered?.renewAtMs ?? 0);
  const urgentMs = failure === undefined ? MISSING_MS : FAILING_MS;
  if (nowMs - sinceMs < (certificate === undefined || isLate ? urgentMs : DAY_MS)) return undefined;
  const quoted = isCaUnusable ? `the CA at ${settings.acmeDirectory} cannot be used` : 'the CA says';
  return {
    host,
    id: isCaUnusable ? 'certificate-authority' : `certificate:${host.name}`,
    ...(!isCaUnusable && {
      cause: `certificates:${certificate ? 'renewal' : 'order'}-${causeOf(failure?.error, host.name)}`,
    }),
    severity: isLate ? 'critical' : 'warning',
    code: certificate === undefined ? 'certificate-missing' : 'certificate-expires',
    what: (names) =>
      certificate === undefined
        ? `there is no certificate ${ordered === undefined ? '' : 'from the current CA '}for ${names}`
        : `the certificate for ${names} is not renewed, and ${expiryOf(certificate, nowMs)}`,
    why:
      failure === undefined
        ? "no order was made: it waits for its turn within the CA's limits, or for a leader of this release"
        : `${quoted}: ${failure.error}`,
    ...(isCaUnusable
      ? remedy(
          'the swarm keeps trying; let the managers reach the CA, or correct its settings:',
          argv`swarmctl proxy enable --help`,
        )
      : remedy(
          'remove the cause; the swarm retries automatically, or at once after',
          argv`swarmctl certificate renew ${host.name}`,
          'or give the name a certificate of your own:',
          ADD_COMMAND,
        )),
    sinceMs,
  };
}

/** A hash that is equal for equal errors of two names. It leaves out what differs: the name, tokens and numbers. */
function causeOf(error: string | undefined, name: string): string {
  if (error === undefined) return 'waiting';
  return createHash('sha256')
    .update(error.replaceAll(name, '').replaceAll(/[\w-]{32,}|\d+/g, ''))
    .digest('hex')
    .slice(0, 8);
}

/** The problem of a name that has a certificate which the user has added, or for which the swarm orders none. */
function ownProblem(
  host: RoutedHost,
  record: HostRecord | undefined,
  settings: ProxySettings,
  nowMs: number,
): Problem | undefined {
  if (!host.isHttps) return undefined;
  const { certificate } = host;
  const needsDns = host.name.startsWith('*') && settings.acmeDirectory !== '';
  const unordered = needsDns ? 'the swarm has no DNS provider for this wildcard' : 'the proxy is set to use no CA';
  const order = needsDns && remedy('or order it:', orderCommand(host.name));
  if (certificate === undefined) {
    return {
      host,
      id: `certificate:${host.name}`,
      cause: `certificates:${needsDns ? 'wildcard' : 'no-ca'}`,
      severity: 'warning',
      code: 'certificate-missing',
      what: (names) => `there is no certificate for ${names}`,
      why: unordered,
      ...remedy('add your own:', ADD_COMMAND, order, `or use plain HTTP with the label ${HTTPS_LABEL}=false`),
      sinceMs: nowMs,
    };
  }
  const { id, notAfterMs } = certificate;
  const isLate = nowMs >= Math.max(lastTenthMs(certificate), notAfterMs - OWN_NOTICE_MS / 3);
  const sinceMs = noticeMs(certificate);
  if (nowMs < sinceMs) return undefined;
  const failure = host.isOrdered && record ? failureOf(record, settings) : undefined;
  const hasReplacement = (record?.ordered?.certificate?.notAfterMs ?? 0) > (failure ? notAfterMs : nowMs);
  const isOrdering = nowMs < notAfterMs && nowMs - Math.max(sinceMs, record?.sinceMs ?? 0) < MISSING_MS;
  if (host.isOrdered && (hasReplacement || isOrdering)) return undefined;
  const why = host.isOrdered ? `the CA has issued no replacement${failure ? `: ${failure.error}` : ' yet'}` : unordered;
  return {
    host,
    id: `certificate:${id}`,
    ...(host.own === undefined && { cause: 'certificates:renewal-no-ca' }),
    severity: isLate ? 'critical' : 'warning',
    code: 'certificate-expires',
    what: (names) => `the certificate for ${names} ${expiryOf(certificate, nowMs)}`,
    why: host.own === undefined ? why : `it is your own, and ${why}`,
    ...remedy(
      'add a new one:',
      ADD_COMMAND,
      order,
      host.isOrdered && remedy('or fix what stops the order:', argv`swarmctl certificate ls`),
    ),
    sinceMs,
  };
}

function expiryOf({ notAfterMs }: SiteCertificate, nowMs: number): string {
  return `${notAfterMs > nowMs ? 'expires' : 'expired'} on ${new Date(notAfterMs).toISOString().slice(0, 10)}`;
}
