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

/** The extra time for a poll that is in progress at the deadline, so that a slow manager can still report the state. */
const LAST_POLL_MS = 5_000;

/** Receives the progress of a client's work. The work continues when the call has returned. */
export type Report<Event> = (event: Event) => void | Promise<void>;

/** A client's refusal of its caller's arguments, whatever the state of the swarm. */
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

/** The services of a manager, by the name of their client in a {@link Connection}. */
const SERVICES = {
  adoptions: Adoptions,
  alertSender: AlertSender,
  audit: Audit,
  ca: CA,
  certificates: SiteCertificates,
  cleanup: Cleanup,
  control: Control,
  data: Data,
  deployments: Deployments,
  engineConnections: EngineConnections,
  explain: Explain,
  folders: Folders,
  handbacks: Handbacks,
  health: Health,
  history: History,
  images: Images,
  inventory: Inventory,
  logs: Logs,
  operator: Operator,
  paths: Paths,
  proxy: SwarmProxy,
  registries: Registries,
  restores: Restores,
  settings: Settings,
  storedLogs: StoredLogs,
  swarmBackups: SwarmBackups,
  tunnels: Tunnels,
  usage: Usage,
  userAccess: UserAccess,
  users: Users,
  variables: Variables,
  watch: Watch,
};

type ServiceClients = { readonly [Name in keyof typeof SERVICES]: RpcClient<(typeof SERVICES)[Name]> };

/**
 * A base class with one property for each row of the table. TypeScript cannot infer those from a loop. A client is made
 * at its first use, because most commands need two or three.
 */
// oxlint-disable-next-line typescript/no-extraneous-class
const WithServiceClients = class {
  constructor(channel: RpcChannel) {
    for (const [name, service] of Object.entries(SERVICES)) {
      let client: unknown;
      Object.defineProperty(this, name, { enumerable: true, get: () => (client ??= createClient(service, channel)) });
    }
  }
} as new (
  channel: RpcChannel,
) => ServiceClients;

/** The services of a manager, as the clients of features call them. */
export class Connection extends WithServiceClients {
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
    super(channel);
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
 * Runs one poll of a wait that has a deadline on the monotonic clock. The calls of the connection that `look` gets are
 * aborted shortly after it.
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
