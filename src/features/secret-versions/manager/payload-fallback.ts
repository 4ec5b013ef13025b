import { isPaused, withLabels, type Service, type ServiceSpec } from '../../../api/index.js';
import { sameTaskSpec } from '../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { FALLBACK_LABEL } from '../model/labels.js';
import { referencesOf, withCurrentData, withCurrentNames, withReferences, type TableReference } from './references.js';
import { recoveryMs, taskDigest } from '../../stacks/model/index.js';
import { versionOf, type Payload } from './payload-versions.js';

/** Why a service names old data, such as `db.v1`, although its user asked for `db`. */
interface Fallback {
  /** The id of the data with which its update failed. Any other new data are rolled out. */
  readonly triedId: string;
  /** Whether that update changed nothing but data. */
  readonly wasAlone: boolean;
}

/** By the id of the old data. The label reads `OLD:TRIED[:alone],…`. */
export function fallbacksOf(spec: ServiceSpec | undefined): ReadonlyMap<string, Fallback> {
  const entries = spec?.annotations?.labels[FALLBACK_LABEL]?.split(',').map((entry) => entry.split(':')) ?? [];
  return new Map(entries.map(([id = '', triedId = '', alone]) => [id, { triedId, wasAlone: alone !== undefined }]));
}

function withFallbacks(spec: ServiceSpec, fallbacks: ReadonlyMap<string, Fallback>): ServiceSpec {
  const entries = [...fallbacks].map(([id, { triedId, wasAlone }]) => `${id}:${triedId}${wasAlone ? ':alone' : ''}`);
  const value = entries.length === 0 ? undefined : entries.join();
  return value === spec.annotations?.labels[FALLBACK_LABEL] ? spec : withLabels(spec, { [FALLBACK_LABEL]: value });
}

/** Removes the record of failed data. A user who rolls back by hand has chosen the old data. */
export function withoutFallbacks(spec: ServiceSpec): ServiceSpec {
  return withFallbacks(spec, new Map());
}

interface FailureScope {
  /** The ids of data that the failed update did not introduce. They are rolled out again at once. */
  readonly unrelatedIds: readonly string[];
  /** False if the service only goes back because another one of its stack has failed. */
  readonly isCause: boolean;
}

/**
 * The spec to which a service returns if `tried` fails. It keeps its old data until a version after the tried one
 * exists.
 */
export function asFallback(
  tx: ReadTransaction,
  earlier: ServiceSpec,
  tried: ServiceSpec | undefined,
  { unrelatedIds, isCause }: FailureScope = { unrelatedIds: [], isCause: true },
): ServiceSpec {
  const fallbacks = new Map<string, Fallback>();
  for (const reference of referencesOf(earlier)) {
    const current = currentData(tx, reference);
    if (current === undefined || current.id === reference.id) continue;
    const other = counterpart(tx, reference, tried);
    const { id, name } = other ?? reference;
    const known = fallbacksOf(other === undefined ? earlier : tried).get(id);
    if (name === current.name) {
      const wasAlone = isCause && taskDigest(withDataOf(tx, earlier, tried).task) === taskDigest(tried?.task);
      fallbacks.set(reference.id, { triedId: unrelatedIds.includes(id) ? reference.id : id, wasAlone });
    } else if (known !== undefined) fallbacks.set(reference.id, known);
  }
  return withFallbacks(withCurrentNames(tx, earlier), fallbacks);
}

/** The spec with the newest data, except those that have failed already and that `retries` does not select. */
export function withDueData(
  tx: ReadTransaction,
  spec: ServiceSpec,
  retries: (fallback: Fallback) => boolean = () => false,
): ServiceSpec {
  if (spec.annotations?.labels[FALLBACK_LABEL] === undefined) return withCurrentData(tx, spec);
  const fallbacks = fallbacksOf(spec);
  const due = withReferences(withCurrentData(tx, spec), (table, reference) => {
    const fallback = fallbacks.get(reference.id);
    const current = currentData(tx, { ...reference, table });
    if (fallback === undefined || current === undefined) return reference;
    return current.id !== fallback.triedId || retries(fallback) ? current : reference;
  });
  return due === spec ? spec : withFallbacksInUse(due);
}

function withFallbacksInUse(spec: ServiceSpec): ServiceSpec {
  const ids = new Set(referencesOf(spec).map(({ id }) => id));
  return withFallbacks(spec, new Map([...fallbacksOf(spec)].filter(([id]) => ids.has(id))));
}

/** The data for a user's update. New tasks try failed data again, unless those were clearly the cause. */
export function withDataForUpdate(
  tx: ReadTransaction,
  spec: ServiceSpec,
  old: Service | undefined,
  nowMs: number,
): ServiceSpec {
  return withDueData(tx, withFallbacksInUse(spec), ({ wasAlone }) => {
    if (old === undefined || sameTaskSpec(spec.task, old.spec?.task)) return false;
    return !wasAlone || isPaused(old) || recoveryMs(tx, old, nowMs) !== undefined;
  });
}

/** The spec with the versions of its secrets and configs that the other one has. */
export function withDataOf(tx: ReadTransaction, spec: ServiceSpec, other: ServiceSpec | undefined): ServiceSpec {
  return withReferences(spec, (table, reference) => counterpart(tx, { ...reference, table }, other) ?? reference);
}

/** The spec's reference to any version of the same secret or config. */
function counterpart(
  tx: ReadTransaction,
  reference: TableReference,
  spec: ServiceSpec | undefined,
): TableReference | undefined {
  const others = referencesOf(spec);
  const currentId = currentData(tx, reference)?.id ?? reference.id;
  return (
    others.find(({ id }) => id === reference.id) ?? others.find((other) => currentData(tx, other)?.id === currentId)
  );
}

/** The newest version of the data. */
export function currentData(tx: ReadTransaction, { table, id }: TableReference): TableReference | undefined {
  const payload: Payload | undefined = tx.get(table, id);
  const name = payload && versionOf(payload);
  const current = name === undefined ? payload : tx.find(table, by.name(name))[0];
  return current && { table, id: current.id, name: current.spec?.annotations?.name ?? '' };
}
