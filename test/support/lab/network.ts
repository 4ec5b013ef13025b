import { randomInt } from 'node:crypto';

import { runCommand } from '../engines/docker-cli.js';
import { forwardingRule, hasLink, noteNetwork } from '../runner/scratch.js';

/** A network namespace with one address and no route to the outside. */
export interface NetworkNamespace {
  readonly name: string;
  readonly address: string;
}

/**
 * A bridge on this machine with an address, and namespaces whose eth0 is connected to it. There is no route to the
 * outside. They are removed when the directory is swept.
 */
export class TestNetwork {
  readonly #directory: string;
  readonly #id: number;
  /** Last assigned host number. The bridge has number 1. */
  #lastHost = 1;

  private constructor(directory: string, id: number) {
    this.#directory = directory;
    this.#id = id;
  }

  static async create(directory: string): Promise<TestNetwork> {
    const network = new TestNetwork(directory, unusedId());
    const bridge = network.#bridge;
    noteNetwork(directory, 'links', bridge);
    await ip('link', 'add', bridge, 'type', 'bridge');
    await ip('address', 'add', `${network.address}/24`, 'dev', bridge);
    await ip('link', 'set', bridge, 'up');
    // If this machine has an engine, its firewall may drop traffic across bridges. Without iptables, this command
    // fails, which is harmless.
    await runCommand('iptables', forwardingRule('--insert', bridge), { timeoutMs: 10_000 }).catch(() => undefined);
    return network;
  }

  /** This machine's address on the network. */
  get address(): string {
    return `10.213.${this.#id}.1`;
  }

  get #bridge(): string {
    return `swkbr${this.#id}`;
  }

  /** Gives this machine an address in another subnet too. */
  addAddress(address: string): Promise<void> {
    return ip('address', 'add', `${address}/24`, 'dev', this.#bridge);
  }

  /** Adds a tap device for a virtual machine, and chooses that machine's address. */
  async tap(): Promise<{ readonly device: string; readonly address: string }> {
    const host = ++this.#lastHost;
    const device = `swk${this.#id}p${host}`;
    noteNetwork(this.#directory, 'links', device);
    await ip('tuntap', 'add', device, 'mode', 'tap');
    await ip('link', 'set', device, 'master', this.#bridge, 'up');
    return { device, address: `10.213.${this.#id}.${host}` };
  }

  /** Adds a namespace to the network. */
  async namespace(): Promise<NetworkNamespace> {
    const host = ++this.#lastHost;
    const name = `swk-${process.pid}-${this.#id}-${host}`;
    const link = `swk${this.#id}p${host}`;
    const address = `10.213.${this.#id}.${host}`;
    noteNetwork(this.#directory, 'namespaces', name);
    noteNetwork(this.#directory, 'links', link);
    await ip('netns', 'add', name);
    await ip('link', 'add', link, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', name);
    await ip('link', 'set', link, 'master', this.#bridge);
    await ip('link', 'set', link, 'up');
    await ip('-n', name, 'address', 'add', `${address}/24`, 'dev', 'eth0');
    await ip('-n', name, 'link', 'set', 'eth0', 'up');
    await ip('-n', name, 'link', 'set', 'lo', 'up');
    return { name, address };
  }
}

function unusedId(): number {
  for (let attempt = 0; attempt < 100; attempt++) {
    const id = randomInt(1, 255);
    if (!hasLink(`swkbr${id}`)) return id;
  }
  throw new Error('no subnet of 10.213.0.0/16 is free');
}

async function ip(...args: readonly string[]): Promise<void> {
  const { code, stderr } = await runCommand('ip', args, { timeoutMs: 10_000 });
  if (code !== 0) throw new Error(`ip ${args.join(' ')}: ${stderr.trim()}`);
}
