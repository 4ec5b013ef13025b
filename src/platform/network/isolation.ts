import { errorText, refusal } from '../../base/index.js';
import { namesOf, TUNNEL_PREFIX, type Changes, type FoundItem, type ItemOf } from '../../overlay/index.js';
import { chain, RareTable, tableText, type Rules } from './tables.js';
import { runTool } from './tools.js';

/** Another build replaces the rules in one step only while the table keeps this name. */
const TABLE = 'bridge swarmkit-ts-previews';

/** The rules on the bridge of the proxy's network, by which its tasks exchange packets only with the proxy. */
export class Isolation {
  readonly #table = new RareTable('isolation', TABLE, isolationRules);
  /** Whether the last change has failed to write the rules. */
  #isOpen = false;

  read(namespace: string): Promise<readonly FoundItem[]> {
    return this.#table.read(namespace);
  }

  async apply(namespace: string, changes: Changes): Promise<void> {
    this.#isOpen = namesOf(changes.put, 'isolation').length > 0;
    await this.#table.apply(namespace, changes).catch((error: unknown) => {
      // A kernel without tables for bridges may fail to read and remove one, in any network.
      if (this.#isOpen) throw error;
    });
    this.#isOpen = false;
  }

  /** Call it after {@link apply}. */
  withoutOpenVeths(changes: Changes): Changes {
    return this.#isOpen ? { ...changes, put: changes.put.filter(({ kind }) => kind !== 'veth') } : changes;
  }
}

/** Throws if this machine would refuse the rules. Their failure would also hold up the proxy's task. */
export async function checkIsolationRules(): Promise<void> {
  const tasks = [{ device: 'check', address: '192.0.2.1', mac: '02:42:c0:00:02:01' }];
  const text = tableText(TABLE, isolationRules({ tasks, proxies: tasks, remote: [], ownAddresses: [] }), 'check');
  await runTool(undefined, ['nft', '--check', '-f', '-'], text).catch((error: unknown) => {
    throw refusal(
      `this node cannot keep routed services apart (${errorText(error)}): use a kernel with CONFIG_NF_TABLES_BRIDGE`,
    );
  });
}

/** They use no set, which a packet could find empty while the table is replaced. */
function isolationRules({ tasks, proxies, remote, ownAddresses }: Omit<ItemOf<'isolation'>, 'kind' | 'name'>): Rules {
  const genuine = tasks.flatMap(({ device, address, mac }) => [
    `iifname "${device}" ether saddr ${mac} ip saddr ${address} accept`,
    `iifname "${device}" ether saddr ${mac} arp saddr ether ${mac} arp saddr ip ${address} accept`,
  ]);
  const proxied = [...proxies, ...remote].flatMap(({ device, address, mac }) => [
    `iifname "${device}" ip saddr ${address} accept`,
    `oifname "${device}" ether daddr ${mac} ip daddr ${address} accept`,
    `iifname "${device}" arp saddr ip ${address} accept`,
    `oifname "${device}" arp daddr ip ${address} accept`,
  ]);
  // The bridge sends a frame to all devices while it does not know the destination.
  const flooded = tasks.map(({ device, address }) => `oifname "${device}" ip daddr != ${address} drop`);
  const ofProxies = (side: string): readonly string[] => proxies.map(({ device }) => `${side} "${device}" accept`);
  // Only the proxy reaches a virtual address. So whatever comes from the load balancer is the proxy's.
  const ofNode = (side: string, field: string): readonly string[] => [
    ...ofProxies(side),
    'ether type arp accept',
    ...ownAddresses.map((address) => `ip ${field} ${address} accept`),
    'drop',
  ];
  const chains = [
    chain('sources', 'filter hook prerouting priority filter', [
      `iifname "${TUNNEL_PREFIX}*" accept`,
      ...ofProxies('iifname'),
      ...genuine,
      'drop',
    ]),
    chain('tasks', 'filter hook forward priority filter', [...proxied, 'drop']),
    chain('to-node', 'filter hook input priority filter', ofNode('iifname', 'daddr')),
    chain('from-node', 'filter hook output priority filter', ofNode('oifname', 'saddr')),
    chain('destinations', 'filter hook postrouting priority filter', flooded),
  ];
  return { chains };
}
