import { invalid, type Clock, type Logger } from '../../base/index.js';
import {
  ApiVersion,
  isPassOn,
  type HttpAnswer,
  type HttpHandler,
  type HttpResponse,
  type IncomingRequest,
} from '../../engine-api/index.js';
import type { Cluster } from '../cluster/types.js';
import { healthyEngines, type ApiContext, type ClassicApiOptions, type ManagerHost } from './context.js';
import { completeNew } from './new-containers.js';
import { offeredVersion } from './engine-versions.js';
import { EventFeed, type EventSource } from './event-feed.js';
import { Execs } from './execs.js';
import { describeError, plainError, refusalOf } from './refusal.js';
import { ROUTES, type ClassicRoute } from './routes.js';

export interface ClassicApiDeps {
  readonly cluster: Cluster;
  readonly events: EventSource;
  readonly host: ManagerHost;
  readonly clock: Clock;
  readonly log: Logger;
  /** This manager's role, for `docker info`. Default: it is the only manager. */
  readonly role?: () => readonly (readonly [string, string])[];
  /** Handles paths that start with `/debug`. Default: there are none. */
  readonly debugPages?: { handle(request: IncomingRequest): Promise<HttpResponse> };
}

export interface RequestHandler {
  /** Answers a request. Never throws. */
  handle(request: IncomingRequest): Promise<HttpAnswer>;
}

const VERSION_PREFIX = /^\/v(\d+\.\d+)(?=\/)/;
const CORS_HEADERS = {
  'Access-Control-Allow-Origin': '*',
  'Access-Control-Allow-Headers': 'Origin, X-Requested-With, Content-Type, Accept',
  'Access-Control-Allow-Methods': 'GET, POST, DELETE, PUT, OPTIONS, HEAD',
};

/** The API of a cluster of engines: Docker's own, in any version, with plain text for errors. */
export class ClassicRouter implements RequestHandler {
  readonly #context: ApiContext;
  readonly #routes = compile(ROUTES);
  readonly #debugPages: ClassicApiDeps['debugPages'];

  constructor(options: ClassicApiOptions, deps: ClassicApiDeps) {
    const { cluster, events, host, clock, log, role = () => [['Role', 'primary']] } = deps;
    this.#debugPages = deps.debugPages;
    this.#context = {
      options,
      cluster,
      host,
      clock,
      log: log.child({ module: 'classic-api' }),
      role,
      events: new EventFeed(events),
      execs: new Execs(() => healthyEngines({ cluster })),
    };
  }

  async handle(incoming: IncomingRequest): Promise<HttpAnswer> {
    const [prefix = '', wanted] = VERSION_PREFIX.exec(incoming.path) ?? [];
    const path = incoming.path.slice(prefix.length).replaceAll(/\/{2,}/g, '/');
    if (this.#debugPages !== undefined && /^\/debug(\/|$)/.test(path)) {
      return this.#debugPages.handle({ ...incoming, path });
    }
    const found = this.#find(incoming.method, path);
    if (found === undefined) return plainError(404, '404 page not found');
    let answer: HttpAnswer;
    const offered = offeredVersion(this.#context.cluster.engines.active);
    try {
      const params = Object.fromEntries(found.params.map(([name, text]) => [name, decode(text)]));
      const version = ApiVersion.parse(wanted ?? offered);
      await completeNew(this.#context, path, params['name'], incoming.signal);
      answer = await found.handler({ ...incoming, path, params, version });
    } catch (error) {
      this.#note(incoming, error);
      answer = refusalOf(error);
    }
    const own = { 'Api-Version': offered, ...(this.#context.options.isCorsEnabled === true ? CORS_HEADERS : {}) };
    // An engine's response keeps its own headers, except for these.
    const headers = isPassOn(answer) ? own : { ...own, ...answer.headers };
    return { ...answer, headers };
  }

  #find(method: string, path: string): { readonly handler: HttpHandler; readonly params: Parameters } | undefined {
    const isAllowed = method === 'OPTIONS' && this.#context.options.isCorsEnabled === true;
    for (const { route, pattern, names } of this.#routes) {
      if (route.method !== method && !isAllowed) continue;
      const texts = pattern.exec(path)?.slice(1);
      if (texts === undefined) continue;
      const handler: HttpHandler = isAllowed
        ? async () => ({ status: 200 })
        : (request) => route.handler(this.#context, request);
      return { handler, params: names.map((name, at) => [name, texts[at] ?? '']) };
    }
    return undefined;
  }

  #note({ method, path, signal }: IncomingRequest, error: unknown): void {
    if (signal.aborted) return;
    const { status, message } = describeError(error);
    const fields = { 'http.method': method, 'http.path': path, 'http.status': status, error: message };
    if (status >= 500) this.#context.log.warn(fields, 'request failed');
    else this.#context.log.debug(fields, 'request refused');
  }
}

type Parameters = readonly (readonly [string, string])[];

interface CompiledRoute {
  readonly route: ClassicRoute;
  readonly pattern: RegExp;
  readonly names: readonly string[];
}

/** Parameters may contain slashes, as image names do, so routes with more literal text come first. */
function compile(routes: readonly ClassicRoute[]): readonly CompiledRoute[] {
  const ownLength = ({ path }: ClassicRoute): number => path.replaceAll(/:\w+/g, '').length;
  return [...routes]
    .sort((left, right) => ownLength(right) - ownLength(left))
    .map((route) => ({
      route,
      pattern: new RegExp(`^${route.path.replaceAll(/:\w+/g, '(.+)')}$`),
      names: [...route.path.matchAll(/:(\w+)/g)].map(([, name]) => name as string),
    }));
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch (error) {
    throw invalid(`invalid URL escape in ${JSON.stringify(text)}: ${String(error)}`);
  }
}
