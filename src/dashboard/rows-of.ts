import {
  containerStatusOf,
  createdMs,
  imageOfSpec,
  msFromTimestamp,
  NodeRole,
  NodeSpec_Availability,
  NodeStatus_State,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  RaftMemberStatus_Reachability,
  nodeName,
  stackOf,
  taskState,
  UpdateStatus_UpdateState,
  serviceNetworks,
  type Network,
  type Node,
  type PortConfig,
  type Service,
  type ServiceSpec,
  type Task,
} from '../api/index.js';
import { joinHostPort } from '../base/index.js';
import { privateAddressOf, privatePortsOf } from '../features/ports/model/index.js';
import { isCronJob, runOf } from '../specs/job-kinds.js';
import { isDrainingSafely } from '../specs/labels.js';
import { isStock } from '../specs/node-programs.js';
import { isStopped } from '../specs/stops.js';
import { heldReservations } from '../specs/preview-tasks.js';
import { taskWait, updateWait } from '../specs/waits.js';
import type { Kind, NetworkRow, NodeRow, Rows, ServiceMode, ServiceRow, TaskRow, UpdateState } from './model/rows.js';
import { asksTheSame, standingFor } from './real-specs.js';

/** Maximum length of an error in a row; the task's page shows all of it. */
const ERROR_LENGTH_MAX = 300;

/** The labels in a row are only for the filter. */
const LABEL_LENGTH_MAX = 60;

const NANO = 1e9;

const NODE_STATES = {
  [NodeStatus_State.UNKNOWN]: 'unknown',
  [NodeStatus_State.DOWN]: 'down',
  [NodeStatus_State.READY]: 'ready',
  [NodeStatus_State.DISCONNECTED]: 'disconnected',
} as const;

const AVAILABILITIES = {
  [NodeSpec_Availability.ACTIVE]: 'active',
  [NodeSpec_Availability.PAUSE]: 'pause',
  [NodeSpec_Availability.DRAIN]: 'drain',
} as const;

const UPDATE_STATES: { readonly [S in UpdateStatus_UpdateState]: UpdateState | undefined } = {
  [UpdateStatus_UpdateState.UNKNOWN]: undefined,
  [UpdateStatus_UpdateState.UPDATING]: 'updating',
  [UpdateStatus_UpdateState.PAUSED]: 'paused',
  [UpdateStatus_UpdateState.COMPLETED]: 'completed',
  [UpdateStatus_UpdateState.ROLLBACK_STARTED]: 'rolling-back',
  [UpdateStatus_UpdateState.ROLLBACK_PAUSED]: 'rollback-paused',
  [UpdateStatus_UpdateState.ROLLBACK_COMPLETED]: 'rolled-back',
};

/** The objects that rows describe. */
export type Described = Node | Service | Task | Network;

/** Undefined for objects that no view shows. */
export function rowOf(object: Described, before?: Rows[Kind]): Rows[Kind] | undefined {
  switch (object.$typeName) {
    case 'docker.swarmkit.v1.Node':
      return nodeRow(object, before as NodeRow | undefined);
    case 'docker.swarmkit.v1.Service':
      return serviceRow(object, before as ServiceRow | undefined);
    case 'docker.swarmkit.v1.Task':
      return taskRow(object, before as TaskRow | undefined);
    case 'docker.swarmkit.v1.Network':
      return networkRow(object);
  }
}

/** @param before the previous row, because a node's own timestamps do not tell when it entered its state. */
export function nodeRow(node: Node, before?: NodeRow): NodeRow {
  const { description, managerStatus, spec, status } = node;
  const state = NODE_STATES[status?.state ?? 0] ?? 'unknown';
  const { platform, resources, engine } = description ?? {};
  return {
    id: node.id,
    name: nodeName(node),
    isManager: managerStatus !== undefined || node.role === NodeRole.MANAGER,
    ...(managerStatus?.leader === true ? { isLeader: true } : {}),
    ...(managerStatus?.reachability === RaftMemberStatus_Reachability.UNREACHABLE ? { isUnreachable: true } : {}),
    state,
    availability: AVAILABILITIES[spec?.availability ?? 0] ?? 'active',
    ...(isDrainingSafely(node) ? { isDraining: true } : {}),
    ...(isStock(node) ? { isStock: true } : {}),
    sinceMs: before?.state === state ? before.sinceMs : msFromTimestamp(node.meta?.updatedAt),
    address: status?.addr ?? '',
    engine: engine?.engineVersion ?? '',
    platform: platform === undefined ? '' : `${platform.os}/${platform.architecture}`,
    cpus: Number(resources?.nanoCpus ?? 0n) / NANO,
    memory: Number(resources?.memoryBytes ?? 0n),
    labels: { ...engine?.labels, ...spec?.annotations?.labels },
  };
}

export function serviceRow(service: Service, before?: ServiceRow): ServiceRow {
  const { spec, updateStatus, jobStatus, previousSpec } = service;
  const update = updateStatus === undefined || isStopped(service) ? undefined : UPDATE_STATES[updateStatus.state];
  const iteration = jobStatus?.jobIteration?.index;
  const wait = updateWait(service);
  const endedMs = msFromTimestamp(updateStatus?.completedAt);
  return standingFor(service, {
    id: service.id,
    name: nameOf(service),
    image: imageOfSpec(spec?.task),
    ...modeOf(spec),
    ...lastChange(service, before),
    ...(iteration === undefined ? {} : { iteration: Number(iteration) }),
    ...(update === undefined
      ? {}
      : {
          update: {
            state: update,
            startedMs: msFromTimestamp(updateStatus?.startedAt),
            ...(endedMs === 0 ? {} : { endedMs }),
            message: updateStatus?.message ?? '',
            ...(wait === undefined ? {} : { waits: wait.text }),
          },
        }),
    ports: portsOf(service),
    networks: serviceNetworks(spec).map(({ target }) => target),
    ...labelFields(service),
    ...(isStopped(service) && { isStopped: true }),
    ...(previousSpec === undefined ? {} : { hasPrevious: true }),
  });
}

/** `docker stack deploy` writes every service again. The service then no longer tells when it really changed. */
function lastChange(service: Service, before?: ServiceRow): Pick<ServiceRow, 'version' | 'changedMs' | 'isRewritten'> {
  const version = Number(service.specVersion?.index ?? 0n);
  const isKnown = before?.version === version;
  const isRewritten = isKnown ? before.isRewritten === true : asksTheSame(service, before);
  const changedMs = isKnown || isRewritten ? (before?.changedMs ?? 0) : msFromTimestamp(service.meta?.updatedAt);
  return { version, changedMs, ...(isRewritten && { isRewritten }) };
}

/** With those that are published on one address only. */
export function portsOf({ spec, endpoint }: Service): readonly string[] {
  const own = privatePortsOf(spec?.task).map(({ address, publishedPort, targetPort, protocol }) => {
    const outer = publishedPort === 0 ? `a free port of ${address}` : joinHostPort(address, publishedPort);
    return `${outer} → ${targetText(targetPort, protocol)} on its node`;
  });
  return [...(endpoint?.ports ?? spec?.endpoint?.ports ?? []).map(portText), ...own];
}

function targetText(port: number, protocol: PortConfig_Protocol): string {
  return `${port}/${(PortConfig_Protocol[protocol] ?? 'tcp').toLowerCase()}`;
}

function labelFields(service: Service): Pick<ServiceRow, 'labels' | 'stack' | 'isCron' | 'run'> {
  const labels = Object.entries(service.spec?.annotations?.labels ?? {});
  if (labels.length === 0) return {};
  const stack = stackOf(service.spec);
  const job = runOf(service);
  return {
    labels: Object.fromEntries(labels.map(([key, value]) => [key, value.slice(0, LABEL_LENGTH_MAX)])),
    ...(stack !== undefined && { stack }),
    ...(isCronJob(service) && { isCron: true }),
    ...(job !== undefined && { run: { of: job, startedMs: createdMs(service) } }),
  };
}

function nameOf({ id, spec }: Service): string {
  return spec?.annotations?.name || id;
}

function modeOf(spec: ServiceSpec | undefined): { readonly mode: ServiceMode; readonly replicas: number } {
  switch (spec?.mode.case) {
    case 'global':
      return { mode: 'global', replicas: 0 };
    case 'globalJob':
      return { mode: 'global-job', replicas: 0 };
    case 'replicatedJob':
      return { mode: 'replicated-job', replicas: Number(spec.mode.value.totalCompletions) };
    default:
      return { mode: 'replicated', replicas: Number(spec?.mode.value?.replicas ?? 1n) };
  }
}

/** Formats a port as in `8080 → 80/tcp`. */
export function portText(port: PortConfig): string {
  const { publishedPort, targetPort, protocol, publishMode } = port;
  const address = privateAddressOf(port);
  const outer = address === undefined ? publishedPort : joinHostPort(address, publishedPort);
  const published = `${outer || 'a free port'} → ${targetText(targetPort, protocol)}`;
  return publishMode === PortConfig_PublishMode.HOST ? `${published} on its node` : published;
}

/**
 * Undefined for a container that joined a network on its own, because it belongs to no service.
 *
 * @param before the previous row, whose explanation holds until the state changes
 */
export function taskRow(task: Task, before?: TaskRow): TaskRow | undefined {
  if (task.serviceId === '') return undefined;
  const { status, spec } = task;
  const state: number = taskState(task);
  const madeMs = Math.floor(createdMs(task));
  const exitCode = containerStatusOf(task)?.exitCode ?? 0;
  const error = status?.err || (taskWait(task)?.text ?? '');
  const ports = status?.portStatus?.ports ?? [];
  const reserved = heldReservations(spec);
  const cpus = Number(reserved?.nanoCpus ?? 0n) / NANO;
  const memory = Number(reserved?.memoryBytes ?? 0n);
  return {
    id: task.id,
    service: task.serviceId,
    slot: Number(task.slot),
    node: task.nodeId,
    state,
    desired: task.desiredState,
    atMs: Math.floor(msFromTimestamp(status?.timestamp)) || madeMs,
    madeMs,
    version: Number(task.specVersion?.index ?? 0n),
    ...(task.jobIteration === undefined ? {} : { iteration: Number(task.jobIteration.index) }),
    ...(error === '' ? {} : { error: error.slice(0, ERROR_LENGTH_MAX) }),
    ...(before?.why === undefined || before.state !== state ? {} : { why: before.why }),
    ...(exitCode === 0 ? {} : { exitCode }),
    ...(ports.length === 0 ? {} : { ports: [...new Set(ports.map(({ publishedPort }) => publishedPort))] }),
    ...(cpus === 0 ? {} : { cpus }),
    ...(memory === 0 ? {} : { memory }),
  };
}

export function networkRow(network: Network): NetworkRow {
  const { spec, driverState, ipam } = network;
  return {
    id: network.id,
    name: spec?.annotations?.name || network.id,
    driver: driverState?.name || spec?.driverConfig?.name || 'overlay',
    subnets: (ipam ?? spec?.ipam)?.configs.map(({ subnet }) => subnet) ?? [],
    ...(spec?.ingress === true ? { isIngress: true } : {}),
    ...(spec?.internal === true ? { isInternal: true } : {}),
    ...(spec?.attachable === true ? { isAttachable: true } : {}),
  };
}
