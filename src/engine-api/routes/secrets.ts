import { configSpecFromJson, configToJson, secretSpecFromJson, secretToJson } from '../convert/index.js';
import {
  ApiError,
  Filters,
  jsonListResponse,
  jsonResponse,
  readJsonBody,
  versionParameter,
  type HttpRequest,
  type Route,
} from '../http/index.js';
import { commonFilters } from './common-filters.js';
import { managerCall, type RouteContext } from './context.js';
import { resolve } from './resolve.js';

export function secretRoutes(context: RouteContext): readonly Route[] {
  return [
    {
      method: 'GET',
      path: '/secrets',
      handler: async (request) => {
        const filters = Filters.parse(request.query, ['id', 'name', 'names', 'label']);
        const { control, options } = managerCall(context, request);
        const { secrets } = await control.listSecrets(
          { filters: { ...commonFilters(filters), names: [...filters.get('names')] } },
          options,
        );
        return jsonListResponse(secrets, secretToJson, context.clock);
      },
    },
    {
      method: 'POST',
      path: '/secrets/create',
      handler: async (request) => {
        const body = await readJsonBody(request);
        const { control, options } = managerCall(context, request);
        const { secret } = await control.createSecret({ spec: secretSpecFromJson(body, request.version) }, options);
        return jsonResponse(201, { ID: secret?.id ?? '' });
      },
    },
    {
      method: 'GET',
      path: '/secrets/:id',
      handler: async (request) => {
        const { control, options } = managerCall(context, request);
        return jsonResponse(200, secretToJson(await resolve(control, 'secret', idOf(request), options)));
      },
    },
    {
      method: 'POST',
      path: '/secrets/:id/update',
      handler: async (request) => {
        const body = await readJsonBody(request);
        const index = versionOf(request, 'invalid secret version');
        const { control, options } = managerCall(context, request);
        const spec = secretSpecFromJson(body, request.version);
        const { id: secretId } = await resolve(control, 'secret', idOf(request), options);
        await control.updateSecret({ secretId, secretVersion: { index }, spec }, options);
        return { status: 200 };
      },
    },
    {
      method: 'DELETE',
      path: '/secrets/:id',
      handler: async (request) => {
        const { control, options } = managerCall(context, request);
        const { id: secretId } = await resolve(control, 'secret', idOf(request), options);
        await control.removeSecret({ secretId }, options);
        return { status: 204 };
      },
    },
  ];
}

export function configRoutes(context: RouteContext): readonly Route[] {
  return [
    {
      method: 'GET',
      path: '/configs',
      handler: async (request) => {
        const filters = Filters.parse(request.query, ['id', 'name', 'label']);
        const { control, options } = managerCall(context, request);
        const { configs } = await control.listConfigs({ filters: commonFilters(filters) }, options);
        return jsonListResponse(configs, configToJson, context.clock);
      },
    },
    {
      method: 'POST',
      path: '/configs/create',
      handler: async (request) => {
        const body = await readJsonBody(request);
        const { control, options } = managerCall(context, request);
        const { config } = await control.createConfig({ spec: configSpecFromJson(body, request.version) }, options);
        return jsonResponse(201, { ID: config?.id ?? '' });
      },
    },
    {
      method: 'GET',
      path: '/configs/:id',
      handler: async (request) => {
        const { control, options } = managerCall(context, request);
        return jsonResponse(200, configToJson(await resolve(control, 'config', idOf(request), options)));
      },
    },
    {
      method: 'POST',
      path: '/configs/:id/update',
      handler: async (request) => {
        const body = await readJsonBody(request);
        const index = versionOf(request, 'invalid config version');
        const { control, options } = managerCall(context, request);
        const spec = configSpecFromJson(body, request.version);
        const { id: configId } = await resolve(control, 'config', idOf(request), options);
        await control.updateConfig({ configId, configVersion: { index }, spec }, options);
        return { status: 200 };
      },
    },
    {
      method: 'DELETE',
      path: '/configs/:id',
      handler: async (request) => {
        const { control, options } = managerCall(context, request);
        const { id: configId } = await resolve(control, 'config', idOf(request), options);
        await control.removeConfig({ configId }, options);
        return { status: 204 };
      },
    },
  ];
}

function idOf(request: HttpRequest): string {
  return request.params['id'] ?? '';
}

/** As in Docker, the error for a bad version is shorter for secrets and configs. */
function versionOf(request: HttpRequest, refusal: string): bigint {
  try {
    return versionParameter(request.query, () => refusal);
  } catch (error) {
    throw new ApiError('invalid-parameter', refusal, error);
  }
}
