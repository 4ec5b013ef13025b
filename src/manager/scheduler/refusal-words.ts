import {
  constraintMatches,
  NodeSpec_Availability,
  NodeStatus_State,
  OVERLAY_DRIVER,
  resourceKind,
  type Constraint,
  type EngineDescription,
  type Node,
  type Platform,
} from '../../api/index.js';
import type { NodeInfo } from './node-info.js';
import type { Requirements } from './requirements.js';

const NANOS_PER_CPU = 1e9;
const MIB = 2 ** 20;

/** Kinds of plugins that tasks need, as engines spell them. */
export type PluginType = 'Volume' | 'Network' | 'Log';

export interface MissingPlugin {
  readonly type: PluginType;
  readonly name: string;
}

/** Why the node accepts no new tasks at all. */
export function notReadyWords(node: Node): string {
  const state = node.status?.state ?? NodeStatus_State.UNKNOWN;
  if (state !== NodeStatus_State.READY) {
    const message = node.status?.message ?? '';
    return `the node is ${NodeStatus_State[state]?.toLowerCase() ?? 'unknown'}${message === '' ? '' : `: ${message}`}`;
  }
  switch (node.spec?.availability ?? NodeSpec_Availability.ACTIVE) {
    case NodeSpec_Availability.PAUSE:
      return 'the node is paused: it keeps its tasks and takes no new ones';
    case NodeSpec_Availability.DRAIN:
      return 'the node is being drained';
    case NodeSpec_Availability.ACTIVE:
      return 'the node is ready';
  }
}

/** Which resources are insufficient, and by how much. */
export function resourceWords(required: Requirements, info: NodeInfo): string {
  const lacks: string[] = [];
  if (required.nanoCpus > info.freeNanoCpus) {
    lacks.push(`needs ${cpus(required.nanoCpus)}, has ${amount(info.freeNanoCpus / NANOS_PER_CPU)} free`);
  }
  if (required.memoryBytes > info.freeMemoryBytes) {
    lacks.push(`needs ${size(required.memoryBytes)} of memory, has ${size(info.freeMemoryBytes)} free`);
  }
  for (const reserved of required.generic) {
    if (info.hasGeneric([reserved])) continue;
    const kind = resourceKind(reserved);
    const wanted =
      reserved.resource.case === 'discreteResourceSpec' ? `${reserved.resource.value.value} ${kind}` : kind;
    lacks.push(`needs ${wanted}, has ${info.freeGeneric(kind)} free`);
  }
  return lacks.join('; ');
}

/** Docker engines have this driver; nodes that run processes do not. */
const OVERLAY_REMEDY =
  ' (start swarmd there with --executor docker, or do without: --network host, --publish mode=host)';

export function pluginWords(missing: readonly MissingPlugin[]): string {
  return missing
    .map(({ type, name }) => {
      const remedy = type === 'Network' && name === OVERLAY_DRIVER ? OVERLAY_REMEDY : '';
      return `no ${type.toLowerCase()} plugin ${name}${remedy}`;
    })
    .join(', ');
}

/** Which constraints the node does not satisfy. */
export function constraintWords(constraints: readonly Constraint[], node: Node): string {
  return constraints
    .filter((constraint) => !constraintMatches(constraint, node))
    .map((constraint) => `${constraint.key}${constraint.operator}${constraint.value} does not hold`)
    .join('; ');
}

/** The platforms that the image supports, and the platform of the node. */
export function platformWords(wanted: readonly Platform[], node: Node): string {
  const actual = node.description?.platform;
  const words = (platform: Platform): string => `${platform.os || 'any'}/${platform.architecture || 'any'}`;
  return `needs ${wanted.map(words).join(' or ')}, is ${actual === undefined ? 'of unknown platform' : words(actual)}`;
}

/** Which host ports are in use. */
export function hostPortWords(required: Requirements, info: NodeInfo): string {
  return required.hostPorts
    .filter((port) => info.usesHostPort(port))
    .map((port) => `host port ${hostPortName(port)} is in use`)
    .join('; ');
}

function hostPortName(key: string): string {
  const [protocol, port] = key.split('/');
  return `${port}/${['tcp', 'udp', 'sctp'][Number(protocol)] ?? protocol}`;
}

/** Number of replicas on the node, and how many are allowed. */
export function maxReplicasWords(required: Requirements, info: NodeInfo): string {
  return `has ${info.replicasOf(required.serviceId)} of at most ${required.maxReplicas} replicas per node`;
}

/** Required plugins that the engine does not have. */
export function missingPlugins(
  required: Requirements,
  engine: EngineDescription,
  has: (engine: EngineDescription, type: PluginType, name: string) => boolean,
): readonly MissingPlugin[] {
  const wanted: readonly MissingPlugin[] = [
    ...required.volumePlugins.map((name): MissingPlugin => ({ type: 'Volume', name })),
    ...required.networkPlugins.map((name): MissingPlugin => ({ type: 'Network', name })),
    ...(required.logDriver === undefined ? [] : [{ type: 'Log', name: required.logDriver } as const]),
  ];
  return wanted.filter(({ type, name }) => !has(engine, type, name));
}

function cpus(nanoCpus: number): string {
  const count = nanoCpus / NANOS_PER_CPU;
  return `${amount(count)} ${count === 1 ? 'CPU' : 'CPUs'}`;
}

function size(bytes: number): string {
  return Math.abs(bytes) < MIB ? `${bytes} bytes` : `${amount(bytes / MIB)} MiB`;
}

function amount(value: number): string {
  return String(Math.round(value * 1000) / 1000);
}
