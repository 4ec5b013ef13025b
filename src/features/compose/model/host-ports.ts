import {
  NodeSpec_Availability,
  PortConfig_Protocol,
  PortConfig_PublishMode,
  type Node,
  type PortConfig,
  type Service,
} from '../../../api/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { localVolumesOf } from './mounts.js';
import {
  deployedAs,
  earlierHomeOf,
  homeIdOf,
  homeOf,
  isConstrained,
  isSpread,
  type DeployTarget,
} from './placement.js';
import { replicasOf, type NamedService, type Port } from './project.js';
import type { Remarks } from './remarks.js';

/** The services that share a node, and the nodes that their constraints and volumes allow. */
export interface Group {
  readonly members: readonly NamedService[];
  readonly nodes: readonly Node[];
}

/**
 * Under Compose, a port with `mode: host` is on the server where the project is deployed. Its service is tied to that
 * node, unless something else needs another one.
 */
export function hostPortConstraints(
  member: NamedService,
  group: Group,
  site: DeployTarget,
  remarks: Remarks,
): readonly string[] {
  const isPlaced = isSpread(member) || isConstrained(member) || homeOf(member, site) !== undefined;
  if (hostPortsOf(member).length === 0 || isPlaced) return [];
  const key = `services.${member.name}`;
  const nodeId = needsSeveralNodes(member) ? undefined : nodeFor(member, group, site);
  if (nodeId !== undefined) {
    const text = `runs only on ${site.hostnames.get(nodeId)}, because it uses`;
    remarks.note('home', key, text, { about: 'a port with mode: host' });
    return [`node.id==${nodeId}`];
  }
  if (site.nodes.length > 1) {
    remarks.note('host-port', `${key}.ports`, 'with mode: host, a port answers only on the node of its task', {
      remedy: 'to open it on every node, remove the mode; to choose the node, write a constraint',
    });
  }
  return [];
}

function nodeFor(member: NamedService, { members, nodes }: Group, site: DeployTarget): string | undefined {
  const earlier = members.map((one) => earlierHomeOf(one, site));
  const id = earlier.find(Boolean) ?? homeIdOf(site);
  const node = nodes.find((one) => one.id === id);
  if (node === undefined) return undefined;
  if (earlierHomeOf(member, site) === id) return id;
  const takesTasks = node.spec?.availability === NodeSpec_Availability.ACTIVE && hasAbility(node, CONTAINERS_ABILITY);
  return takesTasks && members.every((one) => mayMove(one, site)) && !hasRival(member, site) ? id : undefined;
}

/** A deployed service may have files on its node, or clients that know that node's address. */
function mayMove(member: NamedService, site: DeployTarget): boolean {
  const deployed = deployedAs(member, site);
  if (deployed === undefined) return true;
  return localVolumesOf(member).length === 0 && heldPortsOf(deployed).length === 0;
}

/** Two tasks with the same port cannot share a node. */
function needsSeveralNodes({ service }: NamedService): boolean {
  const { update_config, rollback_config } = service.deploy ?? {};
  return replicasOf(service) > 1 || [update_config?.order, rollback_config?.order].includes('start-first');
}

function hasRival(member: NamedService, { services }: DeployTarget): boolean {
  const keyOf = ({ published, protocol = 'tcp' }: Port): string => `${published}/${protocol.toUpperCase()}`;
  const others = Object.entries(member.project.services).filter(([name]) => name !== member.name);
  const taken = [
    ...services.flatMap(heldPortsOf).map((port) => `${port.publishedPort}/${PortConfig_Protocol[port.protocol]}`),
    ...others.flatMap(([, service]) => hostPortsOf({ service })).map(keyOf),
  ];
  return hostPortsOf(member).some((port) => taken.includes(keyOf(port)));
}

function hostPortsOf({ service: { ports = [], network_mode } }: Pick<NamedService, 'service'>): readonly Port[] {
  if (network_mode === 'host' || network_mode === 'none') return [];
  return ports.filter(({ mode, published }) => mode === 'host' && Number(published) > 0);
}

function heldPortsOf({ spec }: Service): readonly PortConfig[] {
  return (spec?.endpoint?.ports ?? []).filter(({ publishMode }) => publishMode === PortConfig_PublishMode.HOST);
}
