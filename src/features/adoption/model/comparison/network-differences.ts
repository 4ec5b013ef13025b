import {
  ENDPOINT_OPTIONS,
  nameOf,
  NETWORK_NAME_LABEL,
  stackOf,
  type NetworkAttachmentConfig,
  type NetworkSpec,
} from '../../../../api/index.js';
import { listOf } from '../../../../base/index.js';
import { networkModeOf } from '../../../../specs/groups.js';
import { fixedAddressesOf } from '../../../ports/model/index.js';
import type { Comparison, Endpoint, Settings, StringMap } from './engine-settings.js';
import { settingDifferences, withoutKeys, type ComparisonRules } from './setting-differences.js';

/** A network to which the Compose container is attached. */
interface NetworkMembership {
  /** The network's name as users know it. */
  readonly name: string;
  readonly network: Settings;
  readonly endpoint: Endpoint;
  /**
   * Whether the engine's network is the local stand-in for one of the swarm's overlay networks. The swarm has then
   * chosen the container's address, and not the user.
   */
  readonly isCopy: boolean;
  /** The task's attachment to the same network, or to the network that replaces it. Undefined if it has none. */
  readonly successor: NetworkAttachmentConfig | undefined;
}

const ENDPOINT_RULES: ComparisonRules = {
  ignored: [
    // The engine chooses these again at each start.
    ['NetworkID', 'EndpointID', 'MacAddress', 'DNSNames'],
    ['IPAddress', 'IPPrefixLen', 'Gateway', 'GlobalIPv6Address', 'GlobalIPv6PrefixLen', 'IPv6Gateway'],
    // These are compared separately.
    ['Aliases', 'Links', 'IPAMConfig', 'IPv4Address'],
  ].flat(),
  shown: { IPv6Address: 'ipv6_address', LinkLocalIPs: 'link_local_ips', GwPriority: 'gw_priority' },
  hidden: { DriverOpts: 'driver_opts' },
};

const NETWORK_RULES: ComparisonRules = {
  // These keys are the engine's own bookkeeping. `IPAM` is among them, because the engine does not tell whether it or
  // the user has chosen the subnet.
  ignored: 'Name Id Created Scope Labels Attachable EnableIPv4 IPAM Containers Peers Services Status'.split(' '),
  shown: { Driver: 'driver', EnableIPv6: 'enable_ipv6', Internal: 'internal' },
  hidden: { Options: 'driver_opts' },
};

/** Options that the engine writes itself. */
const ENGINE_OPTION = /\.(enable_ipv[46]|vxlanid_list)$/;

/** Matches a name with a replica's number, such as `db-1`. Compose adds a link under such a name for each replica. */
const NUMBERED = /[-_]\d+$/;

/**
 * Lists how the networks, aliases, addresses and links of a task would differ from those of the Compose container that
 * it replaces.
 */
export function networkDifferences(comparison: Comparison): readonly string[] {
  const memberships = membershipsOf(comparison);
  const kept = memberships.flatMap(({ successor }) => successor ?? []);
  const before = [...runningModeOf(comparison), ...memberships.flatMap((one) => (one.successor ? [] : one.name))];
  const after = [
    ...taskModeOf(comparison),
    ...attachmentsOf(comparison).flatMap((one) => (kept.includes(one) ? [] : one.target)),
  ];
  return [
    ...namesText('removed networks', without(before, after)),
    ...namesText('new networks', without(after, before)),
    ...memberships.flatMap((one) => changesOf(one, comparison).map((text) => `network ${one.name}: ${text}`)),
    ...addressDifferences(memberships, comparison),
    ...namesText('removed links', lostLinks(memberships, comparison)),
  ];
}

function membershipsOf(comparison: Comparison): readonly NetworkMembership[] {
  const { running, networks, spec } = comparison;
  const attachedTo = (name: string) => attachmentsOf(comparison).find(({ target }) => target === name);
  return Object.entries(running.NetworkSettings?.Networks ?? {}).map(([engineName, endpoint]) => {
    const network = networks[engineName] ?? {};
    const labels = (network['Labels'] ?? {}) as StringMap;
    const name = labels[NETWORK_NAME_LABEL] ?? engineName;
    const isOfProject = labels['com.docker.compose.project'] === running.Config.Labels?.['com.docker.compose.project'];
    const replacement = isOfProject ? `${stackOf(spec)}_${labels['com.docker.compose.network']}` : name;
    const successor = attachedTo(name) ?? attachedTo(replacement);
    return { name, network, endpoint, isCopy: name !== engineName, successor };
  });
}

/**
 * The networks to which the task is attached. The list is empty for a service with a `network_mode` such as `none`,
 * because the network in its spec is then only a placeholder.
 */
function attachmentsOf({ spec: { task } }: Comparison): readonly NetworkAttachmentConfig[] {
  return networkModeOf(task) === undefined ? (task?.networks ?? []) : [];
}

/**
 * Names the container or service whose network namespace the Compose container shares, if any. Other network modes,
 * such as `host`, need no entry here, because the engine lists them among the container's networks.
 */
function runningModeOf({ running, stack }: Comparison): readonly string[] {
  const [kind, id = ''] = running.HostConfig.NetworkMode?.split(':') ?? [];
  if (kind !== 'container') return [];
  const spec = stack.replacements[id];
  return [spec === undefined ? `container:${id}` : `service:${nameOf({ spec })}`];
}

function taskModeOf({ spec }: Comparison): readonly string[] {
  const mode = networkModeOf(spec.task);
  if (mode === undefined) return [];
  return [mode.kind === 'none' ? 'none' : `service:${mode.owner}`];
}

function changesOf(membership: NetworkMembership, { running, stack }: Comparison): readonly string[] {
  const { endpoint, successor, isCopy } = membership;
  if (successor === undefined) return [];
  const aliases = (endpoint.Aliases ?? []).filter((alias) => alias !== running.Id.slice(0, 12));
  const before = {
    ...endpoint,
    ...(isCopy ? {} : endpoint.IPAMConfig),
    DriverOpts: withoutKeys(endpoint.DriverOpts, (key) => Object.values<string>(ENDPOINT_OPTIONS).includes(key)),
  };
  const declared = stack.networks.find((spec) => nameOf({ spec }) === successor.target);
  return [
    ...(declared === undefined ? [] : replacementDifferences(membership, declared)),
    ...namesText('removed aliases', without(aliases, successor.aliases)),
    ...settingDifferences(before, { DriverOpts: successor.driverAttachmentOpts }, ENDPOINT_RULES),
  ];
}

/** Compares a network of the project with the overlay network that replaces it. */
function replacementDifferences({ network, isCopy }: NetworkMembership, declared: NetworkSpec): readonly string[] {
  const after = { Internal: declared.internal };
  if (isCopy) return settingDifferences({ Internal: network['Internal'] }, after, NETWORK_RULES);
  const Driver = network['Driver'] === 'bridge' ? 'overlay' : network['Driver'];
  const Options = withoutKeys(network['Options'] as StringMap | null, (key) => ENGINE_OPTION.test(key));
  return settingDifferences(
    { ...network, Driver, Options },
    { ...after, Driver: declared.driverConfig?.name, Options: declared.driverConfig?.options },
    NETWORK_RULES,
  );
}

function addressDifferences(memberships: readonly NetworkMembership[], { spec }: Comparison): readonly string[] {
  const after = fixedAddressesOf(spec.task).toSorted();
  const before = memberships.flatMap(({ endpoint, isCopy }) => {
    const address = endpoint.IPAMConfig?.IPv4Address ?? '';
    return address !== '' && (!isCopy || after.includes(address)) ? address : [];
  });
  const rules = { ignored: [], shown: { addresses: 'ipv4_address' } };
  return settingDifferences({ addresses: before.sort() }, { addresses: after }, rules);
}

/**
 * The names under which the Compose container reaches others through `links`, and that no service of the stack has as
 * an alias.
 */
function lostLinks(memberships: readonly NetworkMembership[], { running, stack }: Comparison): readonly string[] {
  // A link looks like `app-db-1:database`, or like `/app-db-1:/app-web-1/database`. Its last part is the name.
  const links = [...(running.HostConfig.Links ?? []), ...memberships.flatMap(({ endpoint }) => endpoint.Links ?? [])];
  const names = links.map((link) => link.split(/[:/]/).at(-1) ?? '').filter((name) => !NUMBERED.test(name));
  const attachments = Object.values(stack.replacements).flatMap(({ task }) => task?.networks ?? []);
  const aliases = attachments.flatMap((one) => one.aliases);
  return without(names, aliases);
}

function without(names: readonly string[], others: readonly string[]): readonly string[] {
  return [...new Set(names).difference(new Set(others))];
}

function namesText(title: string, names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`${title}: ${listOf(names, Infinity)}`];
}
