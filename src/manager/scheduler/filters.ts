import { acceptsTasks, constraintMatches, nodeName, type EngineDescription, type Platform } from '../../api/index.js';
import { counted } from '../../base/index.js';
import { lackWords, meetsNeeds } from '../../specs/needs.js';
import { isStock } from '../../specs/node-programs.js';
import { NODES_WITH_FULL_DISK } from '../../specs/shortage-words.js';
import type { NodeInfo } from './node-info.js';
import {
  constraintWords,
  hostPortWords,
  maxReplicasWords,
  missingPlugins,
  notReadyWords,
  platformWords,
  pluginWords,
  resourceWords,
  type MissingPlugin,
  type PluginType,
} from './refusal-words.js';
import type { Requirements } from './requirements.js';
import type { VolumeSet } from './volume-set.js';

/** One check whether a task may run on a node. */
export interface Filter {
  /** Tells programs which filter refused a node. */
  readonly name: string;
  /** Whether the task needs this check. */
  readonly applies: (required: Requirements) => boolean;
  /** Whether the node suits the task. */
  readonly passes: (required: Requirements, info: NodeInfo, volumes: VolumeSet) => boolean;
  /** Why `nodes` nodes were refused. The texts begin like SwarmKit's, as people and tools search for them. */
  readonly explain: (nodes: number, required: Requirements, first: NodeInfo, volumes: VolumeSet) => string;
  /** What exactly this node lacks, as text for people. */
  readonly detail: (required: Requirements, info: NodeInfo, volumes: VolumeSet) => string;
}

/** The filter that refuses a node, and what the node lacks. */
export interface Refusal {
  readonly filter: string;
  readonly detail: string;
}

const data: Filter = {
  name: 'data',
  applies: (required) => required.data !== undefined,
  passes: (required, info) => required.data?.nodeId === info.node.id,
  explain: (_nodes, required) => required.data?.why ?? '',
  detail: (required) => required.data?.why ?? '',
};

const external: Filter = {
  name: 'data',
  applies: (required) => required.external !== undefined,
  passes: (required, info) => lackedVolume(required, info) === undefined,
  explain: (nodes, required, first) =>
    `missing external volume ${lackedVolume(required, first)} on ${counted(nodes, 'node')}`,
  detail: (required, info) => `lacks the external volume ${lackedVolume(required, info)}: create it there`,
};

const group: Filter = {
  name: 'group',
  applies: (required) => required.group !== undefined,
  passes: (required, info) => required.group?.nodeId === info.node.id,
  explain: (_nodes, required) => required.group?.why ?? '',
  detail: (required) => required.group?.why ?? '',
};

const mates: Filter = {
  name: 'group',
  applies: (required) => required.mates !== undefined,
  passes: (required, info, volumes) => mateRefusal(required, info, volumes) === '',
  explain: (nodes, required, first, volumes) =>
    `${counted(nodes, 'node')} not suitable for its group: on ${nodeName(first.node)}, ${mateRefusal(required, first, volumes)}`,
  detail: mateRefusal,
};

const ready: Filter = {
  name: 'ready',
  applies: (required) => required.isAttachment !== true,
  passes: (_required, info) => acceptsTasks(info.node),
  explain: (nodes) => `${counted(nodes, 'node')} not available for new tasks`,
  detail: (_required, info) => notReadyWords(info.node),
};

const abilities: Filter = {
  name: 'abilities',
  applies: (required) => required.needs.length > 0,
  passes: (required, info) => meetsNeeds(required.needs, info.node),
  explain: (nodes, required, { node }) =>
    `missing ability on ${counted(nodes, 'node')}: ${nodeName(node)} ${lackWords(required.needs, node)}`,
  detail: (required, info) => lackWords(required.needs, info.node),
};

const resources: Filter = {
  name: 'resources',
  applies: (required) => required.nanoCpus !== 0 || required.memoryBytes !== 0 || required.generic.length > 0,
  passes: (required, info) =>
    required.nanoCpus <= info.freeNanoCpus &&
    required.memoryBytes <= info.freeMemoryBytes &&
    (required.generic.length === 0 || info.hasGeneric(required.generic)),
  explain: (nodes) => `insufficient resources on ${counted(nodes, 'node')}`,
  detail: resourceWords,
};

const plugins: Filter = {
  name: 'plugins',
  applies: (required) =>
    required.networkPlugins.length > 0 || required.volumePlugins.length > 0 || required.logDriver !== undefined,
  passes: (required, info) => {
    // A node without an engine reports no plugins, and is trusted to have what it needs.
    const engine = info.node.description?.engine;
    if (engine === undefined) return true;
    return (
      required.volumePlugins.every((name) => hasPlugin(engine, 'Volume', name)) &&
      required.networkPlugins.every((name) => hasPlugin(engine, 'Network', name)) &&
      (required.logDriver === undefined || hasPlugin(engine, 'Log', required.logDriver))
    );
  },
  explain: (nodes, required, first) =>
    `missing plugin on ${counted(nodes, 'node')}: ${pluginWords(missing(required, first))}`,
  detail: (required, info) => `has ${pluginWords(missing(required, info))}`,
};

const constraints: Filter = {
  name: 'constraints',
  applies: (required) => required.constraints.length > 0,
  passes: (required, info) => required.constraints.every((constraint) => constraintMatches(constraint, info.node)),
  explain: (nodes) => `scheduling constraints not satisfied on ${counted(nodes, 'node')}`,
  detail: (required, info) => constraintWords(required.constraints, info.node),
};

const platform: Filter = {
  name: 'platform',
  applies: (required) => required.platforms.length > 0,
  passes: (required, info) => {
    const actual = info.node.description?.platform;
    return actual !== undefined && required.platforms.some((wanted) => platformMatches(wanted, actual));
  },
  explain: (nodes) => `unsupported platform on ${counted(nodes, 'node')}`,
  detail: (required, info) => platformWords(required.platforms, info.node),
};

const hostPorts: Filter = {
  name: 'host-ports',
  applies: (required) => required.hostPorts.length > 0,
  passes: (required, info) => !required.hostPorts.some((port) => info.usesHostPort(port)),
  explain: (nodes) => `host-mode port already in use on ${counted(nodes, 'node')}`,
  detail: hostPortWords,
};

const maxReplicas: Filter = {
  name: 'max-replicas',
  applies: (required) => required.maxReplicas > 0,
  passes: (required, info) => info.replicasOf(required.serviceId) < required.maxReplicas,
  explain: () => 'max replicas per node limit exceed',
  detail: maxReplicasWords,
};

const members: Filter = {
  name: 'members',
  applies: (required) => required.fellows !== undefined,
  passes: ({ fellows }, { node }) => fellows?.on(node.id) === undefined,
  explain: (nodes, { fellows }) => `another member of ${fellows?.group} is on ${counted(nodes, 'node')}`,
  detail: ({ fellows }, { node }) =>
    `has ${fellows?.on(node.id)}, and each member of ${fellows?.group} needs a node of its own`,
};

const clusterVolumes: Filter = {
  name: 'volumes',
  applies: (required) => required.clusterMounts.length > 0,
  passes: (required, info, volumes) =>
    volumes.choose(required.clusterMounts, info.node, required.volumeChoice) !== undefined,
  explain: (nodes) => `cannot fulfill requested CSI volume mounts on ${counted(nodes, 'node')}`,
  detail: (required, info, volumes) => volumes.refusalWords(required.clusterMounts, info.node, required.volumeChoice),
};

/** What is left belongs to the other stacks. Unlike `disk`, it has no exception for the replacement of a task. */
const previewDisk: Filter = {
  name: 'disk',
  applies: (required) => required.isPreview,
  passes: (_required, info) => !info.isDiskLow,
  explain: (nodes) => `too little disk space for a preview on ${counted(nodes, 'node')}`,
  detail: () => 'too little disk space for a preview; free some up, for example with swarmctl node prune',
};

const disk: Filter = {
  name: 'disk',
  applies: () => true,
  passes: (_required, info) => !info.isFull,
  explain: (nodes) => `${NODES_WITH_FULL_DISK} ${counted(nodes, 'node')}`,
  detail: (_required, info) => `${info.diskState}; free up disk space, for example with swarmctl node prune`,
};

/** In the order of evaluation. The first filter that refuses a node is the one that errors name. */
const FILTERS: readonly Filter[] = [
  data,
  group,
  ready,
  abilities,
  resources,
  plugins,
  constraints,
  platform,
  hostPorts,
  maxReplicas,
  members,
  clusterVolumes,
  external,
  previewDisk,
  mates,
  // Last, so that a node which it refuses passes all others.
  disk,
];

/** The filters that a task needs, in order. */
export class Pipeline {
  readonly #filters: readonly Filter[];

  constructor(
    readonly required: Requirements,
    readonly volumes: VolumeSet,
  ) {
    this.#filters = FILTERS.filter((filter) => filter.applies(required));
  }

  passes(info: NodeInfo): boolean {
    return this.#refusal(info) === undefined;
  }

  lacksOnlyDisk(info: NodeInfo): boolean {
    return this.#refusal(info) === disk;
  }

  /** Why the node does not suit the task; undefined when it does. */
  refusal(info: NodeInfo): Refusal | undefined {
    const filter = this.#refusal(info);
    return filter && { filter: filter.name, detail: filter.detail(this.required, info, this.volumes) };
  }

  /** Why none of the nodes suits the task: each reason with its number of nodes, the most frequent first. */
  explain(nodes: Iterable<NodeInfo>): string {
    const refusals = new Map<Filter, { nodes: number; readonly first: NodeInfo }>();
    for (const info of nodes) {
      const filter = this.#refusal(info);
      if (filter === undefined) continue;
      const known = refusals.get(filter);
      if (known === undefined) refusals.set(filter, { nodes: 1, first: info });
      else known.nodes++;
    }
    return this.#filters
      .flatMap((filter) => {
        const refusal = refusals.get(filter);
        return refusal === undefined ? [] : [{ filter, ...refusal }];
      })
      .sort((a, b) => b.nodes - a.nodes)
      .map(({ filter, nodes: refused, first }) => filter.explain(refused, this.required, first, this.volumes))
      .join('; ');
  }

  #refusal(info: NodeInfo): Filter | undefined {
    for (const filter of this.#filters) if (!filter.passes(this.required, info, this.volumes)) return filter;
    return undefined;
  }
}

/** Why the first member of the task's group that cannot run on the node cannot; empty if all can. */
function mateRefusal(required: Requirements, info: NodeInfo, volumes: VolumeSet): string {
  for (const { who, required: own } of required.mates ?? []) {
    const filter = FILTERS.find((one) => one !== disk && one.applies(own) && !one.passes(own, info, volumes));
    if (filter !== undefined) return `${who} cannot run: ${filter.detail(own, info, volumes)}`;
  }
  return '';
}

/** A stock node cannot be asked for its volumes, and is trusted to have them. */
function lackedVolume(required: Requirements, { node }: NodeInfo): string | undefined {
  return isStock(node) ? undefined : required.external?.find(({ nodeIds }) => !nodeIds.includes(node.id))?.volume;
}

function missing(required: Requirements, { node }: NodeInfo): readonly MissingPlugin[] {
  const engine = node.description?.engine;
  return engine === undefined ? [] : missingPlugins(required, engine, hasPlugin);
}

/** Old engines have log drivers but report none. */
function hasPlugin(engine: EngineDescription, type: PluginType, name: string): boolean {
  if (type === 'Log' && !engine.plugins.some((plugin) => plugin.type === 'Log')) return true;
  return engine.plugins.some(
    (plugin) => plugin.type === type && (plugin.name === name || plugin.name === `${name}:latest`),
  );
}

function platformMatches(wanted: Platform, actual: Platform): boolean {
  const sameArchitecture = wanted.architecture === '' || architectureOf(wanted) === architectureOf(actual);
  return sameArchitecture && (wanted.os === '' || wanted.os === actual.os);
}

function architectureOf(given: Platform): string {
  switch (given.architecture) {
    case 'x86_64':
      return 'amd64';
    case 'aarch64':
      return 'arm64';
    default:
      return given.architecture;
  }
}
