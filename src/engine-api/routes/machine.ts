import { ApiError, Filters, jsonResponse, passOn, type HttpHandler, type Method, type Route } from '../http/index.js';
import type { RouteContext } from './context.js';
import { CopiedNetworks, type NetworkedContainer } from './copied-networks.js';
import { lookUpDigest } from './distribution.js';
import { guardedRemoval } from './guarded-removals.js';
import { guardedStart } from './guarded-starts.js';
import type { MachineEngine } from './machine-engine.js';
import { taskAccessRoutes } from './task-access.js';
import { withoutTaskFiles, type MountingContainer } from './task-files.js';

/** Requests about the machine of an engine. */
const REQUESTS: readonly (readonly [Method, string])[] = [
  ['GET', '/containers/*'],
  ['HEAD', '/containers/*'],
  ['POST', '/containers/*'],
  ['PUT', '/containers/*'],
  ['DELETE', '/containers/*'],
  ['GET', '/images/*'],
  ['POST', '/images/*'],
  ['DELETE', '/images/*'],
  ['GET', '/exec/*'],
  ['POST', '/exec/*'],
  ['GET', '/plugins'],
  ['GET', '/plugins/*'],
  ['POST', '/plugins/*'],
  ['DELETE', '/plugins/*'],
  ['GET', '/system/df'],
  ['POST', '/build'],
  ['POST', '/build/*'],
  ['POST', '/commit'],
];

/** More such requests. Without an engine, these have no route at all. */
const ENGINE_ONLY: readonly (readonly [Method, string])[] = [
  ['POST', '/session'],
  ['POST', '/grpc'],
];

/** Routes about this machine. Its engine answers them; without an engine, errors say where to ask instead. */
export function machineRoutes(context: RouteContext): readonly Route[] {
  const { machine, prunes } = context;
  if (machine === undefined) {
    return [
      ...taskAccessRoutes(context, { inspect: refuse, other: refuse }),
      ...REQUESTS.map(([method, path]) => ({ method, path, handler: refuse })),
      { method: 'POST', path: '/auth', handler: refuseLogin },
      { method: 'GET', path: '/distribution/*', handler: refuseDistribution },
    ];
  }
  const handler: HttpHandler = async (request) => passOn(request);
  return [
    { method: 'GET', path: '/containers/json', handler: listContainers(machine) },
    {
      method: 'POST',
      path: '/containers/prune',
      handler: (request) => prunes?.containers(request) ?? handler(request),
    },
    { method: 'POST', path: '/images/prune', handler: (request) => prunes?.images(request) ?? handler(request) },
    { method: 'POST', path: '/containers/:id/start', handler: guardedStart(context, machine) },
    { method: 'POST', path: '/containers/:id/restart', handler: guardedStart(context, machine) },
    { method: 'DELETE', path: '/containers/:id', handler: guardedRemoval(context, machine) },
    ...taskAccessRoutes(context, { inspect: inspectContainer(machine), other: handler }),
    ...[...REQUESTS, ...ENGINE_ONLY].map(([method, path]) => ({ method, path, handler })),
    { method: 'POST', path: '/auth', handler },
    { method: 'GET', path: '/distribution/*', handler: lookUpDigest(context, machine) },
  ];
}

/** Label on the containers of tasks. Source: Docker. */
const TASK_LABEL = 'com.docker.swarm.task';

type EngineContainer = NetworkedContainer & MountingContainer;

/**
 * The engine is not in the swarm itself: it does not know which containers belong to tasks, has other names for
 * swarm networks, and takes secrets for mounts. This list corrects that.
 */
function listContainers(machine: MachineEngine): HttpHandler {
  return async (request) => {
    const isTask = Filters.parse(request.query).boolean('is-task');
    const networks = await CopiedNetworks.of(machine, request.signal);
    const query = Filters.replace(networks.query(request.query), 'is-task', []);
    const containers = await machine.json<readonly EngineContainer[]>(
      { method: 'GET', path: '/containers/json', query, version: request.version },
      request.signal,
    );
    const wanted = containers.filter(
      ({ Labels }) => isTask === undefined || Object.hasOwn(Labels ?? {}, TASK_LABEL) === isTask,
    );
    return jsonResponse(
      200,
      wanted.map((container) => networks.container(withoutTaskFiles(container))),
    );
  };
}

function inspectContainer(machine: MachineEngine): HttpHandler {
  return async (request) => {
    const networks = await CopiedNetworks.of(machine, request.signal);
    const { query, version } = request;
    const path = `/containers/${encodeURIComponent(request.params['id'] ?? '')}/json`;
    const container = await machine.json<EngineContainer>({ method: 'GET', path, query, version }, request.signal);
    return jsonResponse(200, networks.container(withoutTaskFiles(container)));
  };
}

const refuse: HttpHandler = async ({ path, params }) => {
  // `docker inspect` tries containers and images first, and continues with services and nodes only after this error.
  const name = path.endsWith('/json') ? (params['id'] ?? /^(.+)\/json$/.exec(params['*'] ?? '')?.[1]) : undefined;
  if (name !== undefined) {
    throw new ApiError('not-found', `No such ${path.slice(1, path.indexOf('s/'))}: ${name}`);
  }
  throw new ApiError(
    'not-implemented',
    'this engine manages a swarm only: containers, images and plugins are kept by the engines of the nodes ' +
      '(docker service ps shows which node runs a task). For containers here too, start swarmd with --executor docker',
  );
};

/** After a login, the CLI stores the credentials and sends them with each service created `--with-registry-auth`. */
const refuseLogin: HttpHandler = async () => {
  throw new ApiError(
    'not-implemented',
    'this engine asks no registry: log in through the engine of a node (docker -H unix:///var/run/docker.sock login …), ' +
      'then use docker service create --with-registry-auth here; or let the swarm keep the login: swarmctl registry login',
  );
};

/** Managers do not contact registries. After this error, clients use the image name as given. */
const refuseDistribution: HttpHandler = async ({ params }) => {
  const image = (params['*'] ?? '').replace(/\/json$/, '');
  throw new ApiError(
    'system',
    `the digest of image ${image} is not looked up: nodes resolve images when they pull them`,
  );
};
