import type { Service, SiteCertificate } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { bestFor, HOST_RECORDS, OWN_CERTIFICATES } from '../model/certificates.js';
import { coversName, enabledProxy, routesOf, wildcardOf, type Route } from '../model/index.js';
import { DAY_MS, lastTenthMs } from './certificate-rules.js';

/** How long before its end a user's certificate needs a successor. */
export const OWN_NOTICE_MS = 30 * DAY_MS;

/** A routed name. */
export interface RoutedHost {
  readonly name: string;
  readonly service: Service;
  readonly isHttps: boolean;
  /** The best one that it has. An expired one counts until there is another. */
  readonly certificate: SiteCertificate | undefined;
  /** The same, if it is the user's. */
  readonly own: SiteCertificate | undefined;
  readonly isOrdered: boolean;
  readonly isProbed: boolean;
  /** When time alone changes any of this, or expires the certificate. May be infinite. */
  readonly changesAtMs: number;
}

export function routedHostsOf(
  tx: ReadTransaction,
  nowMs: number,
  all: readonly Route[] = routesOf(tx),
): readonly RoutedHost[] {
  const [settings, added] = [enabledProxy(tx), OWN_CERTIFICATES.all(tx)];
  const served = all.filter(({ problem }) => problem === '');
  return [...Map.groupBy(served, ({ name }) => name)].flatMap(([name, routes]) => {
    const route = routes.find(({ isHttps }) => isHttps) ?? routes[0];
    if (route === undefined || settings === undefined) return [];
    const { service, isHttps } = route;
    const [best, ordered] = isHttps ? [bestFor(added, name), HOST_RECORDS.get(tx, name)?.ordered?.certificate] : [];
    const [orderMs, switchMs] = best ? [noticeMs(best), Math.max(lastTenthMs(best), best.notAfterMs - DAY_MS)] : [0, 0];
    const own = best && ordered && nowMs >= switchMs && ordered.notAfterMs > best.notAfterMs ? undefined : best;
    const certificate = own ?? ordered;
    const isSingle = !name.startsWith('*');
    const isOrdered = isSingle && isHttps && nowMs >= orderMs && settings.acmeDirectory !== '';
    // A CA asks at port 80, wherever the proxy listens.
    const isProbed = isOrdered || (isSingle && settings.httpPort === 80);
    const changesAtMs = Math.min(...[orderMs, switchMs, certificate?.notAfterMs ?? 0].filter((ms) => ms > nowMs));
    return { name, service, isHttps, certificate, own, isOrdered, isProbed, changesAtMs };
  });
}

export function nextChangeMs(sites: readonly RoutedHost[]): number {
  return sites.reduce((ms, { changesAtMs }) => Math.min(ms, changesAtMs), Infinity);
}

/** From this time on, the swarm orders a successor for a user's certificate, or warns. */
export function noticeMs({ notBeforeMs, notAfterMs }: SiteCertificate): number {
  return notAfterMs - Math.min(OWN_NOTICE_MS, (notAfterMs - notBeforeMs) / 3);
}

/** What the proxies get. An expired certificate is left out if Traefik could prefer it to a valid one. */
export function servedCertificates(sites: readonly RoutedHost[], nowMs: number): readonly SiteCertificate[] {
  const byId = new Map(
    sites.flatMap(({ certificate }) => (certificate ? [[certificate.id, certificate] as const] : [])),
  );
  const valid = sites.filter(({ certificate }) => certificate !== undefined && certificate.notAfterMs > nowMs);
  return [...byId.values()].filter((one) => one.notAfterMs > nowMs || shadowedBy(one, valid).length === 0);
}

/**
 * The sites to which Traefik may serve this certificate, although they have one that lasts longer. Traefik sorts
 * certificates by their names, and ignores dates. Its releases agree only that a wildcard comes last.
 */
export function shadowedBy(
  { names, notAfterMs }: SiteCertificate,
  sites: readonly RoutedHost[],
): readonly RoutedHost[] {
  const isWildcard = (name: string): boolean => name.startsWith('*');
  // It is served only if it is the best one for its name.
  if (names.length === 1 && !names.some(isWildcard)) return [];
  return sites.filter(({ name, certificate }) => {
    if (certificate === undefined || certificate.notAfterMs <= notAfterMs) return false;
    if (isWildcard(name)) return names.some((other) => coversName(name, other));
    return names.includes(name) || (names.includes(wildcardOf(name)) && certificate.names.some(isWildcard));
  });
}
