import { isIngressNetwork, MTU_OPTION, mtuOf, networkName, type Network, type Node } from '../../../api/index.js';
import { argv, remedy } from '../../../base/index.js';
import { GOSSIP_PORT } from '../../../gossip/index.js';
import { named, type Diagnosis } from '../../operator/manager/index.js';
import { hostOf, isLarge, isUsableHost, pathKey, type End, type Fault } from './path-plan.js';
import type { Loss } from './path-survey.js';
import { isWayFinding } from './way-rules.js';

/** If more nodes than this have closed paths, they are reported together, as having one cause. */
const BLAMED_MAX = 5;
const NAMES_MAX = 3;
const NETWORKS_MAX = 20;
/** Less loss than this may be chance. */
const LOSS_SHARE_MIN = 0.05;
const LOST_MIN = 3;

const FIREWALLS = 'in the firewalls on the nodes and between them';

/** Whether the finding comes from a check of the paths. */
export function isPathFinding({ code }: Pick<Diagnosis, 'code'>): boolean {
  return code === 'path-closed' || code === 'path-mtu' || code === 'path-lossy' || isWayFinding({ code });
}

export function lossFindings(losses: readonly Loss[]): readonly Diagnosis[] {
  const lossy = losses.filter(({ sent, lost }) => lost >= Math.max(LOST_MIN, sent * LOSS_SHARE_MIN));
  const [worst, ...others] = lossy.sort((a, b) => b.lost / b.sent - a.lost / a.sent);
  if (worst === undefined) return [];
  const { name, sent, lost } = worst;
  const also = others.length === 0 ? '' : `; also to ${some(others.map((other) => other.name))}`;
  return [
    {
      severity: 'note',
      code: 'path-lossy',
      subject: '',
      what: `${Math.round((100 * lost) / sent)} % of the probes to ${name} were lost (${lost} of ${sent})${also}`,
      why: 'requests between nodes pause for each lost packet, some for seconds',
      ...remedy(
        'look for a bad or overloaded link with',
        argv`ip -s link`,
        'or a firewall that limits the rate of UDP',
      ),
    },
  ];
}

export function pathFindings(
  faults: readonly Fault[],
  networks: readonly Network[],
  nodes: readonly Node[],
): readonly Diagnosis[] {
  const small = faults.filter((fault) => !isLarge(fault));
  const large = faults.filter(isLarge);
  return [...closedPaths(small, nodes), ...narrowPaths(large, networks)];
}

/** Blames as few nodes as it can: first the one with the most faults, and a receiver rather than a sender. */
function closedPaths(faults: readonly Fault[], nodes: readonly Node[]): readonly Diagnosis[] {
  const findings: Diagnosis[] = [];
  for (let left = faults; ; ) {
    const ends = [...left.map(({ to }) => to), ...left.map(({ from }) => from)];
    const node = [...Map.groupBy(ends, ({ id }) => id).values()].sort((a, b) => b.length - a.length)[0]?.[0];
    if (node === undefined) return findings;
    if (findings.length === BLAMED_MAX) return [closedWidely(faults)];
    const isOwn = ({ from, to }: Fault): boolean => from.id === node.id || to.id === node.id;
    findings.push(closedAt(node, left.filter(isOwn), nodes));
    left = left.filter((fault) => !isOwn(fault));
  }
}

function closedAt(node: End, faults: readonly Fault[], nodes: readonly Node[]): Diagnosis {
  const byPort = [...Map.groupBy(faults, ({ way, to }) => `${way} ${to.id === node.id}`).values()];
  /** Names the ports with the same ends together. */
  const clauses = (side: (own: readonly Fault[], end: 'from' | 'to') => string): readonly string[] => {
    const byEnds = Map.groupBy(byPort, (own) => `from ${side(own, 'from')} to ${side(own, 'to')}`);
    return Array.from(byEnds, ([ends, groups]) => `${portsOf(groups.flat())} ${ends}`);
  };
  const paths = clauses((own, end) => some(own.map((fault) => fault[end].name)));
  const rules = clauses((own, end) => {
    const hosts = distinct(own.map((fault) => hostOf(fault[end], fault)));
    return hosts.length > NAMES_MAX ? 'all nodes' : hosts.join(', ');
  });
  const flags = distinct(faults.map(({ networkId }) => (networkId === '' ? '--advertise-addr' : '--data-path-addr')));
  const allow = `allow ${rules.join(' and ')} ${FIREWALLS}, and likewise for nodes that were not checked`;
  const moved = possiblyMoved(faults, nodes);
  return {
    ...closed(faults),
    subject: node.name,
    nodeId: node.id,
    what: `nothing passes on ${paths.join(', nor on ')}`,
    ...(moved === undefined
      ? remedy(`${allow}; if an address is wrong, run swarmd set-address on its node, with ${flags.join(' and ')}`)
      : remedy(
          `${moved.name} advertises ${moved.gossipHost}, but connects from ${moved.sourceHost}; if its address has changed, run there:`,
          argv`swarmd set-address --advertise-addr ${moved.sourceHost}`,
          `otherwise ${allow}`,
        )),
  };
}

/** A node that is not reached at its address, and connects from another. NAT or a second interface can cause that too. */
function possiblyMoved(faults: readonly Fault[], nodes: readonly Node[]) {
  return faults
    .filter(({ way }) => way === 'tcp')
    .map(({ to }) => ({ ...to, sourceHost: nodes.find(({ id }) => id === to.id)?.status?.addr || to.gossipHost }))
    .find(({ sourceHost, gossipHost }) => sourceHost !== gossipHost && isUsableHost(sourceHost));
}

function closedWidely(faults: readonly Fault[]): Diagnosis {
  return {
    ...closed(faults),
    subject: '',
    what: `nothing passes on ${portsOf(faults)} between many nodes: ${some(faults.map(pathWords))}`,
    ...remedy(`allow ${portsOf(faults)} from all nodes to all nodes ${FIREWALLS}`),
  };
}

function closed(faults: readonly Fault[]): Pick<Diagnosis, 'severity' | 'code' | 'why'> {
  const effects = faults.map(({ way, networkId }) =>
    networkId === ''
      ? "these nodes learn of each other's tasks late or never"
      : `requests between these nodes hang in ${way === 'esp' ? 'encrypted networks' : 'overlay networks and at published ports'}`,
  );
  return { severity: 'warning', code: 'path-closed', why: distinct(effects).join('; ') };
}

/** One finding, because a network has one MTU for all paths. */
function narrowPaths(faults: readonly Fault[], networks: readonly Network[]): readonly Diagnosis[] {
  const [worst] = faults.filter(({ passes }) => passes !== undefined).sort((a, b) => (a.passes ?? 0) - (b.passes ?? 0));
  if (worst?.passes === undefined) return [];
  const { passes } = worst;
  const wide = networks.filter((network) => network.driverState?.name === 'overlay' && mtuOf(network) > passes);
  if (wide.length === 0) return [];
  const option = `${MTU_OPTION}=${passes}`;
  const others = wide.filter((network) => !isIngressNetwork(network)).map(networkName);
  const anew =
    others.length > 0 && `or create ${some(others, NETWORKS_MAX)} again with --opt ${option} (in a stack: driver_opts)`;
  const ingress = wide
    .filter(isIngressNetwork)
    .map(networkName)
    .map((name) =>
      remedy(
        `${anew ? 'and' : 'or'} replace ${name}, while no service publishes a port:`,
        argv`docker network rm ${name}`,
        'then',
        argv`docker network create ${name} --driver overlay --ingress --opt ${option}`,
      ),
    );
  const more = faults.filter((fault) => pathKey(fault) !== pathKey(worst)).map(pathWords);
  return [
    {
      severity: 'warning',
      code: 'path-mtu',
      subject: '',
      what: `only packets of up to ${passes} bytes pass ${pathWords(worst)}`,
      why: `overlay networks send up to ${worst.bytes}, so large requests and responses hang${more.length === 0 ? '' : `; also ${some(more)}`}`,
      ...remedy(
        'on all nodes, stock ones too, lower the MTU of the interface permanently',
        'to try it:',
        argv`ip link set DEVICE mtu ${passes}`,
        anew,
        ...ingress,
      ),
    },
  ];
}

function portsOf(faults: readonly Fault[]): string {
  const ports = faults.map(({ way, from }) => {
    if (way === 'esp') return 'IP protocol 50 (ESP)';
    return way === 'vxlan' ? `${from.dataPort}/udp` : `${GOSSIP_PORT}/${way}`;
  });
  return distinct(ports).join(', ');
}

function pathWords({ from, to }: Fault): string {
  return `from ${from.name} to ${to.name}`;
}

function some(texts: readonly string[], countMax = NAMES_MAX): string {
  const all = distinct(texts);
  return named(all.slice(0, countMax), all.length);
}

function distinct(texts: readonly string[]): readonly string[] {
  return [...new Set(texts)].sort();
}
