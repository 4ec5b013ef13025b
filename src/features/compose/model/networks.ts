import { ENCRYPTED_OPTION, MTU_OPTION } from '../../../api/index.js';
import { cached } from '../../../base/index.js';
import { RESERVED_LABEL } from '../../ports/model/index.js';
import { fixedAddressesIn } from './addresses.js';
import type { DeployTarget } from './placement.js';
import { mapValues, picked, type Named, type NamedService, type Network, type Project } from './project.js';
import type { Remarks } from './remarks.js';

/** The keys under which the stack file declares `host` and `bridge`, which are networks of every engine. */
const HOST = 'swarmkit-host';
const BRIDGE = 'swarmkit-bridge';

/**
 * The key of a dummy network for services with `network_mode: none`, and for sidecars, which use the network of another
 * service. In a stack file, a service without a network would join `default`. These services join the dummy instead,
 * and their containers do not use it.
 */
const NONE = 'swarmkit-none';

const MODE_NETWORKS: Named<object> = {
  [HOST]: { name: 'host', external: true },
  [BRIDGE]: { name: 'bridge', external: true },
  [NONE]: { driver: 'overlay', internal: true },
};

/**
 * Matches the options of a bridge network that restrict access. They are refused, because dropping them would make the
 * project more open than its author wanted.
 */
const CLOSING_OPTION =
  /\.(host_binding_ipv4=(?!0\.0\.0\.0$)|enable_icc=(?!true$|1$)|inhibit_ipv4=(?!false$|0$)|gateway_mode_ipv4=isolated)/i;

const LEFT_OUT = 'left out, because overlay networks replace bridges, with IPv4 only';

/** The networks of the stack file. Bridges become overlay networks. */
export function translateNetworks(project: Project, deployTarget: DeployTarget, remarks: Remarks): Named<object> {
  const { networks, services } = project;
  for (const [name, service] of Object.entries(services)) {
    for (const [key, attachment] of Object.entries(service.networks ?? {})) {
      if (attachment?.ipv6_address === undefined) continue;
      remarks.note('network-setting', `services.${name}.networks.${key}.ipv6_address`, LEFT_OUT);
    }
  }
  const declared = mapValues(networks, (network, key) => {
    const { name, external, driver = 'overlay' } = network;
    if (external === true) return { name, external };
    if (driver !== 'bridge' && driver !== 'overlay') {
      const remedy = 'make it with docker network create --scope swarm, and declare it as external';
      remarks.refuse(`networks.${key}.driver`, `a ${driver} network needs settings on each node: ${remedy}`);
    }
    if (network.enable_ipv6 === true) remarks.note('network-setting', `networks.${key}.enable_ipv6`, LEFT_OUT);
    // Plain containers can join every bridge that Compose makes, so the overlay that replaces it is attachable. An
    // existing network that is not attachable, as `docker stack deploy` makes them, stays as it is.
    const attachable = network.driver !== 'overlay' && deployTarget.closedNetworks?.has(name) !== true;
    const reserved = fixedAddressesIn(project, key).map(({ address }) => address);
    return {
      name,
      driver: 'overlay',
      attachable,
      ...picked(network, ['attachable', 'internal', 'labels']),
      ...(reserved.length > 0 && { labels: { [RESERVED_LABEL]: reserved.sort().join(','), ...network.labels } }),
      ...(network.driver_opts && { driver_opts: optionsOf(network, key, remarks) }),
      ...(network.ipam && { ipam: withoutIpv6(network) }),
    };
  });
  const ofModes = Object.values(services).flatMap(({ network_mode }) => (network_mode ? keyOfMode(network_mode) : []));
  return { ...declared, ...picked(MODE_NETWORKS, ofModes) };
}

function keyOfMode(mode: string): string {
  return { host: HOST, bridge: BRIDGE }[mode] ?? NONE;
}

function optionsOf({ driver, driver_opts = {} }: Network, key: string, remarks: Remarks): Named<string> {
  const { kept = [], dropped = [] } = Object.groupBy(Object.entries(driver_opts), ([option]) =>
    driver === 'overlay' || option === MTU_OPTION || option === ENCRYPTED_OPTION ? 'kept' : 'dropped',
  );
  for (const [option, value] of dropped) {
    if (CLOSING_OPTION.test(`${option}=${value}`)) {
      const remedy = 'remove it, and give ports an address, or keep services apart by networks';
      remarks.refuse(`networks.${key}.driver_opts.${option}`, `an overlay network would be more open: ${remedy}`);
    } else remarks.note('network-setting', `networks.${key}.driver_opts`, LEFT_OUT);
  }
  return Object.fromEntries(kept);
}

/**
 * Returns the network's `ipam` without its IPv6 subnets, if `enable_ipv6` is set. Without that key the subnets stay,
 * because `docker stack deploy` creates the network with them, and an existing network cannot be changed.
 */
function withoutIpv6({ ipam, enable_ipv6 }: Network): Network['ipam'] {
  if (enable_ipv6 !== true || ipam?.config === undefined) return ipam;
  return { ...ipam, config: ipam.config.filter(({ subnet = '' }) => !subnet.includes(':')) };
}

/**
 * The `networks` of a service in the stack file. The aliases include all names that the service would have under
 * Compose: `container_name`, `hostname`, and the aliases in other services' `links`.
 */
export function attachmentsOf({ name, service, project }: NamedService): Named<object> {
  const { network_mode, networks, container_name, hostname } = service;
  if (network_mode !== undefined) return { [keyOfMode(network_mode)]: {} };
  const linked = (linksTo(project.services).get(name) ?? []).map(([, alias]) => alias);
  const names = [container_name, hostname, ...linked].filter(
    (alias) => alias !== undefined && alias !== name && !alias.includes('{{'),
  );
  return mapValues(networks, (attachment) => ({
    ...picked(attachment, ['driver_opts']),
    aliases: [...new Set([...(attachment?.aliases ?? []), ...names])],
  }));
}

const linksTo = cached((services: Project['services']) => {
  const links = Object.values(services).flatMap((service) => (service.links ?? []).map((link) => link.split(':')));
  return Map.groupBy(links, ([target]) => target);
});
