import {
  create,
  JobStatusSchema,
  UpdateStatusSchema,
  UpdateStatus_UpdateState,
  VersionSchema,
  timestampFromMs,
  seenAt,
  stackOf,
  withOwnLogin,
  changesOnlyDeprecatedNetworks,
  type Meta,
  type Service,
  type ServiceSpec,
  type Version,
} from '../../api/index.js';
import { refusal } from '../../base/index.js';
import { asByPerson, mayOverrule } from '../../features/automation/model/index.js';
import { keptMountsOf, withKeptMounts } from '../../specs/kept-mounts.js';
import { isScaling, scaledFromAfter, withRaisedCount } from '../../specs/scaling.js';
import { hasStopPhase } from '../../specs/stops.js';
import { equalTaskSpecs } from '../../specs/task-dirty.js';
import { unimplemented } from './errors.js';

/** Refuses a new mode or name. The deprecated list of networks may change only with the template's, or by force. */
export function checkUnchangeable(old: Service, spec: ServiceSpec): void {
  const present = old.spec;
  if (changesOnlyDeprecatedNetworks(spec, present) && spec.task?.forceUpdate === present?.task?.forceUpdate) {
    throw unimplemented('networks must be migrated to TaskSpec before being changed');
  }
  if (present?.mode.case !== spec.mode.case) throw unimplemented('service mode change is not allowed');
  if ((present?.annotations?.name ?? '') !== (spec.annotations?.name ?? '')) {
    throw unimplemented('renaming services is not supported');
  }
  if (hasStopPhase(old) && stackOf(spec) === undefined) {
    throw refusal('a stopped service cannot leave its stack: start it first, with swarmctl stack start');
  }
}

/** The service with a new spec. The current spec becomes the previous one. */
export function updated(old: Service, spec: ServiceSpec, version: Version, nowMs: number): Service {
  const { updateStatus: _, previousSpec: __, previousSpecVersion: ___, ...kept } = old;
  return {
    ...nextRun(kept, nowMs),
    meta: metaFor(old, version),
    spec: sharing(spec, old.spec),
    scaledFrom: scaledFromAfter(old, spec),
    // The version before this update, so it always differs from the object's own version. Do not compare the two.
    specVersion: create(VersionSchema, { index: old.meta?.version?.index ?? 0n }),
    ...(old.spec === undefined ? {} : { previousSpec: asByPerson(withOwnLogin(old.spec, old)) }),
    ...(old.specVersion === undefined ? {} : { previousSpecVersion: old.specVersion }),
  };
}

/**
 * The service with current and previous spec swapped. A raised replica count stays, unless that was the last change.
 * FailedPrecondition when there is no previous spec.
 */
export function rolledBack(
  old: Service,
  version: Version,
  nowMs: number,
  prepare: (previous: ServiceSpec) => ServiceSpec,
): Service {
  if (old.previousSpec === undefined) {
    throw refusal(`service ${old.id} does not have a previous spec`);
  }
  const { spec: _, specVersion: __, previousSpecVersion: ___, ...kept } = old;
  const previous = prepare(old.previousSpec);
  const spec = isScaling(old.spec, previous) ? previous : withRaisedCount(previous, old);
  return {
    ...nextRun(kept, nowMs),
    meta: metaFor(old, version),
    // Copied, because `seenAt` relies on every change of a spec storing a new object.
    spec: { ...spec },
    scaledFrom: scaledFromAfter(old, spec),
    ...(old.previousSpecVersion === undefined ? {} : { specVersion: old.previousSpecVersion }),
    ...(old.spec === undefined ? {} : { previousSpec: asByPerson(withOwnLogin(old.spec, old)) }),
    ...(old.specVersion === undefined ? {} : { previousSpecVersion: old.specVersion }),
    updateStatus: create(UpdateStatusSchema, {
      state: UpdateStatus_UpdateState.ROLLBACK_STARTED,
      message: 'manually requested rollback',
      startedAt: timestampFromMs(nowMs),
    }),
  };
}

/** The meta for an update by a person who has seen this version. */
export function metaFor(old: Service, version: Version): Meta {
  return old.meta !== undefined && mayOverrule(old, version) ? old.meta : seenAt(old, version);
}

/** Every update of a job starts a new iteration. */
function nextRun(service: Service, nowMs: number): Service {
  const { jobStatus } = service;
  return {
    ...service,
    ...(jobStatus === undefined
      ? {}
      : {
          jobStatus: create(JobStatusSchema, {
            jobIteration: create(VersionSchema, { index: (jobStatus.jobIteration?.index ?? 0n) + 1n }),
            lastExecution: timestampFromMs(nowMs),
          }),
        }),
  };
}

/** Reuses the old task template when the new one is equal, so that tasks keep sharing one object. */
function sharing(spec: ServiceSpec, old: ServiceSpec | undefined): ServiceSpec {
  const task = old?.task && withKeptMounts(old.task, keptMountsOf(spec.task));
  return task !== undefined && equalTaskSpecs(task, spec.task) ? { ...spec, task } : spec;
}
