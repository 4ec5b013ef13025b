import type { Way } from '../../agent/exec/index.js';

/** The far end of probes. No real machine has this address. Source: RFC 5737. */
export const FAR_END = '203.0.113.213';

export const WAY_TABLE = 'ip swarmkit-probe';

/**
 * Has the kernel report each step of a probe. Probes and their answers are dropped after all other rules, so they
 * reach neither the wire nor a program, and connection tracking keeps no record of them.
 */
export function traceRules(): string {
  const ends = ['saddr', 'daddr'].map((end) => `ip ${end} ${FAR_END}`);
  const drops = [...ends, ...ends.map((end) => `ct original ${end}`)].map((match) => `${match} drop;`).join(' ');
  return `table ${WAY_TABLE} {}
    flush table ${WAY_TABLE}
    table ${WAY_TABLE} {
      chain in { type filter hook prerouting priority -450; ip saddr ${FAR_END} meta nftrace set 1; }
      chain out { type filter hook prerouting priority -450; ip daddr ${FAR_END} meta nftrace set 1; }
      chain leaving { type filter hook postrouting priority 450; ${drops} }
      chain arriving { type filter hook input priority -450; ${drops} }
    }\n`;
}

/** How a probe has ended. */
export type Fate =
  | { readonly kind: 'passed'; readonly device: string; readonly source: string; readonly destination: string }
  /** It went to a program of the machine. */
  | { readonly kind: 'diverted' }
  | Dropped;

export interface Dropped {
  readonly kind: 'dropped';
  /** Family and name. */
  readonly table: string;
  readonly chain: string;
  /** Absent if the chain's policy has dropped it. `handle N` if nft has not given the text. */
  readonly rule?: string;
  /** The chains of that table that it has entered. */
  readonly visited: readonly string[];
}

interface Step {
  readonly table: string;
  readonly chain: string;
  readonly text: string;
}

/** Follows probes through the output of `nft monitor trace`. */
export class Trace {
  /** That of the first probe each way that was seen from its start. */
  readonly fates = new Map<Way, Fate>();
  /** The id in the IP header, by the id of the trace. The latter changes when a packet leaves a bridge. */
  readonly #ids = new Map<string, string>();
  /** By the id in the IP header. */
  readonly #packets = new Map<string, { readonly way: Way; readonly steps: Step[] }>();

  take(line: string): void {
    const [, trace = '', table = '', chain = '', text = ''] =
      /^trace id (\w+) (\S+ \S+) (\S+) (.*?) *$/.exec(line) ?? [];
    const id = /^packet: .* ip id (\d+) /.exec(text)?.[1] ?? this.#ids.get(trace);
    if (id === undefined) return;
    this.#ids.set(trace, id);
    if (table === WAY_TABLE && (chain === 'in' || chain === 'out') && text.includes('nftrace set')) {
      this.#packets.set(id, { way: chain, steps: [] });
    }
    const packet = this.#packets.get(id);
    if (packet === undefined || this.fates.has(packet.way)) return;
    const step = { table, chain, text };
    packet.steps.push(step);
    if (/^policy drop|\(verdict drop\)$/.test(text)) this.fates.set(packet.way, fateOf(step, packet.steps));
  }
}

function fateOf({ table, chain, text }: Step, steps: readonly Step[]): Fate {
  if (table === WAY_TABLE) {
    if (chain !== 'leaving') return { kind: 'diverted' };
    const packet = steps.findLast((step) => step.text.startsWith('packet:'))?.text ?? '';
    const field = (name: string): string => new RegExp(` ${name} "?([^" ]+)`).exec(packet)?.[1] ?? '';
    return { kind: 'passed', device: field('oif'), source: field('ip saddr'), destination: field('ip daddr') };
  }
  const visited = steps
    .filter((step) => step.table === table)
    .flatMap((step) => [step.chain, ...(/\(verdict (?:jump|goto) (\S+)\)$/.exec(step.text)?.slice(1) ?? [])]);
  const rule = /^(?:unknown )?rule (.*) \(verdict drop\)$/.exec(text)?.[1];
  return { kind: 'dropped', table, chain, visited, ...(rule === undefined ? {} : { rule }) };
}
