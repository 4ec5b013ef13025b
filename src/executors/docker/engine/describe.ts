import {
  ABILITY_LABEL_PREFIX,
  COPY_DRIVER,
  create,
  discreteResource,
  namedResource,
  NodeDescriptionSchema,
  type GenericResource,
  type NodeDescription,
} from '../../../api/index.js';
import type { EngineGenericResource, EngineInfo, EnginePlugin } from '../../../platform/docker-client/index.js';
import { abilityLabels, CONTAINERS_ABILITY, ONE_OFF_ABILITY } from '../../../specs/abilities.js';
import { SELINUX_ABILITY } from '../../../specs/relabels.js';
import { withCards, type Granted } from '../containers/grants.js';
import type { DockerExecutorOptions } from '../options.js';
import { hasSecurityOption } from './engine-traits.js';

/** The multi-host network driver that every engine has. Source: Docker Engine. */
const OVERLAY = 'overlay';

/** What every node with an engine can do. */
const ABILITIES = [CONTAINERS_ABILITY, ONE_OFF_ABILITY];

/** Types of managed plugins, as in node descriptions. */
const PLUGIN_TYPES: Readonly<Record<string, string>> = {
  volumedriver: 'Volume',
  networkdriver: 'Network',
  logdriver: 'Log',
};

/** The description of a node, from the engine's own facts. */
export function describeEngine(
  info: EngineInfo,
  plugins: readonly EnginePlugin[],
  options: DockerExecutorOptions,
  { abilities, cards }: Granted = { abilities: [], cards: [] },
): NodeDescription {
  const configured = options.genericResources ?? (info.GenericResources ?? []).flatMap(genericOf);
  const selinux = hasSecurityOption(info, 'selinux') ? [SELINUX_ABILITY] : [];
  return create(NodeDescriptionSchema, {
    hostname: options.hostname ?? info.Name,
    platform: { architecture: info.Architecture, os: info.OSType },
    resources: {
      nanoCpus: BigInt(info.NCPU) * 1_000_000_000n,
      memoryBytes: BigInt(info.MemTotal),
      generic: withCards(configured, cards),
    },
    engine: {
      engineVersion: info.ServerVersion,
      labels: {
        ...labelsOf(info.Labels ?? []),
        ...options.labels,
        ...abilityLabels([...ABILITIES, ...selinux, ...abilities]),
      },
      plugins: pluginsOf(info, plugins),
    },
  });
}

function labelsOf(labels: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    labels
      .filter((label) => label.includes('=') && !label.startsWith(ABILITY_LABEL_PREFIX))
      .map((label) => {
        const at = label.indexOf('=');
        return [label.slice(0, at), label.slice(at + 1)];
      }),
  );
}

function pluginsOf({ Plugins: builtIn }: EngineInfo, managed: readonly EnginePlugin[]) {
  const named: (readonly [string, string])[] = [
    ...(builtIn.Volume ?? []).map((name) => ['Volume', name] as const),
    ...[OVERLAY, ...(builtIn.Network ?? []).filter((name) => !name.startsWith(COPY_DRIVER))].map(
      (name) => ['Network', name] as const,
    ),
    ...(builtIn.Authorization ?? []).map((name) => ['Authorization', name] as const),
    ...(builtIn.Log ?? []).map((name) => ['Log', name] as const),
    ...managed
      .filter(({ Enabled }) => Enabled)
      .flatMap((plugin) => capabilitiesOf(plugin).map((kind) => [PLUGIN_TYPES[kind] ?? kind, plugin.Name] as const)),
  ];
  const unique = new Map(named.map(([type, name]) => [`${type}\0${name}`, { type, name }]));
  return [...unique.entries()].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, plugin]) => plugin);
}

/**
 * The capabilities of a managed plugin, such as `volumedriver`. Older engines report types as objects, newer ones as
 * `docker.capability/version`.
 */
export function capabilitiesOf({ Config }: EnginePlugin): readonly string[] {
  return (Config?.Interface?.Types ?? []).flatMap((type) => {
    const [, prefix, capability] =
      typeof type === 'string' ? (/^([^.]+)\.([^/]+)/.exec(type) ?? []) : ['', type.Prefix, type.Capability];
    if (prefix !== 'docker' || capability === undefined) return [];
    return [capability];
  });
}

function genericOf({
  NamedResourceSpec: named,
  DiscreteResourceSpec: discrete,
}: EngineGenericResource): GenericResource[] {
  return [
    ...(named == null ? [] : [namedResource(named.Kind, named.Value)]),
    ...(discrete == null ? [] : [discreteResource(discrete.Kind, BigInt(discrete.Value))]),
  ];
}
