/**
 * iptables refuses to list its table once that has a rule which nft has written and it cannot translate. That is so with
 * `ct state`, and even with our own rule after `nft list ruleset` was saved and loaded. It can still insert rules, which
 * is how the engine goes on working. This file reads the table through nft instead.
 */
import { OURS, USER_CHAIN } from './pass.js';
import { MARK } from './rules.js';

/** Where iptables keeps its filter rules in nftables. */
export const FILTER_TABLE = 'ip filter';

/** nft pads the mark of its own rules with zeros. */
const OUR_MATCH = new RegExp(`^ct mark 0x0*${MARK.slice(2)} `);

/** A rule of `FORWARD`, or of the chain for the operator's rules. */
export interface NativeRule {
  /** As iptables would list it. A rule with other conditions than ours stays in the words of nft. */
  readonly line: string;
  readonly chain: string;
  readonly handle: number;
}

export interface NativeFilter {
  /** These two chains, as `iptables --list-rules` would print them. */
  readonly listed: string;
  readonly rules: readonly NativeRule[];
}

/** @param text the output of `nft --handle list table`. */
export function readNativeFilter(text: string): NativeFilter {
  const blocks = text.split(/^\tchain /m);
  const [forward, user] = ['FORWARD', USER_CHAIN].map((name) => blocks.find((block) => block.startsWith(`${name} {`)));
  const rules = [...rulesIn('FORWARD', forward), ...rulesIn(USER_CHAIN, user)];
  const lines = [
    `-P FORWARD ${/ hook forward .*; policy drop;/.test(forward ?? '') ? 'DROP' : 'ACCEPT'}`,
    ...(user === undefined ? [] : [`-N ${USER_CHAIN}`]),
    ...rules.map(({ line }) => line),
  ];
  return { listed: lines.join('\n'), rules };
}

/**
 * Commands of nft that write our new rules in its own words, if it cannot show those of iptables. That is so where it
 * was built without libxtables. We would not recognise the rules, and add them again and again.
 */
export function rewritesOfHidden(before: readonly NativeRule[], after: readonly NativeRule[]): readonly string[] {
  const known = new Set(before.map(({ handle }) => handle));
  return after.flatMap(({ line, chain, handle }) => {
    const verdict = /connmark.* (accept|jump \S+)$/.exec(line)?.[1];
    if (known.has(handle) || verdict === undefined) return [];
    return `replace rule ${FILTER_TABLE} ${chain} handle ${handle} ct mark ${MARK} counter ${verdict}`;
  });
}

function rulesIn(chain: string, block = ''): readonly NativeRule[] {
  const [body = ''] = block.split(/^\t}/m);
  return [...body.matchAll(/^\t\t(.*) # handle (\d+)$/gm)].map(([, rule = '', handle]) => ({
    line: `-A ${chain} ${inWordsOfIptables(rule)}`,
    chain,
    handle: Number(handle),
  }));
}

function inWordsOfIptables(rule: string): string {
  const plain = rule.replace(/\bcounter packets \d+ bytes \d+ /, '');
  const [, verdict, chain] = /^(?:(accept|return)|jump (\S+))$/.exec(plain.replace(OUR_MATCH, '')) ?? [];
  const target = verdict?.toUpperCase() ?? chain;
  if (target === undefined) return plain;
  return OUR_MATCH.test(plain) ? `${OURS}${target}` : `-j ${target}`;
}
