import {
  containerOfSpec,
  createdMs,
  isIngressNetwork,
  isOverlayNetwork,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  statusMs,
  taskName,
  type Network,
  type Task,
} from '../api/index.js';
import { withoutPrefixLength } from '../base/index.js';
import {
  ipv6RelayOf,
  keepsAddress,
  keepsClientIp,
  listensOnHostname,
  privatePortsOf,
} from '../features/ports/model/index.js';
import { hasProxyName, isAddedNetwork } from '../features/proxy/model/attachment.js';
import { isProxyTask } from '../specs/labels.js';
import type { LocalTask, Port, TaskAttachment } from './node-spec.js';
import { version4Of } from './plan.js';

/** What the engine says about a task's container. */
export interface SeenContainer
  extends Pick<LocalTask, 'name' | 'nameServers' | 'localAddresses' | 'hostnameAddress' | 'container'> {
  /** By network id. */
  readonly endpoints: Readonly<Record<string, Pick<TaskAttachment, 'ownAliases' | 'endpoint'>>>;
}

const PROTOCOLS: Readonly<Record<PortConfig_Protocol, Port['protocol']>> = {
  [PortConfig_Protocol.TCP]: 'tcp',
  [PortConfig_Protocol.UDP]: 'udp',
  [PortConfig_Protocol.SCTP]: 'sctp',
};

export function overlaysOf({ networks }: Task): readonly Network[] {
  return networks.flatMap(({ network }) => (network?.spec !== undefined && isOverlayNetwork(network) ? [network] : []));
}

export function isRouted(task: Task): boolean {
  return overlaysOf(task).some((network) => isAddedNetwork(task, network));
}

export function localTask(task: Task, state: LocalTask['state'], seen?: SeenContainer): LocalTask {
  const { endpoints, ...own } = seen ?? {
    endpoints: undefined,
    name: taskName(task),
    nameServers: [],
  };
  const hostname = task.spec?.runtime.case === 'container' ? task.spec.runtime.value.hostname : '';
  const overlays = overlaysOf(task);
  const attachments = task.networks.flatMap(({ network, addresses, aliases }): TaskAttachment[] => {
    const address = version4Of(addresses);
    if (network === undefined || address === undefined || !overlays.includes(network)) return [];
    const virtual = task.endpoint?.virtualIps.find(({ networkId }) => networkId === network.id)?.addr;
    return [
      {
        networkId: network.id,
        address,
        virtualAddress: withoutPrefixLength(virtual ?? ''),
        aliases,
        ownAliases: hostname === '' ? [] : [hostname],
        ports: isIngressNetwork(network) ? ingressPortsOf(task) : [],
        ...endpoints?.[network.id],
        ...(isAddedNetwork(task, network) && { ownAliases: [], added: true }),
        ...(hasProxyName(network) && isProxyTask(task.spec) && { role: 'proxy' }),
      },
    ];
  });
  return {
    ...own,
    state,
    serviceId: task.serviceId,
    serviceName: task.serviceAnnotations?.name ?? '',
    attachments,
    ...portLabelsOf(task),
    ...replicaNameOf(task),
    // A task in the agent's database may lack the creation time.
    ...(keepsAddress(task.spec) ? { heirSinceMs: Math.floor(createdMs(task) || statusMs(task)) } : {}),
  };
}

/** The templates are expanded by now, so only the number shows that the hostname and a volume belong to the slot. */
function replicaNameOf({ spec, slot }: Task): Pick<LocalTask, 'replicaName'> {
  const { hostname = '', mounts = [] } = containerOfSpec(spec) ?? {};
  const hasSlot = (name: string): boolean => name.match(/\d+/g)?.includes(`${slot}`) === true;
  return hasSlot(hostname) && mounts.some(({ source }) => hasSlot(source)) ? { replicaName: hostname } : {};
}

function portLabelsOf({ spec, endpoint }: Task): Pick<LocalTask, 'keepsClientIp' | 'privatePorts' | 'hostnamePorts'> {
  const published = listensOnHostname(spec) ? [...(endpoint?.ports ?? []), ...privatePortsOf(spec)] : [];
  const targets = published.flatMap(({ protocol, targetPort }) =>
    protocol === PortConfig_Protocol.TCP ? targetPort : [],
  );
  const privatePorts = privatePortsOf(spec).map(({ protocol, publishedPort: port, targetPort }) => ({
    protocol: PROTOCOLS[protocol],
    port,
    targetPort,
  }));
  return {
    ...(keepsClientIp(spec) ? { keepsClientIp: true } : {}),
    ...(privatePorts.length > 0 ? { privatePorts } : {}),
    ...(targets.length > 0 ? { hostnamePorts: [...new Set(targets)] } : {}),
  };
}

function ingressPortsOf(task: Task): TaskAttachment['ports'] {
  return (task.endpoint?.ports ?? [])
    .filter(({ publishMode }) => publishMode === PortConfig_PublishMode.INGRESS)
    .map((published) => {
      const { name, protocol, targetPort, publishedPort: port } = published;
      const ipv6 = ipv6RelayOf(task.spec, published);
      return { name, protocol: PROTOCOLS[protocol], port, targetPort, ...(ipv6 && { ipv6 }) };
    });
}
