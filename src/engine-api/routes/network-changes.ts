import {
  create,
  DriverSchema,
  networkDriverScope,
  NO_NETWORK_PLUGINS,
  OVERLAY_DRIVER,
  type NetworkSpec,
} from '../../api/index.js';
import { argv, commandLine } from '../../base/index.js';
import { ipamProblems, networkSpecFromJson } from '../convert/index.js';
import {
  ApiError,
  jsonResponse,
  passOn,
  readJsonBody,
  type HttpAnswer,
  type HttpRequest,
  type JsonObject,
  type Route,
} from '../http/index.js';
import { managerCall, type RouteContext } from './context.js';
import type { MachineEngine } from './machine-engine.js';
import { OWN_NAMES } from './network-filter.js';
import { findAnyNetwork, knownNetworks } from './network-lookup.js';
import { pruneNetworks } from './network-prune.js';

/** Routes that create and remove networks. */
export function networkChangeRoutes(context: RouteContext): readonly Route[] {
  return [
    { method: 'POST', path: '/networks/create', handler: (request) => createNetwork(context, request) },
    { method: 'POST', path: '/networks/prune', handler: (request) => pruneNetworks(context, request) },
    { method: 'DELETE', path: '/networks/:id', handler: (request) => removeNetwork(context, request) },
  ];
}

async function createNetwork(context: RouteContext, request: HttpRequest): Promise<HttpAnswer> {
  const body = await readJsonBody(request);
  const spec = networkSpecFromJson(body);
  const { isManager } = context.node.status();
  const name = spec.annotations?.name ?? '';
  if (isManager) await checkNetworkName(context, request, name);
  if (keeperOf(body, spec, isManager, context.machine !== undefined) === 'machine') {
    const { name: driver = '' } = spec.driverConfig ?? {};
    const isPlugin = driver !== '' && networkDriverScope(spec.driverConfig) === 'unknown';
    return isPlugin && context.machine !== undefined
      ? createByPlugin(context.machine, request, driver)
      : passOn(request);
  }
  if (!request.version.lessThan('1.44')) checkIpam(spec);
  if (!request.version.lessThan('1.48') && body.optionalBoolean('EnableIPv4') === false) {
    throw new ApiError('invalid-parameter', 'IPv4 cannot be disabled in a Swarm scoped network');
  }
  await checkMachineNames(context, request, name);
  const { control, options } = managerCall(context, request);
  const { network } = await control.createNetwork({ spec }, options);
  return jsonResponse(201, { Id: network?.id ?? '', Warning: '' });
}

/**
 * Creates a network with a plugin of the engine, unless its networks span nodes. Older engines fail for such a plugin,
 * whereas Engine 29 creates a network that only this machine knows.
 */
async function createByPlugin(machine: MachineEngine, request: HttpRequest, driver: string): Promise<HttpAnswer> {
  const body: unknown = JSON.parse(new TextDecoder().decode(await request.body()));
  const { version, signal } = request;
  const unsupported = new ApiError(
    'system',
    `network driver ${driver} is not supported in swarm mode, because it is a plugin with global scope: across nodes, use overlay`,
  );
  const created = await machine
    .json<{ readonly Id: string }>({ method: 'POST', path: '/networks/create', body, version }, signal)
    .catch((error: unknown) => {
      // The engine leaves such a network to its own swarm mode, which is off. Only its text says so.
      throw error instanceof ApiError && error.message.includes('not a swarm manager') ? unsupported : error;
    });
  const path = `/networks/${created.Id}`;
  const { Scope } = await machine.json<{ readonly Scope?: string }>({ method: 'GET', path }, signal);
  if (Scope !== 'global') return jsonResponse(201, created);
  await machine.json({ method: 'DELETE', path }, signal);
  throw unsupported;
}

async function checkNetworkName(context: RouteContext, request: HttpRequest, name: string): Promise<void> {
  const { control, options } = managerCall(context, request);
  const { networks } = await control.listNetworks({ filters: { names: [name] } }, options);
  if (networks.length > 0) throw nameTaken(name);
}

/** Reports all problems at once. Clients below API 1.44 get the cluster's error, which names only the first. */
function checkIpam({ ipam }: NetworkSpec): void {
  const problems = ipamProblems(ipam?.configs ?? []);
  if (problems.length === 0) return;
  const list = problems.map((problem) => (problems.length === 1 ? problem : `* ${problem}`)).join('\n');
  throw new ApiError('invalid-parameter', `invalid network config:\n${list}`);
}

/** Refuses a name that this machine's engine already uses, as Docker does: commands on this node could mean either. */
async function checkMachineNames(context: RouteContext, request: HttpRequest, name: string): Promise<void> {
  if (context.machine === undefined) return;
  const { machine } = await knownNetworks(context, request);
  if (!machine.some((network) => network.Name === name)) return;
  throw nameTaken(
    name,
    `: it belongs to this machine alone. Choose another name, or "${commandLine(argv`docker network rm ${name}`)}" first`,
  );
}

function nameTaken(name: string, remedy = ''): ApiError {
  return new ApiError('conflict', `network with name ${name} already exists${remedy}`);
}

const NOT_A_MANAGER =
  'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.';

/**
 * Decides whether the cluster or the machine creates a network. Makes the checks that Docker makes before it asks the
 * cluster.
 */
function keeperOf(body: JsonObject, spec: NetworkSpec, isManager: boolean, hasMachine: boolean): 'cluster' | 'machine' {
  const name = spec.annotations?.name ?? '';
  if (OWN_NAMES.has(name)) {
    throw new ApiError('forbidden', `operation is not permitted on predefined ${name} network `);
  }
  const scope = body.string('Scope');
  const driver = spec.driverConfig?.name ?? '';
  if (driver === OVERLAY_DRIVER && !isManager) throw new ApiError('forbidden', NOT_A_MANAGER);
  if (name.trim() === '') throw new ApiError('invalid-parameter', 'invalid name: name is empty');
  if (body.boolean('ConfigOnly')) {
    checkConfigOnly(spec, scope);
    return ofMachine(hasMachine);
  }
  if (spec.configFrom.case !== undefined) checkConfigFrom(spec);
  const reach = networkDriverScope({ ...create(DriverSchema), name: driver === '' ? 'bridge' : driver });
  if (reach === 'unknown') {
    // The engine may have a plugin of that name.
    if (hasMachine && scope !== 'swarm') return 'machine';
    throw new ApiError('not-found', `plugin ${JSON.stringify(driver)} not found: ${NO_NETWORK_PLUGINS}`);
  }
  if (reach === 'global' && scope === 'local') {
    throw new ApiError('forbidden', `cannot downgrade network scope for ${driver} networks`);
  }
  if (spec.ingress && reach !== 'global') {
    throw new ApiError('forbidden', 'Ingress network can only be global scope network');
  }
  return reach === 'local' && scope !== 'swarm' ? ofMachine(hasMachine) : 'cluster';
}

function ofMachine(hasMachine: boolean): 'machine' {
  if (hasMachine) return 'machine';
  throw new ApiError('not-implemented', LOCAL_NETWORK);
}

const LOCAL_NETWORK =
  'networks of a single machine are made by its own engine: --driver overlay or --scope swarm makes one of the cluster';

/** A network that only holds settings for others is local to one machine. */
function checkConfigOnly(spec: NetworkSpec, scope: string): void {
  if (spec.ingress || spec.internal || spec.attachable || scope !== '') {
    throw new ApiError(
      'forbidden',
      'configuration network can only contain network specific fields. Network operator fields like [ ingress | internal | attachable | scope ] are not supported.',
    );
  }
  if (spec.configFrom.case !== undefined) {
    throw new ApiError('forbidden', 'a configuration network cannot depend on another configuration network');
  }
}

function checkConfigFrom(spec: NetworkSpec): void {
  const labels = Object.keys(spec.annotations?.labels ?? {});
  const options = Object.keys(spec.ipam?.driver?.options ?? {});
  if (spec.ipv6Enabled || [labels, options, spec.ipam?.configs ?? []].some(({ length }) => length > 0)) {
    throw new ApiError(
      'forbidden',
      'user specified configurations are not supported if the network depends on a configuration network',
    );
  }
  if (Object.keys(spec.driverConfig?.options ?? {}).length > 0) {
    throw new ApiError(
      'forbidden',
      'network driver options are not supported if the network depends on a configuration network',
    );
  }
}

async function removeNetwork(context: RouteContext, request: HttpRequest): Promise<HttpAnswer> {
  const given = request.params['id'] ?? '';
  if (OWN_NAMES.has(given)) {
    throw new ApiError('forbidden', `${given} is a pre-defined network and cannot be removed`);
  }
  const found = await findAnyNetwork(context, request, given);
  if (found === undefined) throw new ApiError('not-found', `network ${given} not found`);
  if (found.keeper === 'machine') return passOn(request, { path: `/networks/${found.network.Id}` });
  const { control, options } = managerCall(context, request);
  await control.removeNetwork({ networkId: found.network.id }, options);
  return { status: 204 };
}
