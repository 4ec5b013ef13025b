import { readFileSync } from 'node:fs';

import { runCommand } from '../support/engines/docker-cli.js';
import { TCPDUMP } from '../support/runner/requirements.js';
import type { Guest } from './guest.js';

/** What crossed the wire while an action ran. */
export interface Recording {
  /** All packets, in the pcap format. */
  readonly bytes: Buffer;
  /** The number of packets that match a filter of tcpdump. */
  readonly count: (filter: string) => Promise<number>;
}

/** The bridge between the guest's hosts. The guest itself is the client outside the swarm, at the first address. */
export class Wire {
  private constructor(
    private readonly guest: Guest,
    private readonly subnet: string,
  ) {}

  static async create(guest: Guest, subnet: string): Promise<Wire> {
    // New namespaces copy ip_forward from the first one, where an engine usually runs. Stock's balancers rely on that.
    await guest.run(`
      echo 1 >/proc/sys/net/ipv4/ip_forward
      ip link add wire address 02:00:00:00:00:01 up type bridge
      ip address add ${subnet}.1/24 dev wire`);
    return new Wire(guest, subnet);
  }

  address(last: number): string {
    return `${this.subnet}.${last}`;
  }

  /** Makes a network namespace with an address on the wire. Like a new machine, it does not forward yet. */
  async connect(name: string, address: string): Promise<void> {
    await this.guest.run(`
      ip netns add ${name}
      ip link add ${name} master wire up type veth peer name eth0 netns ${name}
      ip -n ${name} address add ${address}/24 dev eth0
      ip -n ${name} link set eth0 up
      ip -n ${name} link set lo up
      ip netns exec ${name} busybox sysctl -w net.ipv4.ip_forward=0`);
  }

  /** Moves a namespace behind a router that translates between the public address and a private one, as clouds do. */
  async moveBehindNat(name: string, publicAddress: string): Promise<void> {
    const [gateway, privateAddress] = ['192.168.7.1', '192.168.7.2'];
    await this.connect('router', publicAddress);
    await this.guest.run(`
      ip link delete ${name}
      ip -n router link add inner up type veth peer name eth0 netns ${name}
      ip -n router address add ${gateway}/24 dev inner
      ip -n ${name} address add ${privateAddress}/24 dev eth0
      ip -n ${name} link set eth0 up
      ip -n ${name} route add default via ${gateway}
      ip netns exec router busybox sysctl -w net.ipv4.ip_forward=1
      ip netns exec router iptables -t nat -A PREROUTING -d ${publicAddress} -j DNAT --to ${privateAddress}
      ip netns exec router iptables -t nat -A POSTROUTING -s ${privateAddress} -j SNAT --to ${publicAddress}`);
  }

  /** Records the packets that match a filter of tcpdump. Throws if it misses one. */
  async record(action: () => Promise<void>, filter = ''): Promise<Recording> {
    const file = `${this.guest.directory}/wire.pcap`;
    const pid = await this.guest.run(`
      : >/tmp/tcpdump.log
      ${TCPDUMP} -i wire -Z root --immediate-mode -B 65536 -w /tmp/wire.pcap '${filter}' >>/tmp/tcpdump.log 2>&1 &
      until grep -q listening /tmp/tcpdump.log; do kill -0 $!; sleep 0.1; done
      echo $!`);
    const stop = `
      sleep 0.2
      kill ${pid}
      while [ -e /proc/${pid} ]; do sleep 0.1; done
      cat /tmp/tcpdump.log
      grep -q '^0 packets dropped by kernel' /tmp/tcpdump.log
      cat /tmp/wire.pcap >${file}`;
    try {
      await action();
    } finally {
      await this.guest.run(stop);
    }
    const bytes = readFileSync(file);
    return { bytes, count: (counted) => countPackets(bytes, counted) };
  }
}

async function countPackets(recording: Buffer, filter: string): Promise<number> {
  const { code, stdout, stderr } = await runCommand(TCPDUMP, ['--count', '-r', '-', filter], { stdin: recording });
  if (code !== 0) throw new Error(`tcpdump ${filter}: ${stderr}`);
  return Number.parseInt(stdout, 10);
}
