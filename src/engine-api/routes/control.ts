import { CONTROL_PATH, USER_PATH, type ToldUser } from '../../api/index.js';
import { ApiError, jsonResponse, type HttpRequest, type HttpResponse, type Route } from '../http/index.js';
import type { RouteContext } from './context.js';

/** What `swarmctl --context` needs of the Engine API. */
export function controlRoutes(context: RouteContext): readonly Route[] {
  return [
    { method: 'POST', path: CONTROL_PATH, handler: async (request) => openControl(context, request) },
    {
      method: 'GET',
      path: USER_PATH,
      handler: async ({ pass }) =>
        jsonResponse(200, { Name: pass?.user.name ?? '', Role: pass?.user.role ?? 'admin' } satisfies ToldUser),
    },
  ];
}

function openControl({ node, serveControl }: RouteContext, { rawInput, pass, peer }: HttpRequest): HttpResponse {
  // Throws the reason why this node is no manager.
  node.manager();
  if (rawInput === undefined) {
    throw new ApiError('invalid-parameter', `${CONTROL_PATH} carries gRPC, and needs the header Upgrade: tcp`);
  }
  const body = serveControl?.(rawInput(), { pass, address: peer?.address ?? '' });
  if (body === undefined) throw new ApiError('unavailable', 'no manager runs on this node now: use another one');
  return { status: 101, body };
}
