import {
  AlertSender,
  Audit,
  CA,
  Cleanup,
  Control,
  Data,
  Deployments,
  Explain,
  Health,
  Images,
  Logs,
  Operator,
  Paths,
  Registries,
  Settings,
  Tunnels,
  Usage,
  UserAccess,
  Users,
  Watch,
  type Cluster,
  type Service,
} from '../api/index.js';
import { Code, errorText, isSwarmError, sleep, SwarmError, type Clock } from '../base/index.js';
import { createClient, type CallOptions, type RpcChannel, type RpcClient } from '../rpc/index.js';

/** Time-out of a call. It must be longer than an election. */
const CALL_TIMEOUT_MS = 30_000;

/** How often, and how far apart, a call is tried while no leader answers. */
const ATTEMPTS_MAX = 20;
const RETRY_MS = 1_000;

/** Takes the progress of a client's work. The work goes on when the event has been taken. */
export type Report<Event> = (event: Event) => void | Promise<void>;

/** A client's refusal of what its caller has given, whatever the state of the swarm. */
export class ArgumentError extends SwarmError {
  constructor(message: string) {
    super(Code.INVALID_ARGUMENT, message);
  }
}

/** The services of a manager, as the clients of features call them. */
export class Connection {
  readonly control: RpcClient<typeof Control>;
  readonly logs: RpcClient<typeof Logs>;
  readonly health: RpcClient<typeof Health>;
  readonly ca: RpcClient<typeof CA>;
  readonly data: RpcClient<typeof Data>;
  readonly deployments: RpcClient<typeof Deployments>;
  readonly explain: RpcClient<typeof Explain>;
  readonly operator: RpcClient<typeof Operator>;
  readonly paths: RpcClient<typeof Paths>;
  readonly watch: RpcClient<typeof Watch>;
  readonly tunnels: RpcClient<typeof Tunnels>;
  readonly usage: RpcClient<typeof Usage>;
  readonly users: RpcClient<typeof Users>;
  readonly userAccess: RpcClient<typeof UserAccess>;
  readonly audit: RpcClient<typeof Audit>;
  readonly cleanup: RpcClient<typeof Cleanup>;
  readonly images: RpcClient<typeof Images>;
  readonly registries: RpcClient<typeof Registries>;
  readonly settings: RpcClient<typeof Settings>;
  readonly alertSender: RpcClient<typeof AlertSender>;
  /** Options for a unary call. */
  readonly call: CallOptions;
  /** Options for a stream, which has no time-out. */
  readonly stream: CallOptions;

  constructor(
    channel: RpcChannel,
    readonly clock: Clock,
    readonly signal: AbortSignal,
  ) {
    this.control = createClient(Control, channel);
    this.logs = createClient(Logs, channel);
    this.health = createClient(Health, channel);
    this.ca = createClient(CA, channel);
    this.data = createClient(Data, channel);
    this.deployments = createClient(Deployments, channel);
    this.explain = createClient(Explain, channel);
    this.operator = createClient(Operator, channel);
    this.paths = createClient(Paths, channel);
    this.watch = createClient(Watch, channel);
    this.tunnels = createClient(Tunnels, channel);
    this.usage = createClient(Usage, channel);
    this.users = createClient(Users, channel);
    this.userAccess = createClient(UserAccess, channel);
    this.audit = createClient(Audit, channel);
    this.cleanup = createClient(Cleanup, channel);
    this.images = createClient(Images, channel);
    this.registries = createClient(Registries, channel);
    this.settings = createClient(Settings, channel);
    this.alertSender = createClient(AlertSender, channel);
    this.call = { signal, timeoutMs: CALL_TIMEOUT_MS };
    this.stream = { signal };
  }
}

/** Retries while no leader answers. An election takes some seconds. */
export async function patiently<T>(
  { clock, signal }: Pick<Connection, 'clock' | 'signal'>,
  read: () => Promise<T>,
): Promise<T> {
  for (let failed = 1; ; failed++) {
    try {
      return await read();
    } catch (error) {
      if (!lacksLeader(error) || failed >= ATTEMPTS_MAX) throw error;
      await sleep(clock, RETRY_MS, signal);
    }
  }
}

/** During an election, a follower may pass a call to one that no longer leads. That refusal has stock's code and text. */
function lacksLeader(error: unknown): boolean {
  if (isSwarmError(error, Code.UNAVAILABLE)) return true;
  return isSwarmError(error, Code.RESOURCE_EXHAUSTED) && errorText(error).includes('more than one redirect to leader');
}

export async function readService({ control, call }: Connection, serviceId: string): Promise<Service> {
  const { service } = await control.getService({ serviceId }, call);
  if (service === undefined) throw new SwarmError(Code.NOT_FOUND, `service ${serviceId} not found`);
  return service;
}

export async function readCluster({ control, call }: Connection): Promise<Cluster> {
  const [cluster] = (await control.listClusters({}, call)).clusters;
  if (cluster === undefined) throw new SwarmError(Code.NOT_FOUND, 'cluster default not found');
  return cluster;
}
