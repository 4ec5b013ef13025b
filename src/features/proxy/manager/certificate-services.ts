// The calls behind `swarmctl certificate`.
import {
  create,
  HostRecordSchema,
  ListedCertificateSchema,
  OrderedCertificateSchema,
  SiteCertificates,
  timestampFromMs,
  type HostRecord,
  type ListedCertificate,
  type SiteCertificate,
} from '../../../api/index.js';
import { argv, Code, commandLine, compareTexts, listOf, refusal, SwarmError } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import type { ReadTransaction, WriteTransaction } from '../../../store/index.js';
import { ACCOUNTS, DNS_RECORDS, HOST_RECORDS, OWN_CERTIFICATES } from '../model/certificates.js';
import { coversName, enabledProxy, hostName } from '../model/index.js';
import { ownCertificateIn } from './certificate-files.js';
import type { KeeperDeps } from './certificate-keeper.js';
import { failureOf, orderAtMs, pointsElsewhere, withoutBackOff, withOwner } from './certificate-rules.js';
import { orderByDns } from './dns-settings.js';
import { servedCertificates, shadowedBy, routedHostsOf, type RoutedHost } from './served-certificates.js';

/** The most certificates that users may add. The limit exists because each routed name is compared with all of them. */
const OWN_CERTIFICATES_MAX = 500;

type ServiceDeps = Pick<KeeperDeps, 'store' | 'clock' | 'random' | 'crypto'>;

/** Implements the RPC service `SiteCertificates`, which adds, orders, removes, renews and lists certificates. */
export function certificateService(deps: ServiceDeps): BoundService {
  const { store, clock, crypto } = deps;
  return bindService(SiteCertificates, {
    addCertificate: async (request) => {
      const { certificate, warnings } = await ownCertificateIn(request, crypto, clock.nowMs());
      await store.update((tx) => add(tx, certificate, deps));
      const overlaps = store.view((tx) => overlapWarnings(tx, certificate, clock.nowMs()));
      return { id: certificate.id, warnings: [...warnings, ...overlaps] };
    },
    orderCertificate: (request) => store.update((tx) => orderByDns(tx, request, deps)),
    removeCertificate: ({ name }) => store.update((tx) => remove(tx, hostName(name) ?? name, deps)),
    renewCertificate: ({ name }) => store.update((tx) => renew(tx, hostName(name) ?? name, deps)),
    listCertificates: async () => ({ certificates: store.view((tx) => listed(tx, clock.nowMs())) }),
  });
}

/** Stores a user's certificate. It replaces each earlier added certificate whose names it covers completely. */
function add(tx: WriteTransaction, certificate: SiteCertificate, { random }: ServiceDeps): void {
  for (const { id, names } of OWN_CERTIFICATES.all(tx)) {
    if (names.every((name) => certificate.names.includes(name))) OWN_CERTIFICATES.remove(tx, id);
  }
  if (OWN_CERTIFICATES.all(tx).length >= OWN_CERTIFICATES_MAX) {
    const text = `at most ${OWN_CERTIFICATES_MAX} own certificates are allowed; remove one: swarmctl certificate rm ID`;
    throw new SwarmError(Code.RESOURCE_EXHAUSTED, text);
  }
  OWN_CERTIFICATES.put(tx, random, certificate);
}

/**
 * Warns if the added certificate overlaps with another, so that Traefik may serve the one that expires sooner. Traefik
 * chooses among the certificates for a name without looking at their dates; see `shadowedBy`.
 */
function overlapWarnings(tx: ReadTransaction, added: SiteCertificate, nowMs: number): readonly string[] {
  const hosts = routedHostsOf(tx, nowMs);
  return servedCertificates(hosts, nowMs).flatMap((older) => {
    const shadowed = shadowedBy(older, hosts).filter(({ certificate }) =>
      [older.id, certificate?.id].includes(added.id),
    );
    if (shadowed.length === 0) return [];
    const needing = listOf(hosts.flatMap(({ name, certificate }) => (certificate?.id === older.id ? name : [])));
    return (
      `the proxy may serve certificate ${older.id} for ${listOf(shadowed.map(({ name }) => name))} until it expires, ` +
      `because it is still needed for ${needing}: to prevent that, add a newer certificate for ${needing}`
    );
  });
}

function remove(tx: WriteTransaction, name: string, deps: ServiceDeps): { id: string; warnings: string[] } {
  const [own, ...others] = OWN_CERTIFICATES.all(tx).filter(({ id, names }) => id === name || names.includes(name));
  const nowMs = deps.clock.nowMs();
  const byDns = DNS_RECORDS.get(tx, name);
  if (byDns !== undefined) {
    const warnings = removeServed(tx, byDns.ordered?.certificate, () => DNS_RECORDS.remove(tx, name), deps);
    return { id: name, warnings };
  }
  if (own === undefined) return removeOrdered(tx, name, nowMs);
  if (others.length > 0) {
    throw refusal(
      `several certificates have the name ${name}; give one id: ${listOf([own, ...others].map(({ id }) => id))}`,
    );
  }
  return { id: own.id, warnings: removeServed(tx, own, () => OWN_CERTIFICATES.remove(tx, own.id), deps) };
}

/**
 * Removes a certificate that the proxy may be serving, by calling `removeRecord`. Returns warnings about the names that
 * are left without a valid certificate.
 */
function removeServed(
  tx: WriteTransaction,
  certificate: SiteCertificate | undefined,
  removeRecord: () => void,
  deps: ServiceDeps,
): string[] {
  const nowMs = deps.clock.nowMs();
  const served = new Set(
    routedHostsOf(tx, nowMs).flatMap((host) => (host.certificate?.id === certificate?.id ? host.name : [])),
  );
  removeRecord();
  if (certificate === undefined) return [];
  const getsAnother = (host: RoutedHost): boolean => host.isOrdered || host.dnsName !== undefined;
  const uncovered = routedHostsOf(tx, nowMs).filter(
    (host) => served.has(host.name) && (host.certificate?.notAfterMs ?? 0) <= nowMs,
  );
  for (const host of uncovered) if (getsAnother(host)) keepUntilReplaced(tx, host, certificate, deps);
  return [...Map.groupBy(uncovered, getsAnother)].map(([isOrdered, same]) => {
    const names = listOf(same.map((host) => host.name));
    return isOrdered
      ? `it is served for ${names} until the CA has issued a certificate`
      : `add another certificate for ${names}`;
  });
}

/** Copies a removed certificate into the name's record, so that it is served until an ACME order has succeeded. */
function keepUntilReplaced(
  tx: WriteTransaction,
  { name, isPreview }: RoutedHost,
  certificate: SiteCertificate,
  { clock, random }: ServiceDeps,
): void {
  const record = withOwner(HOST_RECORDS.get(tx, name) ?? create(HostRecordSchema, { name }), isPreview, clock.nowMs());
  const ordered = create(OrderedCertificateSchema, { certificate, renewAtMs: clock.nowMs() });
  HOST_RECORDS.put(tx, random, { ...withoutBackOff(record, clock.nowMs()), ordered });
}

function removeOrdered(tx: WriteTransaction, name: string, nowMs: number): { id: string; warnings: string[] } {
  const needsIt = ({ isOrdered, dnsName }: RoutedHost): boolean =>
    isOrdered || (dnsName !== undefined && DNS_RECORDS.get(tx, dnsName)?.ordered === undefined);
  if (routedHostsOf(tx, nowMs).some((host) => host.name === name && needsIt(host))) {
    const command = commandLine(argv`swarmctl certificate renew ${name}`);
    throw refusal(
      `a route needs the certificate for ${name}; remove the name from its label, or get a new one: ${command}`,
    );
  }
  if (HOST_RECORDS.get(tx, name)?.ordered === undefined) {
    throw new SwarmError(
      Code.NOT_FOUND,
      `there is no certificate ${JSON.stringify(name)}; see swarmctl certificate ls`,
    );
  }
  HOST_RECORDS.remove(tx, name);
  return { id: name, warnings: [] };
}

function renew(tx: WriteTransaction, name: string, { clock, random }: ServiceDeps): { id: string } {
  const host = routedHostsOf(tx, clock.nowMs()).find((each) => each.name === name);
  const byDns = enabledProxy(tx)?.acmeDirectory ? DNS_RECORDS.get(tx, host?.dnsName ?? name) : undefined;
  if (byDns === undefined && !host?.isOrdered) {
    const text = `the swarm orders no certificate for ${JSON.stringify(name)}: that needs a route with HTTPS, a CA, and no own certificate for the name; see swarmctl certificate ls`;
    throw refusal(text);
  }
  const record = byDns ?? HOST_RECORDS.get(tx, name);
  if (record !== undefined) {
    const ordered = record.ordered && {
      ...record.ordered,
      renewAtMs: Math.min(record.ordered.renewAtMs, clock.nowMs()),
    };
    (byDns ? DNS_RECORDS : HOST_RECORDS).put(tx, random, { ...withoutBackOff(record, clock.nowMs()), ordered });
  }
  return { id: byDns?.name ?? name };
}

function listed(tx: ReadTransaction, nowMs: number): ListedCertificate[] {
  const settings = enabledProxy(tx);
  const routed = routedHostsOf(tx, nowMs);
  const own = OWN_CERTIFICATES.all(tx).map((certificate) => {
    const { id, names } = certificate;
    return { id, names, own: true, used: routed.some((host) => host.own?.id === id), ...issuerAndExpiry(certificate) };
  });
  const progressOf = (record: HostRecord | undefined, isPreview = false) => {
    if (record === undefined || !settings?.acmeDirectory) return undefined;
    const atMs = orderAtMs(record, ACCOUNTS.get(tx, ''), settings, nowMs, isPreview);
    const dns = pointsElsewhere(record) ? 'DNS for this name does not point to this swarm' : '';
    return {
      nextOrderAt: timestampFromMs(Math.ceil(Math.max(nowMs, atMs))),
      lastError: failureOf(record, settings)?.error ?? dns,
    };
  };
  const hosts = new Map(routed.map((host) => [host.name, host]));
  const wanted = routed.flatMap(({ name, isOrdered }) => (isOrdered ? name : []));
  const kept = HOST_RECORDS.all(tx).flatMap(({ name, ordered }) => (ordered === undefined ? [] : name));
  const byHttp = [...new Set([...wanted, ...kept])].map((name) => {
    const record = HOST_RECORDS.get(tx, name);
    const host = hosts.get(name);
    const certificate = record?.ordered?.certificate;
    const used = host?.isHttps === true && host.certificate === certificate;
    return {
      id: name,
      names: [name],
      used,
      ...issuerAndExpiry(certificate),
      ...(host?.isOrdered && progressOf(record, host.isPreview)),
    };
  });
  const byDns = DNS_RECORDS.all(tx).map((record) => {
    const { name, dns, ordered } = record;
    const used = routed.some((host) => host.isHttps && !host.own && coversName(name, host.name));
    return {
      id: name,
      names: [name],
      used,
      dnsProvider: dns?.provider ?? '',
      ...issuerAndExpiry(ordered?.certificate),
      ...progressOf(record),
    };
  });
  return [...own, ...byHttp, ...byDns]
    .map((fields) => create(ListedCertificateSchema, fields))
    .sort((a, b) => compareTexts(a.names.join(), b.names.join()));
}

function issuerAndExpiry(certificate: SiteCertificate | undefined) {
  return certificate && { issuer: certificate.issuer, expiresAt: timestampFromMs(certificate.notAfterMs) };
}
