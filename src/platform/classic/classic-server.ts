import { arch, hostname, platform, release } from 'node:os';

import { aborted, Code, isSwarmError, SwarmError, type Component } from '../../base/index.js';
import {
  ClassicRouter,
  Leadership,
  ReplicaRouter,
  type ClassicApiDeps,
  type ClassicApiOptions,
  type ManagerHost,
  type RequestHandler,
} from '../../classic/api/index.js';
import type { HttpResponse } from '../../engine-api/index.js';
import { DockerClient, type EngineTls } from '../docker-client/index.js';
import { EngineGateway } from '../engine/engine-gateway.js';
import { GO_ARCHITECTURES } from '../system/host.js';
import type { ServerTls } from '../http/http-access.js';
import { HttpServer, type Gateway, type HttpAddress, type Passage } from '../http/http-server.js';

/** Docker's own port. If it is in use, an engine may be running on the same machine. */
const DOCKER_PORT = 2375;

export interface ClassicServerOptions extends ClassicApiOptions {
  /** The server listens on all of them. */
  readonly addresses: readonly HttpAddress[];
  /**
   * The certificate for clients, engines and other managers. Without `ca`, nobody is verified; if absent, there is no
   * TLS.
   */
  readonly tls?: EngineTls;
  /** Whether clients without a certificate are served at addresses that other machines can reach. */
  readonly isUnauthenticated?: boolean;
  /** Address at which other managers reach this one; absent if it is the only one. */
  readonly advertise?: string;
}

export type ClassicServerDeps = Omit<ClassicApiDeps, 'host' | 'role'>;

/** Creates the API server of `swarm manage`. It does not listen before {@link ClassicServer.run}. */
export function createClassicServer(options: ClassicServerOptions, deps: ClassicServerDeps): ClassicServer {
  return new ClassicServer(options, deps);
}

/** Serves the API of a manager, which is either the only one or one of several. */
export class ClassicServer implements Component {
  readonly #options: ClassicServerOptions;
  readonly #handler: RequestHandler;
  readonly #leadership: Leadership | undefined;
  readonly #listening = Promise.withResolvers<readonly number[]>();

  constructor(options: ClassicServerOptions, deps: ClassicServerDeps) {
    const { advertise } = options;
    const leadership = advertise === undefined ? undefined : new Leadership(advertise);
    const role = leadership === undefined ? {} : { role: () => leadership.lines() };
    const router = new ClassicRouter(options, { ...deps, ...role, host: managerHost() });
    this.#options = options;
    this.#leadership = leadership;
    this.#handler = leadership === undefined ? router : new ReplicaRouter(router, leadership, deps.clock);
    // The caller of `run` also gets the error.
    this.#listening.promise.catch(() => undefined);
  }

  /** Resolves once the server listens on all addresses, with the ports of those that have one, in their order. */
  get listening(): Promise<readonly number[]> {
    return this.#listening.promise;
  }

  /** Sets which manager leads; undefined while none does. */
  onLeader(address: string | undefined): void {
    if (this.#leadership !== undefined) this.#leadership.primary = address;
  }

  /** Serves until the signal aborts. @throws SwarmError if an address is in use. */
  async run(signal: AbortSignal): Promise<void> {
    const servers: HttpServer[] = [];
    try {
      const ports: number[] = [];
      for (const address of this.#options.addresses) {
        const server = await this.#listen(address);
        servers.push(server);
        if (address.kind === 'tcp') ports.push(server.port);
      }
      this.#listening.resolve(ports);
      await aborted(signal);
    } catch (error) {
      this.#listening.reject(error);
      throw error;
    } finally {
      await Promise.all(servers.map((server) => server.close()));
    }
  }

  async #listen(address: HttpAddress): Promise<HttpServer> {
    const { tls, isUnauthenticated = false } = this.#options;
    const access = { isPrivate: true, refusesOpenPort: !isUnauthenticated, ...(tls && { tls: serverTls(tls) }) };
    try {
      return await HttpServer.listen(address, this.#handler, new EngineGateways(tls), access);
    } catch (error) {
      throw explained(error, address);
    }
  }
}

function serverTls({ ca, ...pair }: EngineTls): ServerTls {
  return ca === undefined ? pair : { ...pair, ca };
}

function explained(error: unknown, address: HttpAddress): unknown {
  const isTaken = isSwarmError(error, Code.FAILED_PRECONDITION) && address.kind === 'tcp';
  if (!isTaken || address.port !== DOCKER_PORT) return error;
  const hint = 'is Docker already running on this machine? Try using a different port';
  return new SwarmError(error.code, `${error.message}: ${hint}`, { cause: error });
}

/** Passes requests on to the engine, or the other manager, that the router names. */
class EngineGateways implements Gateway {
  readonly #tls: EngineTls | undefined;

  constructor(tls: EngineTls | undefined) {
    this.#tls = tls;
  }

  async pass(passage: Passage): Promise<HttpResponse | undefined> {
    const { to } = passage.answer.passOn;
    if (to === undefined) throw new Error('the answer names no manager to ask');
    // No connections are kept: each request has its own.
    return new EngineGateway(new DockerClient(`tcp://${to}`, this.#tls)).pass(passage);
  }
}

function managerHost(): ManagerHost {
  const { env } = process;
  const variable = (name: string): string => env[name] ?? env[name.toUpperCase()] ?? '';
  return {
    hostname: hostname(),
    kernelVersion: release(),
    runtimeVersion: process.version,
    os: platform(),
    architecture: GO_ARCHITECTURES[arch()] ?? arch(),
    proxies: { http: variable('http_proxy'), https: variable('https_proxy'), none: variable('no_proxy') },
  };
}
