import { runCommand } from '../engines/docker-cli.js';
import type { NetworkNamespace } from '../lab/network.js';

/** Name of our firewall table in each namespace. */
const TABLE = 'chaos';
/**
 * Limits for a slow line, which makes messages queue up: bandwidth, burst, and maximum wait before a packet is dropped.
 */
const THIN_LINE = { rate: '256kbit', burst: '2000', latency: '400ms' };
/** Parameters of a bad line with netem. */
const BAD_LINE = ['delay', '80ms', '40ms', 'distribution', 'normal', 'loss', '5%', 'reorder', '10%'];

/** The kernel's support for traffic shaping. */
export type Shaping = 'netem' | 'tbf' | 'none';

/** A blocked direction between two hosts. */
export interface Cut {
  readonly from: NetworkNamespace;
  readonly to: NetworkNamespace;
}

/** Disturbs the traffic between network namespaces, and undoes all disturbances. */
export class Links {
  readonly #hosts: readonly NetworkNamespace[];
  #shaping: Shaping | undefined;

  constructor(hosts: readonly NetworkNamespace[]) {
    this.#hosts = hosts;
  }

  /** Drops packets in the blocked directions. Loopback and all other directions stay open. */
  async cut(cuts: readonly Cut[]): Promise<void> {
    for (const to of this.#hosts) {
      const sources = cuts.filter((each) => each.to === to).map(({ from }) => from.address);
      if (sources.length > 0) await rules(to, `ip saddr { ${sources.join(', ')} } drop`);
    }
  }

  /** Drops a percentage of the packets that arrive at each host. */
  async lose(percent: number): Promise<void> {
    for (const host of this.#hosts) await rules(host, `iifname "eth0" numgen random mod 100 < ${percent} drop`);
  }

  /** Delays outgoing packets with netem if the kernel has it, otherwise with a limit on bandwidth. */
  async delay(): Promise<Shaping> {
    const shaping = await this.shaping();
    for (const host of this.#hosts) {
      if (shaping === 'netem') await tc(host, 'add', 'netem', ...BAD_LINE);
      if (shaping === 'tbf') {
        await tc(host, 'add', 'tbf', ...Object.entries(THIN_LINE).flat());
      }
    }
    return shaping;
  }

  /** Determines the kernel's support for traffic shaping. */
  async shaping(): Promise<Shaping> {
    this.#shaping ??= await probeShaping(this.#hosts[0]);
    return this.#shaping;
  }

  /** Removes all disturbances. */
  async heal(): Promise<void> {
    for (const host of this.#hosts) {
      await inside(host, ['nft', 'delete', 'table', 'ip', TABLE]);
      await inside(host, ['tc', 'qdisc', 'delete', 'dev', 'eth0', 'root']);
    }
  }
}

async function probeShaping(host: NetworkNamespace | undefined): Promise<Shaping> {
  if (host === undefined) return 'none';
  for (const [kind, parameters] of [
    ['netem', ['delay', '1ms']],
    ['tbf', Object.entries(THIN_LINE).flat()],
  ] as const) {
    const { code } = await inside(host, ['tc', 'qdisc', 'add', 'dev', 'lo', 'root', kind, ...parameters]);
    if (code !== 0) continue;
    await inside(host, ['tc', 'qdisc', 'delete', 'dev', 'lo', 'root']);
    return kind;
  }
  return 'none';
}

async function rules(host: NetworkNamespace, rule: string): Promise<void> {
  const lines = [
    `table ip ${TABLE} {`,
    'chain in {',
    'type filter hook input priority 0; policy accept;',
    rule,
    '}',
    '}',
  ];
  const { code, stderr } = await inside(host, ['nft', lines.join('\n')]);
  if (code !== 0) throw new Error(`nft in ${host.name}: ${stderr.trim()}`);
}

async function tc(host: NetworkNamespace, action: string, ...parameters: readonly string[]): Promise<void> {
  const { code, stderr } = await inside(host, ['tc', 'qdisc', action, 'dev', 'eth0', 'root', ...parameters]);
  if (code !== 0) throw new Error(`tc in ${host.name}: ${stderr.trim()}`);
}

function inside(host: NetworkNamespace, command: readonly string[]): ReturnType<typeof runCommand> {
  return runCommand('nsenter', [`--net=/run/netns/${host.name}`, ...command], { timeoutMs: 10_000 });
}
