import { wantedRoot } from '../../ca/index.js';
import { clusterInfoToJson, UNKNOWN_CLUSTER_INFO } from '../convert/index.js';
import { within } from '../../base/index.js';
import {
  ApiError,
  ApiVersion,
  jsonResponse,
  renderError,
  type HttpRequest,
  type HttpResponse,
  type Route,
} from '../http/index.js';
import { managerCall, type RouteContext } from './context.js';
import type { DeployingClients } from './deploying-clients.js';
import { ENGINE_TIMEOUT_MS } from './offered-version.js';
import { findCluster } from './swarm.js';

/** Warning in `docker info` for exactly two managers, with Docker's layout. */
const TWO_MANAGERS = `WARNING: Running Swarm in a two-manager configuration. This configuration provides
         no fault tolerance, and poses a high risk to lose control over the cluster.
         Refer to https://docs.docker.com/engine/swarm/admin_guide/ to configure the
         Swarm for fault-tolerance.`;

const PING_HEADERS = {
  'Cache-Control': 'no-cache, no-store, must-revalidate',
  Pragma: 'no-cache',
  'Content-Type': 'text/plain; charset=utf-8',
} as const;

/** Routes about the engine itself that clients need for swarm mode. */
export function systemRoutes(context: RouteContext, deploying: DeployingClients): readonly Route[] {
  const answerInfo = (request: HttpRequest): Promise<HttpResponse> => {
    deploying.sawInfoRequest(request);
    return info(context, request);
  };
  return [
    { method: 'GET', path: '/_ping', handler: (request) => ping(context, request) },
    { method: 'HEAD', path: '/_ping', handler: (request) => ping(context, request) },
    { method: 'GET', path: '/version', handler: (request) => version(context, request) },
    { method: 'GET', path: '/info', handler: answerInfo },
  ];
}

async function ping(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const ofMachine = await greetingHeaders(context, request);
  const headers = { ...PING_HEADERS, ...ofMachine, Swarm: swarmHeader(context) };
  return { status: 200, headers, body: request.method === 'HEAD' ? '' : 'OK' };
}

/** The CLI uses these headers to choose the builder and to enable commands. */
async function greetingHeaders(
  { machine, clock }: RouteContext,
  { signal }: HttpRequest,
): Promise<Readonly<Record<string, string>>> {
  if (machine === undefined) return { 'Builder-Version': '1' };
  try {
    const { builderVersion, isExperimental } = await within(clock, ENGINE_TIMEOUT_MS, signal, (inner) =>
      machine.greet(inner),
    );
    return {
      ...(builderVersion === undefined ? {} : { 'Builder-Version': builderVersion }),
      'Docker-Experimental': String(isExperimental),
    };
  } catch {
    return {};
  }
}

function swarmHeader(context: RouteContext): string {
  const { state, view } = context.node.status();
  if (state !== 'active') return state;
  return view?.role === 'swarm-manager' ? 'active/manager' : 'active/worker';
}

interface MachineVersion {
  readonly ApiVersion: string;
  readonly MinAPIVersion: string;
  readonly Components?: readonly object[];
}

async function version(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const system = await context.systemInfo();
  const engine = await ofMachine<MachineVersion>(context, request, '/version');
  if (engine !== undefined && !(engine instanceof ApiError)) {
    const { apiVersion, minApiVersion } = system;
    const own = {
      Name: 'swarmkit-ts',
      Version: system.productVersion,
      Details: {
        ApiVersion: apiVersion,
        MinAPIVersion: minApiVersion,
        GitCommit: system.productCommit,
        BuildTime: system.productTime,
      },
    };
    return jsonResponse(200, {
      ...engine,
      Components: [...(engine.Components ?? []), own],
      // The highest version that both support.
      ApiVersion: ApiVersion.parse(engine.ApiVersion).lessThan(apiVersion) ? engine.ApiVersion : apiVersion,
      MinAPIVersion: ApiVersion.parse(minApiVersion).lessThan(engine.MinAPIVersion)
        ? engine.MinAPIVersion
        : minApiVersion,
    });
  }
  const details = {
    ApiVersion: system.apiVersion,
    Arch: system.goArchitecture,
    KernelVersion: system.kernelVersion,
    MinAPIVersion: system.minApiVersion,
    Os: system.os,
  };
  return jsonResponse(200, {
    Platform: { Name: 'swarmkit-ts' },
    Components: [{ Name: 'Engine', Version: system.productVersion, Details: details }],
    Version: system.productVersion,
    ...details,
    GitCommit: system.productCommit,
    GoVersion: '',
    BuildTime: system.productTime,
  });
}

async function info(context: RouteContext, request: HttpRequest): Promise<HttpResponse> {
  const system = await context.systemInfo();
  const swarm = await swarmInfo(context, request);
  const engine = await ofMachine<{ readonly Warnings?: readonly string[] | null }>(context, request, '/info');
  const warnings = [
    ...((swarm['Warnings'] as readonly string[] | undefined) ?? []),
    ...(engine instanceof ApiError ? [`WARNING: ${engine.message}`] : (engine?.Warnings ?? [])),
  ];
  const Warnings = warnings.length === 0 ? null : warnings;
  if (engine !== undefined && !(engine instanceof ApiError))
    return jsonResponse(200, { ...engine, Swarm: swarm, Warnings });
  return jsonResponse(200, {
    ID: system.id,
    Containers: 0,
    ContainersRunning: 0,
    ContainersPaused: 0,
    ContainersStopped: 0,
    Images: 0,
    Driver: system.executor,
    DriverStatus: null,
    Plugins: { Volume: ['local'], Network: ['host', 'null'], Authorization: null, Log: ['json-file'] },
    MemoryLimit: true,
    SwapLimit: true,
    CpuCfsPeriod: true,
    CpuCfsQuota: true,
    CPUShares: true,
    CPUSet: true,
    PidsLimit: true,
    IPv4Forwarding: true,
    BridgeNfIptables: true,
    BridgeNfIp6tables: true,
    Debug: false,
    NFd: 0,
    OomKillDisable: false,
    NGoroutines: 0,
    SystemTime: new Date(context.clock.nowMs()).toISOString(),
    LoggingDriver: 'json-file',
    CgroupDriver: 'cgroupfs',
    CgroupVersion: '2',
    NEventsListener: 0,
    KernelVersion: system.kernelVersion,
    OperatingSystem: system.operatingSystem,
    OSVersion: '',
    OSType: system.os,
    Architecture: system.kernelArchitecture,
    IndexServerAddress: '',
    RegistryConfig: null,
    NCPU: system.cpus,
    MemTotal: system.memoryBytes,
    GenericResources: null,
    DockerRootDir: system.rootDir,
    HttpProxy: '',
    HttpsProxy: '',
    NoProxy: '',
    Name: system.hostname,
    Labels: system.labels,
    ExperimentalBuild: false,
    ServerVersion: system.productVersion,
    Runtimes: {},
    DefaultRuntime: '',
    Swarm: swarm,
    LiveRestoreEnabled: false,
    Isolation: '',
    InitBinary: '',
    ContainerdCommit: { ID: '' },
    RuncCommit: { ID: '' },
    InitCommit: { ID: '' },
    SecurityOptions: [],
    Warnings,
  });
}

/** The engine's own answer, or its error: the response then has only the swarm's part. */
async function ofMachine<T>(
  { machine }: RouteContext,
  { version, signal }: HttpRequest,
  path: string,
): Promise<T | ApiError | undefined> {
  try {
    return await machine?.json<T>({ method: 'GET', path, version, isMerged: true }, signal);
  } catch (error) {
    if (error instanceof ApiError) return error;
    throw error;
  }
}

/** The swarm part of `/info`. */
async function swarmInfo(context: RouteContext, request: HttpRequest): Promise<Record<string, unknown>> {
  const status = context.node.status();
  const managers = status.view?.managers ?? [];
  const base = {
    NodeID: status.view?.nodeId ?? '',
    NodeAddr: status.nodeAddr,
    LocalNodeState: status.state,
    ControlAvailable: false,
    Error: status.error,
    RemoteManagers:
      managers.length === 0
        ? null
        : managers.map(({ peer }) => ({ NodeID: peer?.nodeId ?? '', Addr: peer?.addr ?? '' })),
  };
  return status.isManager ? { ...base, ControlAvailable: true, ...(await managerInfo(context, request)) } : base;
}

/** The cluster's part of `/info`. If the cluster does not answer, the error is shown and the rest stays. */
async function managerInfo(context: RouteContext, request: HttpRequest): Promise<Record<string, unknown>> {
  const [cluster, nodes] = await Promise.allSettled([
    findCluster(context, request),
    (async () => {
      const { control, options } = managerCall(context, request);
      return (await control.listNodes({}, options)).nodes;
    })(),
  ]);
  const [failure] = [nodes, cluster].filter((result) => result.status === 'rejected');
  const listed = nodes.status === 'fulfilled' ? nodes.value : [];
  const managers = listed.filter(({ managerStatus }) => managerStatus !== undefined).length;
  return {
    ...(failure === undefined ? {} : { Error: renderError(failure.reason).message }),
    ...(listed.length === 0 ? {} : { Nodes: listed.length }),
    ...(managers === 0 ? {} : { Managers: managers }),
    Cluster:
      cluster.status === 'rejected'
        ? UNKNOWN_CLUSTER_INFO
        : clusterInfoToJson(cluster.value, context.rootIssuer(wantedRoot(cluster.value.rootCa))),
    ...(managers === 2 ? { Warnings: [TWO_MANAGERS] } : {}),
  };
}
