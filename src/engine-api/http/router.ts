import { posix } from 'node:path';

import findMyWay from 'find-my-way';

import type { Logger } from '../../base/index.js';
import { ApiError, renderError } from './api-error.js';
import { jsonResponse } from './json.js';
import {
  ApiVersion,
  isPassOn,
  type HttpAnswer,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
} from './message.js';

/** Methods that Docker's API uses. */
export type Method = 'GET' | 'POST' | 'PUT' | 'DELETE' | 'HEAD';

/** A path with `:name` parameters. It is served with and without the prefix `/v1.x`. */
export interface Route {
  readonly method: Method;
  readonly path: string;
  readonly handler: HttpHandler;
}

export interface RouterOptions {
  /** Newest API version served. */
  readonly apiVersion: string;
  /** The version that clients are told to use, and the default for requests without one. Absent: the newest. */
  readonly offeredVersion?: (signal: AbortSignal) => Promise<string>;
  /** Oldest API version served. */
  readonly minApiVersion: string;
  /** Version in the `Server` header. */
  readonly productVersion: string;
}

/** A request before routing. */
export type IncomingRequest = Omit<HttpRequest, 'version' | 'params' | 'path'> & { readonly path: string };

interface FoundRoute {
  /** Index of the route in the list. */
  readonly at: number;
  readonly params: Readonly<Record<string, string>>;
}

type RouteName = Pick<Route, 'method' | 'path'>;

export class RouteTable {
  readonly #routes: readonly RouteName[];
  /** Routes without parameters, by method and path. They need no search. */
  readonly #plain = new Map<string, Map<string, FoundRoute>>();
  /** Built at the first search, because that takes some milliseconds. */
  #tree: ReturnType<typeof treeOf> | undefined;

  constructor(routes: readonly RouteName[]) {
    this.#routes = routes;
    for (const [at, { method, path }] of routes.entries()) {
      if (/[:*]/.test(path)) continue;
      const paths = this.#plain.get(method) ?? new Map<string, FoundRoute>();
      this.#plain.set(method, paths.set(path, { at, params: {} }));
    }
  }

  find(method: string, path: string): FoundRoute | undefined {
    return this.#plain.get(method)?.get(path) ?? this.#search(method, path);
  }

  #search(method: string, path: string): FoundRoute | undefined {
    this.#tree ??= treeOf(this.#routes);
    const found = this.#tree.find(method as Method, path);
    if (found === null) return undefined;
    const params: Record<string, string> = {};
    for (const name in found.params) {
      if (found.params[name] === '') return undefined;
      params[name] = found.params[name] ?? '';
    }
    return { at: (found.store as { readonly at: number }).at, params };
  }
}

function treeOf(routes: readonly RouteName[]): findMyWay.Instance<findMyWay.HTTPVersion.V1> {
  const tree = findMyWay({ ignoreTrailingSlash: false, maxParamLength: 1024 });
  for (const [at, { method, path }] of routes.entries()) tree.on(method, path, () => undefined, { at });
  return tree;
}

const VERSION_PREFIX = /^\/v([0-9.]+)(\/.*)$/;

/** Routes requests, applies the rules for all routes (versions, headers, clean paths) and renders errors. */
export class Router {
  readonly #table: RouteTable;
  readonly #routes: readonly Route[];
  readonly #options: RouterOptions;
  readonly #server: string;
  readonly #log: Logger;

  /** `table`: the table of these routes, if there already is one. */
  constructor(
    options: RouterOptions,
    deps: { readonly log: Logger; readonly routes: readonly Route[]; readonly table?: RouteTable },
  ) {
    this.#options = options;
    this.#server = `Docker/${options.productVersion} (linux)`;
    this.#log = deps.log.child({ module: 'engine-api' });
    this.#routes = deps.routes;
    this.#table = deps.table ?? new RouteTable(deps.routes);
  }

  /** Answers a request. Never throws. */
  async handle(incoming: IncomingRequest): Promise<HttpAnswer> {
    const moved = cleanTarget(incoming);
    if (moved !== undefined) return { status: 301, headers: { Location: moved } };
    if (incoming.method === 'OPTIONS') return { status: 200 };
    const prefixed = VERSION_PREFIX.exec(incoming.path);
    const path = prefixed === null ? incoming.path : (prefixed[2] as string);
    const found = this.#table.find(incoming.method, path);
    const route = found === undefined ? undefined : this.#routes[found.at];
    if (found === undefined || route === undefined) return jsonResponse(404, { message: 'page not found' });
    const offered = (await this.#options.offeredVersion?.(incoming.signal)) ?? this.#options.apiVersion;
    const version = ApiVersion.parse(prefixed === null ? offered : (prefixed[1] as string));
    const refused = this.#refuseVersion(version);
    if (refused !== undefined) return this.#withHeaders(refused, offered);
    const request: HttpRequest = { ...incoming, path, params: found.params, version };
    try {
      const answer = this.#withHeaders(await route.handler(request), offered);
      return isPassOn(answer) ? { ...answer, version } : answer;
    } catch (error) {
      return this.#withHeaders(this.#errorResponse(request, error), offered);
    }
  }

  #refuseVersion(version: ApiVersion): HttpResponse | undefined {
    const { apiVersion, minApiVersion } = this.#options;
    if (ApiVersion.parse(apiVersion).lessThan(version.text)) {
      const message = `client version ${version.text} is too new. Maximum supported API version is ${apiVersion}`;
      return jsonResponse(400, { message });
    }
    if (!version.lessThan(minApiVersion)) return undefined;
    const message = `client version ${version.text} is too old. Minimum supported API version is ${minApiVersion}, please upgrade your client to a newer version`;
    if (version.lessThan('1.24'))
      return { status: 400, headers: { 'Content-Type': 'text/plain; charset=utf-8' }, body: `${message}\n` };
    return jsonResponse(400, { message });
  }

  #errorResponse(request: HttpRequest, error: unknown): HttpResponse {
    const { status: usual, message } = renderError(error);
    const isCorrected = error instanceof ApiError && error.kind === 'bad-value' && !request.version.lessThan('1.52');
    const status = isCorrected ? 400 : usual;
    const fields = { 'http.method': request.method, 'http.path': request.path, 'http.status': status, err: error };
    // An error that the handler itself worded is a refusal, not a failure, even if clients expect status 500.
    const isRefusal = error instanceof ApiError && error.cause === undefined;
    if (status >= 500 && status !== 501 && status !== 503 && !isRefusal) this.#log.warn(fields, 'request failed');
    else this.#log.debug(fields, 'request refused');
    return status === 304 ? { status } : jsonResponse(status, { message });
  }

  #withHeaders<T extends HttpAnswer>(response: T, offeredVersion: string): T {
    const headers = {
      'Api-Version': offeredVersion,
      'Docker-Experimental': 'false',
      Ostype: 'linux',
      Server: this.#server,
      ...response.headers,
    };
    return { ...response, headers };
  }
}

/** Matches every path that needs cleaning. */
const UNCLEAN = /\/\/|\/\.|%2[ef]/i;

/** The clean path to redirect to, if this one has double slashes or dot segments, as in Docker; undefined otherwise. */
function cleanTarget({ path, query }: IncomingRequest): string | undefined {
  if (!UNCLEAN.test(path)) return undefined;
  const plain = path.replaceAll(/%2f/gi, '/').replaceAll(/%2e/gi, '.');
  const clean = posix.normalize(plain);
  if (clean === plain) return undefined;
  return query.size === 0 ? clean : `${clean}?${query.toString()}`;
}
