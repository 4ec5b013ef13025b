import type { ContainerAttachments, JoinedNetwork } from '../../agent/index.js';
import { CA, Logs, Tunnels } from '../../api/index.js';
import { SILENT_LOGGER } from '../../base/index.js';
import { cluster, fixture, type Fixture } from '../../manager/control-api/fixture.test-helper.js';
import type { NodeView } from '../../node/index.js';
import { bindService, createClient, LocalChannel, type ServiceHandlers } from '../../rpc/index.js';
import { SeededRandom, SimClock } from '../../sim/index.js';
import type { InitRequest, JoinRequest, LocalNodeStatus, LocalSwarm, ManagerAccess } from '../cluster/index.js';
import {
  ApiError,
  isPassOn,
  parseJson,
  printJson,
  Router,
  RouteTable,
  type PassOn,
  type Route,
} from '../http/index.js';
import { engineRoutes, EventLog, offeredVersion, type RouteContext } from './index.js';
import type { MachineEngine } from './machine-engine.js';
import type { SystemInfo } from './system-info.js';

const SYSTEM: SystemInfo = {
  id: 'engine-1',
  hostname: 'host',
  os: 'linux',
  goArchitecture: 'amd64',
  kernelArchitecture: 'x86_64',
  operatingSystem: 'Debian',
  kernelVersion: '6.1',
  cpus: 4,
  memoryBytes: 1024,
  rootDir: '/data',
  productVersion: '1.2.3',
  productCommit: '39864cf',
  productTime: '2026-12-20T07:00:00Z',
  runtimeVersion: 'v24',
  apiVersion: '1.51',
  minApiVersion: '1.24',
  executor: 'process',
  labels: ['a=b'],
};

const VIEW: NodeView = {
  nodeId: 'self',
  clusterId: 'c1',
  role: 'swarm-manager',
  managers: [],
  agentReady: true,
  hasManager: true,
  controlReady: true,
  listenAddr: '0.0.0.0:2377',
  advertiseAddr: '192.0.2.1:2377',
};

/** Shared by all worlds: building a table takes longer than most requests. */
const TABLES = new Map<string, RouteTable>();

function tableOf(routes: readonly Route[]): RouteTable {
  const key = routes.map(({ method, path }) => `${method} ${path}`).join();
  const table = TABLES.get(key) ?? new RouteTable(routes);
  TABLES.set(key, table);
  return table;
}

/** A response that was read completely. */
export interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** Parsed if it is JSON, otherwise text. */
  readonly body: unknown;
  readonly bytes: Uint8Array;
  /** Set if the machine's engine should answer. */
  readonly passOn?: PassOn['passOn'];
  /** API version for that request to the engine. */
  readonly version?: PassOn['version'];
}

/** The Engine API over a store in memory. */
export class RoutesWorld {
  /** `X-Registry-Auth` by image. */
  readonly logins = new Map<string, string>();
  readonly fixture: Fixture = fixture({ checkTemplate: () => undefined });
  readonly clock = new SimClock();
  readonly events: EventLog;
  readonly context: RouteContext;
  readonly routes: readonly Route[];
  readonly #router: Router;
  /** Calls to the local node. */
  readonly calls: unknown[] = [];
  status: LocalNodeStatus = {
    state: 'active',
    error: '',
    view: VIEW,
    isManager: true,
    nodeAddr: '192.0.2.1',
    dataPathAddr: '',
  };
  /** Why there is no manager; undefined if there is one. */
  notManager: string | undefined;
  /** The local node fails with this error. */
  failure: unknown;
  logs: ServiceHandlers<typeof Logs> = {};
  control: ManagerAccess['control'] = this.fixture.control;
  unlockKey = new Uint8Array();
  /** Root certificates whose issuer was requested. */
  readonly issuersAsked: string[] = [];

  /** Attachments of this node; undefined if it is in no swarm. */
  attachments: ContainerAttachments | undefined;
  /** Networks that this node takes part in. */
  joinedNetworks: readonly JoinedNetwork[] = [];

  constructor(machine?: MachineEngine, takeAttachment: RouteContext['takeAttachment'] = async () => undefined) {
    const node = this.#localSwarm();
    const context: RouteContext = {
      node,
      clock: this.clock,
      random: new SeededRandom(1),
      log: SILENT_LOGGER,
      systemInfo: async () => SYSTEM,
      rootIssuer: (rootPem) => {
        this.issuersAsked.push(new TextDecoder().decode(rootPem));
        return { certIssuerSubject: new Uint8Array([1]), certIssuerPublicKey: new Uint8Array([2]) };
      },
      ...(machine === undefined ? {} : { machine }),
      takeAttachment,
      joinedNetworks: () => this.joinedNetworks,
    };
    this.context = context;
    this.events = new EventLog({ node, clock: this.clock, log: SILENT_LOGGER });
    this.routes = engineRoutes(context, this.events);
    this.#router = new Router(
      {
        apiVersion: '1.55',
        offeredVersion: offeredVersion(context, '1.51'),
        minApiVersion: '1.24',
        productVersion: '1.2.3',
      },
      { log: SILENT_LOGGER, routes: this.routes, table: tableOf(this.routes) },
    );
  }

  async withCluster(fields: Parameters<typeof cluster>[0] = {}): Promise<this> {
    await this.fixture.put('cluster', cluster(fields));
    return this;
  }

  get(path: string, signal?: AbortSignal): Promise<Answer> {
    return this.send('GET', path, undefined, signal === undefined ? {} : { signal });
  }

  post(path: string, body?: unknown, headers: Readonly<Record<string, string>> = {}): Promise<Answer> {
    return this.send('POST', path, body, { headers });
  }

  delete(path: string): Promise<Answer> {
    return this.send('DELETE', path);
  }

  async send(
    method: string,
    path: string,
    body?: unknown,
    rest: { readonly headers?: Readonly<Record<string, string>>; readonly signal?: AbortSignal } = {},
  ): Promise<Answer> {
    const [target = '', query] = path.split(/\?(.*)/s);
    const bytes = body === undefined ? new Uint8Array() : new TextEncoder().encode(printJson(body));
    const headers = { ...(body === undefined ? {} : { 'content-type': 'application/json' }), ...rest.headers };
    const response = await this.#router.handle({
      method,
      path: target,
      query: new URLSearchParams(query ?? ''),
      headers: new Map(Object.entries(headers)),
      body: async () => bytes,
      chunks: () => ReadableStream.from([]),
      signal: rest.signal ?? new AbortController().signal,
    });
    if (isPassOn(response)) {
      return { status: 0, headers: {}, body: undefined, bytes: new Uint8Array(), ...response };
    }
    return {
      status: response.status,
      headers: response.headers ?? {},
      ...(await wholeBody(response.body, rest.signal)),
    };
  }

  #localSwarm(): LocalSwarm {
    const act = async <T>(call: unknown, result: T): Promise<T> => {
      this.calls.push(call);
      if (this.failure !== undefined) throw this.failure;
      return result;
    };
    return {
      init: (request: InitRequest) => act(['init', request], 'self'),
      join: (request: JoinRequest) => act(['join', request], undefined),
      leave: (force: boolean) => act(['leave', force], undefined),
      unlock: (key: string) => act(['unlock', key], undefined),
      status: () => this.status,
      store: () => (this.status.isManager ? this.fixture.store : undefined),
      registryAuth: async (image) => this.logins.get(image),
      attachments: () => this.attachments,
      subscribe: () => ({ [Symbol.dispose]: () => undefined }),
      manager: () => {
        if (this.notManager !== undefined) throw new ApiError('unavailable', this.notManager);
        const channel = new LocalChannel(
          [
            bindService(Logs, this.logs),
            bindService(CA, { getUnlockKey: async () => ({ unlockKey: this.unlockKey }) }),
          ],
          () => undefined,
        );
        return {
          control: this.control,
          ca: createClient(CA, channel),
          logs: createClient(Logs, channel),
          tunnels: createClient(Tunnels, channel),
          store: this.fixture.store,
          nodeId: 'self',
        };
      },
    };
  }
}

export async function wholeBody(
  body: string | Uint8Array | AsyncIterable<string | Uint8Array> | undefined,
  signal?: AbortSignal,
): Promise<{ body: unknown; bytes: Uint8Array }> {
  const chunks: Uint8Array[] = [];
  const add = (chunk: string | Uint8Array): void => {
    chunks.push(typeof chunk === 'string' ? new TextEncoder().encode(chunk) : chunk);
  };
  if (typeof body === 'string' || body instanceof Uint8Array) add(body);
  else {
    try {
      for await (const chunk of body ?? []) add(chunk);
    } catch (error) {
      // A client that hangs up keeps what it has read.
      if (!signal?.aborted) throw error;
    }
  }
  const bytes = Buffer.concat(chunks);
  const text = bytes.toString('utf8');
  try {
    return { body: parseJson(text), bytes };
  } catch {
    return { body: text, bytes };
  }
}
