import {
  addressUsageIn,
  addressUsageQuestion,
  isPredefinedNetwork,
  serviceNetworks,
  type Network,
  type ServiceSpec,
} from '../../api/index.js';
import { formatSubnet, within } from '../../base/index.js';
import { balancerToJson, joinedNetworkToJson, networkResourceToJson, type JoinedState } from '../convert/index.js';
import {
  ApiError,
  Filters,
  jsonListResponse,
  jsonResponse,
  passOn,
  booleanParameter,
  type HttpAnswer,
  type HttpRequest,
  type HttpResponse,
  type Route,
} from '../http/index.js';
import { managerCall, type RouteContext } from './context.js';
import { networkChangeRoutes } from './network-changes.js';
import { networkFilter, OWN_NAMES } from './network-filter.js';
import { findAnyNetwork, knownNetworks, networkFinder, type MachineNetwork } from './network-lookup.js';

const ENDPOINTS_TIMEOUT_MS = 5_000;
const FILTERS = ['dangling', 'driver', 'id', 'label', 'name', 'scope', 'type'];

/** Routes under `/networks`, for networks of the cluster and, with an engine, of this machine. */
export function networkRoutes(context: RouteContext): readonly Route[] {
  return [
    { method: 'GET', path: '/networks', handler: (request) => listNetworks(context, request) },
    // Docker's clients request this list, and no other, with a trailing slash too.
    { method: 'GET', path: '/networks/', handler: (request) => listNetworks(context, request) },
    { method: 'GET', path: '/networks/:id', handler: (request) => inspectNetwork(context, request) },
    ...networkChangeRoutes(context),
  ];
}

async function listNetworks(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const matches = networkFilter(Filters.parse(request.query, FILTERS));
  const { swarm, machine, strays } = await knownNetworks(context, request, request.query);
  const shown = swarm.filter((network) => !isPredefinedNetwork(network) && matches(network));
  return jsonListResponse<Network | MachineNetwork>(
    [...shown, ...strays, ...machine],
    (network) => ('Id' in network ? network : networkResourceToJson(network)),
    context.clock,
  );
}

async function inspectNetwork(context: RouteContext, request: HttpRequest): Promise<HttpAnswer> {
  const isVerbose = booleanParameter(request.query, 'verbose');
  const given = request.params['id'] ?? '';
  const found = await findAnyNetwork(context, request, given);
  if (found === undefined) throw new ApiError('not-found', `network ${given} not found`);
  if (found.keeper === 'machine') return passOn(request, { path: `/networks/${found.network.Id}` });
  const joined = await joinedState(context, request, found.network.id);
  const listed = await Promise.all(found.copies.map((copy) => containersIn(context, request, copy)));
  const containers = listed.some((one) => one !== null) ? (Object.assign({}, ...listed) as object) : null;
  return jsonResponse(200, {
    ...networkResourceToJson(found.network),
    Containers: joined === undefined ? containers : { ...containers, ...balancerToJson(joined, containers) },
    // The node's own copy lacks the labels that a deployment has changed since.
    ...(joined === undefined ? {} : joinedNetworkToJson({ ...joined, network: found.network }, isVerbose)),
    ...(await addressStatus(context, request, found.network.id)),
  });
}

/** Only the leader knows how many addresses are in use. Without its answer the network is shown anyway. */
async function addressStatus(context: RouteContext, request: HttpRequest, networkId: string): Promise<object> {
  if (request.version.lessThan('1.52') || !context.node.status().isManager) return {};
  const { control, options } = managerCall(context, request);
  const answer = await control
    .getNetwork({ networkId, appdata: addressUsageQuestion() }, options)
    .catch(() => undefined);
  const subnets = addressUsageIn(answer?.network?.extra)?.map(
    ({ subnet, inUse, available }) =>
      [formatSubnet(subnet), { IPsInUse: inUse, DynamicIPsAvailable: available }] as const,
  );
  return subnets === undefined ? {} : { Status: { IPAM: { Subnets: Object.fromEntries(subnets) } } };
}

/** Undefined if this node takes no part in the network, or its network process does not answer. */
async function joinedState(
  context: RouteContext,
  { signal }: HttpRequest,
  id: string,
): Promise<JoinedState | undefined> {
  const joined = context.joinedNetworks().find(({ network }) => network.id === id);
  const endpoints =
    joined && (await within(context.clock, ENDPOINTS_TIMEOUT_MS, signal, joined.endpoints).catch(() => undefined));
  return joined && endpoints && { ...endpoints, network: joined.network };
}

/** Containers of this machine in a cluster network; null if the machine does not take part in it. */
async function containersIn(
  { machine }: RouteContext,
  { signal }: HttpRequest,
  copy: MachineNetwork,
): Promise<object | null> {
  if (machine === undefined) return null;
  const path = `/networks/${copy.Id}`;
  try {
    const { Containers } = await machine.json<{ readonly Containers: object | null }>({ method: 'GET', path }, signal);
    return Containers;
  } catch {
    // The engine removed its copy together with the last container.
    return null;
  }
}

/** Replaces network names in a spec by ids. */
export async function resolveNetworks(
  spec: ServiceSpec,
  context: RouteContext,
  request: HttpRequest,
): Promise<ServiceSpec> {
  const wanted = serviceNetworks(spec);
  if (spec.task === undefined || wanted.length === 0) return spec;
  const { control, options } = managerCall(context, request);
  const find = await networkFinder(control, options);
  const networks = await Promise.all(
    wanted.map(async (attachment) => {
      const network = find(attachment.target);
      if (network === undefined) throw await unknownNetwork(context, request, attachment.target);
      return { ...attachment, target: network.id };
    }),
  );
  if (spec.task.networks.length === 0) return { ...spec, networks };
  // This list has no effect, but clients that read it expect ids of existing networks.
  const beside = spec.networks.flatMap((attachment) => {
    const network = find(attachment.target);
    return network === undefined ? [] : [{ ...attachment, target: network.id }];
  });
  return { ...spec, networks: beside, task: { ...spec.task, networks } };
}

async function unknownNetwork(context: RouteContext, request: HttpRequest, given: string): Promise<ApiError> {
  const text = `network ${given} not found`;
  // The engine has a network of this name, but the cluster has no counterpart.
  if (OWN_NAMES.has(given)) {
    return new ApiError('not-found', `could not find the corresponding predefined swarm network: ${text}`);
  }
  const { machine } = await knownNetworks(context, request);
  if (!machine.some(({ Id, Name }) => Name === given || Id === given)) return new ApiError('system', text);
  return new ApiError(
    'forbidden',
    `The network ${given} cannot be used with services. Only networks scoped to the swarm can be used, such as those created with the overlay driver.`,
  );
}
