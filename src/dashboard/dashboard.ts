import { gzipSync } from 'node:zlib';

import { Code, runTogether, SwarmError, type Clock, type Component, type Logger, type Random } from '../base/index.js';
import type { HttpResponse, IncomingRequest } from '../engine-api/index.js';
import { Access, type Grant } from './access.js';
import { Feed } from './feed.js';
import { hostRefusal, refusalOf, type GateOptions } from './gate.js';
import { HealthReader } from './health.js';
import { bodyOf, refusal, refused, takesGzip } from './http.js';
import type { AskLink } from './links.js';
import type { Manager } from './manager.js';
import { maskedManagers, type MaskedManager } from './mask.js';
import { HEADERS, headersOfFile, PAGE_FILES } from './page-files.js';
import { checkRoute, type DashboardUsers } from './permissions.js';
import { PictureReader } from './picture.js';
import { ReasonReader } from './reasons.js';
import { ROUTES } from './routes.js';
import { answerInSession } from './session-answer.js';
import { Terminals } from './terminals.js';
import { UsageReader } from './usage.js';

export interface DashboardOptions extends GateOptions {
  readonly version: string;
  /** Tells users how to get another link. */
  readonly linkHint: string;
  /** Path of the control socket for the commands that the page shows; absent if it is the default one. */
  readonly socket?: string;
}

export interface DashboardDeps {
  readonly manager: () => Manager | undefined;
  readonly users?: () => DashboardUsers | undefined;
  /** Reads a file of the page. */
  readonly pageFile: (name: string) => Promise<Uint8Array>;
  /** Absent if this machine is outside the swarm, where the addresses of its nodes may be those of others. */
  readonly askLink?: AskLink | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** Serves the page, the live state of the swarm, and the few actions that change it. */
export class Dashboard implements Component {
  readonly #options: DashboardOptions;
  readonly #deps: Omit<DashboardDeps, 'manager'> & { readonly manager: () => MaskedManager | undefined };
  readonly #access: Access;
  readonly #feed: Feed;
  readonly #terminals: Terminals;
  readonly #usage: UsageReader;
  /** The files of the page, compressed. */
  readonly #packed = new Map<string, { readonly plain: Uint8Array; readonly packed: Uint8Array }>();

  constructor(options: DashboardOptions, given: DashboardDeps) {
    const deps = { ...given, manager: maskedManagers(given.manager) };
    this.#options = options;
    this.#deps = deps;
    this.#access = new Access(deps);
    this.#feed = new Feed(deps);
    this.#terminals = new Terminals(deps);
    this.#usage = new UsageReader({ ...deps, feed: this.#feed });
  }

  /** Creates a link that works once, and returns its path. */
  newLink(grant: Grant): string {
    this.#feed.expect();
    return `/#code=${this.#access.newCode(grant)}`;
  }

  /** Reads the swarm while somebody is watching. */
  async run(signal: AbortSignal): Promise<void> {
    const deps = { ...this.#deps, feed: this.#feed, usage: this.#usage };
    const readers = [PictureReader, HealthReader, ReasonReader].map((Reader) => new Reader(deps));
    const parts = [...readers, this.#usage];
    const running = parts.map((part) => (inner: AbortSignal) => part.run(inner));
    await runTogether(signal, running).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    await this.#terminals.close();
  }

  /** Answers a request. Never throws. */
  async handle(request: IncomingRequest): Promise<HttpResponse> {
    const answer = await this.#answer(request).catch(refusal);
    return { ...answer, headers: { ...HEADERS, ...answer.headers } };
  }

  /** Checks every request before its handler runs: the server's name, the origin, the session and its role. */
  async #answer(request: IncomingRequest): Promise<HttpResponse> {
    const { method, path, headers } = request;
    const foreign = hostRefusal(headers, this.#options);
    if (foreign !== undefined) return refused(421, foreign);
    if (method === 'GET' && isPageFile(path)) return this.#file(path, headers);
    const problem = refusalOf(request, this.#options);
    if (problem !== undefined) return refused(403, problem);
    const name = `${method} ${path}`;
    if (name === 'POST /login') return this.#login(request);
    const session = this.#access.session(headers.get('cookie'));
    if (session === undefined) return refused(401, `please open a new link: ${this.#options.linkHint}`);
    const route = ROUTES.get(name);
    if (route === undefined) return refused(404, `there is no ${name}`);
    const users = this.#deps.users?.();
    checkRoute({ request, session, users }, route.role);
    const options = this.#options;
    const { clock, log, askLink } = this.#deps;
    const parts = {
      session,
      users,
      options,
      clock,
      log,
      askLink,
      manager: () => this.#manager(),
      feed: this.#feed,
      usage: this.#usage,
      terminals: this.#terminals,
    };
    return answerInSession({ session, signal: request.signal, clock, linkHint: options.linkHint }, async (signal) =>
      route.answer({ ...parts, request: { ...request, signal } }),
    );
  }

  async #file(path: keyof typeof PAGE_FILES, headers: IncomingRequest['headers']): Promise<HttpResponse> {
    const { name } = PAGE_FILES[path];
    let file = this.#packed.get(name);
    if (file === undefined) {
      const plain = await this.#deps.pageFile(name);
      file = { plain, packed: gzipSync(plain) };
      this.#packed.set(name, file);
    }
    if (!takesGzip(headers)) return { status: 200, headers: headersOfFile(path), body: file.plain };
    return { status: 200, headers: { ...headersOfFile(path), 'Content-Encoding': 'gzip' }, body: file.packed };
  }

  async #login(request: IncomingRequest): Promise<HttpResponse> {
    const { code } = (await bodyOf(request)) as { readonly code?: unknown };
    // Only the browser knows whether it uses TLS, because a reverse proxy may end that.
    const isSecure = request.headers.get('origin')?.startsWith('http:') !== true;
    const outcome = this.#access.redeem(typeof code === 'string' ? code : '', isSecure);
    if ('refusal' in outcome) return refused(401, `${outcome.refusal}; for a new one: ${this.#options.linkHint}`);
    return { status: 204, headers: { 'Set-Cookie': outcome.cookie } };
  }

  #manager(): MaskedManager {
    const manager = this.#deps.manager();
    if (manager !== undefined) return manager;
    throw new SwarmError(Code.UNAVAILABLE, 'this node is not a manager at the moment');
  }
}

function isPageFile(path: string): path is keyof typeof PAGE_FILES {
  return Object.hasOwn(PAGE_FILES, path);
}
