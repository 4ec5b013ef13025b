import { CA, Logs, Tunnels, type Control } from '../../api/index.js';
import { Code, SILENT_LOGGER, SwarmError, type Clock, type Random } from '../../base/index.js';
import {
  engineRoutes,
  EventLog,
  Router,
  type LocalSwarm,
  type RouteContext,
  type SystemInfo,
} from '../../engine-api/index.js';
import { API_VERSION, MIN_API_VERSION } from '../../platform/product.js';
import { createClient, LocalChannel, type RpcClient } from '../../rpc/index.js';
import { MemoryStore } from '../../store/index.js';

/** The Engine API of a manager that consists of this Control client, for the docker command. */
export function translatorEngine(
  control: RpcClient<typeof Control>,
  { clock, random, version }: { readonly clock: Clock; readonly random: Random; readonly version: string },
): Pick<Router, 'handle'> {
  const log = SILENT_LOGGER;
  const node = managerOf(control, clock);
  const system: SystemInfo = {
    id: 'translator',
    hostname: 'translator',
    os: 'linux',
    goArchitecture: '',
    kernelArchitecture: '',
    operatingSystem: 'Linux',
    kernelVersion: '',
    cpus: 1,
    memoryBytes: 0,
    rootDir: '',
    productVersion: version,
    productCommit: '',
    productTime: '',
    runtimeVersion: '',
    apiVersion: API_VERSION,
    minApiVersion: MIN_API_VERSION,
    executor: '',
    labels: [],
  };
  const context: RouteContext = {
    node,
    clock,
    random,
    log,
    systemInfo: async () => system,
    rootIssuer: () => ({ certIssuerSubject: new Uint8Array(), certIssuerPublicKey: new Uint8Array() }),
    takeAttachment: async () => undefined,
    joinedNetworks: () => [],
  };
  const routes = engineRoutes(context, new EventLog({ node, clock, log }));
  return new Router(
    { apiVersion: API_VERSION, minApiVersion: MIN_API_VERSION, productVersion: version },
    { log, routes },
  );
}

function managerOf(control: RpcClient<typeof Control>, clock: Clock): LocalSwarm {
  const refuse = (): never => {
    throw new SwarmError(Code.UNIMPLEMENTED, 'this only reads a stack file');
  };
  const channel = new LocalChannel([], () => undefined);
  const manager = {
    control,
    ca: createClient(CA, channel),
    logs: createClient(Logs, channel),
    tunnels: createClient(Tunnels, channel),
    store: new MemoryStore({}, { clock }),
    nodeId: '',
  };
  return {
    init: refuse,
    join: refuse,
    leave: refuse,
    unlock: refuse,
    status: () => ({ state: 'active', error: '', view: undefined, isManager: true, nodeAddr: '', dataPathAddr: '' }),
    manager: () => manager,
    store: () => undefined,
    attachments: () => undefined,
    subscribe: () => ({ [Symbol.dispose]: () => undefined }),
  };
}
