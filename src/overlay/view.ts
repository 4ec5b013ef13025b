import { taskIdIn, type gossip } from '../api/index.js';
import type { TableEntry } from '../gossip/index.js';
import type { Balancing, BridgedTask, EntryNode, Item } from './items.js';
import { NetworkNames } from './names.js';
import type { LeaderNews } from './node-spec.js';
import { subnetWith, version6Of, type OverlayPlan } from './plan.js';
import {
  balancedServices,
  balancerKey,
  endpointRecords,
  peersOf,
  publishedPorts,
  startingKey,
  type Peer,
  type Read,
} from './records.js';

/** What all nodes say about a network, this one included. */
export interface GossipState {
  readonly peers: ReadonlyMap<string, TableEntry>;
  readonly endpoints: ReadonlyMap<string, TableEntry>;
  /** What the leader says against that. */
  readonly endedTasks?: LeaderNews['endedTasks'];
  /** Whether a node has stopped answering, although it is not declared dead yet. */
  readonly isSilent: (node: string) => boolean;
  /** Whether the other nodes' entries have arrived since this node joined. */
  readonly isSynced: boolean;
}

type JudgedRecord = Read<gossip.EndpointRecord> & { readonly ended: 'out' | 'fallback' | undefined };

/** What follows from that. It is derived once for each change, because networks may have thousands of endpoints. */
export interface NetworkView extends Pick<Balancing, 'services' | 'ports' | 'endpoints'> {
  readonly isSynced: boolean;
  readonly names: NetworkNames;
  /** The id of the service behind each address that takes connections, virtual ones included. */
  readonly serviceIds: ReadonlyMap<string, string>;
  /** The other nodes. */
  readonly hosts: readonly string[];
  /** Our nodes, this one included. Only in the ingress network. */
  readonly entries: readonly EntryNode[];
  /** The tunnels' entries for their endpoints. */
  readonly routes: readonly Item[];
  /** The containers on this node. */
  readonly localMacs: readonly Item[];
  /** By address: when the youngest task on another node that has taken it over was created. */
  readonly takeovers: ReadonlyMap<string, number>;
  /** The proxy's tasks on other nodes. */
  readonly proxies: readonly BridgedTask[];
  /** The load balancers of the other nodes, except those of stock engines. */
  readonly balancers: readonly BridgedTask[];
}

export function viewOf(plan: OverlayPlan, ownHost: string, state: GossipState): NetworkView {
  const announced = judgedRecords(state);
  const peers = [...ownersOf(state, announced, ownHost).values()];
  const remote = peers.filter(({ host }) => host !== ownHost);
  const located = new Set(peers.flatMap(({ key }) => [key, startingKey(key)]));
  const records = usableRecords(announced, state.isSilent, located);
  const endpoints = new Set(peers.map(({ address }) => address));
  const bridged = ({ address, mac }: Peer): BridgedTask => ({ device: subnetWith(plan, address).tunnel, address, mac });
  return {
    isSynced: state.isSynced,
    names: new NetworkNames(plan.name, plan.isIngress ? [] : records, endpoints),
    services: plan.isIngress ? [] : balancedServices(records),
    ports: plan.isIngress ? publishedPorts(records) : [],
    endpoints: [...endpoints].sort(),
    serviceIds: new Map([
      ...records
        .map(({ virtualIp, serviceId }) => [virtualIp, serviceId] as const)
        .filter(([ip]) => !endpoints.has(ip)),
      ...records
        .filter(({ serviceId }) => serviceId !== '')
        .map(({ endpointIp, serviceId }) => [endpointIp, serviceId] as const),
    ]),
    hosts: [...new Set(remote.map(({ host }) => host))],
    entries: plan.isIngress ? entryNodes(peers) : [],
    routes: remote.flatMap((peer) => routesTo(plan, peer)),
    localMacs: peers
      .filter((peer) => peer.host === ownHost && !isBalancer(peer))
      .flatMap(({ address, mac }) =>
        withVersion6(plan, address).map((name): Item => ({ kind: 'local-mac', name, mac })),
      ),
    takeovers: new Map(remote.flatMap(({ address, heirSinceMs }) => (heirSinceMs > 0 ? [[address, heirSinceMs]] : []))),
    proxies: remote.filter((peer) => peer.role === 'proxy' && !isBalancer(peer)).map(bridged),
    balancers: remote.filter(isBalancer).map(bridged),
  };
}

/** The records of endpoints, each with what the leader says about its task. A record's name ends with the task's id. */
function judgedRecords({ endpoints, endedTasks = {} }: GossipState): readonly JudgedRecord[] {
  return endpointRecords(endpoints).map((one) => {
    const taskId = taskIdIn(one.record.name);
    return { ...one, ended: Object.hasOwn(endedTasks, taskId) ? endedTasks[taskId] : undefined };
  });
}

/**
 * The endpoints by address. After a partition two may claim one: then this node's wins, or one that answers. But a task
 * loses to its replacement, if that answers.
 *
 * An ended task keeps its location, so that its open connections can finish. But the managers may have given away its
 * address, or that of its node, and then the new owner wins.
 */
function ownersOf(
  { peers, isSilent }: GossipState,
  records: readonly JudgedRecord[],
  ownHost: string,
): ReadonlyMap<string, Peer> {
  const ended = records.filter((one) => one.ended !== undefined);
  const endedKeys = new Set(ended.map(({ key }) => key));
  const lostNodes = new Set(ended.map(({ node }) => node));
  const virtualAddresses = new Set(records.flatMap((one) => (one.ended === undefined ? one.record.virtualIp : [])));
  const isOutdated = (peer: Peer): boolean => lostNodes.has(peer.node) && (endedKeys.has(peer.key) || isBalancer(peer));
  const rank = (peer: Peer): number => {
    if (peer.host === ownHost) return 3;
    if (isSilent(peer.node)) return 0;
    return isOutdated(peer) ? 1 : 2;
  };
  const replaces = (one: Peer, other: Peer): boolean =>
    other.heirSinceMs > 0 && one.heirSinceMs > other.heirSinceMs && rank(one) > 0;
  const wins = (one: Peer, other: Peer): boolean =>
    replaces(one, other) || (!replaces(other, one) && rank(one) >= rank(other));
  const owners = new Map<string, Peer>();
  for (const peer of peersOf(peers, ownHost)) {
    if (isOutdated(peer) && virtualAddresses.has(peer.address)) continue;
    const other = owners.get(peer.address);
    if (other === undefined || wins(peer, other)) owners.set(peer.address, peer);
  }
  return owners;
}

/**
 * The endpoints that take connections. Those on silent nodes, then early ones, and then those of ended tasks count only
 * for lack of others.
 */
function usableRecords(
  records: readonly JudgedRecord[],
  isSilent: GossipState['isSilent'],
  located: ReadonlySet<string>,
): readonly gossip.EndpointRecord[] {
  const open = records.filter(({ key, record, ended }) => {
    // A record without a service has only a task's own names, which its replacement may have too.
    const isOut = ended === 'out' || (ended === 'fallback' && record.serviceId === '');
    return located.has(key) && !record.serviceDisabled && !isOut;
  });
  const rank = ({ node, record, ended }: JudgedRecord): number => {
    const health = isSilent(node) ? 0 : record.early ? 1 : 2;
    return 2 * health + Number(ended === undefined);
  };
  const best = new Map<string, number>();
  for (const one of open) best.set(one.record.serviceId, Math.max(best.get(one.record.serviceId) ?? 0, rank(one)));
  return open
    .filter((one) => one.record.serviceId === '' || rank(one) === best.get(one.record.serviceId))
    .map(({ record }) => record);
}

function isBalancer({ key, address }: Peer): boolean {
  return key === balancerKey(address);
}

function entryNodes(peers: readonly Peer[]): readonly EntryNode[] {
  return peers
    .filter(isBalancer)
    .map(({ address, mac }) => ({ address, mac }))
    .sort((a, b) => (a.address < b.address ? -1 : 1));
}

function routesTo(plan: OverlayPlan, { address, mac, host }: Peer): readonly Item[] {
  const { tunnel } = subnetWith(plan, address);
  return [
    ...withVersion6(plan, address).map(
      (one): Item => ({ kind: 'neighbour', name: `${one} dev ${tunnel}`, tunnel, mac }),
    ),
    { kind: 'forward', name: `${mac} dev ${tunnel}`, tunnel, host },
  ];
}

function withVersion6(plan: OverlayPlan, address: string): readonly string[] {
  return [address, version6Of(plan, address)].filter((one) => one !== undefined);
}
