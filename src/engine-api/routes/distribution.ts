import { pullFailure } from '../../api/index.js';
import { ApiError, jsonResponse, passOn, type HttpHandler } from '../http/index.js';
import type { RouteContext } from './context.js';
import type { MachineEngine } from './machine-engine.js';

/**
 * Looks up the digest of an image with the login that its tasks will pull with. Otherwise a client without a login
 * would pin no digest, and deploying a tag again would change nothing.
 */
export function lookUpDigest({ node }: RouteContext, machine: MachineEngine): HttpHandler {
  return async (request) => {
    const { params, version, signal } = request;
    const [, image = ''] = /^(.+)\/json$/.exec(params['*'] ?? '') ?? [];
    const auth = await node.registryAuth?.(image, signal);
    if (auth === undefined) return passOn(request);
    const call = { path: `/distribution/${image}/json`, version, headers: { 'X-Registry-Auth': auth } };
    try {
      return jsonResponse(200, await machine.json({ method: 'GET', ...call }, signal));
    } catch (error) {
      throw error instanceof ApiError ? ApiError.ofStatus(error.status, pullFailure(error, auth)) : error;
    }
  };
}
