import type { Task } from '../../../api/index.js';
import { vethOf, overlaysOf, type SeenContainer } from '../../../overlay/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { containerOptions } from '../containers/container-options.js';
import { copyName, endpointIn } from './overlay-copy.js';

/** What the network process must know about a task's container. */
export function seenContainer(task: Task, container: ContainerInspect): SeenContainer {
  const { Id, Name = '', State, NetworkSettings } = container;
  const name = Name.slice(1);
  const sandbox = NetworkSettings?.SandboxKey ?? '';
  const runs = State.Pid > 0 && sandbox !== '';
  const endpoints = overlaysOf(task).flatMap(({ id: networkId }) => {
    const found = endpointIn(container, { name: copyName(networkId) });
    if (found === undefined) return [];
    const { EndpointID: id = '', MacAddress: mac = '', Aliases, DNSNames } = found;
    // From API 1.45 on, the hostname is only in DNSNames.
    const ownAliases = [...new Set([...(Aliases ?? []), ...(DNSNames ?? []), Id.slice(0, 12)])].filter(
      (one) => one !== name,
    );
    return [
      [networkId, { ownAliases, ...(runs && id !== '' ? { endpoint: { id, mac, cable: vethOf(id) } } : {}) }] as const,
    ];
  });
  return {
    name,
    nameServers: container.HostConfig?.Dns ?? [],
    ...(containerOptions(task).privatePorts.length > 0 ? { localAddresses: localAddressesOf(task, container) } : {}),
    endpoints: Object.fromEntries(endpoints),
    ...(runs ? { container: { sandbox, process: { pid: State.Pid, containerId: Id } } } : {}),
  };
}

function localAddressesOf(task: Task, { NetworkSettings }: ContainerInspect): readonly string[] {
  const overlays = overlaysOf(task).map(({ id }) => copyName(id));
  return Object.entries(NetworkSettings?.Networks ?? {})
    .filter(([name]) => !overlays.includes(name))
    .flatMap(([, { IPAddress = '', GlobalIPv6Address = '' }]) => [IPAddress, GlobalIPv6Address])
    .filter((address) => address !== '');
}
