import {
  create,
  AnnotationsSchema,
  ConfigSchema,
  nameOf,
  SecretSchema,
  SecretSpecSchema,
  TaskState,
  type Config,
  type ConfigSpec,
  type Secret,
  type SecretSpec,
  type Version,
  seenAt,
} from '../../api/index.js';
import { invalid, newId } from '../../base/index.js';
import { updateWait } from '../../specs/waits.js';
import { by, type Objects, type WriteTransaction } from '../../store/index.js';
import { written, type ChangeContext } from './deps.js';
import { alreadyExists, counted } from './errors.js';
import { validateConfigSpec, validateSecretSpec } from './validate-payload.js';

type Table = 'secret' | 'config';
type Spec = SecretSpec | ConfigSpec;

export function createPayload<T extends Table>(
  tx: WriteTransaction,
  { automation, random }: ChangeContext,
  table: T,
  given: Spec,
): Objects[T] {
  validate(given);
  const id = newId(random);
  const name = given.annotations?.name ?? '';
  const spec = automation?.preparedPayload(given, undefined) ?? given;
  if (tx.find(table, by.name(name)).length > 0) throw alreadyExists(`${table} ${name} already exists`);
  if (isSecretSpec(spec)) tx.create('secret', create(SecretSchema, { id, spec }));
  else tx.create('config', create(ConfigSchema, { id, spec }));
  return written(tx, table, id);
}

/** Returns the object that has the name now. It is a new one if the labels let the data change. */
export function updatePayload<T extends Table>(
  tx: WriteTransaction,
  { automation }: ChangeContext,
  table: T,
  { old, given, version }: { readonly old: Objects[T]; readonly given: Spec; readonly version: Version },
): Objects[T] {
  const spec = automation?.preparedPayload(given, old) ?? given;
  const newId = automation?.storeNewVersion(tx, table, { old, spec, version, validate: () => validate(given) });
  if (newId === undefined) tx.update(table, relabelled(old, spec, version));
  return written(tx, table, newId ?? old.id);
}

function validate(spec: Spec): void {
  if (isSecretSpec(spec)) validateSecretSpec(spec);
  else validateConfigSpec(spec);
}

function isSecretSpec(spec: Spec): spec is SecretSpec {
  return spec.$typeName === SecretSpecSchema.typeName;
}

/**
 * A secret or config with the labels of the new spec: an update may change nothing else. The spec may repeat the same
 * data, as stack deployments do.
 */
function relabelled<T extends Secret | Config>(old: T, spec: SecretSpec | ConfigSpec, version: Version): T {
  const present = old.spec;
  const annotations = present?.annotations ?? create(AnnotationsSchema);
  const sameData = spec.data.length === 0 || sameBytes(spec.data, present?.data ?? new Uint8Array());
  if (present === undefined || annotations.name !== (spec.annotations?.name ?? '') || !sameData) {
    throw invalid('only updates to Labels are allowed');
  }
  const labels = spec.annotations?.labels ?? {};
  return { ...old, meta: seenAt(old, version), spec: { ...present, annotations: { ...annotations, labels } } };
}

/** Refuses to remove a secret or config that services refer to, or that old tasks need for restarts during a wait. */
export function checkUnused(tx: WriteTransaction, context: ChangeContext, kind: Table, payload: Secret | Config): void {
  const reference = kind === 'secret' ? by.referencedSecret(payload.id) : by.referencedConfig(payload.id);
  const waiting = tx
    .find('task', reference)
    .filter(({ desiredState }) => desiredState <= TaskState.RUNNING)
    .flatMap(({ serviceId }) => tx.get('service', serviceId) ?? [])
    .filter((service) => updateWait(service) !== undefined);
  const referring = new Set([...tx.find('service', reference), ...waiting]);
  const users = [...referring].filter((service) => context.automation?.isHistory(tx, service) !== true);
  if (users.length === 0) return;
  const names = users.map(nameOf).join(', ');
  const name = payload.spec?.annotations?.name ?? '';
  throw invalid(`${kind} '${name}' is in use by the following ${counted('service', users.length)}: ${names}`);
}

/** Takes equally long for any two arrays of the same length, so that timing reveals nothing about a secret. */
function sameBytes(one: Uint8Array, other: Uint8Array): boolean {
  if (one.length !== other.length) return false;
  let difference = 0;
  for (let at = 0; at < one.length; at++) difference |= (one[at] ?? 0) ^ (other[at] ?? 0);
  return difference === 0;
}
