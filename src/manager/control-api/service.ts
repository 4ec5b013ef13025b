import {
  create,
  JobStatusSchema,
  ServiceSchema,
  UpdateServiceRequest_Rollback,
  VersionSchema,
  runtimeName,
  timestampFromMs,
  withServiceDefaults,
  type ListServicesRequest,
  type Service,
  type ServiceSpec,
  type Version,
  noteRead,
} from '../../api/index.js';
import { newId, refusal } from '../../base/index.js';
import { keptRecords, volumePatterns } from '../../features/data/model/index.js';
import { PLAN_LABEL } from '../../features/labels/model/labels.js';
import { isCleared } from '../../features/start-order/model/index.js';
import type { CallContext } from '../../rpc/index.js';
import { lossIdsInLabel } from '../../specs/losses.js';
import { by, deepFreeze, type ReadTransaction, type WriteTransaction } from '../../store/index.js';
import { pauseIfFailureLeaves } from '../../specs/member-departures.js';
import { admitServiceSpec } from './admission.js';
import {
  commit,
  required,
  type ChangeContext,
  type ControlContext,
  type Handlers,
  type ServiceChange,
  type ServiceDraft,
  type ServiceReview,
} from './deps.js';
import { missing } from './errors.js';
import { choice, commonChecks, commonChoices, firstChoice, oneOf, passing, type Check } from './filters.js';
import { continuesWatch, keepsPreviousSpec, withPreviousSpecOf } from './rollback-target.js';
import { serviceStatusHandlers } from './service-status.js';
import { checkUnchangeable, metaFor, rolledBack, updated } from './service-update.js';
import { checkService, storeService } from './service-write.js';
import { isJob, validateServiceSpec } from './validate-service.js';

export function serviceHandlers(
  control: ControlContext,
): Handlers<
  'getService' | 'listServices' | 'createService' | 'updateService' | 'removeService' | 'listServiceStatuses'
> {
  return {
    getService: async ({ serviceId, insertDefaults }) => {
      if (serviceId === '') throw missing('service_id');
      const service = noteRead(control.store.view((tx) => required(tx, 'service', serviceId)));
      if (!insertDefaults || service.spec === undefined) return { service };
      return { service: { ...service, spec: withServiceDefaults(service.spec) } };
    },
    listServices: async ({ filters }, { signal }) => {
      const candidates = control.store.view((tx) =>
        tx.find('service', firstChoice([...commonChoices(filters), choice(filters?.runtimes, by.runtime)])),
      );
      return { services: (await passing(control, signal, candidates, serviceChecks(filters))).map(noteRead) };
    },
    ...changingHandlers(control),
    ...serviceStatusHandlers(control),
  };
}

function changingHandlers(control: ControlContext): Handlers<'createService' | 'updateService' | 'removeService'> {
  const write = async (change: ServiceChange, lose: readonly string[], call: CallContext, seen?: Version) => {
    if (asksForPlan(change.spec)) await refusePlan(control, change, call.signal);
    if (control.recordExistingVolumes !== undefined && control.store.view((tx) => mayHaveLocalVolumes(tx, change))) {
      const review = control.store.view((tx) => reviewService(tx, control, change));
      await control.recordExistingVolumes(review, call.signal);
    }
    const named = [...lose, ...lossIdsInLabel(change.spec?.annotations)];
    const checkLosses = await control.gate?.ofService(change, named, call.signal);
    return await commit(control, call, (tx) => {
      const draft = draftService(tx, control, change, seen);
      // An outdated request only seems to lose what others have added. The store refuses it, and its client retries.
      if (draft.after.meta?.version?.index === draft.before?.meta?.version?.index) checkLosses?.(tx, draft);
      return { service: storeService(tx, control, draft) };
    });
  };
  return {
    createService: ({ spec, lose }, call) => write({ serviceId: '', spec, rollback: false }, lose, call),
    updateService: (request, call) => {
      const { serviceId, serviceVersion, spec } = request;
      const rollback = request.rollback === UpdateServiceRequest_Rollback.PREVIOUS;
      if (serviceId === '' || serviceVersion === undefined)
        return Promise.reject(missing('service_id', 'service_version'));
      return write({ serviceId, spec, rollback }, request.lose, call, serviceVersion);
    },
    removeService: async ({ serviceId }, call) => {
      if (serviceId === '') throw missing('service_id');
      await commit(control, call, (tx) => removeService(tx, control, required(tx, 'service', serviceId)));
      return {};
    },
  };
}

/** Spares other services a second review. */
function mayHaveLocalVolumes(tx: ReadTransaction, { serviceId: id, spec }: ServiceChange): boolean {
  return volumePatterns({ id, spec }).length > 0 || keptRecords(tx, spec).length > 0;
}

/** Checks a change of a service as the Control service does, without making it. */
export function reviewService(tx: ReadTransaction, control: ChangeContext, change: ServiceChange): ServiceReview {
  const draft = draftService(tx, control, change);
  checkService(tx, control, draft);
  return draft;
}

/**
 * Validates a requested spec, and returns the service that would result.
 * @param seen the version on which an update is based. By default, the current one.
 */
export function draftService(
  tx: ReadTransaction,
  control: ChangeContext,
  change: ServiceChange,
  seen?: Version,
): ServiceDraft {
  const draft = newDraft(tx, control, change, seen);
  // The checks compute what they read of a frozen spec only once.
  deepFreeze(draft.after.spec);
  return draft;
}

function newDraft(
  tx: ReadTransaction,
  control: ChangeContext,
  { serviceId, spec: requested, rollback }: ServiceChange,
  seen?: Version,
): ServiceDraft {
  const before = serviceId === '' ? undefined : required(tx, 'service', serviceId);
  validateServiceSpec(requested, control.checkTemplate);
  const spec = prepared(tx, control, requested, before);
  const draft = { before, spec, requested, isRollback: rollback };
  if (before === undefined) return { ...draft, after: newService(control, spec) };
  checkUnchangeable(before, spec);
  const version = seen ?? before.meta?.version ?? create(VersionSchema);
  const kept = rollback ? undefined : control.automation?.keptByRequest(requested, spec, before);
  if (kept !== undefined) return { ...draft, after: { ...before, meta: metaFor(before, version), spec: kept } };
  const nowMs = control.clock.nowMs();
  const changed = rollback
    ? rolledBack(before, version, nowMs, (previous) => restored(tx, control, previous, before))
    : updated(before, spec, version, nowMs);
  const tasksOf = () => tx.find('task', by.service(serviceId));
  // As in Docker, a second rollback undoes the first, unless that would start a version that still waits for its turn.
  const keeps = rollback
    ? !isCleared(before, tasksOf)
    : keepsPreviousSpec(before, spec, tasksOf, nowMs) || continuesWatch(tx, before, spec);
  const safe = keeps ? withPreviousSpecOf(before, changed) : changed;
  return { ...draft, after: withMemory(tx, control, safe) };
}

export function removeService(
  tx: WriteTransaction,
  { automation, clock }: Pick<ChangeContext, 'automation' | 'clock'>,
  service: Service,
): void {
  pauseIfFailureLeaves(tx, service, clock.nowMs());
  automation?.beforeRemoval(tx, service);
  tx.remove('service', service.id);
}

/** Docker has no such label. */
export function asksForPlan(spec: ServiceSpec | undefined): boolean {
  return (spec?.annotations?.labels[PLAN_LABEL] ?? 'false') !== 'false';
}

/** Refuses a change whose label asks only for a plan. The error contains the plan. */
async function refusePlan(control: ControlContext, change: ServiceChange, signal: AbortSignal): Promise<void> {
  const annotations = change.spec?.annotations;
  if (control.plan === undefined || annotations === undefined) return;
  const { [PLAN_LABEL]: _request, ...labels } = annotations.labels;
  const spec = change.spec && { ...change.spec, annotations: { ...annotations, labels } };
  const text = await control.plan({ ...change, spec }, signal);
  throw refusal(`only planned, because of the label ${PLAN_LABEL}; nothing was changed\n${text}`);
}

function withMemory(
  tx: ReadTransaction,
  { automation }: Pick<ControlContext, 'automation'>,
  service: Service,
): Service {
  const { previousSpec } = service;
  if (automation === undefined || previousSpec === undefined) return service;
  return { ...service, previousSpec: automation.remembered(tx, previousSpec, service.spec) };
}

function prepared(
  tx: ReadTransaction,
  { automation }: Pick<ControlContext, 'automation'>,
  spec: ServiceSpec,
  old: Service | undefined,
): ServiceSpec {
  const byPerson = admitServiceSpec(tx, spec, old);
  return automation === undefined ? byPerson : automation.prepared(tx, byPerson, old);
}

function restored(
  tx: ReadTransaction,
  { automation }: Pick<ControlContext, 'automation'>,
  previous: ServiceSpec,
  old: Service,
): ServiceSpec {
  const byPerson = admitServiceSpec(tx, previous, old);
  return automation === undefined ? byPerson : automation.restored(tx, byPerson, old);
}

function newService(control: Pick<ControlContext, 'clock' | 'random'>, spec: NonNullable<Service['spec']>): Service {
  const service = create(ServiceSchema, { id: newId(control.random), spec, specVersion: {} });
  if (!isJob(spec)) return service;
  const jobStatus = create(JobStatusSchema, {
    jobIteration: create(VersionSchema),
    lastExecution: timestampFromMs(control.clock.nowMs()),
  });
  return { ...service, jobStatus };
}

function serviceChecks(filters: ListServicesRequest['filters']): readonly Check<Service>[] {
  return [
    ...commonChecks(filters, (service: Service) => service.spec?.annotations),
    oneOf(filters?.runtimes, (service: Service) =>
      service.spec?.task?.runtime.case === undefined ? undefined : runtimeName(service.spec.task),
    ),
  ];
}
