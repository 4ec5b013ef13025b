import { NativeSockets } from './native-sockets.js';
import { askKernel, NETLINK_NETFILTER, textAttribute, type Message, type Query } from './netlink.js';
import type { Namespace } from './tools.js';

/** Types of messages. The upper byte stands for nftables. */
const GET_TABLE = 0xa01;
const DELETE_TABLE = 0xa02;
const DELETE_CHAIN = 0xa05;
const NEW_RULE = 0xa06;
const GET_RULE = 0xa07;
const DELETE_RULE = 0xa08;
const GET_GENERATION = 0xa10;

/** A message starts with the family and the generation. The name of its table follows, and then that of a rule's chain. */
const HEADER_BYTES = 4;
const TABLE_ATTRIBUTE = 1;
const CHAIN_ATTRIBUTE = 2;
const FAMILIES: Readonly<Record<string, number>> = { inet: 1, ip: 2, bridge: 7, ip6: 10 };

/** The bit of the group to which the kernel reports changes of nftables. */
export const NFTABLES_GROUP = 1 << 6;

const OWN_TABLE_PREFIX = 'swarmkit-ts';
const FORWARDING_CHAINS = ['FORWARD', 'DOCKER-USER'].map((chain) =>
  Buffer.concat([textAttribute(TABLE_ATTRIBUTE, 'filter'), textAttribute(CHAIN_ATTRIBUTE, chain)]),
);

/**
 * The rules of a table in the kernel's encoding, which holds their comments as text. Undefined without such a table.
 * @param table family and name.
 */
export function encodedRules(
  native: NativeSockets,
  namespace: Namespace,
  table: string,
): readonly Buffer[] | undefined {
  const [family = '', name = ''] = table.split(' ');
  const body = Buffer.concat([Buffer.of(FAMILIES[family] ?? 0, 0, 0, 0), textAttribute(TABLE_ATTRIBUTE, name)]);
  const rules = askKernel(native, namespace, query(GET_RULE, body)) ?? [];
  const exists = rules.length > 0 || askKernel(native, namespace, query(GET_TABLE, body)) !== undefined;
  return exists ? rules.map((rule) => rule.body) : undefined;
}

/** A number that grows with each change of this machine's nftables. Undefined if the kernel cannot be asked. */
export function rulesGeneration(): number | undefined {
  const native = NativeSockets.shared();
  const [answer] = (native && askKernel(native, undefined, query(GET_GENERATION, Buffer.alloc(HEADER_BYTES)))) ?? [];
  return answer?.body.readUInt32BE(HEADER_BYTES + 4);
}

/** Whether a reported change may have removed some of our rules, or moved those in `FORWARD`. */
export function concernsOurRules({ type, body }: Message): boolean {
  if (type === DELETE_TABLE) return true;
  const isRuleChange = type === NEW_RULE || type === DELETE_RULE;
  if (isRuleChange && FORWARDING_CHAINS.some((chain) => body.includes(chain))) return true;
  return (type === DELETE_RULE || type === DELETE_CHAIN) && body.includes(OWN_TABLE_PREFIX);
}

function query(type: number, body: Buffer): Query {
  return { protocol: NETLINK_NETFILTER, type, isList: type === GET_RULE, body };
}
