import { pullFailure } from '../../api/index.js';
import { DAY_MS } from '../../base/index.js';
import { isOfficialImage, KEPT_IMAGE_HEADER } from '../../features/images/model/image-names.js';
import { ApiError, jsonResponse, passOn, type HttpHandler, type HttpRequest } from '../http/index.js';
import type { RouteContext } from './context.js';
import type { MachineEngine } from './machine-engine.js';

/** Far more than the official images of any swarm. An answer has about 1 KB. */
const REMEMBERED_MAX = 1_000;

/**
 * Looks up the digest of an image with the login that its tasks will pull with. Otherwise a client without a login
 * would pin no digest, and deploying a tag again would change nothing.
 *
 * Docker Hub counts these look-ups against the limit that the nodes need for their pulls. So an official image that a
 * stack keeps anyway is looked up once a day. Any other tag may be the user's own, who must learn at once that it has
 * moved.
 */
export function lookUpDigest({ node, clock }: RouteContext, machine: MachineEngine): HttpHandler {
  const remembered = new Map<string, { readonly answer: unknown; readonly untilMs: number }>();
  return async (request) => {
    const { params, headers, signal } = request;
    const [, image = ''] = /^(.+)\/json$/.exec(params['*'] ?? '') ?? [];
    const auth = await node.registryAuth?.(image, signal);
    const keptImage = headers.get(KEPT_IMAGE_HEADER);
    if (keptImage === undefined || !isOfficialImage(image)) {
      return auth === undefined ? passOn(request) : jsonResponse(200, await ask(machine, request, image, auth));
    }
    // With the kept image in the key, an answer is never older than the image to which it is compared.
    const key = `${image} ${keptImage}`;
    const known = remembered.get(key);
    if (known !== undefined && clock.monotonicMs() < known.untilMs) return jsonResponse(200, known.answer);
    const answer = await ask(machine, request, image, auth ?? headers.get('x-registry-auth') ?? '');
    if (remembered.size >= REMEMBERED_MAX) remembered.clear();
    remembered.set(key, { answer, untilMs: clock.monotonicMs() + DAY_MS });
    return jsonResponse(200, answer);
  };
}

async function ask(machine: MachineEngine, request: HttpRequest, image: string, auth: string): Promise<unknown> {
  const call = { path: `/distribution/${image}/json`, version: request.version, headers: { 'X-Registry-Auth': auth } };
  try {
    return await machine.json({ method: 'GET', ...call }, request.signal);
  } catch (error) {
    throw error instanceof ApiError ? ApiError.ofStatus(error.status, pullFailure(error, auth)) : error;
  }
}
