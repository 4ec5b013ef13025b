import { nameOf, type Cluster, type Network, type StoreSnapshot } from '../../../api/index.js';
import { listOf, parseIp, parseSubnet, subnetContains } from '../../../base/index.js';
import { clearTextNetworks, encryptsByDefault } from './network-options.js';

/** The internet carries no packet to these. Source: IANA's registries of addresses for special purposes. */
const NOT_PUBLIC = Object.values({
  own: '0.0.0.0/8 127.0.0.0/8 ::/127',
  private: '10.0.0.0/8 172.16.0.0/12 192.168.0.0/16 fc00::/7 fec0::/10',
  // Tailscale's addresses are among them.
  shared: '100.64.0.0/10',
  linkLocal: '169.254.0.0/16 fe80::/10',
  documentation: '192.0.2.0/24 198.51.100.0/24 203.0.113.0/24 2001:db8::/32 3fff::/20',
  other: '192.0.0.0/24 198.18.0.0/15 224.0.0.0/3 ff00::/8',
}).flatMap((texts) => texts.split(' ').flatMap((text) => parseSubnet(text) ?? []));

/** Whether this is an IP address of the internet. A name is none: overlay networks use only addresses. */
export function isPublicHost(host: string): boolean {
  const address = parseIp(host);
  return address !== undefined && !NOT_PUBLIC.some((subnet) => subnetContains(subnet, address));
}

/**
 * Why a new node may not join, with the ways on. Undefined if it may.
 * @param host the address at which it exchanges the containers' packets.
 */
export function clearTextObstacle(
  host: string,
  cluster: Cluster | undefined,
  networks: readonly Network[],
): string | undefined {
  if (!isPublicHost(host) || cluster?.acceptsClearText === true) return undefined;
  const danger = `the containers' traffic would cross the public address ${host} in clear text`;
  const accept = 'swarmctl cluster update --network-opt-rm encrypted';
  if (!encryptsByDefault(cluster)) {
    return `${danger}: encrypt the swarm first with "swarmctl cluster update --network-opt encrypted", or accept clear text with "${accept}"`;
  }
  const clear = clearTextNetworks(networks).map(nameOf).sort();
  if (clear.length === 0) return undefined;
  return (
    `${danger}, in network ${listOf(clear)}: create those networks again, as "swarmctl cluster doctor" describes, ` +
    `or accept clear text with "${accept}", and turn the option on again for new networks`
  );
}

/** Whether these addresses take a swarm to the internet. One that was there before stays as it is. */
export function becomesPublic(before: readonly string[], after: readonly string[]): boolean {
  return !before.some(isPublicHost) && after.some(isPublicHost);
}

/** Whether a manager at this host would make the swarm of a backup send clear text that it has not sent before. */
export function exposesClearText(host: string, { clusters: [cluster], networks, nodes }: StoreSnapshot): boolean {
  const before = nodes.map(({ status }) => status?.addr ?? '');
  return becomesPublic(before, [host]) && clearTextObstacle(host, cluster, networks) !== undefined;
}
