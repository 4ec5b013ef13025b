import type { DescMessage, MessageShape } from '@bufbuild/protobuf';

import {
  create,
  ExtensionSchema,
  nameOf,
  recordKind,
  ResourceSchema,
  SecretSchema,
  type Resource,
  type Secret,
} from '../api/index.js';
import { newId, type Random } from '../base/index.js';
import { by } from './by.js';
import type { ReadTransaction, WriteTransaction } from './store.js';

/** Keeps records in secrets that only managers see. Put a slash in the prefix: no secret of a user has one. */
export function secretKind<Read>(prefix: string, read: (secret: Secret, key: string) => Read) {
  const decoded = new WeakMap<Secret, Read>();
  const recordIn = (secret: Secret): Read => {
    const record = decoded.get(secret) ?? read(secret, nameOf(secret).slice(prefix.length));
    decoded.set(secret, record);
    return record;
  };
  const find = (tx: ReadTransaction, key: string) => tx.find('secret', by.name(prefix + key));
  return {
    recordIn,
    holds: (secret: Secret): boolean => nameOf(secret).startsWith(prefix),
    all: (tx: ReadTransaction): Read[] => tx.find('secret', by.namePrefix(prefix)).map(recordIn),
    get: (tx: ReadTransaction, key = ''): Read | undefined => find(tx, key).map(recordIn)[0],
    remove: (tx: WriteTransaction, key: string): void => find(tx, key).forEach(({ id }) => tx.remove('secret', id)),
    put: (tx: WriteTransaction, random: Random, key: string, data: string | Uint8Array, labels = {}): void => {
      const bytes = typeof data === 'string' ? new TextEncoder().encode(data) : data;
      const spec = { annotations: { name: prefix + key, labels }, data: bytes };
      const secret = create(SecretSchema, { id: newId(random), internal: true, spec });
      const [old] = find(tx, key);
      if (old === undefined) tx.create('secret', secret);
      else tx.update('secret', { ...secret, id: old.id, meta: old.meta });
    },
  };
}

export function secretText({ spec }: Secret): string {
  return new TextDecoder().decode(spec?.data);
}

/** Keeps messages of one type in resources named `KIND/KEY`, unless `nameFor` says otherwise. */
export function resourceKind<Schema extends DescMessage>(
  kind: { readonly name: string; readonly description: string },
  schema: Schema,
  keyOf: (record: MessageShape<Schema>) => string,
  nameFor = (key: string): string => `${kind.name}/${key}`,
) {
  const { resourceOf, recordIn } = recordKind(kind.name, schema, (record) => ({ name: nameFor(keyOf(record)) }));
  return {
    nameFor,
    recordIn,
    all: (tx: ReadTransaction) => tx.find('resource', by.resourceKind(kind.name)).flatMap((one) => recordIn(one) ?? []),
    get: (tx: ReadTransaction, key = '') => tx.find('resource', by.name(nameFor(key))).map(recordIn)[0],
    remove: (tx: WriteTransaction, key: string): void => removeResource(tx, nameFor(key)),
    put: (tx: WriteTransaction, random: Random, record: MessageShape<Schema>): void =>
      putResource(tx, random, kind, resourceOf(record)),
  };
}

/** Creates or replaces the resource with this name, and declares its kind. */
export function putResource(
  tx: WriteTransaction,
  random: Random,
  kind: { readonly name: string; readonly description: string },
  { annotations, payload }: Resource,
): void {
  declareKind(tx, random, kind.name, kind.description);
  const [old] = tx.find('resource', by.name(annotations?.name ?? ''));
  const base = old ?? create(ResourceSchema, { id: newId(random), kind: kind.name });
  if (old === undefined) tx.create('resource', { ...base, annotations, payload });
  else tx.update('resource', { ...base, annotations, payload });
}

export function removeResource(tx: WriteTransaction, name: string): void {
  for (const { id } of tx.find('resource', by.name(name))) tx.remove('resource', id);
}

/** Creates the extension that resources of this kind need, unless it exists. */
export function declareKind(tx: WriteTransaction, random: Random, name: string, description: string): void {
  if (tx.find('extension', by.name(name)).length > 0) return;
  tx.create('extension', create(ExtensionSchema, { id: newId(random), annotations: { name }, description }));
}
