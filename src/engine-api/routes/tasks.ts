import { TaskState } from '../../api/index.js';
import { taskToJson } from '../convert/index.js';
import {
  ApiError,
  Filters,
  jsonListResponse,
  jsonResponse,
  type HttpRequest,
  type HttpResponse,
  type Route,
} from '../http/index.js';
import { commonFilters } from './common-filters.js';
import { managerCall, type RouteContext } from './context.js';
import { resolve, resolveService } from './resolve.js';

const FILTERS = ['id', 'name', 'label', 'service', 'node', 'desired-state', 'runtime', '_up-to-date'];

/** Routes under `/tasks`, except for logs. */
export function taskRoutes(context: RouteContext): readonly Route[] {
  return [
    { method: 'GET', path: '/tasks', handler: (request) => listTasks(context, request) },
    { method: 'GET', path: '/tasks/:id', handler: (request) => inspectTask(context, request) },
  ];
}

async function listTasks(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const filters = Filters.parse(request.query, FILTERS);
  const { control, options } = managerCall(context, request);
  const serviceIds = await Promise.all(
    filters.get('service').map(async (given) => (await resolveService(control, given, false, options)).id),
  );
  const nodeIds = await Promise.all(
    filters.get('node').map(async (given) => (await resolve(control, 'node', given, options)).id),
  );
  const { tasks } = await control.listTasks(
    {
      filters: {
        ...commonFilters(filters),
        serviceIds,
        nodeIds,
        desiredStates: filters.get('desired-state').flatMap(stateFilter),
        upToDate: filters.has('_up-to-date'),
        // Hide tasks of plugins and attachments unless the filter asks for them.
        runtimes: filters.has('runtime') ? [...filters.get('runtime')] : ['container', ''],
      },
    },
    options,
  );
  return jsonListResponse(tasks, taskToJson, context.clock);
}

function stateFilter(given: string): readonly TaskState[] {
  if (given === '') return [];
  const state = TaskState[given.toUpperCase() as keyof typeof TaskState];
  // The enum also maps numbers to names; those are not states.
  if (typeof state === 'number') return [state];
  throw new ApiError('system', `Invalid desired-state filter: '${given}'`);
}

async function inspectTask(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const { control, options } = managerCall(context, request);
  return jsonResponse(200, taskToJson(await resolve(control, 'task', request.params['id'] ?? '', options)));
}
