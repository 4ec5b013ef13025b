import {
  Adoptions,
  AlertSender,
  Audit,
  CA,
  Cleanup,
  Control,
  Data,
  Deployments,
  EngineConnections,
  Explain,
  Folders,
  Handbacks,
  Health,
  History,
  Images,
  Inventory,
  Logs,
  Operator,
  Paths,
  Registries,
  Restores,
  Settings,
  SiteCertificates,
  StoredLogs,
  SwarmBackups,
  SwarmProxy,
  Tunnels,
  Usage,
  UserAccess,
  Users,
  Variables,
  Watch,
  type Cluster,
  type Service,
} from '../api/index.js';
import { Code, isSwarmError, sleep, SwarmError, within, type Clock } from '../base/index.js';
import { createClient, isErrorOfKind, type CallOptions, type RpcChannel, type RpcClient } from '../rpc/index.js';
import { TimeLimit } from './time-limit.js';

/** Timeout of a call. It must be longer than an election. */
const CALL_TIMEOUT_MS = 30_000;

/** For calls in which the leader goes through a whole stack before it answers. */
const LONG_CALL_TIMEOUT_MS = 120_000;

/** How often, and how far apart, a call is tried while no leader answers. */
const ATTEMPTS_MAX = 20;
const RETRY_MS = 1_000;

/**
 * A check that is in progress at a deadline has this much more time, so that a slow manager can still tell how things
 * stand.
 */
const LAST_POLL_MS = 5_000;

/** Takes the progress of a client's work. The work continues when the event has been taken. */
export type Report<Event> = (event: Event) => void | Promise<void>;

/** A client's refusal of what its caller has given, whatever the state of the swarm. */
export class ArgumentError extends SwarmError {
  constructor(message: string) {
    super(Code.INVALID_ARGUMENT, message);
  }
}

/** The user's timeout has passed while the manager did not answer. */
export class ManagerSilent extends SwarmError {
  constructor() {
    super(Code.DEADLINE_EXCEEDED, 'gave up waiting, because the manager does not answer; the swarm continues');
  }
}

/** The services of a manager, as the clients of features call them. */
export class Connection {
  readonly control: RpcClient<typeof Control>;
  readonly logs: RpcClient<typeof Logs>;
  readonly storedLogs: RpcClient<typeof StoredLogs>;
  readonly health: RpcClient<typeof Health>;
  readonly history: RpcClient<typeof History>;
  readonly ca: RpcClient<typeof CA>;
  readonly data: RpcClient<typeof Data>;
  readonly deployments: RpcClient<typeof Deployments>;
  readonly adoptions: RpcClient<typeof Adoptions>;
  readonly engineConnections: RpcClient<typeof EngineConnections>;
  readonly explain: RpcClient<typeof Explain>;
  readonly folders: RpcClient<typeof Folders>;
  readonly handbacks: RpcClient<typeof Handbacks>;
  readonly operator: RpcClient<typeof Operator>;
  readonly paths: RpcClient<typeof Paths>;
  readonly proxy: RpcClient<typeof SwarmProxy>;
  readonly watch: RpcClient<typeof Watch>;
  readonly tunnels: RpcClient<typeof Tunnels>;
  readonly usage: RpcClient<typeof Usage>;
  readonly users: RpcClient<typeof Users>;
  readonly userAccess: RpcClient<typeof UserAccess>;
  readonly variables: RpcClient<typeof Variables>;
  readonly audit: RpcClient<typeof Audit>;
  readonly cleanup: RpcClient<typeof Cleanup>;
  readonly images: RpcClient<typeof Images>;
  readonly inventory: RpcClient<typeof Inventory>;
  readonly registries: RpcClient<typeof Registries>;
  readonly certificates: RpcClient<typeof SiteCertificates>;
  readonly restores: RpcClient<typeof Restores>;
  readonly settings: RpcClient<typeof Settings>;
  readonly swarmBackups: RpcClient<typeof SwarmBackups>;
  readonly alertSender: RpcClient<typeof AlertSender>;
  /** Options for a unary call. */
  readonly call: CallOptions;
  /** Options for a stream, which has no timeout. */
  readonly stream: CallOptions;
  /** Whether progress and errors may show what plans hide. */
  showsValues = false;

  constructor(
    channel: RpcChannel,
    readonly clock: Clock,
    readonly signal: AbortSignal,
    readonly timeLimit = new TimeLimit(clock),
  ) {
    this.control = createClient(Control, channel);
    this.logs = createClient(Logs, channel);
    this.storedLogs = createClient(StoredLogs, channel);
    this.health = createClient(Health, channel);
    this.history = createClient(History, channel);
    this.ca = createClient(CA, channel);
    this.data = createClient(Data, channel);
    this.deployments = createClient(Deployments, channel);
    this.adoptions = createClient(Adoptions, channel);
    this.engineConnections = createClient(EngineConnections, channel);
    this.explain = createClient(Explain, channel);
    this.folders = createClient(Folders, channel);
    this.handbacks = createClient(Handbacks, channel);
    this.operator = createClient(Operator, channel);
    this.paths = createClient(Paths, channel);
    this.proxy = createClient(SwarmProxy, channel);
    this.watch = createClient(Watch, channel);
    this.tunnels = createClient(Tunnels, channel);
    this.usage = createClient(Usage, channel);
    this.users = createClient(Users, channel);
    this.userAccess = createClient(UserAccess, channel);
    this.variables = createClient(Variables, channel);
    this.audit = createClient(Audit, channel);
    this.cleanup = createClient(Cleanup, channel);
    this.images = createClient(Images, channel);
    this.inventory = createClient(Inventory, channel);
    this.registries = createClient(Registries, channel);
    this.certificates = createClient(SiteCertificates, channel);
    this.restores = createClient(Restores, channel);
    this.settings = createClient(Settings, channel);
    this.swarmBackups = createClient(SwarmBackups, channel);
    this.alertSender = createClient(AlertSender, channel);
    this.call = { signal, timeoutMs: CALL_TIMEOUT_MS };
    this.stream = { signal };
  }
}

/** Retries while no leader answers. An election takes some seconds. */
export async function withRetries<T>(
  { clock, signal, timeLimit }: Pick<Connection, 'clock' | 'signal'> & Partial<Connection>,
  read: () => Promise<T>,
): Promise<T> {
  const endMs = clock.monotonicMs() + Math.max(timeLimit?.leftMs ?? Infinity, ATTEMPTS_MAX * RETRY_MS);
  for (let failed = 1; ; failed++) {
    try {
      return await read();
    } catch (error) {
      if (!lacksLeader(error) || failed >= ATTEMPTS_MAX || clock.monotonicMs() >= endMs) throw error;
      await sleep(clock, RETRY_MS, signal);
    }
  }
}

/**
 * One pass over a wait that has a deadline, on the monotonic clock. The calls of the connection that `look` gets end
 * then.
 * @throws ManagerSilent
 */
export async function pollBy<T>(
  connection: Connection,
  deadlineMs: number,
  look: (limited: Connection) => Promise<T>,
): Promise<T> {
  if (deadlineMs === Infinity) return look(connection);
  const { clock, call } = connection;
  const timeoutMs = Math.max(0, deadlineMs - clock.monotonicMs()) + LAST_POLL_MS;
  const limit = (signal: AbortSignal): Connection =>
    Object.assign(Object.create(connection) as Connection, { signal, call: { ...call, signal }, stream: { signal } });
  try {
    return await within(clock, timeoutMs, connection.signal, (signal) => look(limit(signal)));
  } catch (error) {
    throw isSwarmError(error, Code.DEADLINE_EXCEEDED) ? new ManagerSilent() : error;
  }
}

/** During an election, a follower may pass a call to one that no longer leads. */
function lacksLeader(error: unknown): boolean {
  return isSwarmError(error, Code.UNAVAILABLE) || isErrorOfKind(error, 'redirected');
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

export function longCall({ signal }: Connection): CallOptions {
  return { signal, timeoutMs: LONG_CALL_TIMEOUT_MS };
}
