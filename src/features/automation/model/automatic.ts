import {
  causeInReason,
  ChangeNote_Kind,
  ChangeNoteSchema,
  create,
  readSince,
  ServiceSpecSchema,
  UpdateStatus_UpdateState,
  VersionSchema,
  withLabels,
  type ChangeNote,
  type Cluster,
  type Service,
  type ServiceSpec,
  type Version,
} from '../../../api/index.js';
import { AUTO_LABEL, HOLD_LABEL } from './labels.js';

/** Why a manager changes a service. */
export interface AutomaticCause {
  /** `data`: new versions of secrets or configs. `rollback`: its stack goes back to a revision. */
  readonly kind: keyof typeof KINDS;
  /** For a rollback: whether the start order does not apply. */
  readonly isExempt: boolean;
  /** The reason as users see it. */
  readonly reason: string;
}

/** An automatic change of a service by a manager. */
export interface AutomaticChange extends AutomaticCause {
  /** Whoever read the service at this version or later has seen the last change by a user. */
  readonly knownFrom: bigint;
  /** The service's `specVersion` after the change. If it has another one, the service was changed again since. */
  readonly specVersion: bigint;
}

const KINDS = { other: ChangeNote_Kind.OTHER, data: ChangeNote_Kind.DATA, rollback: ChangeNote_Kind.ROLLBACK } as const;
const KIND_NAMES = Object.keys(KINDS) as readonly AutomaticCause['kind'][];

const VALUE = /^(\d{1,20})-(\d{1,20}) (.*)$/s;

/** The automatic change that produced the service's current spec; undefined if a user set it. */
export function automaticChange({ spec, specVersion, changes }: Service): AutomaticChange | undefined {
  const match = VALUE.exec(labelOf(spec));
  if (match === null) return undefined;
  const [sentence, knownFrom = 0, version = 0, reason = ''] = match;
  if (BigInt(version) !== (specVersion?.index ?? 0n)) return undefined;
  const note = changes.find((each) => each.sentence === sentence);
  const kind = KIND_NAMES.find((name) => KINDS[name] === note?.kind) ?? 'other';
  const cause = note === undefined ? causeInReason(reason) : { kind, isExempt: note.isExempt, reason };
  return { ...cause, knownFrom: BigInt(knownFrom), specVersion: BigInt(version) };
}

/**
 * Returns the service with an automatically changed spec. A user's update still succeeds if it is based on the version
 * before this change.
 * @param previous the spec that a rollback restores; `kept` leaves it unchanged.
 */
export function changedByItself(
  old: Service,
  spec: ServiceSpec,
  cause: AutomaticCause,
  previous: ServiceSpec | 'kept' | undefined = old.spec,
): Service {
  const { updateStatus: _, ...kept } = old;
  const knownFrom = automaticChange(old)?.knownFrom ?? lastChangeByPerson(old);
  const before = old.specVersion ?? create(VersionSchema);
  const specVersion = create(VersionSchema, { index: old.meta?.version?.index ?? 0n });
  const current = labelled(spec, { ...cause, knownFrom, specVersion: specVersion.index });
  // The caller may keep the previous spec anyway.
  const changes = [
    noteOn(current, cause),
    ...old.changes.filter(({ sentence }) => sentence === labelOf(old.previousSpec)),
  ];
  const changed = { ...kept, spec: current, specVersion, changes };
  if (previous === 'kept') return changed;
  // A failed update may restore this spec automatically, so its label must be correct too.
  const previousSpec = labelled(previous ?? create(ServiceSpecSchema), {
    ...cause,
    knownFrom,
    specVersion: before.index,
    reason: `taken back: ${cause.reason}`,
  });
  return { ...changed, previousSpec, previousSpecVersion: before, changes: [...changes, noteOn(previousSpec, cause)] };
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

/** The new service, as one that a manager creates automatically. */
export function madeByItself(service: Service, cause: AutomaticCause): Service {
  const spec = labelled(service.spec ?? create(ServiceSpecSchema), { ...cause, knownFrom: 0n, specVersion: 0n });
  return { ...service, spec, changes: [noteOn(spec, cause)] };
}

/** Whether automatic changes are on hold. */
export function isHeld(cluster: Cluster | undefined): boolean {
  return cluster?.spec?.annotations?.labels[HOLD_LABEL] !== undefined;
}

function labelled(spec: ServiceSpec, { knownFrom, specVersion, reason }: AutomaticChange): ServiceSpec {
  return withLabels(spec, { [AUTO_LABEL]: `${knownFrom}-${specVersion} ${reason}` });
}

function labelOf(spec: ServiceSpec | undefined): string {
  return spec?.annotations?.labels[AUTO_LABEL] ?? '';
}

function noteOn(spec: ServiceSpec, { kind, isExempt }: AutomaticCause): ChangeNote {
  return create(ChangeNoteSchema, { sentence: labelOf(spec), kind: KINDS[kind], isExempt });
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
