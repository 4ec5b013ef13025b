import { ENDPOINT_OPTIONS, NETWORK_COPY_LABEL, NETWORK_NAME_LABEL, type Network } from '../../../api/index.js';
import { withoutPrefixLength } from '../../../base/index.js';
import { planOf, version6Of, withPrefixLength } from '../../../overlay/index.js';
import type { ContainerInspect, EngineEndpoint } from '../../../platform/docker-client/index.js';

/**
 * The address driver of a copy whose subnet another network of the engine has too. The engine then manages no
 * addresses, and takes them from our network driver.
 */
export const NO_POOL = 'null';

/** The engine's name for its copy of an overlay network. The network's own name may be in use by another one. */
export function copyName(networkId: string): string {
  return `overlay-${networkId}`;
}

/** A container's endpoint in the copy with this name. */
export function endpointIn(
  container: ContainerInspect | undefined,
  { name }: { readonly name: string },
): EngineEndpoint | undefined {
  return container?.NetworkSettings?.Networks?.[name];
}

/** The request that creates the copy. */
export function copyRequest(network: Network, driver: string, hasPool: boolean): object {
  const { id, name, subnets, subnets6, isInternal } = planOf(network);
  const Config = [...subnets, ...subnets6].map(({ subnet, gateway }) => ({ Subnet: subnet, Gateway: gateway }));
  return {
    Name: copyName(id),
    CheckDuplicate: true,
    Driver: driver,
    Internal: isInternal,
    EnableIPv6: hasPool && network.spec?.ipv6Enabled === true,
    Labels: { ...network.spec?.annotations?.labels, [NETWORK_COPY_LABEL]: id, [NETWORK_NAME_LABEL]: name },
    IPAM: hasPool ? { Driver: 'default', Config } : { Driver: NO_POOL },
  };
}

/** The settings of an endpoint, with what our driver must know. The nodes derive IPv6 addresses themselves. */
export function copyEndpoint(network: Network, given: EngineEndpoint, hasPool: boolean): EngineEndpoint {
  const plan = planOf(network);
  const IPv4Address = configuredAddress(given);
  const IPv6Address =
    given.IPAMConfig?.IPv6Address ||
    withoutPrefixLength(given.DriverOpts?.[ENDPOINT_OPTIONS.address6] ?? '') ||
    version6Of(plan, IPv4Address);
  const prefixLength6 = plan.subnets6[0]?.subnet.split('/')[1] ?? 64;
  return {
    IPAMConfig: hasPool ? { IPv4Address, ...(IPv6Address === undefined ? {} : { IPv6Address }) } : null,
    Aliases: given.Aliases ?? [],
    DriverOpts: {
      ...given.DriverOpts,
      [ENDPOINT_OPTIONS.network]: plan.id,
      [ENDPOINT_OPTIONS.address]: withPrefixLength(plan, IPv4Address),
      ...(IPv6Address === undefined ? {} : { [ENDPOINT_OPTIONS.address6]: `${IPv6Address}/${prefixLength6}` }),
    },
  };
}

/** The IPv4 address that an endpoint gets at each start. Empty if the engine chooses one. */
export function configuredAddress({ IPAMConfig, DriverOpts }: EngineEndpoint): string {
  return IPAMConfig?.IPv4Address || withoutPrefixLength(DriverOpts?.[ENDPOINT_OPTIONS.address] ?? '');
}
