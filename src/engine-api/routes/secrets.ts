import type { Named } from '../../rpc/index.js';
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

type Call = ReturnType<typeof managerCall>;

/** What differs between secrets and configs. */
interface Payloads<T, Spec> {
  readonly filterKeys: readonly string[];
  readonly specFromJson: (...body: Parameters<typeof secretSpecFromJson>) => Spec;
  readonly toJson: (object: T) => ReturnType<typeof secretToJson>;
  readonly list: (call: Call, filters: { names: string[] }) => Promise<readonly T[]>;
  readonly create: (call: Call, spec: Spec) => Promise<T | undefined>;
  readonly update: (call: Call, id: string, version: bigint, spec: Spec) => Promise<unknown>;
  readonly remove: (call: Call, id: string) => Promise<unknown>;
}

export function secretRoutes(context: RouteContext): readonly Route[] {
  return payloadRoutes(context, 'secret', {
    filterKeys: ['id', 'name', 'names', 'label'],
    specFromJson: secretSpecFromJson,
    toJson: secretToJson,
    list: async ({ control, options }, filters) => (await control.listSecrets({ filters }, options)).secrets,
    create: async ({ control, options }, spec) => (await control.createSecret({ spec }, options)).secret,
    update: ({ control, options }, secretId, index, spec) =>
      control.updateSecret({ secretId, secretVersion: { index }, spec }, options),
    remove: ({ control, options }, secretId) => control.removeSecret({ secretId }, options),
  });
}

export function configRoutes(context: RouteContext): readonly Route[] {
  return payloadRoutes(context, 'config', {
    filterKeys: ['id', 'name', 'label'],
    specFromJson: configSpecFromJson,
    toJson: configToJson,
    list: async ({ control, options }, filters) => (await control.listConfigs({ filters }, options)).configs,
    create: async ({ control, options }, spec) => (await control.createConfig({ spec }, options)).config,
    update: ({ control, options }, configId, index, spec) =>
      control.updateConfig({ configId, configVersion: { index }, spec }, options),
    remove: ({ control, options }, configId) => control.removeConfig({ configId }, options),
  });
}

function payloadRoutes<K extends 'secret' | 'config', Spec>(
  context: RouteContext,
  kind: K,
  payloads: Payloads<Named[K], Spec>,
): readonly Route[] {
  const route = (method: Route['method'], below: string, handler: Route['handler']): Route => ({
    method,
    path: `/${kind}s${below}`,
    handler,
  });
  const find = ({ control, options }: Call, { params }: HttpRequest) =>
    resolve(control, kind, params['id'] ?? '', options);
  return [
    route('GET', '', async (request) => {
      const filters = Filters.parse(request.query, payloads.filterKeys);
      const call = managerCall(context, request);
      const found = await payloads.list(call, { ...commonFilters(filters), names: [...filters.get('names')] });
      return jsonListResponse(found, payloads.toJson, context.clock);
    }),
    route('POST', '/create', async (request) => {
      const body = await readJsonBody(request);
      const made = await payloads.create(managerCall(context, request), payloads.specFromJson(body, request.version));
      return jsonResponse(201, { ID: made?.id ?? '' });
    }),
    route('GET', '/:id', async (request) =>
      jsonResponse(200, payloads.toJson(await find(managerCall(context, request), request))),
    ),
    route('POST', '/:id/update', async (request) => {
      const body = await readJsonBody(request);
      const index = versionOf(request, `invalid ${kind} version`);
      const call = managerCall(context, request);
      const spec = payloads.specFromJson(body, request.version);
      await payloads.update(call, (await find(call, request)).id, index, spec);
      return { status: 200 };
    }),
    route('DELETE', '/:id', async (request) => {
      const call = managerCall(context, request);
      await payloads.remove(call, (await find(call, request)).id);
      return { status: 204 };
    }),
  ];
}

/** As in Docker, the error for a bad version is shorter for secrets and configs. */
function versionOf(request: HttpRequest, refusal: string): bigint {
  try {
    return versionParameter(request.query, () => refusal);
  } catch (error) {
    throw new ApiError('invalid-parameter', refusal, error);
  }
}
