import {
  create,
  gossip,
  isIngressNetwork,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  taskName,
  withoutPrefixLength,
  type Task,
} from '../api/index.js';
import type { EngineEndpoint } from '../platform/docker-client/index.js';
import { NO_ADDRESS } from './names.js';
import type { OverlayPlan } from './plan.js';

export interface ConnectedContainer {
  readonly id: string;
  readonly pid: number;
  /** Its endpoints, by the engine's names for the networks. */
  readonly endpoints: Readonly<Record<string, EngineEndpoint>>;
  /** Its own name, for containers without a service. */
  readonly name?: string;
  /** Name servers that the engine uses for it. */
  readonly dns?: readonly string[];
  /** Name servers of the container, if the task specifies none. Undefined: those of the engine. */
  readonly nameServers?: readonly string[];
}

/** The endpoint of a task in one network. */
export interface TaskEndpoint {
  readonly id: string;
  readonly networkId: string;
  readonly address: string;
  readonly mac: string;
  readonly record: gossip.EndpointRecord;
}

const PROTOCOLS: Readonly<Record<PortConfig_Protocol, gossip.IngressPort_Protocol>> = {
  [PortConfig_Protocol.TCP]: gossip.IngressPort_Protocol.TCP,
  [PortConfig_Protocol.UDP]: gossip.IngressPort_Protocol.UDP,
  [PortConfig_Protocol.SCTP]: gossip.IngressPort_Protocol.SCTP,
};

/** The endpoints of a running container, in the networks with a plan. */
export function taskEndpoints(
  task: Task,
  container: ConnectedContainer,
  planFor: (networkId: string) => OverlayPlan | undefined,
): readonly TaskEndpoint[] {
  return task.networks.flatMap(({ network, aliases }) => {
    const plan = planFor(network?.id ?? '');
    if (network === undefined || plan === undefined) return [];
    const endpoint = container.endpoints[plan.engineName] ?? {};
    const { EndpointID: id = '', IPAddress: address = '', MacAddress: mac = '' } = endpoint;
    if (id === '' || address === '') return [];
    const virtual = task.endpoint?.virtualIps.find(({ networkId }) => networkId === network.id)?.addr;
    const record = create(gossip.EndpointRecordSchema, {
      name: container.name ?? taskName(task),
      serviceName: task.serviceAnnotations?.name ?? '',
      serviceId: task.serviceId,
      virtualIp: virtual === undefined ? NO_ADDRESS : withoutPrefixLength(virtual),
      endpointIp: address,
      ingressPorts: isIngressNetwork(network) ? ingressPortsOf(task) : [],
      aliases,
      taskAliases: [...new Set([...(endpoint.Aliases ?? []), container.id.slice(0, 12)])],
    });
    return [{ id, networkId: network.id, address, mac, record }];
  });
}

function ingressPortsOf(task: Task): gossip.IngressPort[] {
  return (task.endpoint?.ports ?? [])
    .filter(({ publishMode }) => publishMode === PortConfig_PublishMode.INGRESS)
    .map(({ name, protocol, targetPort, publishedPort }) =>
      create(gossip.IngressPortSchema, { name, protocol: PROTOCOLS[protocol], targetPort, publishedPort }),
    );
}
