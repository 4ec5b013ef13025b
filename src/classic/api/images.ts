import { invalid } from '../../base/index.js';
import {
  ApiError,
  jsonListResponse,
  jsonResponse,
  type HttpRequest,
  type HttpResponse,
  type PassOn,
} from '../../engine-api/index.js';
import type { Engine } from '../model/index.js';
import { healthyEngines, passTo, type ApiContext, type ContextHandler } from './context.js';
import { progressLine, streamResponse } from './exchange.js';
import { holderOf, isNamed, selectImages } from './image-list.js';
import { missing } from './refusal.js';

/** `GET /images/json` */
export async function listImages({ cluster, clock }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  return jsonListResponse(selectImages(request.query, cluster), (image) => image, clock);
}

/** Passes the request to an engine that has the image in the path. */
export const toImage: ContextHandler = async (context, request) =>
  passTo(engineWith(context, request.params['name'] as string), request);

/** `GET /images/{name}/get` */
export const saveImage: ContextHandler = async (context, request) =>
  passTo(engineWithTags(context, request.params['name'] as string), request);

/** `POST /images/{name}/push`: the tag may be in the query. */
export async function pushImage(context: ApiContext, request: HttpRequest): Promise<PassOn> {
  const tag = request.query.get('tag') ?? '';
  const name = request.params['name'] as string;
  return passTo(engineWithTags(context, tag === '' ? name : `${name}:${tag}`), request);
}

function engineWithTags(context: ApiContext, name: string): Engine {
  const engine = holderOf([name], healthyEngines(context), (text) => context.cluster.images(text));
  if (engine === undefined) throw missing(`No such image: ${name}`);
  return engine;
}

/** Prefers an engine that has exactly this name to one that has a similar one. */
function engineWith(context: ApiContext, name: string): Engine {
  const found = context.cluster.images(name).filter(({ engine }) => engine.view.state === 'healthy');
  const best = found.find((image) => isNamed(image, name)) ?? found[0];
  if (best === undefined) throw missing(`No such image: ${name}`);
  return best.engine;
}

/** `GET /images/get`: one engine creates the whole archive, so it must have all images. */
export async function saveImages(context: ApiContext, request: HttpRequest): Promise<PassOn> {
  const names = request.query.getAll('names');
  const engine = holderOf(names, healthyEngines(context), (name) => context.cluster.images(name));
  if (engine === undefined) {
    throw missing(`Unable to find a healthy engine containing all images: [${names.join(' ')}]`);
  }
  return passTo(engine, request);
}

/** `POST /images/create`: pulls an image, or imports one that the client sends or names. */
export function createImage({ cluster }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const { query, headers, signal } = request;
  const isPull = (query.get('fromImage') ?? '') !== '';
  const lines = isPull
    ? cluster.pull(query, headers.get('x-registry-auth'), signal)
    : cluster.spreadImage('/images/create', query, request.chunks(), signal);
  return streamResponse(lines, progressLine);
}

/** `POST /images/load` */
export function loadImages({ cluster }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const lines = cluster.spreadImage('/images/load', request.query, request.chunks(), request.signal);
  return streamResponse(lines, progressLine);
}

/** `POST /images/{name}/tag` */
export async function tagImage({ cluster }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  await cluster.tagImage(request.params['name'] as string, request.query, request.signal);
  return { status: 201 };
}

/** `DELETE /images/{name}` */
export async function removeImage({ cluster }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const name = request.params['name'] as string;
  const removed = await cluster.removeImages(name, request.query, request.signal);
  if (removed.length === 0) throw missing(`No such image ${name}`);
  return jsonResponse(200, removed);
}

/** `GET /images/viz` */
export async function refuseDrawing(): Promise<HttpResponse> {
  throw new ApiError('not-implemented', 'Not supported in clustering mode.');
}

/** Headers that a build needs besides the query. */
const BUILD_HEADERS = ['content-type', 'x-registry-config'];

/** `POST /build` */
export async function buildImage({ cluster }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const version = request.query.get('version') ?? '';
  if (!['', '1', '2'].includes(version)) throw new ApiError('system', `invalid version ${version}`);
  const headers = Object.fromEntries(
    BUILD_HEADERS.flatMap((name) => {
      const value = request.headers.get(name);
      return value === undefined ? [] : [[name, value]];
    }),
  );
  const output = cluster.build({ query: request.query, headers, context: request.chunks() }, request.signal);
  return streamResponse(output, (chunk) => chunk);
}

/** `POST /build/cancel` */
export async function cancelBuild({ cluster }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const id = request.query.get('id') ?? '';
  if (id === '') throw invalid('build ID not provided');
  await cluster.cancelBuild(id, request.signal);
  return { status: 200 };
}

/** `POST /session`: the connection over which a builder requests files and secrets from its client. */
export async function joinSession(context: ApiContext, request: HttpRequest): Promise<PassOn> {
  const id = request.headers.get('x-docker-expose-session-uuid') ?? '';
  if (id === '') throw invalid('no session ID provided');
  return passTo(await context.cluster.session(id, request.signal), request);
}
