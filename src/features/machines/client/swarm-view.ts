import {
  DEFAULT_VXLAN_PORT,
  isEncryptedNetwork,
  isIngressNetwork,
  isInMesh,
  isRunnable,
  managerAddresses,
  msFromTimestamp,
  nameOf,
  NodeStatus_State,
  RaftMemberStatus_Reachability,
  shownNodeName,
  TaskState,
  taskState,
  type Node,
} from '../../../api/index.js';
import { refusal, splitHostPort } from '../../../base/index.js';
import { MEMBER_OF_LABEL } from '../../../specs/labels.js';
import { memberCount, memberKeyOf } from '../../../specs/members.js';
import type { Connection } from '../../connection.js';
import { clearTextObstacle, encryptsByDefault } from '../../encryption/model/index.js';
import { SSH_LABEL } from '../model/index.js';
import type { MemberSummary, NodeSummary } from './machine.js';
import type { Peer } from './ports.js';

export interface SshPeer extends Peer {
  readonly id: string;
  /** Where ssh may reach it, the best guess first. Each may lead to another machine. */
  readonly ssh: readonly string[];
}

/** The swarm that a machine is to join. */
export interface SwarmView {
  readonly nodeIds: readonly string[];
  /** The nodes that are up. Those with an ssh address come first. */
  readonly peers: readonly SshPeer[];
  readonly managers: readonly string[];
  readonly tokens: { readonly worker: string; readonly manager: string };
  readonly dataPort: number;
  readonly isEncrypted: boolean;
  /** Why the leader would refuse a node with this address. */
  readonly joinObstacle: (address: string) => string | undefined;
  /** How far the manager's clock is ahead of this computer's. */
  readonly clockAheadMs: number;
}

/** @param contextHost the host of the docker context, which is the manager that answers, unless another stands in. */
export async function viewSwarm(connection: Connection, contextHost: string | undefined): Promise<SwarmView> {
  const { control, operator, call, clock } = connection;
  const { nodes } = await control.listNodes({}, call);
  const [cluster] = (await control.listClusters({}, call)).clusters;
  const tokens = cluster?.rootCa?.joinTokens;
  if (!tokens?.worker.startsWith('SWMTKN-')) throw refusal('only an admin may add nodes: use the context of one');
  const { networks } = await control.listNetworks({}, call);
  const { self } = await operator.examine({}, call);
  const clockAheadMs = msFromTimestamp(self?.now) - clock.nowMs();
  const peers = nodes
    .filter(({ status }) => status?.state === NodeStatus_State.READY)
    .map((node) => {
      const asked = node.id === self?.nodeId && contextHost?.startsWith('ssh://') === true ? contextHost : undefined;
      const ssh = [asked, node.spec?.annotations?.labels[SSH_LABEL]].filter((text) => text !== undefined);
      return { ...peerOf(node), id: node.id, ssh };
    });
  return {
    nodeIds: nodes.map(({ id }) => id),
    peers: peers.toSorted((a, b) => Number(a.ssh.length === 0) - Number(b.ssh.length === 0)),
    managers: managerAddresses(nodes),
    tokens,
    dataPort: cluster?.VXLANUDPPort || DEFAULT_VXLAN_PORT,
    isEncrypted: await isEncrypted(connection),
    joinObstacle: (address) => clearTextObstacle(address, cluster, networks),
    clockAheadMs,
  };
}

/** Whether every node must be able to encrypt. An encrypted `ingress` counts, because all nodes are in it. */
export async function isEncrypted({ control, call }: Connection): Promise<boolean> {
  if (encryptsByDefault((await control.listClusters({}, call)).clusters[0])) return true;
  return (await control.listNetworks({}, call)).networks.filter(isIngressNetwork).some(isEncryptedNetwork);
}

export function summaryOf(node: Node): NodeSummary {
  const { id, status, managerStatus } = node;
  const isReachable = managerStatus?.reachability === RaftMemberStatus_Reachability.REACHABLE;
  return {
    id,
    name: shownNodeName(node),
    isReady: status?.state === NodeStatus_State.READY,
    manager: managerStatus && { isReachable, isLeader: managerStatus.leader },
  };
}

/** The members of all replicated groups. */
export async function listMembers({
  control,
  call,
}: Pick<Connection, 'control' | 'call'>): Promise<readonly MemberSummary[]> {
  const { services } = await control.listServices({ filters: { labels: { [MEMBER_OF_LABEL]: '' } } }, call);
  if (services.length === 0) return [];
  const { tasks } = await control.listTasks({ filters: { serviceIds: services.map(({ id }) => id) } }, call);
  const running = tasks.filter((task) => isRunnable(task) && taskState(task) === TaskState.RUNNING);
  return services.flatMap((service) => {
    const group = memberKeyOf(service);
    if (group === undefined) return [];
    const own = running.filter(({ serviceId }) => serviceId === service.id);
    const member = { group, name: nameOf(service) };
    return Array.from({ length: memberCount(service) }, (_, at) => ({ ...member, nodeId: own[at]?.nodeId }));
  });
}

function peerOf(node: Node): Peer {
  const manager = node.managerStatus?.addr ? splitHostPort(node.managerStatus.addr) : undefined;
  const host = manager?.host ?? node.status?.addr ?? '';
  return { name: shownNodeName(node), host, managerPort: manager?.port, hasNetworks: isInMesh(node) };
}
