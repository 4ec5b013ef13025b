import {
  isIngressNetwork,
  isOverlayNetwork,
  isPredefinedNetwork,
  NETWORK_COPY_LABEL,
  networkName,
  type IPAMOptions,
  type Network,
  type NetworkAttachment,
  type Task,
} from '../../../api/index.js';
import { Code, SwarmError, withoutPrefixLength } from '../../../base/index.js';
import { version4Of } from '../../../overlay/index.js';
import type { EngineEndpoint } from '../../../platform/docker-client/index.js';
import { networkModeOf } from '../../../specs/groups.js';
import { copyName } from './overlay-copy.js';

/** A network of a task's container. */
export interface NetworkUse {
  /** The engine's name for the network. */
  readonly name: string;
  readonly networkId: string;
  readonly network: Network;
  /** Whether the engine only connects containers to the network, and the network process does the rest. */
  readonly isOverlay: boolean;
  readonly endpoint: EngineEndpoint;
}

/**
 * Networks of the task, except those that every engine has. `spansNodes`: this node creates overlay networks itself.
 * Otherwise the ingress network is omitted, because only the routing mesh needs it.
 */
export function networkUses(task: Task, spansNodes: boolean): readonly NetworkUse[] {
  if (networkModeOf(task.spec) !== undefined) return [];
  return task.networks.flatMap((attachment) => {
    const { network } = attachment;
    const isLeftOut = network?.spec === undefined || isPredefinedNetwork(network);
    if (isLeftOut || (isIngressNetwork(network) && !spansNodes)) return [];
    const isOverlay = spansNodes && isOverlayNetwork(network);
    if (isOverlay && version4Of(attachment.addresses) === undefined) {
      // Stock managers pick a random subnet of the network, which may be an IPv6 one.
      throw new SwarmError(
        Code.FAILED_PRECONDITION,
        `network ${networkName(network)}: the managers gave the task no IPv4 address`,
      );
    }
    const name = isOverlay ? copyName(network.id) : networkName(network);
    return [{ name, networkId: network.id, network, isOverlay, endpoint: endpointOf(attachment, isOverlay) }];
  });
}

/** The engine's network mode for a task. Undefined: the engine's default. */
export function networkMode(task: Task, uses: readonly NetworkUse[]): string | undefined {
  const first = task.networks.find(({ network }) => network?.spec !== undefined && !isIngressNetwork(network))?.network;
  if (first === undefined) return uses[0]?.name;
  return uses.find(({ networkId }) => networkId === first.id)?.name ?? networkName(first);
}

/** Endpoints in the create request. Older engines accept only one, so the others are connected later. */
export function endpointsConfig(task: Task, uses: readonly NetworkUse[]): Readonly<Record<string, object>> {
  const first = uses.find(({ name }) => name === networkMode(task, uses));
  return first === undefined ? {} : { [first.name]: first.endpoint };
}

/** The request that creates the copy of a network that the engine manages itself. */
export function createRequestOf({ name, network: { id, spec, driverState, ipam } }: NetworkUse): object {
  const common = {
    Name: name,
    CheckDuplicate: true,
    Internal: spec?.internal ?? false,
    Attachable: spec?.attachable ?? false,
    ...(driverState === undefined ? {} : { Driver: driverState.name }),
  };
  // The engine refuses labels and other settings beside a configuration network.
  if (spec?.configFrom.case === 'network') return { ...common, ConfigFrom: { Network: spec.configFrom.value } };
  return {
    ...common,
    EnableIPv6: spec?.ipv6Enabled ?? false,
    Labels: { ...spec?.annotations?.labels, [NETWORK_COPY_LABEL]: id },
    ...(driverState === undefined ? {} : { Options: driverState.options }),
    ...(ipam === undefined ? {} : { IPAM: ipamOf(ipam) }),
  };
}

function ipamOf({ driver, configs }: IPAMOptions): object {
  return {
    Driver: driver?.name ?? 'default',
    Options: driver?.options ?? {},
    Config: configs.map(({ subnet, range, gateway, reserved }) => ({
      ...(subnet === '' ? {} : { Subnet: subnet }),
      ...(range === '' ? {} : { IPRange: range }),
      ...(gateway === '' ? {} : { Gateway: gateway }),
      AuxiliaryAddresses: reserved,
    })),
  };
}

/** In overlay networks an alias means the whole service, but the engine would resolve it to local containers only. */
function endpointOf(
  { addresses, aliases, driverAttachmentOpts }: NetworkAttachment,
  isOverlay: boolean,
): EngineEndpoint {
  const ipv4 = version4Of(addresses);
  const ipv6 = addresses.map(withoutPrefixLength).find((address) => address.includes(':'));
  return {
    IPAMConfig: {
      ...(ipv4 === undefined ? {} : { IPv4Address: ipv4 }),
      ...(ipv6 === undefined ? {} : { IPv6Address: ipv6 }),
    },
    Aliases: isOverlay ? [] : aliases,
    DriverOpts: driverAttachmentOpts,
  };
}
