import { invalid } from '../../base/index.js';
import { jsonResponse, type HttpRequest, type HttpResponse, type PassOn } from '../../engine-api/index.js';
import type { Engine } from '../model/index.js';
import { offeredVersion } from './engine-versions.js';
import { passTo, type ApiContext, type ContextHandler } from './context.js';
import { readEventFilters } from './event-text.js';
import { hasName } from './image-list.js';

/** `GET` and `HEAD /_ping` */
export async function ping({ cluster }: ApiContext): Promise<HttpResponse> {
  const engines = cluster.engines.active;
  // Clients use experimental features only if this response announces them.
  const isExperimental = engines.some(({ view }) => view.state === 'healthy' && view.apiRange.isExperimental);
  const headers = {
    'Content-Type': 'text/plain; charset=utf-8',
    'Cache-Control': 'no-cache, no-store, must-revalidate',
    Pragma: 'no-cache',
    Ostype: osOf(engines),
    'Docker-Experimental': String(isExperimental),
  };
  return { status: 200, headers, body: 'OK' };
}

/** The operating system of all engines; `linux` if they differ. */
function osOf(engines: readonly Engine[]): string {
  const types = new Set(engines.map(({ view }) => view.labels.get('ostype')));
  return types.size === 1 && types.has('windows') ? 'windows' : 'linux';
}

/** `GET /info` */
export async function info(context: ApiContext): Promise<HttpResponse> {
  const { cluster, clock, events, host, options, role } = context;
  const views = cluster.engines.active.map(({ view }) => view);
  const states = [...cluster.containers()].map(({ it }) => it.details.State);
  const paused = states.filter(({ Paused }) => Paused).length;
  const running = states.filter(({ Paused, Running }) => Running && !Paused).length;
  const total = (count: (view: Engine['view']) => number): number =>
    Math.trunc(views.reduce((sum, view) => sum + count(view), 0));
  return jsonResponse(200, {
    ...OF_ENGINES_ONLY,
    Containers: states.length,
    ContainersRunning: running,
    ContainersPaused: paused,
    ContainersStopped: states.length - running - paused,
    Images: total(({ images }) => images.filter(hasName).length),
    SystemStatus: [...role(), ...cluster.status()],
    ...CAPABILITIES,
    Debug: false,
    NFd: 0,
    NGoroutines: 0,
    SystemTime: new Date(clock.nowMs()).toISOString(),
    NEventsListener: events.followers,
    KernelVersion: host.kernelVersion,
    OperatingSystem: host.os,
    OSType: host.os,
    Architecture: host.architecture,
    NCPU: total(({ cpus }) => cpus),
    MemTotal: total(({ memoryBytes }) => memoryBytes),
    HttpProxy: host.proxies.http,
    HttpsProxy: host.proxies.https,
    NoProxy: host.proxies.none,
    Name: host.hostname,
    ExperimentalBuild: options.isExperimental ?? false,
    ServerVersion: `swarm/${options.version}`,
  });
}

const NO_COMMIT = { ID: '', Expected: '' };

/** Fields that exist only per engine. They are empty here, because some clients fail if a field is missing. */
const OF_ENGINES_ONLY = {
  ID: '',
  Driver: '',
  DriverStatus: null,
  Plugins: { Volume: null, Network: null, Authorization: null, Log: null },
  LoggingDriver: '',
  CgroupDriver: '',
  IndexServerAddress: '',
  RegistryConfig: null,
  GenericResources: null,
  DockerRootDir: '',
  Labels: null,
  ClusterStore: '',
  ClusterAdvertise: '',
  Runtimes: null,
  DefaultRuntime: '',
  Swarm: {
    NodeID: '',
    NodeAddr: '',
    LocalNodeState: '',
    ControlAvailable: false,
    Error: '',
    RemoteManagers: null,
  },
  LiveRestoreEnabled: false,
  Isolation: '',
  InitBinary: '',
  ContainerdCommit: NO_COMMIT,
  RuncCommit: NO_COMMIT,
  InitCommit: NO_COMMIT,
  SecurityOptions: null,
  Warnings: null,
};

/** Clients warn about missing capabilities. The real ones differ from engine to engine. */
const CAPABILITIES = {
  MemoryLimit: true,
  SwapLimit: true,
  KernelMemory: true,
  CpuCfsPeriod: true,
  CpuCfsQuota: true,
  CPUShares: true,
  CPUSet: true,
  PidsLimit: true,
  IPv4Forwarding: true,
  BridgeNfIptables: true,
  BridgeNfIp6tables: true,
  OomKillDisable: true,
};

/** The minimum version reported to clients. Older clients also work, as far as the engines support them. */
const VERSION_MIN = '1.24';

/** `GET /version` */
export async function version({ cluster, host, options }: ApiContext): Promise<HttpResponse> {
  return jsonResponse(200, {
    Platform: { Name: 'Docker Swarm - Community' },
    Version: `swarm/${options.version}`,
    ApiVersion: offeredVersion(cluster.engines.active),
    MinAPIVersion: VERSION_MIN,
    GitCommit: '',
    GoVersion: host.runtimeVersion,
    Os: host.os,
    Arch: host.architecture,
    KernelVersion: host.kernelVersion,
    ...(options.isExperimental === true ? { Experimental: true } : {}),
  });
}

/** `GET /events` */
export async function followEvents({ events }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  const { query, signal } = request;
  const [sinceMs, untilMs] = ['since', 'until'].map((key) => timeOf(key, query.get(key) ?? ''));
  const body = events.follow({ sinceMs, untilMs, filters: readEventFilters(query) }, signal);
  return { status: 200, headers: { 'Content-Type': 'application/json' }, body };
}

/** In milliseconds since the Unix epoch. Clients send seconds with a fraction; users may type a date. */
function timeOf(key: string, text: string): number | undefined {
  // Clients send zero if they set no time.
  if (text === '' || /^0+(\.0*)?$/.test(text)) return undefined;
  const ms = /^\d+(\.\d+)?$/.test(text) ? Number(text) * 1_000 : Date.parse(text);
  if (Number.isNaN(ms)) {
    throw invalid(`invalid ${key} ${JSON.stringify(text)}: must be a Unix time in seconds, or a date as in RFC 3339`);
  }
  return ms;
}

/** Passes the request to any healthy engine, because all would give the same answer. */
export const toAnyEngine: ContextHandler = async (context, request) => passTo(context.cluster.anyEngine(), request);

/** `POST /grpc`: the connection over which clients talk to BuildKit directly. */
export async function joinBuilder(context: ApiContext, request: HttpRequest): Promise<PassOn> {
  return passTo(context.cluster.builder(), request);
}
