import { errorText } from '../../base/index.js';
import { ENCRYPTED_SOURCE_PORT, TUNNEL_PREFIX, versionOf, type ItemOf } from '../../overlay/index.js';
import type { BatchProgram } from './batch-program.js';
import { addressesOf, BRIDGE, listLinks, OUT, uplinkName } from './links.js';
import { namespaceKeys, namespaceName, namespacePath } from './namespaces.js';
import { runBatch, runTool } from './tools.js';

/** Creates or replaces a VXLAN device. It answers ARP requests for remote endpoints, and learns nothing from traffic. */
export async function putTunnel(
  key: string,
  ip: BatchProgram,
  { name, vni, port, source, mtu, isEncrypted }: ItemOf<'tunnel'>,
): Promise<void> {
  const words = [
    // The device sends from the namespace where the command runs.
    `ip link add ${name} netns ${namespaceName(key)} mtu ${mtu} type vxlan id ${vni} dstport ${port} nolearning proxy`,
    ...(source === '' ? [] : [`local ${source}`]),
    ...(isEncrypted ? [`srcport ${ENCRYPTED_SOURCE_PORT} ${ENCRYPTED_SOURCE_PORT + 1}`] : []),
    // NAT cannot correct a checksum that is encrypted.
    ...(isEncrypted && versionOf(source) === 4 ? ['noudpcsum'] : []),
  ].flatMap((part) => part.split(' '));
  await runTool(undefined, words).catch(async (error: unknown) => {
    if (!/\bexists/.test(errorText(error))) throw error;
    await runBatch(namespacePath(key), 'ip', [`link delete ${name}`]);
    await removeTunnels(vni);
    await runTool(undefined, words);
  });
  await ip.run([`link set ${name} master ${BRIDGE} up`]);
}

/** A VXLAN number can exist only once on a machine. Skips namespaces that disappear meanwhile. */
async function removeTunnels(vni: number): Promise<void> {
  for (const namespace of [undefined, ...namespaceKeys().map(namespacePath)]) {
    const lines = (await listLinks(namespace).catch(() => []))
      .filter(({ ifname, linkinfo }) => ifname.startsWith(TUNNEL_PREFIX) && linkinfo?.info_data?.id === vni)
      .map(({ ifname }) => `link delete ${ifname}`);
    await runBatch(namespace, 'ip', lines);
  }
}

/** Creates an uplink, or fixes it without ending its connections. */
export async function putUplink(
  key: string,
  ip: BatchProgram,
  { bridge, address, gateway }: ItemOf<'uplink'>,
): Promise<void> {
  const outer = uplinkName(key);
  const inner = (await listLinks(namespacePath(key))).find(({ ifname }) => ifname === OUT);
  // The outer end of an earlier namespace may still exist.
  const creation = [`link delete ${outer}`, `link add ${outer} type veth peer name ${OUT} netns ${namespaceName(key)}`];
  await runBatch(undefined, 'ip', [
    ...(inner === undefined ? creation : []),
    `link set ${outer} master ${bridge}`,
    // Containers that leave through the ingress network come back through it, to published ports.
    `link set ${outer} type bridge_slave hairpin on`,
    `link set ${outer} up`,
  ]);
  await ip.run([
    ...addressesOf(inner).flatMap((other) => (other === address ? [] : `address delete ${other} dev ${OUT}`)),
    `address replace ${address} dev ${OUT}`,
    `link set ${OUT} up`,
    `route replace default via ${gateway}`,
  ]);
  await runBatch(undefined, 'ip', neighbourRemoval(`${address.split('/')[0]} dev ${bridge}`));
}

/** `name`: `ADDRESS dev DEVICE`. The entry is created first, because `ip` ends a whole batch if it is missing. */
export function neighbourRemoval(name: string): readonly string[] {
  return [`neighbour replace ${name} nud failed`, `neighbour delete ${name}`];
}
