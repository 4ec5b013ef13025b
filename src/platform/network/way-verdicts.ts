import type { Way, WayVerdict } from '../../agent/exec/index.js';
import { reportedRemedy } from '../../api/index.js';
import { argv, remedy, type Argv, type Remedy } from '../../base/index.js';
import type { GatewayBridge, WayEnds } from '../../overlay/index.js';
import { addressesOf, type Link } from './links.js';
import { FILTER_TABLE } from './native-filter.js';
import { ACCEPT_MARK_REMEDY, MARK } from './rules.js';
import { FAR_END, type Dropped, type Fate } from './way-trace.js';

/** Where an engine with the firewall backend nftables keeps its rules. Source: Docker Engine 29. */
const ENGINE_TABLE = 'ip docker-bridges';

const RESTART = 'restart Docker, which restores its rules';
const OWN_RULES = 'if it runs with "iptables": false, run';
const RULE_LETTERS_MAX = 80;

export type Verdict = Omit<WayVerdict, 'way'>;

const OPEN: Verdict = { state: 'open', reason: '', remedy: '' };

export function unknown(reason: string): Verdict {
  return { state: 'unknown', reason, remedy: '' };
}

function closed(reason: string, advice: Remedy): Verdict {
  return { state: 'closed', reason, ...reportedRemedy(advice) };
}

/** What closes both ways, whatever the firewall says. Undefined if nothing does. */
export function bridgeVerdict(
  gatewayBridge: GatewayBridge,
  link: Link | undefined,
  forwards: boolean,
): Verdict | undefined {
  const { bridge, gateway, subnet } = gatewayBridge;
  if (link === undefined) return unknown(`${bridge} is missing`);
  const address = `${gateway}/${subnet.split('/')[1]}`;
  if (!link.flags.includes('UP') || !addressesOf(link).some((one) => one.startsWith(`${gateway}/`))) {
    return closed(
      `the bridge ${bridge} is down, or has lost its address`,
      remedy(
        'run',
        argv`ip address replace ${address} dev ${bridge}`,
        'then',
        argv`ip link set ${bridge} up`,
        "and keep NetworkManager and the like away from Docker's bridges",
      ),
    );
  }
  if (forwards) return undefined;
  return closed(
    'IPv4 forwarding is off',
    remedy('run', argv`sysctl -w net.ipv4.ip_forward=1`, 'and put that setting into /etc/sysctl.d'),
  );
}

/** @param listed for a dropped probe, the output of `nft --handle list table`. */
export function verdictOn(way: Way, fate: Fate | undefined, ends: WayEnds, listed: string): Verdict {
  const { bridge, subnet, isRouted } = ends.gatewayBridge;
  if (fate === undefined) return unknown('the probe was late, or lost outside nftables, as in iptables-legacy');
  if (fate.kind === 'diverted') return unknown('a program on the node gets the probe');
  if (fate.kind === 'dropped') return dropVerdict(way, fate, bridge, listed);
  if (way === 'in') {
    const arrives = fate.device === bridge && fate.destination === ends.address;
    return arrives ? OPEN : unknown(`the probe is routed to ${fate.destination} on ${fate.device}, not to ${bridge}`);
  }
  if (fate.source !== ends.address || isRouted === true) return OPEN;
  return closed(
    `packets of containers leave with their private address, because Docker's masquerade rule for ${subnet} is missing`,
    remedy(RESTART, OWN_RULES, argv`iptables -t nat -A POSTROUTING -s ${subnet} ! -o ${bridge} -j MASQUERADE`),
  );
}

/** A firewall that chooses among clients or destinations may well drop the probe, and pass all that it should. */
function dropVerdict(way: Way, fate: Dropped, bridge: string, listed: string): Verdict {
  const { table, chain, visited } = fate;
  if (table === ENGINE_TABLE && way === 'in' && chain.endsWith(`__${bridge}`)) {
    return closed(
      "the engine's firewall backend nftables drops connections to the routing mesh",
      remedy(ACCEPT_MARK_REMEDY),
    );
  }
  const where = `chain ${chain} of table ${table}`;
  const own = linesOf(listed, chain);
  const rule = fate.rule?.startsWith('handle ') ? own.find((line) => line.endsWith(`# ${fate.rule}`)) : fate.rule;
  const text = plain(rule ?? fate.rule ?? 'policy drop');
  if (!/^(policy drop|drop|reject.*)$/.test(text) || !own.some((line) => line.includes(' hook forward '))) {
    return unknown(`a rule in ${where} drops the probe: ${text.slice(0, RULE_LETTERS_MAX)}`);
  }
  if (visited.some((name) => linesOf(listed, name).some((line) => admitsSome(line, bridge)))) {
    return unknown(`${where} admits only some traffic, and not the probe ${way === 'in' ? 'from' : 'to'} ${FAR_END}`);
  }
  return closed(`the firewall drops them in ${where}, which has no exception for them`, exception(way, fate, bridge));
}

function exception(way: Way, { table, chain }: Dropped, bridge: string): Remedy {
  if (way === 'out' && table === FILTER_TABLE && chain === 'FORWARD') {
    const answers = argv`iptables -A FORWARD -o ${bridge} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT`;
    return remedy(RESTART, OWN_RULES, argv`iptables -A FORWARD -i ${bridge} -j ACCEPT`, 'and', answers);
  }
  const rule = (match: string): Argv => argv`nft insert rule ${table.split(' ')} ${chain} ${match.split(' ')} accept`;
  return remedy(
    'run',
    rule(way === 'in' ? `ct mark ${MARK}` : `iifname ${bridge}`),
    way === 'out' && remedy('and', rule(`oifname ${bridge} ct state established,related`)),
    "and add that to the firewall's configuration",
    `if the drop is intended, give it a rule that names ${bridge}`,
  );
}

/** Whether a rule lets packets continue by their address, port, mark or a device that is not the engine's. */
function admitsSome(line: string, bridge: string): boolean {
  const rule = plain(line)
    .replace(`ct mark ${MARK}`, '')
    .replace(`ct mark 0x00${MARK.slice(2)}`, '')
    .replaceAll(/[io]ifname (?:!= )?"([^"]*)"/g, (match, name: string) =>
      name === bridge || /^(docker|br-)/.test(name) ? '' : match,
    );
  const conditions = rule.replace(/\b(jump|goto) \S+$/, '');
  return /\b(accept|return|jump|goto|vmap)\b/.test(rule) && /addr|port|mark|\b[io]if|\bxt |@/.test(conditions);
}

/** A rule without what has no bearing on its verdict. */
function plain(rule: string): string {
  return rule
    .replaceAll(/# handle \d+$|(comment|log prefix) "[^"]*"|counter( packets \d+ bytes \d+)?|\blog\b/g, '')
    .replaceAll(/ +/g, ' ')
    .trim();
}

function linesOf(listed: string, chain: string): readonly string[] {
  const block = listed.split(/^\tchain /m).find((text) => text.startsWith(`${chain} {`)) ?? '';
  return block.split('\n').flatMap((line) => (line.startsWith('\t\t') ? line.trim() : []));
}
