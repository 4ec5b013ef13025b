import { CA } from '../../api/index.js';
import { Code, isSwarmError } from '../../base/index.js';
import {
  Guard,
  guardedChecks,
  guardedControl,
  guardedLogs,
  guardedTunnels,
  needsRole,
  refusingClient,
  type Pass,
} from '../../features/users/manager/index.js';
import { hasRole } from '../../features/users/model/index.js';
import { REQUEST_TIMEOUT_MS, type LocalSwarm } from '../cluster/index.js';
import { ApiError, isPassOn, type HttpHandler, type HttpRequest, type Route } from '../http/index.js';
import { engineRoutes, type EventLog, type RouteContext } from '../routes/index.js';
import { remoteTask } from '../routes/task-containers.js';
import { roleOfRoute, WITH_MACHINE } from './route-roles.js';

/** `docker inspect` tries these before services, and continues only after a 404. */
const TRIED_BY_INSPECT = /^\/(images|plugins)\/.+\/json$/;

const ASKED_BY_LOGS = ['GET /containers/:id/json', 'GET /containers/:id/logs'];

/** The routes for a user with the role view or deploy: the usual handlers, with guarded clients and no machine. */
export function limitedRoutes(whole: RouteContext, events: EventLog, pass: Pass): readonly Route[] {
  const guard = new Guard(pass, whole.node.manager());
  const withMachine = {
    ...whole,
    node: guardedNode(whole.node, guard),
    joinedNetworks: () => [],
  };
  const { machine: _, ...context } = withMachine;
  const handlers = new Map(engineRoutes(context, events).map((route) => [nameOf(route), route.handler]));
  return engineRoutes(withMachine, events).map((route) => {
    const name = nameOf(route);
    const role = roleOfRoute(nameOf(route));
    const handle = WITH_MACHINE.includes(name) ? route.handler : onlyInSwarm(handlers.get(name), pass);
    const entersTask = role === 'deploy' && route.path.startsWith('/containers/');
    const hint = ASKED_BY_LOGS.includes(name) ? '; to read logs, use docker service logs SERVICE' : '';
    const handler: HttpHandler = async (request) => {
      if (role === 'admin' || !hasRole(pass.user, role)) {
        const message = needsRole(pass.user, nameOf(request), role).message + hint;
        throw new ApiError(
          request.method === 'GET' && TRIED_BY_INSPECT.test(request.path) ? 'not-found' : 'forbidden',
          message,
        );
      }
      try {
        if (entersTask) await checkTask(context, request, guard);
        return await handle(request);
      } catch (error) {
        const isDenied =
          isSwarmError(error, Code.PERMISSION_DENIED) || (error instanceof ApiError && error.kind === 'forbidden');
        throw isDenied ? new ApiError('forbidden', error.message + hint) : error;
      }
    };
    return { ...route, handler };
  });
}

function nameOf({ method, path }: Pick<HttpRequest, 'method' | 'path'>): string {
  return `${method} ${path}`;
}

/** The tunnel is guarded too, but it opens when the status is already sent. */
async function checkTask(context: RouteContext, request: HttpRequest, guard: Guard): Promise<void> {
  const task = await remoteTask(context, request);
  if (task === undefined) throw new ApiError('not-found', `No such container: ${request.params['id']}`);
  await guard.allowTask(task.id, { signal: request.signal, timeoutMs: REQUEST_TIMEOUT_MS });
}

function onlyInSwarm(handler: HttpHandler | undefined, pass: Pass): HttpHandler {
  return async (request) => {
    try {
      const answer = await handler?.(request);
      if (answer !== undefined && !isPassOn(answer)) return answer;
    } catch (error) {
      if (!(error instanceof ApiError && error.kind === 'not-implemented')) throw error;
    }
    throw needsRole(pass.user, `${nameOf(request)}, for this machine alone,`, 'admin');
  };
}

function guardedNode(node: LocalSwarm, guard: Guard): LocalSwarm {
  const { explain, logs, tunnels, store, nodeId } = node.manager();
  const manager = {
    control: guardedControl(guard),
    explain: explain && guardedChecks(explain, guard),
    ca: refusingClient(CA, guard),
    logs: guardedLogs(logs, guard),
    tunnels: guardedTunnels(tunnels, guard),
    store,
    nodeId,
  };
  const refuse = (): Promise<never> => Promise.reject(needsRole(guard.user, 'changing the node', 'admin'));
  return {
    init: refuse,
    join: refuse,
    leave: refuse,
    unlock: refuse,
    attachments: () => undefined,
    manager: () => manager,
    store: () => store,
    status: () => node.status(),
    subscribe: (listener) => node.subscribe(listener),
    registryAuth: async (image, signal) => node.registryAuth?.(image, signal),
  };
}
