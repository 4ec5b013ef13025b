import {
  containerOfSpec,
  isInMesh,
  nameOf,
  nodeMatches,
  NodeSpec_Availability,
  parseConstraints,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  unlessWrong,
  type DataRecord,
  type Node,
  type PortConfig,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { privatePortsOf } from '../../ports/model/index.js';
import type { NodePort } from './port-holders.js';

/** The routing mesh takes a port on every IPv4 address, the loopback ones included. It leaves IPv6 to a holder. */
const MESH_ADDRESS = '0.0.0.0';

/** Ports that a service takes on the same nodes. */
export interface PortUse {
  readonly service: string;
  readonly ports: readonly NodePort[];
  readonly nodes: readonly Node[];
  /** Whether the ports are needed on each of the nodes. Otherwise the scheduler chooses one. */
  readonly isOnEach: boolean;
}

export interface PortSurroundings {
  readonly nodes: readonly Node[];
  readonly services: readonly Service[];
  readonly records: readonly DataRecord[];
}

/** The ports of these specs that the swarm does not publish yet. A service without replicas publishes none. */
export function newPortUses(specs: readonly ServiceSpec[], swarm: PortSurroundings): readonly PortUse[] {
  const existing = swarm.services.filter(({ spec }) => hasReplicas(spec));
  const inMesh = new Set(existing.flatMap(({ spec }) => meshPorts(spec?.endpoint?.ports)).map(portText));
  const byName = new Map(existing.map((service) => [nameOf(service), service.spec]));
  return specs.filter(hasReplicas).flatMap((spec) => {
    const service = nameOf({ spec });
    const had = new Set(localPorts(byName.get(service)).map(keyOf));
    const mesh = meshPorts(spec.endpoint?.ports).filter((port) => !inMesh.has(portText(port)));
    const local = localPorts(spec).filter((port) => !had.has(keyOf(port)));
    if (mesh.length + local.length === 0) return [];
    const candidates = candidatesFor(spec, swarm);
    const meshNodes = swarm.nodes.filter(isInMesh);
    const isOnEach = spec.mode.case === 'global' || spec.mode.case === 'globalJob';
    // Without a routing mesh, as with the process executor, only the node of a task serves its ports.
    const uses =
      meshNodes.length === 0
        ? [{ service, ports: [...mesh, ...local], nodes: candidates, isOnEach }]
        : [
            { service, ports: mesh, nodes: meshNodes, isOnEach: true },
            { service, ports: local, nodes: candidates, isOnEach },
          ];
    return uses.filter(({ ports, nodes }) => ports.length > 0 && nodes.length > 0);
  });
}

/** Whether a service publishes a port that it has not published with its earlier spec. */
export function publishesNewPorts(spec: ServiceSpec, earlier: ServiceSpec | undefined): boolean {
  const keysOf = (one: ServiceSpec | undefined): readonly string[] =>
    hasReplicas(one) ? [...meshPorts(one?.endpoint?.ports), ...localPorts(one)].map(keyOf) : [];
  return new Set(keysOf(spec)).difference(new Set(keysOf(earlier))).size > 0;
}

export function meshPorts(ports: readonly PortConfig[] = []): readonly NodePort[] {
  return ports.flatMap((port) =>
    port.publishMode === PortConfig_PublishMode.INGRESS ? fixed(port, MESH_ADDRESS) : [],
  );
}

/** The ports in host mode, and those on one address. */
export function localPorts(spec: ServiceSpec | undefined): readonly NodePort[] {
  const inHostMode =
    spec?.endpoint?.ports.filter(({ publishMode }) => publishMode === PortConfig_PublishMode.HOST) ?? [];
  return [
    ...inHostMode.flatMap((port) => fixed(port, '')),
    ...privatePortsOf(spec?.task).flatMap((port) => fixed(port, port.address)),
  ];
}

export function portText({ port, protocol }: NodePort): string {
  return `${port}/${protocol}`;
}

function keyOf(port: NodePort): string {
  return `${port.address} ${portText(port)}`;
}

function fixed(
  { publishedPort: port, protocol }: Pick<PortConfig, 'publishedPort' | 'protocol'>,
  address: string,
): NodePort[] {
  // A manager stores a protocol that it does not know.
  const name = PortConfig_Protocol[protocol] as string | undefined;
  return port === 0 || name === undefined ? [] : [{ port, protocol: name.toLowerCase(), address }];
}

function hasReplicas(spec: ServiceSpec | undefined): boolean {
  return spec?.mode.case !== 'replicated' || spec.mode.value.replicas > 0n;
}

/** The nodes on which the service could run. None if its constraints are invalid, which the plan refuses. */
function candidatesFor({ task }: ServiceSpec, { nodes, records }: PortSurroundings): readonly Node[] {
  const constraints = unlessWrong(() => parseConstraints(task?.placement?.constraints ?? []));
  if (constraints === undefined) return [];
  const mounts = containerOfSpec(task)?.mounts ?? [];
  const home = records.find(({ volume }) => mounts.some(({ source }) => source === volume));
  return nodes
    .filter(({ id }) => home === undefined || home.nodeId === id)
    .filter((node) => node.spec?.availability === NodeSpec_Availability.ACTIVE && nodeMatches(constraints, node));
}
