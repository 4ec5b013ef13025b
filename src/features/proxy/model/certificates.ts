// The stored records about certificates. They hold keys, so they are internal secrets.
import type { DescMessage, MessageShape } from '@bufbuild/protobuf';

import {
  AcmeAccountSchema,
  fromBinary,
  HostRecordSchema,
  SiteCertificateSchema,
  toBinary,
  type DnsChallenge,
  type HostRecord,
  type SiteCertificate,
} from '../../../api/index.js';
import { argv, type Random } from '../../../base/index.js';
import { secretKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { wildcardOf } from './labels.js';

/** The names of all internal secrets about certificates begin with this. */
export const CERTIFICATE_RECORDS = 'com.swarmkit.certificates/';

/** The swarm's ACME account. There is only one, and its id is the empty string. */
export const ACCOUNTS = messageKind(
  'account',
  () => AcmeAccountSchema,
  () => '',
);
/** For each routed name: the result of its last probe, and its ACME order and certificate by the HTTP challenge. */
export const HOST_RECORDS = messageKind(
  'host',
  () => HostRecordSchema,
  ({ name }) => name,
);
/** The certificates that users have added with `certificate add`. */
export const OWN_CERTIFICATES = messageKind(
  'own',
  () => SiteCertificateSchema,
  ({ id }) => id,
);

/**
 * The names that an admin has ordered certificates for by the DNS challenge, each with its order and certificate. These
 * names need no route.
 */
export const DNS_RECORDS = messageKind(
  'dns',
  () => HostRecordSchema,
  ({ name }) => name,
);

/** The name prefix of the secrets in {@link LEGO_SCRIPTS}. lego is the ACME client that solves DNS challenges. */
export const LEGO_SCRIPT_PREFIX = `${CERTIFICATE_RECORDS}lego/`;
/** The shell scripts of lego's jobs, which contain the keys that lego needs. `get` and `all` return only secret ids. */
export const LEGO_SCRIPTS = secretKind(LEGO_SCRIPT_PREFIX, ({ id }) => id);

/** The DNS-challenge records that cover a name: its own, and then that of its wildcard. */
export function dnsRecordsFor(tx: ReadTransaction, name: string): readonly HostRecord[] {
  return [...new Set([name, wildcardOf(name)])].flatMap((key) => DNS_RECORDS.get(tx, key) ?? []);
}

/** The `certificate order` command for a name, to be shown in messages. Its flags repeat the settings in `dns`. */
export function orderCommand(name: string, dns?: DnsChallenge) {
  const resolvers = dns?.resolvers.flatMap((resolver) => ['--resolver', resolver]) ?? [];
  const flags = [...resolvers, ...(dns?.image ? ['--image', dns.image] : [])];
  return argv`swarmctl certificate order ${name} --dns ${dns?.provider ?? 'PROVIDER'} --env-file FILE ${flags}`;
}

/** The best certificate that a user has added for a name. The name may be a wildcard. */
export function ownCertificateFor(tx: ReadTransaction, name: string): SiteCertificate | undefined {
  return bestFor(OWN_CERTIFICATES.all(tx), name);
}

/** Of the certificates that cover the name, the one that expires last. A wildcard stands for exactly one DNS label. */
export function bestFor(certificates: readonly SiteCertificate[], name: string): SiteCertificate | undefined {
  const wildcard = name.replace(/^[^.]+/, '*');
  return certificates
    .filter(({ names }) => names.includes(name) || names.includes(wildcard))
    .sort((a, b) => b.notAfterMs - a.notAfterMs)[0];
}

/**
 * Defines a kind of internal secret that holds one protobuf message. The schema is passed as a function, so that it is
 * built only on managers, which use it.
 */
function messageKind<Schema extends DescMessage>(
  kind: string,
  schema: () => Schema,
  idOf: (record: MessageShape<Schema>) => string,
) {
  const secrets = secretKind(`${CERTIFICATE_RECORDS}${kind}/`, ({ spec }) =>
    fromBinary(schema(), spec?.data ?? new Uint8Array()),
  );
  const put = (tx: WriteTransaction, random: Random, record: MessageShape<Schema>): void =>
    secrets.put(tx, random, idOf(record), toBinary(schema(), record));
  return { ...secrets, put };
}
