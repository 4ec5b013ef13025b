import {
  create,
  HostRecordSchema,
  ListedCertificateSchema,
  OrderedCertificateSchema,
  SiteCertificates,
  timestampFromMs,
  type ListedCertificate,
  type SiteCertificate,
} from '../../../api/index.js';
import { argv, Code, commandLine, compareTexts, listOf, refusal, SwarmError } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import type { ReadTransaction, WriteTransaction } from '../../../store/index.js';
import { ACCOUNTS, HOST_RECORDS, OWN_CERTIFICATES } from '../model/certificates.js';
import { enabledProxy, hostName } from '../model/index.js';
import { ownCertificateIn } from './certificate-files.js';
import type { KeeperDeps } from './certificate-keeper.js';
import { failureOf, orderAtMs, withoutBackOff } from './certificate-rules.js';
import { servedCertificates, shadowedBy, routedHostsOf } from './served-certificates.js';

/** Each routed name is compared with all of them. */
const OWN_MAX = 500;

type ServiceDeps = Pick<KeeperDeps, 'store' | 'clock' | 'random' | 'crypto'>;

export function certificateService(deps: ServiceDeps): BoundService {
  const { store, clock, crypto } = deps;
  return bindService(SiteCertificates, {
    addCertificate: async (request) => {
      const { certificate, warnings } = await ownCertificateIn(request, crypto, clock.nowMs());
      await store.update((tx) => add(tx, certificate, deps));
      const overlaps = store.view((tx) => overlapWarnings(tx, certificate, clock.nowMs()));
      return { id: certificate.id, warnings: [...warnings, ...overlaps] };
    },
    removeCertificate: ({ name }) => store.update((tx) => remove(tx, hostName(name) ?? name, deps)),
    renewCertificate: ({ name }) => store.update((tx) => renew(tx, hostName(name) ?? name, deps)),
    listCertificates: async () => ({ certificates: store.view((tx) => listed(tx, clock.nowMs())) }),
  });
}

function add(tx: WriteTransaction, certificate: SiteCertificate, { random }: ServiceDeps): void {
  for (const { id, names } of OWN_CERTIFICATES.all(tx)) {
    if (names.every((name) => certificate.names.includes(name))) OWN_CERTIFICATES.remove(tx, id);
  }
  if (OWN_CERTIFICATES.all(tx).length >= OWN_MAX) {
    const text = `at most ${OWN_MAX} own certificates are allowed; remove one: swarmctl certificate rm ID`;
    throw new SwarmError(Code.RESOURCE_EXHAUSTED, text);
  }
  OWN_CERTIFICATES.put(tx, random, certificate);
}

function overlapWarnings(tx: ReadTransaction, added: SiteCertificate, nowMs: number): readonly string[] {
  const sites = routedHostsOf(tx, nowMs);
  return servedCertificates(sites, nowMs).flatMap((older) => {
    const shadowed = shadowedBy(older, sites).filter(({ certificate }) =>
      [older.id, certificate?.id].includes(added.id),
    );
    if (shadowed.length === 0) return [];
    const needing = listOf(sites.flatMap(({ name, certificate }) => (certificate?.id === older.id ? name : [])));
    return (
      `the proxy may serve certificate ${older.id} for ${listOf(shadowed.map(({ name }) => name))} until it expires, ` +
      `because it is still needed for ${needing}: to prevent that, add a newer certificate for ${needing}`
    );
  });
}

function remove(tx: WriteTransaction, name: string, deps: ServiceDeps): { id: string; warnings: string[] } {
  const [own, ...others] = OWN_CERTIFICATES.all(tx).filter(({ id, names }) => id === name || names.includes(name));
  const nowMs = deps.clock.nowMs();
  if (own === undefined) return removeOrdered(tx, name, nowMs);
  if (others.length > 0) {
    throw refusal(
      `several certificates have the name ${name}; give one id: ${listOf([own, ...others].map(({ id }) => id))}`,
    );
  }
  const served = new Set(routedHostsOf(tx, nowMs).flatMap((site) => (site.own?.id === own.id ? site.name : [])));
  OWN_CERTIFICATES.remove(tx, own.id);
  const bare = routedHostsOf(tx, nowMs).filter(
    (site) => served.has(site.name) && (site.certificate?.notAfterMs ?? 0) <= nowMs,
  );
  for (const site of bare) if (site.isOrdered) handOver(tx, site.name, own, deps);
  const warnings = [...Map.groupBy(bare, ({ isOrdered }) => isOrdered)].map(([isOrdered, same]) => {
    const names = listOf(same.map((site) => site.name));
    return isOrdered
      ? `it is served for ${names} until the CA has issued a certificate`
      : `add another certificate for ${names}`;
  });
  return { id: own.id, warnings };
}

/** The name keeps a certificate while the first one is ordered. */
function handOver(
  tx: WriteTransaction,
  name: string,
  certificate: SiteCertificate,
  { clock, random }: ServiceDeps,
): void {
  const record = HOST_RECORDS.get(tx, name) ?? create(HostRecordSchema, { name });
  const ordered = create(OrderedCertificateSchema, { certificate, renewAtMs: clock.nowMs() });
  HOST_RECORDS.put(tx, random, { ...withoutBackOff(record, clock.nowMs()), ordered });
}

function removeOrdered(tx: WriteTransaction, name: string, nowMs: number): { id: string; warnings: string[] } {
  if (routedHostsOf(tx, nowMs).some((site) => site.name === name && site.isOrdered)) {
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
  if (!routedHostsOf(tx, clock.nowMs()).some((site) => site.name === name && site.isOrdered)) {
    const text = `the swarm orders no certificate for ${JSON.stringify(name)}: that needs a route with HTTPS, a CA, and no own certificate for the name; see swarmctl certificate ls`;
    throw refusal(text);
  }
  const record = HOST_RECORDS.get(tx, name);
  if (record !== undefined) {
    const ordered = record.ordered && {
      ...record.ordered,
      renewAtMs: Math.min(record.ordered.renewAtMs, clock.nowMs()),
    };
    HOST_RECORDS.put(tx, random, { ...withoutBackOff(record, clock.nowMs()), ordered });
  }
  return { id: name };
}

function listed(tx: ReadTransaction, nowMs: number): ListedCertificate[] {
  const settings = enabledProxy(tx);
  const routed = routedHostsOf(tx, nowMs);
  const own = OWN_CERTIFICATES.all(tx).map((certificate) => {
    const { id, names } = certificate;
    return { id, names, own: true, used: routed.some((site) => site.own?.id === id), ...factsOf(certificate) };
  });
  const wanted = new Set(routed.flatMap(({ name, isOrdered }) => (isOrdered ? name : [])));
  const served = new Set(routed.flatMap((site) => (site.isHttps && !site.own ? site.name : [])));
  const kept = HOST_RECORDS.all(tx).flatMap(({ name, ordered }) => (ordered === undefined ? [] : name));
  const ordered = [...new Set([...wanted, ...kept])].map((name) => {
    const record = HOST_RECORDS.get(tx, name);
    const known = { id: name, names: [name], used: served.has(name), ...factsOf(record?.ordered?.certificate) };
    if (record === undefined || settings === undefined || !wanted.has(name)) return known;
    const nextOrderAt = timestampFromMs(
      Math.ceil(Math.max(nowMs, orderAtMs(record, ACCOUNTS.get(tx, ''), settings, nowMs))),
    );
    const dns = record.elsewhere?.disproved === false ? 'DNS for this name does not point to this swarm' : undefined;
    return { ...known, nextOrderAt, lastError: failureOf(record, settings)?.error ?? dns ?? '' };
  });
  return [...own, ...ordered]
    .map((fields) => create(ListedCertificateSchema, fields))
    .sort((a, b) => compareTexts(a.names.join(), b.names.join()));
}

function factsOf(certificate: SiteCertificate | undefined) {
  return certificate && { issuer: certificate.issuer, expiresAt: timestampFromMs(certificate.notAfterMs) };
}
