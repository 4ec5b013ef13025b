import { create } from './codec/index.js';
import { AUTO_LABEL, HOLD_LABEL } from './labels.js';
import { AnnotationsSchema, ServiceSpecSchema, UpdateStatus_UpdateState, VersionSchema } from './messages.js';
import { readSince } from './read-specs.js';
import type { Cluster, Service, ServiceSpec, Version } from './messages.js';

/** An automatic change of a service by a manager. */
export interface AutomaticChange {
  /** Whoever read the service at this version or later has seen the last change by a user. */
  readonly knownFrom: bigint;
  /** The service's `specVersion` after the change. If it has another one, the service was changed again since. */
  readonly specVersion: bigint;
  readonly reason: string;
}

const VALUE = /^(\d{1,20})-(\d{1,20}) (.*)$/s;

/** The automatic change that produced the service's current spec; undefined if a user set it. */
export function automaticChange({ spec, specVersion }: Service): AutomaticChange | undefined {
  const match = VALUE.exec(spec?.annotations?.labels[AUTO_LABEL] ?? '');
  if (match === null) return undefined;
  const change = { knownFrom: BigInt(match[1] ?? 0), specVersion: BigInt(match[2] ?? 0), reason: match[3] ?? '' };
  return change.specVersion === (specVersion?.index ?? 0n) ? change : undefined;
}

/**
 * Returns the service with an automatically changed spec. A user's update still succeeds if it is based on the version
 * before this change.
 * @param previous the spec that a rollback restores; `kept` leaves it unchanged.
 */
export function changedByItself(
  old: Service,
  spec: ServiceSpec,
  reason: string,
  previous: ServiceSpec | 'kept' | undefined = old.spec,
): Service {
  const { updateStatus: _, ...kept } = old;
  const knownFrom = automaticChange(old)?.knownFrom ?? lastChangeByPerson(old);
  const before = old.specVersion ?? create(VersionSchema);
  const specVersion = create(VersionSchema, { index: old.meta?.version?.index ?? 0n });
  const changed = { ...kept, spec: labelled(spec, { knownFrom, specVersion: specVersion.index, reason }), specVersion };
  if (previous === 'kept') return changed;
  return {
    ...changed,
    // A failed update may restore this spec automatically, so its label must be correct too.
    previousSpec: labelled(previous ?? create(ServiceSpecSchema), {
      knownFrom,
      specVersion: before.index,
      reason: `taken back: ${reason}`,
    }),
    previousSpecVersion: before,
  };
}

/** Whether a user who read the service at `version` may update it, although a manager has changed it since. */
export function mayOverrule(service: Service, version: Version): boolean {
  const change = automaticChange(service);
  return (
    change !== undefined && version.index >= change.knownFrom && version.index <= (service.meta?.version?.index ?? 0n)
  );
}

/** The spec without the label of an automatic change. */
export function asByPerson(spec: ServiceSpec): ServiceSpec {
  return spec.annotations?.labels[AUTO_LABEL] === undefined ? spec : withLabels(spec, { [AUTO_LABEL]: undefined });
}

/** The spec with changed labels; undefined removes a label. */
export function withLabels<T extends Pick<ServiceSpec, 'annotations'>>(
  spec: T,
  changes: Readonly<Record<string, string | undefined>>,
): T {
  const labels: Record<string, string> = { ...spec.annotations?.labels };
  for (const [label, value] of Object.entries(changes)) {
    if (value === undefined) delete labels[label];
    else labels[label] = value;
  }
  return { ...spec, annotations: { ...(spec.annotations ?? create(AnnotationsSchema)), labels } };
}

/** The value of {@link AUTO_LABEL} for a service that a manager creates automatically. */
export function madeByItself(reason: string): string {
  return `0-0 ${reason}`;
}

/** Whether automatic changes are on hold. */
export function isHeld(cluster: Cluster | undefined): boolean {
  return cluster?.spec?.annotations?.labels[HOLD_LABEL] !== undefined;
}

function labelled(spec: ServiceSpec, { knownFrom, specVersion, reason }: AutomaticChange): ServiceSpec {
  return withLabels(spec, { [AUTO_LABEL]: `${knownFrom}-${specVersion} ${reason}` });
}

/** The version from which on readers have seen the current spec. */
function lastChangeByPerson(service: Service): bigint {
  const { meta, specVersion, updateStatus } = service;
  const { ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED } = UpdateStatus_UpdateState;
  const state = updateStatus?.state;
  // A rollback restores the older spec version, which says nothing about the time of the rollback.
  if (state === ROLLBACK_STARTED || state === ROLLBACK_PAUSED || state === ROLLBACK_COMPLETED) {
    return readSince(service) ?? meta?.version?.index ?? 0n;
  }
  return (specVersion?.index ?? 0n) + 1n;
}
