import { itemsOf, namesOf, type Changes, type FoundItem, type ItemOf } from '../../overlay/index.js';
import { checkEsp } from './esp-check.js';
import { chain, Table, type Rules } from './tables.js';
import { runBatch, runTool } from './tools.js';
import { xfrmItems, xfrmSteps } from './xfrm.js';

const WITHOUT_ESP =
  'create the network without encryption, after swarmctl cluster update --network-opt-rm encrypted if the swarm has that option';

const NO_GUARD: Changes = { put: [], remove: [{ kind: 'guard', name: '' }] };

/** The kernel's IPsec entries for encrypted networks, and the rules against clear text. */
export class Encryption {
  readonly #guards = {
    4: new Table('guard', 'ip swarmkit-ts-encrypted', guardRules),
    6: new Table('guard', 'ip6 swarmkit-ts-encrypted', guardRules),
  };

  async read(): Promise<readonly FoundItem[]> {
    const [guard, other] = [...(await this.#guards[4].read(undefined)), ...(await this.#guards[6].read(undefined))];
    const listed = await runTool(undefined, ['sh', '-ec', 'ip xfrm state list nokeys; ip xfrm policy list']).catch(
      (error: unknown) => {
        // The kernel may have no IPsec at all.
        if (guard === undefined) return '';
        throw error;
      },
    );
    const found = other === undefined ? guard : ({ kind: 'guard', name: '', isUnknown: true } as const);
    return [...(found === undefined ? [] : [found]), ...xfrmItems(listed)];
  }

  /** Stops at a failure of the guard: tunnels wait for the blocking policy, and so for the guard too. */
  async apply(changes: Changes): Promise<void> {
    for (const { version } of itemsOf(changes.put, 'guard')) {
      await checkEsp(version, WITHOUT_ESP);
      await this.#guards[version].apply(undefined, changes);
      await this.#guards[version === 4 ? 6 : 4].apply(undefined, NO_GUARD);
    }
    await runBatch(undefined, 'ip', xfrmSteps(changes));
    if (namesOf(changes.remove, 'guard').length === 0) return;
    for (const table of Object.values(this.#guards)) await table.apply(undefined, NO_GUARD);
  }
}

function guardRules({ version, port, vnis }: ItemOf<'guard'>): Rules {
  if (vnis.length === 0) return { chains: [] };
  // The VXLAN number has 24 bits, after the header of UDP and 4 bytes of VXLAN.
  const ours = `udp dport ${port} @th,96,24 { ${vnis.join(', ')} }`;
  const chains = [
    chain('arriving', 'filter hook input priority filter', [`${ours} meta ipsec missing drop`]),
    chain('leaving', 'filter hook output priority filter', [`${ours} rt ipsec missing drop`]),
  ];
  // Stock engines send a UDP checksum, which NAT cannot correct inside ESP. IPv4 allows none, and ESP has its own check.
  const checksums = chain('checksums', 'filter hook prerouting priority raw', [
    `${ours} meta ipsec exists udp checksum set 0`,
  ]);
  return { chains: version === 4 ? [...chains, checksums] : chains };
}
