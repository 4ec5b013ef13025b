import { existsSync, readdirSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';

import { formatIp, ipBits, parseSubnet } from '../api/index.js';
import { BRIDGE, OUT, TUNNEL_PREFIX, type OverlayPlan } from './plan.js';
import { allLinks, NAMESPACES, runBatch, runTool, runToolInside } from './tools.js';

/** The namespace's end of the link to the containers. */
const CONTAINERS = 'containers';
const LETTERS = 12;

/**
 * Disables ICMP redirects, because containers must reach other subnets through their gateway. Also keeps bridged
 * packets away from iptables: the forwarding rules would send them back to their origin, and the bridge drops such
 * packets.
 */
const TUNING = `cd /proc/sys/net && echo 1 >ipv4/ip_forward
echo 0 >ipv4/conf/all/send_redirects && echo 0 >ipv4/conf/${BRIDGE}/send_redirects
if [ -e bridge/bridge-nf-call-iptables ]; then echo 0 >bridge/bridge-nf-call-iptables; fi`;

/** A bridge of this machine that leads outside. */
export interface WayOut {
  readonly bridge: string;
  readonly subnet: string;
  readonly gateway: string;
}

/**
 * Prefix of this node's namespaces. It includes the process's own network namespace, because other nodes may run on the
 * same machine.
 */
const prefix = (): string => `swarm-${statSync('/proc/self/ns/net').ino}-`;

/** The name of a network's namespace. */
export function namespaceOf(networkId: string): string {
  return `${prefix()}${networkId.slice(0, LETTERS)}`;
}

/** All namespaces of networks, including those of a previous run. */
export function namespaces(): readonly string[] {
  return existsSync(NAMESPACES) ? readdirSync(NAMESPACES).filter((name) => name.startsWith(prefix())) : [];
}

/** Removes a namespace with its contents. Containers lose their devices. */
export async function removeSpace(namespace: string): Promise<void> {
  if (!existsSync(`${NAMESPACES}/${namespace}`)) return;
  // The name may be a left-over without a namespace behind it.
  await disconnect(namespace).catch(() => undefined);
  await runTool('ip', ['netns', 'delete', namespace]);
}

/**
 * Removes the devices that lead out of a namespace, with their other ends. The kernel would do so only some time after
 * the last process has let go of the namespace.
 */
async function disconnect(namespace: string): Promise<void> {
  const names = (await allLinks(namespace)).map(({ ifname }) => ifname);
  const outward = names.filter((name) => name === CONTAINERS || name === OUT || name.startsWith(TUNNEL_PREFIX));
  const lines = outward.map((name) => `link delete ${name}`);
  await runBatch(lines, namespace, true);
}

/**
 * A network on this machine: a namespace with a bridge, the gateways' addresses, and devices that lead to the containers
 * and outside. The machine itself has no address or route in the network.
 */
export class Space {
  readonly namespace: string;
  readonly #plan: OverlayPlan;

  constructor(plan: OverlayPlan) {
    this.#plan = plan;
    this.namespace = namespaceOf(plan.id);
  }

  /** Whether the namespace is complete and ready for containers. */
  async isWhole(): Promise<boolean> {
    if (!existsSync(`${NAMESPACES}/${this.namespace}`)) return false;
    if (!(await allLinks()).some(({ ifname }) => ifname === this.#plan.parent)) return false;
    return (await allLinks(this.namespace)).some(({ ifname, flags }) => ifname === BRIDGE && flags.includes('UP'));
  }

  /** Creates the namespace and replaces an existing one. */
  async make(): Promise<void> {
    const { parent, uplink, subnets, mtu } = this.#plan;
    await removeSpace(this.namespace);
    // If somebody else has removed the namespace, the other ends of its devices may still exist.
    await removeLinks([parent, uplink]);
    await runTool('ip', ['netns', 'add', this.namespace]);
    // The machine must not answer ARP requests for its own addresses on this device.
    await runBatch([
      `link add ${parent} mtu ${mtu} type veth peer name ${CONTAINERS} netns ${this.namespace}`,
      `link set ${parent} arp off`,
    ]);
    await writeFile(`/proc/sys/net/ipv6/conf/${parent}/disable_ipv6`, '1').catch(() => undefined);
    await runBatch([`link set ${parent} up`]);
    await runBatch(
      [
        'link set lo up',
        `link add ${BRIDGE} mtu ${mtu} type bridge`,
        `link set ${CONTAINERS} mtu ${mtu} master ${BRIDGE} up`,
        ...subnets.map(({ gateway, prefixLength }) => `address add ${gateway}/${prefixLength} dev ${BRIDGE}`),
      ],
      this.namespace,
    );
    // Fix the bridge's MAC address, which would otherwise change with the next device.
    const mac = (await allLinks(this.namespace)).find(({ ifname }) => ifname === BRIDGE)?.address ?? '';
    await runBatch([`link set ${BRIDGE} address ${mac}`, `link set ${BRIDGE} up`], this.namespace);
  }

  /**
   * Enables forwarding in the kernel. Call it again from time to time, because the kernel's bridge filter may have been
   * loaded since.
   */
  async tune(): Promise<void> {
    await runToolInside(this.namespace, ['sh', '-c', TUNING]);
  }

  /**
   * Connects the namespace to a bridge of this machine, unless it is connected already. Resolves to its address on the
   * bridge.
   */
  async connect({ bridge, subnet, gateway }: WayOut): Promise<string> {
    const { uplink, subnets } = this.#plan;
    const address = outerAddress(subnet, subnets[0].vni);
    if ((await allLinks()).some(({ ifname, master }) => ifname === uplink && master === bridge)) return address;
    await removeLinks([uplink]);
    await runBatch([
      `link add ${uplink} type veth peer name ${OUT} netns ${this.namespace}`,
      `link set ${uplink} master ${bridge} up`,
    ]);
    await runBatch(
      [
        `address add ${address}/${parseSubnet(subnet)?.prefixLength ?? 32} dev ${OUT}`,
        `link set ${OUT} up`,
        `route add default via ${gateway}`,
      ],
      this.namespace,
    );
    return address;
  }
}

/** Removes those of these devices that exist on this machine. */
async function removeLinks(names: readonly string[]): Promise<void> {
  const left = async (): Promise<readonly string[]> =>
    (await allLinks()).map(({ ifname }) => ifname).filter((ifname) => names.includes(ifname));
  for (const name of await left()) {
    await runTool('ip', ['link', 'delete', name]).catch(async (error: unknown) => {
      if ((await left()).includes(name)) throw error;
    });
  }
}

/**
 * Engines assign addresses from the start of a subnet, so this takes one near its end, chosen by the network's number.
 */
function outerAddress(subnet: string, vni: number): string {
  const parsed = parseSubnet(subnet);
  if (parsed === undefined) return '';
  const { address, prefixLength } = parsed;
  const size = 1n << BigInt(ipBits(address.version) - prefixLength);
  const below = BigInt(vni) % (size / 2n > 0n ? size / 2n : 1n);
  return formatIp({ ...address, value: (address.value / size) * size + size - 2n - below });
}
