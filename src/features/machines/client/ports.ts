import type { Machine } from './machine.js';
import { portText, type Port, type ProbePlan, type ProbeResult } from './port-probe.js';

const MANAGER_PORT: Port = { protocol: 'tcp', port: 2377 };
export const GOSSIP_PORT = 7946;

/** How long to wait for a probe before it counts as lost. Probes are sent five times a second. */
const WAIT_MS = 8_000;
/** How long a peer sends probes at most, in case it is never told to stop. */
const PEER_WAIT_MS = 120_000;

/** A node of the swarm that is up. */
export interface Peer {
  readonly name: string;
  readonly host: string;
  readonly managerPort: number | undefined;
  readonly hasNetworks: boolean;
  /** Set if ssh reaches the node. Only then can it send probes, and report the UDP probes that it has received. */
  readonly machine?: Machine | undefined;
}

export interface JoiningNode {
  readonly address: string;
  readonly isManager: boolean;
  readonly dataPort: number;
  /** If so, the ports of the overlay networks are in use already, and swarmd takes them over when it joins. */
  readonly hasNetworkProcess: boolean;
}

/** Tests the ports between a machine with a staged package and the nodes. Returns the problems. */
export async function portProblems(
  machine: Machine,
  own: JoiningNode,
  peers: readonly Peer[],
): Promise<readonly string[]> {
  const results = new Map<Peer | JoiningNode, ProbeResult>();
  const probeFrom = async (at: number): Promise<void> => {
    const peer = peers[at];
    if (peer === undefined) results.set(own, await machine.probe(ownPlan(own, peers)));
    else if (peer.machine === undefined) await probeFrom(at + 1);
    else results.set(peer, await peer.machine.probe(peerPlan(own, peer, at), () => probeFrom(at + 1)));
  };
  await probeFrom(0);
  return problemsIn(own, peers, results);
}

function inboundPorts({ isManager, dataPort }: JoiningNode): readonly Port[] {
  return [...(isManager ? [MANAGER_PORT] : []), { protocol: 'tcp', port: GOSSIP_PORT }, ...udpPorts(dataPort)];
}

function udpPorts(dataPort: number): readonly Port[] {
  return [GOSSIP_PORT, dataPort].map((port) => ({ protocol: 'udp', port }));
}

function outboundPorts({ managerPort, hasNetworks, machine }: Peer, { dataPort }: JoiningNode): readonly Port[] {
  const tcp = [...(managerPort === undefined ? [] : [managerPort]), ...(hasNetworks ? [GOSSIP_PORT] : [])];
  const udp = hasNetworks && machine !== undefined ? udpPorts(dataPort) : [];
  return [...tcp.map((port): Port => ({ protocol: 'tcp', port })), ...udp];
}

function ownPlan(own: JoiningNode, peers: readonly Peer[]): ProbePlan {
  return {
    name: 'new',
    listen: inboundPorts(own),
    send: peers.flatMap((peer) => outboundPorts(peer, own).map((port) => ({ ...port, host: peer.host }))),
    expected: inboundPorts(own).length * peers.filter(({ machine }) => machine !== undefined).length,
    waitMs: WAIT_MS,
  };
}

function peerPlan(own: JoiningNode, peer: Peer, at: number): ProbePlan {
  return {
    name: `peer${at}`,
    listen: outboundPorts(peer, own).filter(({ protocol }) => protocol === 'udp'),
    send: inboundPorts(own).map((port) => ({ ...port, host: own.address })),
    expected: 0,
    waitMs: PEER_WAIT_MS,
  };
}

function problemsIn(
  own: JoiningNode,
  peers: readonly Peer[],
  results: ReadonlyMap<unknown, ProbeResult>,
): readonly string[] {
  const { busy = [], heard = [], reached = [] } = results.get(own) ?? {};
  const closedIn = (peer: Peer, at: number): readonly string[] =>
    peer.machine === undefined
      ? []
      : inboundPorts(own)
          .map(portText)
          .filter((port) => !busy.includes(port) && !heard.includes(`peer${at} ${port}`));
  const closedOut = (peer: Peer): readonly string[] =>
    outboundPorts(peer, own)
      .map(portText)
      .filter((port) => !reached.includes(`${peer.host} ${port}`) && results.get(peer)?.heard.includes(port) !== true);
  const grouped = (closed: typeof closedIn): readonly (readonly [ports: string, names: string])[] =>
    [...Map.groupBy(peers, (peer, at) => closed(peer, at).join(', '))]
      .filter(([ports]) => ports !== '')
      .map(([ports, all]) => [ports, all.map(({ name, host }) => `${name} (${host})`).join(', ')]);
  const taken = own.hasNetworkProcess ? busy.filter((port) => port === portText(MANAGER_PORT)) : busy;
  return [
    ...(taken.length === 0
      ? []
      : [`another program is listening on ${taken.join(', ')}: stop it (ss -lntup names it)`]),
    ...grouped(closedIn).map(
      ([ports, names]) =>
        `${names} cannot reach ${ports} at ${own.address}: open that in the firewalls, or choose another address with --advertise-addr`,
    ),
    ...grouped(closedOut).map(
      ([ports, names]) => `it cannot reach ${ports} at ${names}: open that to ${own.address} in the firewalls`,
    ),
  ];
}
