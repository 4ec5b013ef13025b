import type { ConfigReference, SecretReference, ServiceSpec } from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { VERSION_LABEL } from '../model/labels.js';
import { versionOf, type Payload, type PayloadTable } from './payload-versions.js';

/** A service's reference to a secret or config. */
interface Reference {
  readonly id: string;
  readonly name: string;
}

export interface TableReference extends Reference {
  readonly table: PayloadTable;
}

/** Provides the current names of secrets and configs: a transaction, or a copy of the tables. */
export type Names = Pick<ReadTransaction, 'get'>;

type Resolve = (table: PayloadTable, reference: Reference) => Reference;

/**
 * The spec with current data: a reference to `db` that has the id of old data gets the id of the current `db`. A
 * reference to `db.v1` stays as it is.
 */
export function withCurrentData(tx: ReadTransaction, spec: ServiceSpec): ServiceSpec {
  return withReferences(spec, (table, reference) => {
    if (!isOutdated(tx, table, reference)) return reference;
    const [current] = tx.find(table, by.name(reference.name));
    return current === undefined ? reference : { ...reference, id: current.id };
  });
}

/** The spec as it is remembered: it refers to old data by its current name, such as `db.v1`. */
export function withCurrentNames(tx: Names, spec: ServiceSpec): ServiceSpec {
  return withReferences(spec, (table, reference) => {
    const name = tx.get(table, reference.id)?.spec?.annotations?.name;
    return name === undefined || name === reference.name ? reference : { ...reference, name };
  });
}

/** Whether the reference names newer data than its id points to. */
export function isOutdated(tx: ReadTransaction, table: PayloadTable, { id, name }: Reference): boolean {
  const found: Payload | undefined = tx.get(table, id);
  if (found !== undefined) return versionOf(found) === name;
  // The old data may have been removed before a user sends the spec.
  const [current] = tx.find(table, by.name(name)) as readonly Payload[];
  return current !== undefined && isVersioned(current);
}

function isVersioned({ spec }: Payload): boolean {
  return spec?.annotations?.labels[VERSION_LABEL] !== undefined;
}

/** The ids of all secrets and configs that a spec refers to. */
export function referencedIds(spec: ServiceSpec | undefined): readonly string[] {
  return referencesOf(spec).map(({ id }) => id);
}

export function referencesOf(spec: ServiceSpec | undefined): readonly TableReference[] {
  if (spec?.task?.runtime.case !== 'container') return [];
  const { secrets, configs } = spec.task.runtime.value;
  return [
    ...secrets.map(({ secretId: id, secretName: name }) => ({ table: 'secret' as const, id, name })),
    ...configs.map(({ configId: id, configName: name }) => ({ table: 'config' as const, id, name })),
  ];
}

/** The same object if no reference changes. */
export function withReferences(spec: ServiceSpec, resolve: Resolve): ServiceSpec {
  if (spec.task?.runtime.case !== 'container') return spec;
  const container = spec.task.runtime.value;
  const secrets = container.secrets.map((reference) => resolvedSecret(reference, resolve));
  const configs = container.configs.map((reference) => resolvedConfig(reference, resolve));
  const isSame =
    secrets.every((each, at) => each === container.secrets[at]) &&
    configs.every((each, at) => each === container.configs[at]);
  if (isSame) return spec;
  return { ...spec, task: { ...spec.task, runtime: { case: 'container', value: { ...container, secrets, configs } } } };
}

function resolvedSecret(reference: SecretReference, resolve: Resolve): SecretReference {
  const given = { id: reference.secretId, name: reference.secretName };
  const resolved = resolve('secret', given);
  return resolved === given ? reference : { ...reference, secretId: resolved.id, secretName: resolved.name };
}

function resolvedConfig(reference: ConfigReference, resolve: Resolve): ConfigReference {
  const given = { id: reference.configId, name: reference.configName };
  const resolved = resolve('config', given);
  return resolved === given ? reference : { ...reference, configId: resolved.id, configName: resolved.name };
}
