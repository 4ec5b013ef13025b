import {
  create,
  encodedLength,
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
import { invalid, newId, refusal } from '../../base/index.js';
import { asByPerson } from '../../features/automation/model/index.js';
import { checkOneNodePerVolume, withDataPin } from '../../features/data/model/local-data.js';
import { checkVolumeOwners } from '../../features/data/model/volume-owner.js';
import { PLAN_LABEL } from '../../features/explain/model/index.js';
import { holdsPrivatePort } from '../../features/ports/model/index.js';
import { checkHosts } from '../../features/proxy/model/checks.js';
import { withProxyNetwork } from '../../features/proxy/model/index.js';
import { keepingWayBack } from '../../features/start-order/model/index.js';
import { checkOrder } from '../../features/start-order/model/service-order.js';
import { sameEndpointSpec } from '../../specs/task-dirty.js';
import {
  by,
  deepFreeze,
  TRANSACTION_BYTES_MAX,
  type ReadTransaction,
  type WriteTransaction,
} from '../../store/index.js';
import {
  commit,
  required,
  written,
  type ChangeContext,
  type ControlContext,
  type Handlers,
  type ServiceChange,
  type ServiceReview,
} from './deps.js';
import { alreadyExists, missing } from './errors.js';
import { choice, commonChecks, commonChoices, firstChoice, oneOf, passing, type Check } from './filters.js';
import { checkIngress, checkNetworks, checkPorts, checkReferences } from './service-references.js';
import { serviceStatusHandlers } from './service-status.js';
import { checkUnchangeable, metaFor, rolledBack, updated } from './service-update.js';
import { isJob, validateServiceSpec } from './validate-service.js';

/**
 * Maximum size of a service. It must fit into one transaction, and so must each of its tasks, with room left for
 * status, networks and addresses.
 */
const SERVICE_BYTES_MAX = TRANSACTION_BYTES_MAX - 64 * 2 ** 10;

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
  return {
    createService: async (request, call) => {
      const { spec } = request;
      if (asksForPlan(spec)) await refusePlan(control, { serviceId: '', spec, rollback: false }, call.signal);
      return await commit(control, call, (tx) => ({
        service: storeService(tx, control, spec, { before: undefined, after: checkedNew(tx, control, spec) }),
      }));
    },
    updateService: async (request, call) => {
      const { serviceId, serviceVersion, spec } = request;
      const rollback = request.rollback === UpdateServiceRequest_Rollback.PREVIOUS;
      if (serviceId === '' || serviceVersion === undefined) throw missing('service_id', 'service_version');
      if (asksForPlan(spec)) await refusePlan(control, { serviceId, spec, rollback }, call.signal);
      return await commit(control, call, (tx) => {
        const before = required(tx, 'service', serviceId);
        const after = checkedUpdate(tx, control, { serviceId, serviceVersion, spec, rollback });
        return { service: storeService(tx, control, spec, { before, after }) };
      });
    },
    removeService: async ({ serviceId }, call) => {
      if (serviceId === '') throw missing('service_id');
      await commit(control, call, (tx) => removeService(tx, control, required(tx, 'service', serviceId)));
      return {};
    },
  };
}

/** Checks a change of a service as the Control service does, without making it. An empty id means a new service. */
export function reviewService(
  tx: ReadTransaction,
  control: ChangeContext,
  { serviceId, spec, rollback }: ServiceChange,
): ServiceReview {
  if (serviceId === '') return { before: undefined, after: checkedNew(tx, control, spec) };
  const before = required(tx, 'service', serviceId);
  const serviceVersion = before.meta?.version ?? create(VersionSchema);
  return { before, after: checkedUpdate(tx, control, { serviceId, serviceVersion, spec, rollback }) };
}

/** Makes a change that has passed its checks, and does what the labels of the request ask for. */
export function storeService(
  tx: WriteTransaction,
  { automation }: ChangeContext,
  requested: ServiceSpec | undefined,
  review: ServiceReview,
): Service {
  if (review.before === undefined) tx.create('service', review.after);
  else tx.update('service', review.after);
  automation?.fulfil(tx, requested, review);
  return written(tx, 'service', review.after.id);
}

export function removeService(tx: WriteTransaction, { automation }: ChangeContext, service: Service): void {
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

function checkedNew(tx: ReadTransaction, control: ChangeContext, requested: ServiceSpec | undefined): Service {
  validateServiceSpec(requested, control.checkTemplate);
  const spec = prepared(tx, control, requested, undefined);
  checkNetworks(tx, spec);
  checkPorts(tx, spec, undefined, control.successorOf);
  checkIngress(tx, spec);
  checkReferences(tx, spec);
  checkName(tx, spec.annotations?.name ?? '');
  const service = newService(control, spec);
  checkHosts(tx, service, undefined, control.successorOf);
  checkVolumeOwners(tx, service);
  checkOrder(tx, service);
  checkSize(service);
  return service;
}

function checkedUpdate(
  tx: ReadTransaction,
  control: ChangeContext,
  change: ServiceChange & { readonly serviceVersion: Version },
): Service {
  const { serviceId, serviceVersion, rollback } = change;
  validateServiceSpec(change.spec, control.checkTemplate);
  checkNetworks(tx, withProxyNetwork(tx, change.spec));
  const old = required(tx, 'service', serviceId);
  const spec = prepared(tx, control, change.spec, old);
  if (!sameEndpointSpec(spec.endpoint, old.spec?.endpoint) || holdsPrivatePort(spec.task)) {
    checkPorts(tx, spec, serviceId, control.successorOf);
  }
  checkReferences(tx, spec);
  checkUnchangeable(old, spec);
  const kept = rollback ? undefined : control.automation?.keptByRequest(change.spec, spec, old);
  if (kept !== undefined) return { ...old, meta: metaFor(old, serviceVersion), spec: kept };
  const nowMs = control.clock.nowMs();
  const changed = rollback
    ? rolledBack(old, serviceVersion, nowMs, (previous) => restored(tx, control, previous, old))
    : updated(old, spec, serviceVersion, nowMs);
  const safe = keepingWayBack(old, changed, () => tx.find('task', by.service(serviceId)));
  const service = withMemory(tx, control, safe);
  checkHosts(tx, service, old.spec, control.successorOf);
  checkVolumeOwners(tx, service);
  if (!rollback) checkOrder(tx, service, old);
  checkIngress(tx, service.spec);
  checkSize(service);
  return service;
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
  const byPerson = withDataPin(tx, withProxyNetwork(tx, asByPerson(spec)), old);
  const ready = automation === undefined ? byPerson : automation.prepared(tx, byPerson, old);
  checkOneNodePerVolume(tx, ready, old);
  return ready;
}

function restored(
  tx: ReadTransaction,
  { automation }: Pick<ControlContext, 'automation'>,
  previous: ServiceSpec,
  old: Service,
): ServiceSpec {
  const byPerson = withDataPin(tx, withProxyNetwork(tx, asByPerson(previous)), old);
  return automation === undefined ? byPerson : automation.restored(tx, byPerson, old);
}

function checkSize(service: Service): void {
  deepFreeze(service.spec);
  const bytes = encodedLength(ServiceSchema, service);
  if (bytes <= SERVICE_BYTES_MAX) return;
  const what = service.previousSpec === undefined ? '' : ' with its previous spec';
  throw invalid(`the service is too large: ${bytes} bytes${what}, ${SERVICE_BYTES_MAX} are allowed`);
}

/** Clients match on the first half of the text. */
function checkName(tx: ReadTransaction, name: string): void {
  if (tx.find('service', by.name(name)).length > 0) {
    throw alreadyExists(`name conflicts with an existing object: service ${name} already exists`);
  }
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
