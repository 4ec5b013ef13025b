import { timingSafeEqual } from 'node:crypto';

import {
  AnnotationsSchema,
  ConfigSchema,
  create,
  hasOwnLabels,
  labelError,
  nameOf,
  SecretSchema,
  type Annotations,
  type Config,
  type ConfigSpec,
  type Secret,
  type SecretSpec,
  type Version,
} from '../../../api/index.js';
import { Code, invalid, isSwarmError, newId, SwarmError, type Random } from '../../../base/index.js';
import { by, TRANSACTION_BYTES_MAX, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { countOf, wrongLabel } from '../feature.js';
import { IGNORED_LABEL, VERSION_LABEL, VERSION_OF_LABEL, VERSIONS_LABEL } from '../model/labels.js';

export type PayloadTable = 'secret' | 'config';
export type Payload = Secret | Config;
export type PayloadSpec = SecretSpec | ConfigSpec;

/** Source: SwarmKit. */
const NAME_LENGTH_MAX = 64;

/** Source: SwarmKit. */
const ONLY_LABELS = 'only updates to Labels are allowed';

const VERSIONS_MAX = 100;

export const MANAGERS_LABELS: readonly string[] = [VERSION_LABEL, VERSION_OF_LABEL, IGNORED_LABEL];

/** A value of {@link IGNORED_LABEL}. */
export const EMPTY_DATA = 'empty data';

/** Space in a transaction for everything except the old and the new data. */
const OVERHEAD_BYTES = 32 * 2 ** 10;

/**
 * Number of versions to keep, including the current one; undefined if the data cannot change. @throws SwarmError that
 * names the label.
 */
export function versionsKept(spec: PayloadSpec | undefined): number | undefined {
  const value = labelsOf(spec)[VERSIONS_LABEL];
  if (spec === undefined || value === undefined) return undefined;
  const kept = countOf(VERSIONS_LABEL, value, 1, VERSIONS_MAX);
  if (spec.$typeName === 'docker.swarmkit.v1.SecretSpec' && spec.driver !== undefined) {
    throw wrongLabel(VERSIONS_LABEL, value, `the driver ${spec.driver.name} provides the data of this secret`);
  }
  checkLength(value, `${spec.annotations?.name ?? ''}.v1`);
  return kept;
}

function checkLength(value: string, name: string): void {
  if (name.length <= NAME_LENGTH_MAX) return;
  const problem = `the name is too long to derive the name of the old data, ${name}, which may have ${NAME_LENGTH_MAX} characters`;
  throw wrongLabel(VERSIONS_LABEL, value, problem);
}

/** The name of the data that this is an old version of; undefined for current data. */
export function versionOf({ spec }: Payload): string | undefined {
  return labelsOf(spec)[VERSION_OF_LABEL];
}

/** The spec to store for a request: users cannot change the labels that managers write. */
export function preparedPayload<T extends PayloadSpec>(spec: T, old: Payload | undefined): T {
  const before: Record<string, string | undefined> = { ...labelsOf(old?.spec), [IGNORED_LABEL]: ignoredIn(spec, old) };
  const given = labelsOf(spec);
  if (spec.annotations !== undefined && MANAGERS_LABELS.every((label) => given[label] === before[label])) return spec;
  const labels = { ...given };
  for (const label of MANAGERS_LABELS) {
    const value = before[label];
    if (value === undefined) delete labels[label];
    else labels[label] = value;
  }
  return { ...spec, annotations: { ...(spec.annotations ?? create(AnnotationsSchema)), labels } };
}

/**
 * The part of a request that has no effect. It is stored in a label, because these responses have no field for a
 * warning.
 */
function ignoredIn(spec: PayloadSpec, old: Payload | undefined): string | undefined {
  const given = labelsOf(spec);
  const before = labelsOf(old?.spec);
  if (given[VERSIONS_LABEL] === undefined) {
    const isMistyped = given[VERSION_LABEL] !== undefined && given[VERSION_LABEL] !== before[VERSION_LABEL];
    return isMistyped ? VERSION_LABEL : undefined;
  }
  // On the wire, an empty file looks like an update of labels only. It is recognised by changing no label, and by
  // lacking the managers' labels, which a client that had read the object would repeat.
  const asksNothing = Object.keys({ ...given, ...before }).every(
    (label) => given[label] === (MANAGERS_LABELS.includes(label) ? undefined : before[label]),
  );
  return spec.data.length === 0 && asksNothing ? EMPTY_DATA : undefined;
}

/**
 * Stores changed data beside the old: the old object keeps its id and is renamed, as in `db.v1`, and a new one takes
 * its name. Returns the id of the new one; undefined if the request does not need one.
 */
export function storeNewVersion(
  tx: WriteTransaction,
  change: {
    readonly table: PayloadTable;
    readonly old: Payload;
    readonly spec: PayloadSpec;
    readonly version: Version;
    /** Rejects a spec that no new object may have. */
    readonly validate: () => void;
    readonly random: Random;
  },
): string | undefined {
  const { table, old, spec, version, validate, random } = change;
  const name = old.spec?.annotations?.name ?? '';
  const data = old.spec?.data ?? new Uint8Array();
  // A request that only changes labels may omit the data. The comparison must not reveal anything about a secret.
  const isSame = spec.data.length === 0 || (spec.data.length === data.length && timingSafeEqual(spec.data, data));
  if (isSame || spec.annotations?.name !== name || versionOf(old) !== undefined) return undefined;
  if (versionsKept(spec) === undefined) {
    // Objects without any of our labels get stock Docker's refusal, word for word.
    if (!hasOwnLabels(spec.annotations) && !hasOwnLabels(old.spec?.annotations)) return undefined;
    throw invalid(unversionedText(table, name));
  }
  validate();
  const value = labelsOf(spec)[VERSIONS_LABEL] ?? '';
  const number = numberOf(tx, table, old);
  const oldName = `${name}.v${number}`;
  checkLength(value, oldName);
  if (tx.find(table, by.name(oldName)).length > 0) {
    throw wrongLabel(VERSIONS_LABEL, value, `the old data would be called ${oldName}, but there is such a ${table}`);
  }
  const bytes = data.length + spec.data.length;
  if (bytes > TRANSACTION_BYTES_MAX - OVERHEAD_BYTES) {
    const most = TRANSACTION_BYTES_MAX - OVERHEAD_BYTES;
    const text = `the old and new data of ${table} ${name} have ${bytes} bytes; both must fit into one transaction, which is limited to ${most}`;
    throw invalid(`${text}: create a ${table} with another name for the new data`);
  }
  if (old.meta?.version?.index !== version.index) throw new SwarmError(Code.UNKNOWN, 'update out of sequence');
  const oldLabels = { ...labelsOf(old.spec), [VERSION_LABEL]: String(number), [VERSION_OF_LABEL]: name };
  const newLabels = { ...labelsOf(spec), [VERSION_LABEL]: String(number + 1) };
  const id = newId(random);
  const renamed = renamedPayload(old, { name: oldName, labels: oldLabels });
  const annotations = create(AnnotationsSchema, { name, labels: newLabels });
  if (table === 'secret') {
    tx.update('secret', renamed as Secret);
    tx.create('secret', create(SecretSchema, { id, spec: { ...(spec as SecretSpec), annotations } }));
  } else {
    tx.update('config', renamed as Config);
    tx.create('config', create(ConfigSchema, { id, spec: { ...(spec as ConfigSpec), annotations } }));
  }
  return id;
}

/** The refusal of new data with its remedy. Managers leave that out for objects without any of our labels. */
export function withVersionsRemedy(
  error: unknown,
  table: PayloadTable,
  old: Payload,
  labels: Record<string, string>,
): unknown {
  const isPlain = !hasOwnLabels(create(AnnotationsSchema, { labels })) && !hasOwnLabels(old.spec?.annotations);
  return isPlain && isSwarmError(error, Code.INVALID_ARGUMENT) ? invalid(unversionedText(table, nameOf(old))) : error;
}

/** Stock's refusal of new data, followed by the remedy. */
function unversionedText(table: PayloadTable, name: string): string {
  return `${ONLY_LABELS}: to change the data of ${table} ${name}, give it the label ${VERSIONS_LABEL}="3"`;
}

function renamedPayload(old: Payload, changes: Pick<Annotations, 'name' | 'labels'>): Payload {
  const annotations = { ...(old.spec?.annotations ?? create(AnnotationsSchema)), ...changes };
  return { ...old, spec: old.spec && { ...old.spec, annotations } } as Payload;
}

/** The version number of the current data. A manager that does not know the label may have dropped it. */
function numberOf(tx: ReadTransaction, table: PayloadTable, current: Payload): number {
  const known = Number(labelsOf(current.spec)[VERSION_LABEL] ?? 0);
  const earlier = oldVersions(tx, table, current.spec?.annotations?.name ?? '');
  return Math.max(known || 1, ...earlier.map((old) => Number(labelsOf(old.spec)[VERSION_LABEL] ?? 0) + 1));
}

/** The existing old versions, oldest first. */
export function oldVersions(tx: ReadTransaction, table: PayloadTable, name: string): readonly Payload[] {
  const found: readonly Payload[] = tx.find(table, by.namePrefix(`${name}.v`));
  const number = (payload: Payload): number => Number(labelsOf(payload.spec)[VERSION_LABEL] ?? 0);
  return found.filter((payload) => versionOf(payload) === name).sort((a, b) => number(a) - number(b));
}

function labelsOf(spec: PayloadSpec | undefined): Readonly<Record<string, string>> {
  return spec?.annotations?.labels ?? {};
}

/** Why the labels of a secret or config have no effect. */
export function payloadProblem(spec: PayloadSpec | undefined): string | undefined {
  return labelError(versionsKept, spec)?.message;
}
