import {
  create,
  ContainerSpec_PullOptionsSchema,
  nameOf,
  nameServerWarnings,
  stackOf,
  UpdateServiceRequest_Rollback,
  serviceNetworks,
  imageOfSpec,
  withOwnLogin,
  withPullOptions,
  type ContainerSpec,
  type ContainerSpec_PullOptions,
  type Service,
  type ServiceSpec,
} from '../../api/index.js';
import { argv, commandLine } from '../../base/index.js';
import { lossesOfRemoval } from '../../features/deployments/client/removal-losses.js';
import { checkServiceChange } from '../../features/deployments/client/service-checks.js';
import { portWarnings } from '../../features/deployments/client/service-warnings.js';
import { ownerWarnings } from '../../features/data/model/index.js';
import { labelWarnings } from '../../features/labels/manager/index.js';
import { loginLosses, withServerAddress } from '../../features/logins/model/index.js';
import { orderWarnings } from '../../features/start-order/model/index.js';
import { askStockManagerWarnings } from '../../features/labels/model/label-losses.js';
import { checkLossesNamed } from '../../specs/losses.js';
import { stopWarnings } from '../../specs/stops.js';
import { sameEndpointSpec } from '../../specs/task-dirty.js';
import { carryOver, serviceSpecFromJson, serviceToJson } from '../convert/index.js';
import {
  ApiError,
  Filters,
  jsonListResponse,
  jsonResponse,
  readJsonBody,
  booleanParameter,
  versionParameter,
  type HttpRequest,
  type HttpResponse,
  type Route,
} from '../http/index.js';
import { commonFilters } from './common-filters.js';
import { managerCall, type RouteContext } from './context.js';
import type { DeployingClients } from './deploying-clients.js';
import { resolveNetworks } from './networks.js';
import { randomName } from './random-name.js';
import { resolveService } from './resolve.js';

const HOST_MODE = '--publish mode=host';

const FILTERS = ['id', 'name', 'label', 'mode', 'runtime'];

const MODE_WORDS: Readonly<Record<string, string>> = {
  replicated: 'replicated',
  global: 'global',
  replicatedJob: 'replicated-job',
  globalJob: 'global-job',
};

/** Routes under `/services`, except for logs. */
export function serviceRoutes(context: RouteContext, deploying: DeployingClients): readonly Route[] {
  return [
    { method: 'GET', path: '/services', handler: (request) => listServices(context, request) },
    { method: 'GET', path: '/services/:id', handler: (request) => inspectService(context, request) },
    { method: 'POST', path: '/services/create', handler: (request) => createService(context, request) },
    { method: 'POST', path: '/services/:id/update', handler: (request) => updateService(context, request) },
    { method: 'DELETE', path: '/services/:id', handler: (request) => removeService(context, request, deploying) },
  ];
}

async function listServices(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const filters = Filters.parse(request.query, FILTERS);
  const withStatus = !request.version.lessThan('1.41') && booleanParameter(request.query, 'status');
  const { control, options } = managerCall(context, request);
  const { services } = await control.listServices(
    {
      filters: {
        ...commonFilters(filters),
        runtimes: filters.has('runtime') ? [...filters.get('runtime')] : ['container'],
      },
    },
    options,
  );
  const modes = filters.get('mode');
  const chosen = services.filter(
    ({ spec }) => modes.length === 0 || modes.includes(MODE_WORDS[spec?.mode.case ?? ''] ?? ''),
  );
  const toJson = (service: Service): object => serviceToJson(service, request.version);
  if (!withStatus) return jsonListResponse(chosen, toJson, context.clock);
  const { statuses } = await control.listServiceStatuses({ services: chosen.map(({ id }) => id) }, options);
  const byId = new Map(statuses.map((status) => [status.serviceId, status]));
  return jsonListResponse(
    chosen,
    (service) => {
      const status = byId.get(service.id);
      return {
        ...toJson(service),
        ServiceStatus: {
          RunningTasks: status?.runningTasks ?? 0n,
          DesiredTasks: status?.desiredTasks ?? 0n,
          CompletedTasks: status?.completedTasks ?? 0n,
        },
      };
    },
    context.clock,
  );
}

async function inspectService(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const insertDefaults = booleanParameter(request.query, 'insertDefaults');
  const { control, options } = managerCall(context, request);
  return jsonResponse(
    200,
    serviceToJson(await resolveService(control, request.params['id'] ?? '', insertDefaults, options), request.version),
  );
}

async function createService(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const body = await readJsonBody(request);
  const call = managerCall(context, request);
  const given = serviceSpecFromJson(body, request.version, () => randomName(context.random));
  const resolved = await resolveNetworks(given, context, request);
  const spec = withOwnLogin(withPullOptions(resolved, givenLogin(request, given)), undefined);
  const ofChecks = await checkWarnings(context, request, { spec });
  const created = call.control.createService({ spec }, call.options);
  // The warnings are made while the disk writes the service.
  const [{ service }, warnings] = await Promise.all([created, warningsOfNew(context, request, spec)]);
  return jsonResponse(201, { ID: service?.id ?? '', ...warningsToJson([...ofChecks, ...warnings]) });
}

async function warningsOfNew(
  context: RouteContext,
  request: HttpRequest,
  spec: ServiceSpec,
): Promise<readonly string[]> {
  const { control, options } = managerCall(context, request);
  const ofPorts = await portWarnings({ control, call: options }, spec, HOST_MODE);
  const ofManagers = await managerWarnings(context, request, spec);
  const ofOrder = await orderWarnings(control, spec, options);
  return [
    ...digestWarnings(request, spec),
    ...labelWarnings(spec),
    ...nameServerWarnings(spec),
    ...ofPorts,
    ...ofManagers,
    ...ofOrder,
    ...volumeWarnings(context, spec, undefined),
  ];
}

/** What loses nothing is only a warning here, because stock accepts it. The leader refuses the rest. */
async function checkWarnings(
  context: RouteContext,
  request: HttpRequest,
  change: Parameters<typeof checkServiceChange>[1],
): Promise<readonly string[]> {
  const { manager, options } = managerCall(context, request);
  if (manager.explain === undefined) return [];
  const { obstacles, risks } = await checkServiceChange({ explain: manager.explain, call: options }, change);
  return [...obstacles, ...risks];
}

/** They come last, so that the docker command ends with them. */
function volumeWarnings({ node }: RouteContext, spec: ServiceSpec, current: Service | undefined): readonly string[] {
  return node.store()?.view((tx) => ownerWarnings(tx, { id: current?.id ?? '', spec })) ?? [];
}

function managerWarnings(context: RouteContext, request: HttpRequest, spec: ServiceSpec): Promise<readonly string[]> {
  return askStockManagerWarnings(
    spec,
    async (wanted) => {
      const { control, options } = managerCall(context, request);
      return control.listNodes(wanted, options);
    },
    context.node.store()?.view((tx) => loginLosses(tx, spec)),
  );
}

function warningsToJson(warnings: readonly string[]): object {
  return { Warnings: warnings.length === 0 ? null : warnings };
}

/** Docker refuses this update. Its client may have overlooked the list beside the template. */
function networkWarnings(spec: ServiceSpec, present: ServiceSpec | undefined): readonly string[] {
  const wereBeside = present?.task?.networks.length === 0 && present.networks.length > 0;
  if (!wereBeside || serviceNetworks(spec).length > 0) return [];
  return [
    'the service leaves its networks, because the update names none in Networks or TaskTemplate.Networks; roll it back to keep them',
  ];
}

/**
 * Below API 1.30, clients expect the server to pin an image to its digest. This program does not contact registries, so
 * it returns Docker's warning for a failed look-up.
 */
function digestWarnings(request: HttpRequest, spec: ServiceSpec): readonly string[] {
  if (!request.version.lessThan('1.30')) return [];
  if (spec.task?.runtime.case !== 'container') return [];
  const { image } = spec.task.runtime.value;
  if (image.includes('@')) return [];
  return [
    `image ${image} could not be accessed on a registry to record\nits digest. Each node will access ${image} independently,\npossibly leading to different nodes running different\nversions of the image.\n`,
  ];
}

async function updateService(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const body = await readJsonBody(request);
  const index = versionParameter(request.query, (text) => `invalid service version '${text}'`);
  const { control, options } = managerCall(context, request);
  const given = serviceSpecFromJson(body, request.version, () => randomName(context.random));
  const resolved = await resolveNetworks(given, context, request);
  const current = await resolveService(control, request.params['id'] ?? '', false, options);
  const spec = carryOver(request.version, resolved, current.spec);
  const pullOptions =
    givenLogin(request, spec) ?? keptPullOptions(current, request.query.get('registryAuthFrom') ?? '');
  const rollback = rollbackOption(request.query.get('rollback') ?? '');
  const isRollback = rollback === UpdateServiceRequest_Rollback.PREVIOUS;
  const ofChecks = await checkWarnings(context, request, { serviceId: current.id, spec, rollback: isRollback });
  const { service: stored } = await control.updateService(
    {
      serviceId: current.id,
      serviceVersion: { index },
      // A stock leader would store the login of another registry.
      spec: withOwnLogin(withPullOptions(spec, pullOptions), current),
      rollback,
    },
    options,
  );
  const samePorts = sameEndpointSpec(spec.endpoint, current.spec?.endpoint);
  const warnings = [
    ...ofChecks,
    ...digestWarnings(request, spec),
    ...labelWarnings(spec),
    ...nameServerWarnings(spec),
    ...(isRollback ? [] : networkWarnings(spec, current.spec)),
    ...(await managerWarnings(context, request, spec)),
    ...(await orderWarnings(control, spec, options)),
    ...(samePorts ? [] : await portWarnings({ control, call: options }, spec, HOST_MODE)),
    ...stopWarnings(current),
    ...volumeWarnings(context, stored?.spec ?? spec, current),
  ];
  return jsonResponse(200, warningsToJson(warnings));
}

function rollbackOption(given: string): UpdateServiceRequest_Rollback {
  switch (given) {
    case '':
    case 'none':
      return UpdateServiceRequest_Rollback.NONE;
    case 'previous':
      return UpdateServiceRequest_Rollback.PREVIOUS;
    default:
      throw new ApiError('system', `unrecognized rollback option ${given}`);
  }
}

/** Credentials in the request, which nodes receive with the service. */
function givenLogin(request: HttpRequest, spec: ServiceSpec): ContainerSpec_PullOptions | undefined {
  const registryAuth = withServerAddress(request.headers.get('x-registry-auth') ?? '', imageOfSpec(spec.task));
  return registryAuth === '' ? undefined : create(ContainerSpec_PullOptionsSchema, { registryAuth });
}

/** The credentials of the current or previous spec. An update without new credentials keeps them. */
function keptPullOptions(current: Service, from: string): ContainerSpec_PullOptions | undefined {
  if (current.spec?.task?.runtime.case === 'generic') return undefined;
  switch (from) {
    case '':
    case 'spec':
      return containerOf(current.spec).pullOptions;
    case 'previous-spec':
      if (current.previousSpec === undefined) throw new ApiError('system', 'service does not have a previous spec');
      return containerOf(current.previousSpec).pullOptions;
    default:
      throw new ApiError('bad-value', 'unsupported registryAuthFrom value');
  }
}

function containerOf(spec: ServiceSpec | undefined): ContainerSpec {
  if (spec?.task?.runtime.case !== 'container') throw new ApiError('system', 'service does not use container tasks');
  return spec.task.runtime.value;
}

async function removeService(
  context: RouteContext,
  request: HttpRequest,
  deploying: DeployingClients,
): Promise<HttpResponse> {
  const { control, options } = managerCall(context, request);
  const given = request.params['id'] ?? '';
  const service = await resolveService(control, given, false, options);
  // `docker stack rm` removes a whole group one by one too. It sends full ids, where people type names or short ids.
  const mayRemoveStack = given === service.id && stackOf(service.spec) !== undefined && !deploying.hasSent(request);
  if (!mayRemoveStack) {
    const remove = commandLine(argv`swarmctl service rm ${nameOf(service)}`);
    const losses = await lossesOfRemoval({ control, call: options }, [service]);
    checkLossesNamed(
      losses,
      [],
      (ids) => `run ${remove} --lose ${ids}; to remove the whole group, give that command all its services`,
    );
  }
  await control.removeService({ serviceId: service.id }, options);
  return { status: 200 };
}
