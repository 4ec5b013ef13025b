// Which certificate each routed name gets, and how the swarm obtains it.
import type { HostRecord, Service, SiteCertificate } from '../../../api/index.js';
import { DAY_MS } from '../../../base/index.js';
import { isPreviewTask } from '../../../specs/labels.js';
import type { ReadTransaction } from '../../../store/index.js';
import { bestFor, dnsRecordsFor, HOST_RECORDS, OWN_CERTIFICATES } from '../model/certificates.js';
import { coversName, enabledProxy, routesOf, wildcardOf, type Route } from '../model/index.js';
import { isStaging, lastTenthMs } from './certificate-rules.js';

/** How long before its expiry a certificate that a user has added needs a replacement, at most. */
export const OWN_NOTICE_MS = 30 * DAY_MS;

/** A routed name, with the state of its certificate. */
export interface RoutedHost {
  readonly name: string;
  readonly service: Service;
  readonly isHttps: boolean;
  /** The certificate to serve. An expired certificate is still served until there is another. */
  readonly certificate: SiteCertificate | undefined;
  /** The same as `certificate` if a user has added it, and otherwise undefined. */
  readonly own: SiteCertificate | undefined;
  /** Whether only previews have routes for the name. */
  readonly isPreview: boolean;
  /** The name or wildcard that covers this name, if the swarm orders a certificate for it by the DNS challenge. */
  readonly dnsName: string | undefined;
  /** Whether the swarm orders the name's certificate by the HTTP challenge. */
  readonly isOrdered: boolean;
  /** Whether the leader probes that the name's DNS records point to the swarm. */
  readonly isProbed: boolean;
  /** The next time at which these fields change by themselves, or the certificate expires. May be Infinity. */
  readonly changesAtMs: number;
}

/** Each name that has a served route, with its certificate and how the swarm obtains one. */
export function routedHostsOf(
  tx: ReadTransaction,
  nowMs: number,
  all: readonly Route[] = routesOf(tx),
): readonly RoutedHost[] {
  const settings = enabledProxy(tx);
  const ownCertificates = OWN_CERTIFICATES.all(tx);
  const served = all.filter(({ problem }) => problem === '');
  return [...Map.groupBy(served, ({ name }) => name)].flatMap(([name, routes]) => {
    const route = routes.find(({ isHttps }) => isHttps) ?? routes[0];
    if (route === undefined || settings === undefined) return [];
    const { service, isHttps } = route;
    const isPreview = routes.every((each) => isPreviewTask(each.service.spec?.task));
    const byDns = isHttps ? dnsRecordsFor(tx, name) : [];
    const dnsName = settings.acmeDirectory === '' ? undefined : byDns[0]?.name;
    const bestOwn = isHttps ? bestFor(ownCertificates, name) : undefined;
    const ordered = isHttps ? bestOrdered([...byDns, HOST_RECORDS.get(tx, name)], name, nowMs) : undefined;
    // Before the user's certificate expires, the swarm orders a replacement, and later switches to it.
    const orderMs = bestOwn ? noticeMs(bestOwn) : 0;
    const switchMs = bestOwn ? Math.max(lastTenthMs(bestOwn), bestOwn.notAfterMs - DAY_MS) : 0;
    const isOwnReplaced = bestOwn && ordered && nowMs >= switchMs && ordered.notAfterMs > bestOwn.notAfterMs;
    const own = isOwnReplaced ? undefined : bestOwn;
    const certificate = own ?? ordered;
    const isByHttp = !name.startsWith('*') && dnsName === undefined;
    const isOrdered = isByHttp && isHttps && nowMs >= orderMs && settings.acmeDirectory !== '';
    // A probe uses port 80, as a CA does. So a name for which the swarm orders no certificate is probed only if the
    // proxy listens on that port.
    const isProbed = isOrdered || (isByHttp && settings.httpPort === 80);
    const changesAtMs = Math.min(...[orderMs, switchMs, certificate?.notAfterMs ?? 0].filter((ms) => ms > nowMs));
    return { name, service, isHttps, certificate, own, isPreview, dnsName, isOrdered, isProbed, changesAtMs };
  });
}

/**
 * The best of the ordered certificates for a name. One from a staging CA counts only if no other is valid, because
 * browsers do not trust it.
 */
function bestOrdered(
  records: readonly (HostRecord | undefined)[],
  name: string,
  nowMs: number,
): SiteCertificate | undefined {
  const all = records.flatMap((record) => record?.ordered ?? []);
  const trusted = all.filter(
    ({ directory, certificate }) => !isStaging(directory) && (certificate?.notAfterMs ?? 0) > nowMs,
  );
  return bestFor(
    (trusted.length > 0 ? trusted : all).flatMap(({ certificate }) => certificate ?? []),
    name,
  );
}

/** The earliest `changesAtMs` of these hosts. */
export function nextChangeMs(hosts: readonly RoutedHost[]): number {
  return hosts.reduce((ms, { changesAtMs }) => Math.min(ms, changesAtMs), Infinity);
}

/**
 * The time from which a user's certificate needs a replacement: the swarm then orders one, or else reports a finding.
 */
export function noticeMs({ notBeforeMs, notAfterMs }: SiteCertificate): number {
  return notAfterMs - Math.min(OWN_NOTICE_MS, (notAfterMs - notBeforeMs) / 3);
}

/** The certificates that the proxies get. An expired one is left out if Traefik could prefer it to a valid one. */
export function servedCertificates(hosts: readonly RoutedHost[], nowMs: number): readonly SiteCertificate[] {
  const byId = new Map(
    hosts.flatMap(({ certificate }) => (certificate ? [[certificate.id, certificate] as const] : [])),
  );
  const valid = hosts.filter(({ certificate }) => certificate !== undefined && certificate.notAfterMs > nowMs);
  return [...byId.values()].filter((one) => one.notAfterMs > nowMs || shadowedBy(one, valid).length === 0);
}

/**
 * The hosts for which Traefik may serve this certificate, although they have another that expires later. If several
 * certificates match a name, Traefik chooses by their names and ignores their dates. Which name it prefers differs
 * between its releases; only a wildcard always comes last.
 */
export function shadowedBy(
  { names, notAfterMs }: SiteCertificate,
  hosts: readonly RoutedHost[],
): readonly RoutedHost[] {
  const isWildcard = (name: string): boolean => name.startsWith('*');
  // A certificate for one plain name shadows nothing, because Traefik gets it only if it is the best for that name.
  if (names.length === 1 && !names.some(isWildcard)) return [];
  return hosts.filter(({ name, certificate }) => {
    if (certificate === undefined || certificate.notAfterMs <= notAfterMs) return false;
    if (isWildcard(name)) return names.some((other) => coversName(name, other));
    return names.includes(name) || (names.includes(wildcardOf(name)) && certificate.names.some(isWildcard));
  });
}
