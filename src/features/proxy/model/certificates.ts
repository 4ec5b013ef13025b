import type { DescMessage, MessageShape } from '@bufbuild/protobuf';

import {
  AcmeAccountSchema,
  fromBinary,
  HostRecordSchema,
  SiteCertificateSchema,
  toBinary,
  type Secret,
  type SiteCertificate,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { by, putInternalSecret, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';

/** The names of all internal secrets about certificates begin with this. */
export const CERTIFICATE_RECORDS = 'com.swarmkit.certificates/';

/** There is one account, with the empty id. */
export const ACCOUNTS = secretKind(
  'account',
  () => AcmeAccountSchema,
  () => '',
);
export const HOST_RECORDS = secretKind(
  'host',
  () => HostRecordSchema,
  ({ name }) => name,
);
export const OWN_CERTIFICATES = secretKind(
  'own',
  () => SiteCertificateSchema,
  ({ id }) => id,
);

/** The user's certificate for a name, which may be a wildcard. */
export function ownCertificateFor(tx: ReadTransaction, name: string): SiteCertificate | undefined {
  return bestFor(OWN_CERTIFICATES.all(tx), name);
}

/** Of those that cover the name, the one that lasts longest. A wildcard stands for exactly one label. */
export function bestFor(certificates: readonly SiteCertificate[], name: string): SiteCertificate | undefined {
  const wildcard = name.replace(/^[^.]+/, '*');
  return certificates
    .filter(({ names }) => names.includes(name) || names.includes(wildcard))
    .sort((a, b) => b.notAfterMs - a.notAfterMs)[0];
}

/** Stores messages of one type as internal secrets. The schema is a function, so that only managers build it. */
function secretKind<Schema extends DescMessage>(
  kind: string,
  schema: () => Schema,
  idOf: (record: MessageShape<Schema>) => string,
) {
  const prefix = `${CERTIFICATE_RECORDS}${kind}/`;
  const decoded = new WeakMap<Secret, MessageShape<Schema>>();
  const recordIn = (secret: Secret): MessageShape<Schema> => {
    const record = decoded.get(secret) ?? fromBinary(schema(), secret.spec?.data ?? new Uint8Array());
    decoded.set(secret, record);
    return record;
  };
  return {
    holds: ({ spec }: Secret): boolean => spec?.annotations?.name.startsWith(prefix) === true,
    recordIn,
    all: (tx: ReadTransaction) => tx.find('secret', by.namePrefix(prefix)).map(recordIn),
    get: (tx: ReadTransaction, id: string) => tx.find('secret', by.name(prefix + id)).map(recordIn)[0],
    put: (tx: WriteTransaction, random: Random, record: MessageShape<Schema>): void =>
      putInternalSecret(tx, random, { name: prefix + idOf(record), labels: {}, text: toBinary(schema(), record) }),
    remove: (tx: WriteTransaction, id: string): void => {
      for (const secret of tx.find('secret', by.name(prefix + id))) tx.remove('secret', secret.id);
    },
  };
}
