import { versionOf, type Changes, type FoundItem, type ItemOf } from '../../overlay/index.js';
import { chain, Table, type Rules } from './tables.js';

/** Engines before 28 let neighbours reach a private port by a route to 127.0.0.1 or to the container's address. */
export class Fence {
  readonly #table = new Table('fence', 'inet swarmkit-ts-private', fenceRules);

  read(): Promise<readonly FoundItem[]> {
    return this.#table.read(undefined);
  }

  apply(changes: Changes): Promise<void> {
    return this.#table.apply(undefined, changes);
  }
}

function fenceRules({ bridge, containers }: ItemOf<'fence'>): Rules {
  const direct = new Set<string>();
  const bridged = new Set<string>();
  for (const { addresses, ports } of containers) {
    const toPorts = `meta l4proto . th dport { ${ports.map(({ protocol, port }) => `${protocol} . ${port}`).join(', ')} }`;
    for (const address of addresses) {
      // Containers of the same network send through the device that routes to the address.
      direct.add(
        `${versionOf(address) === 4 ? 'ip' : 'ip6'} daddr ${address} ${toPorts} fib daddr . iif oif missing drop`,
      );
    }
    bridged.add(`oifname "${bridge}" iifname != "${bridge}" ${toPorts} ct state new ct status & dnat == 0 drop`);
  }
  const chains = [
    // Under WSL, programs of Windows come through loopback0.
    chain('direct', 'filter hook prerouting priority raw', [
      'ip daddr 127.0.0.0/8 iifname != { "lo", "loopback0" } drop',
      ...direct,
    ]),
    chain('bridged', 'filter hook forward priority filter', bridge === '' ? [] : [...bridged]),
  ];
  return { chains };
}
