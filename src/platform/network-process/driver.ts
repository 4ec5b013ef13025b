import { ENDPOINT_OPTIONS } from '../../api/index.js';
import { Code, SwarmError, withoutPrefixLength } from '../../base/index.js';
import { macOf, type NetworkDaemon } from '../../overlay/index.js';
import type { PluginAnswers } from '../engine/plugin-server.js';

/** Only some of the fields are set in each request. Source: Docker Engine. */
interface DriverRequest {
  readonly EndpointID: string;
  readonly SandboxKey: string;
  readonly Interface: { readonly Address?: string; readonly AddressIPv6?: string; readonly MacAddress?: string } | null;
  readonly Options: Readonly<Record<string, string>> | null;
}

/** Calls that need no action. */
const NOTICES = [
  'CreateNetwork',
  'DeleteNetwork',
  'EndpointOperInfo',
  'Leave',
  'DiscoverNew',
  'DiscoverDelete',
  'ProgramExternalConnectivity',
  'RevokeExternalConnectivity',
];

/**
 * The network driver for the engine's copies of overlay networks. It names no gateway, so the engine adds
 * docker_gwbridge as it does for its own overlay networks.
 */
export function driverAnswers(daemon: NetworkDaemon): PluginAnswers<DriverRequest> {
  return {
    ...Object.fromEntries(NOTICES.map((name) => [`/NetworkDriver.${name}`, () => ({})])),
    '/Plugin.Activate': () => ({ Implements: ['NetworkDriver'] }),
    '/NetworkDriver.GetCapabilities': () => ({ Scope: 'local', ConnectivityScope: 'global' }),
    '/NetworkDriver.CreateEndpoint': (request) => ({ Interface: createEndpoint(daemon, request) }),
    '/NetworkDriver.Join': async ({ EndpointID = '', SandboxKey = '' }) => {
      const { veth, routes } = await daemon.join(EndpointID, SandboxKey);
      return {
        InterfaceName: { SrcName: veth, DstPrefix: 'eth' },
        StaticRoutes: routes.map(({ subnet, gateway }) => ({ Destination: subnet, RouteType: 0, NextHop: gateway })),
      };
    },
    '/NetworkDriver.DeleteEndpoint': ({ EndpointID = '' }) => {
      daemon.deleteEndpoint(EndpointID);
      return {};
    },
  };
}

/** Returns the settings that the engine has left open. It refuses any others. */
function createEndpoint(
  daemon: NetworkDaemon,
  { EndpointID = '', Interface, Options }: Partial<DriverRequest>,
): object {
  const { [ENDPOINT_OPTIONS.network]: networkId, [ENDPOINT_OPTIONS.address]: assigned = '' } = Options ?? {};
  const address = withoutPrefixLength(Interface?.Address || assigned);
  if (networkId === undefined || !/^\d+(\.\d+){3}$/.test(address)) {
    const reason = 'this network belongs to the swarm: use its name in the swarm, at the socket of swarmd';
    throw new SwarmError(Code.INVALID_ARGUMENT, reason);
  }
  const mac = Interface?.MacAddress || macOf(address);
  daemon.createEndpoint({ id: EndpointID, networkId, address, mac });
  return {
    ...(Interface?.MacAddress ? {} : { MacAddress: mac }),
    ...(Interface?.Address ? {} : { Address: assigned, AddressIPv6: Options?.[ENDPOINT_OPTIONS.address6] }),
  };
}
