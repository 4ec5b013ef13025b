import { errorText, refusal } from '../../base/index.js';
import { itemsOf, type Changes, type FoundItem, type ItemOf } from '../../overlay/index.js';
import { chain, RareTable, tableText, type Rules } from './tables.js';
import { runTool } from './tools.js';

const TABLE = 'bridge swarmkit-ts-previews';

/** The rules on a network's bridge that keep previews apart from all tasks but the proxy's. */
export class Isolation {
  readonly #table = new RareTable('isolation', TABLE, isolationRules);
  /** The veth pairs whose rules the last change has failed to write. */
  #open: readonly string[] = [];

  read(namespace: string): Promise<readonly FoundItem[]> {
    return this.#table.read(namespace);
  }

  async apply(namespace: string, changes: Changes): Promise<void> {
    this.#open = itemsOf(changes.put, 'isolation').flatMap(({ previews }) => previews.map(({ device }) => device));
    await this.#table.apply(namespace, changes).catch((error: unknown) => {
      // A kernel without tables for bridges may fail to read and remove one. Rules for veth pairs that are gone do no harm.
      if (this.#open.length > 0) throw error;
    });
    this.#open = [];
  }

  /** Call it after {@link apply}. */
  withoutOpenVeths({ put, remove }: Changes): Changes {
    return { put: put.filter(({ kind, name }) => kind !== 'veth' || !this.#open.includes(name)), remove };
  }
}

/** Throws if this machine would refuse the rules. Their failure would also hold up the other tasks of the network. */
export async function checkIsolationRules(): Promise<void> {
  const tasks = [{ device: 'check', address: '192.0.2.1', mac: '02:42:c0:00:02:01' }];
  const text = tableText(TABLE, isolationRules({ previews: tasks, proxies: tasks, gateways: [] }), 'check');
  await runTool(undefined, ['nft', '--check', '-f', '-'], text).catch((error: unknown) => {
    throw refusal(
      `this node cannot isolate a preview (${errorText(error)}): use a kernel with CONFIG_NF_TABLES_BRIDGE`,
    );
  });
}

/** They use no set, which a packet could find empty while the table is replaced. */
function isolationRules({ previews, proxies, gateways }: Omit<ItemOf<'isolation'>, 'kind' | 'name'>): Rules {
  const dropped = (side: string): readonly string[] => previews.map(({ device }) => `${side} "${device}" drop`);
  const genuine = previews.flatMap(({ device, address, mac }) => [
    `iifname "${device}" ether saddr ${mac} ip saddr ${address} accept`,
    `iifname "${device}" ether saddr ${mac} arp saddr ether ${mac} arp saddr ip ${address} accept`,
  ]);
  // The bridge sends a frame to all devices while it does not know the destination.
  const flooded = previews.map(({ device, address }) => `oifname "${device}" ip daddr != ${address} drop`);
  const proxied = proxies.flatMap(({ device, address, mac }) => [
    `iifname "${device}" ip saddr ${address} accept`,
    `oifname "${device}" ether daddr ${mac} ip daddr ${address} accept`,
    `iifname "${device}" arp saddr ip ${address} accept`,
    `oifname "${device}" arp daddr ip ${address} accept`,
  ]);
  const names = (field: string): readonly string[] => [
    'ether type arp accept',
    ...gateways.map((gateway) => `ip ${field} ${gateway} accept`),
  ];
  const chains = [
    chain('sources', 'filter hook prerouting priority filter', [...genuine, ...dropped('iifname')]),
    chain('tasks', 'filter hook forward priority filter', [
      ...flooded,
      ...proxied,
      ...dropped('iifname'),
      ...dropped('oifname'),
    ]),
    chain('to-node', 'filter hook input priority filter', [...names('daddr'), ...dropped('iifname')]),
    chain('from-node', 'filter hook output priority filter', [...names('saddr'), ...dropped('oifname')]),
  ];
  return { chains };
}
