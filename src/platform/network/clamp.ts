import { errorText, type Logger } from '../../base/index.js';
import { namesOf, TUNNEL_PREFIX, type Changes, type FoundItem, type ItemOf } from '../../overlay/index.js';
import { chain, RareTable, type Rules } from './tables.js';

/** The headers of IP and TCP, which a maximum segment size leaves out. Source: RFC 6691. */
const HEAD_BYTES = { ip: 40, ip6: 60 } as const;

/**
 * Tells TCP the segment size that fits a link which is narrower than the network. The devices keep their MTU: with a
 * lower one, they would silently drop what other nodes and running containers send.
 */
export class Clamp {
  readonly #table = new RareTable('clamp', 'bridge swarmkit-ts-clamp', clampRules);
  #hasWarned = false;

  constructor(private readonly log: Logger) {}

  read(namespace: string): Promise<readonly FoundItem[]> {
    return this.#table.read(namespace);
  }

  /** Never rejects: not every kernel has tables for bridges, and the network works without. The next read tells. */
  async apply(namespace: string, changes: Changes): Promise<void> {
    const isPut = namesOf(changes.put, 'clamp').length > 0;
    await this.#table.apply(namespace, changes).catch((error: unknown) => {
      if (this.#hasWarned || !isPut) return;
      this.#hasWarned = true;
      const fields = { error: errorText(error), remedy: 'use a kernel with CONFIG_NF_TABLES_BRIDGE' };
      this.log.warn(fields, "cannot fit TCP to the MTU of this node's link: large requests depend on ICMP");
    });
  }
}

/** Both directions are clamped, so the narrower of two nodes decides, even if the other is a stock engine. */
function clampRules({ mtu }: ItemOf<'clamp'>): Rules {
  const size = 'tcp option maxseg size';
  const rules = (side: string): readonly string[] =>
    Object.entries(HEAD_BYTES).map(([protocol, bytes]) => {
      const opening = `${side} "${TUNNEL_PREFIX}*" meta protocol ${protocol} tcp flags & syn == syn`;
      return `${opening} ${size} > ${mtu - bytes} ${size} set ${mtu - bytes}`;
    });
  const chains = [
    chain('arriving', 'filter hook prerouting priority 0', rules('iifname')),
    chain('leaving', 'filter hook postrouting priority 0', rules('oifname')),
  ];
  return { chains };
}
