import { CA, Control, Explain, Logs, Tunnels, type Service, type ServiceSpec } from '../../../src/api/index.js';
import { Code, SILENT_LOGGER, SwarmError } from '../../../src/base/index.js';
import {
  engineRoutes,
  EventLog,
  isPassOn,
  parseJson,
  printJson,
  Router,
  RouteTable,
  type HttpAnswer,
  type RouteContext,
} from '../../../src/engine-api/index.js';
import { serviceToJson } from '../../../src/engine-api/convert/index.js';
import { ApiVersion } from '../../../src/engine-api/http/index.js';
import { Node } from '../../../src/node/index.js';
import { createClient } from '../../../src/rpc/index.js';
import type { Life, SimMachine } from '../../../src/sim/machine.js';
import { SeededRandom } from '../../../src/sim/random.js';

export const API = { apiVersion: '1.55', minApiVersion: '1.24', productVersion: 'sim' };

/** Error codes of the Engine API's statuses that random calls may cause. */
const CODES: Readonly<Record<number, Code>> = { 404: Code.NOT_FOUND, 500: Code.UNKNOWN, 503: Code.UNAVAILABLE };

interface ShownService {
  readonly Version: { readonly Index: number };
  readonly Spec: Readonly<Record<string, unknown>>;
}

/** Shared by all clients, because it takes long to build. */
let table: RouteTable | undefined;

/** A docker CLI at the socket of a machine's manager: its requests pass the routes of the Engine API. */
export class DockerClient {
  readonly #router: Router;
  readonly #life: Life;

  /** Undefined for machines without a manager of this release. */
  static of({ life }: SimMachine): DockerClient | undefined {
    return life?.node instanceof Node && life.node.control() !== undefined ? new DockerClient(life) : undefined;
  }

  private constructor(life: Life) {
    this.#life = life;
    const context = contextOf(life);
    const routes = engineRoutes(context, new EventLog({ ...context, node: context.node }));
    table ??= new RouteTable(routes);
    this.#router = new Router(API, { log: SILENT_LOGGER, routes, table });
  }

  /**
   * `docker service scale`: reads the spec as JSON, and writes it back with another number of replicas.
   * @returns the spec that must be stored now, or undefined if the service has changed meanwhile.
   */
  async scale({ id, meta, spec }: Service, replicas: bigint): Promise<ServiceSpec | undefined> {
    const shown = (await this.#request('GET', `/services/${id}`)) as ShownService;
    if (spec?.mode.case !== 'replicated' || BigInt(shown.Version.Index) !== meta?.version?.index) return undefined;
    const body = { ...shown.Spec, Mode: { Replicated: { Replicas: replicas } } };
    await this.#request('POST', `/services/${id}/update`, { version: String(shown.Version.Index) }, body);
    return { ...spec, mode: { case: 'replicated', value: { ...spec.mode.value, replicas } } };
  }

  /** `docker service update`, or without a spec `docker service rollback`. Returns the warnings. */
  async update(service: Service, spec?: ServiceSpec): Promise<readonly string[]> {
    const wanted = { ...service, spec: spec ?? service.spec };
    const { Spec } = serviceToJson(wanted, ApiVersion.parse(API.apiVersion));
    const query = { version: String(service.meta?.version?.index), rollback: spec === undefined ? 'previous' : '' };
    const answer = await this.#request('POST', `/services/${service.id}/update`, query, Spec);
    return (answer as { readonly Warnings: readonly string[] | null }).Warnings ?? [];
  }

  /** `docker service logs --follow`: the frames of the answer. */
  async *followLogs(service: string, query: Record<string, string>, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const answer = await this.#router.handle({
      method: 'GET',
      path: `/services/${service}/logs`,
      query: new URLSearchParams({ stdout: '1', follow: '1', ...query }),
      headers: new Map(),
      body: async () => new Uint8Array(),
      chunks: () => ReadableStream.from([]),
      signal,
    });
    if (isPassOn(answer)) throw new Error('the request is for an engine');
    yield* answer.body as AsyncIterable<Uint8Array>;
  }

  async #request(method: string, path: string, query: Record<string, string> = {}, body?: unknown): Promise<unknown> {
    const bytes = new TextEncoder().encode(body === undefined ? '' : printJson(body));
    const answer = this.#router.handle({
      method,
      path,
      query: new URLSearchParams(query),
      headers: new Map(body === undefined ? [] : [['content-type', 'application/json']]),
      body: async () => bytes,
      chunks: () => ReadableStream.from([]),
      signal: new AbortController().signal,
    });
    const killed = this.#life.gone.then(() => {
      throw new SwarmError(Code.UNAVAILABLE, 'the manager was killed before it replied');
    });
    return read(await Promise.race([answer, killed]));
  }
}

export function contextOf({ node, clock }: Life): RouteContext {
  const isNotSimulated = (): Promise<never> => Promise.reject(new Error('is not simulated'));
  return {
    node: {
      init: isNotSimulated,
      join: isNotSimulated,
      leave: isNotSimulated,
      unlock: isNotSimulated,
      status: () => ({
        state: 'active',
        error: '',
        view: node.view(),
        isManager: node.control() !== undefined,
        nodeAddr: '',
        dataPathAddr: '',
      }),
      store: () => node.store(),
      attachments: () => undefined,
      subscribe: (listener) => node.subscribe(listener),
      manager: () => {
        const [channel, store] = [node.control(), node.store()];
        if (channel === undefined || store === undefined) throw new SwarmError(Code.UNAVAILABLE, 'it is no manager');
        const control = createClient(Control, channel);
        const rest = {
          explain: createClient(Explain, channel),
          ca: createClient(CA, channel),
          logs: createClient(Logs, channel),
          tunnels: createClient(Tunnels, channel),
          store,
        };
        return { control, ...rest, nodeId: node.view().nodeId };
      },
    },
    clock,
    random: new SeededRandom(1),
    log: SILENT_LOGGER,
    systemInfo: isNotSimulated,
    rootIssuer: () => ({ certIssuerSubject: new Uint8Array(), certIssuerPublicKey: new Uint8Array() }),
    takeAttachment: async () => undefined,
    joinedNetworks: () => [],
  };
}

async function read(answer: HttpAnswer): Promise<unknown> {
  if (isPassOn(answer)) throw new Error('the request is for an engine');
  const { status, body } = answer;
  const text = typeof body === 'string' ? body : new TextDecoder().decode(body as Uint8Array | undefined);
  if (status >= 400) throw new SwarmError(CODES[status] ?? Code.INVALID_ARGUMENT, `${status} ${text}`);
  return parseJson(text === '' ? '{}' : text);
}
