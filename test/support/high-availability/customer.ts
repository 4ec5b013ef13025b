import { fileURLToPath } from 'node:url';

import { Program } from '../lab/program.js';
import type { Servers } from '../installation/servers.js';
import type { SystemdMachine } from '../installation/systemd-machine.js';
import { waitFor } from '../lab/wait.js';

const SCRIPT = fileURLToPath(new URL('customer.mjs', import.meta.url));
/** Only ends the wait for what never happens. */
export const RECOVERY = { timeoutMs: 300_000 };

interface Order {
  readonly item: string;
  readonly address: string;
  readonly acknowledgedMs: number;
}

/** Places orders from the laptop, through the proxy of each of these servers. */
export class Customer implements AsyncDisposable {
  readonly #program: Program;

  /** @param name begins each item. */
  constructor({ laptop }: Servers, certificate: string, name: string, nodes: readonly SystemdMachine[]) {
    const addresses = nodes.map(({ address }) => address);
    const args = [`--net=${laptop.network}`, process.execPath, SCRIPT, certificate, name, ...addresses];
    this.#program = new Program({ name: 'customer', command: 'nsenter', args });
    this.#program.start();
  }

  get acknowledged(): readonly Order[] {
    return [...this.#program.output.matchAll(/^(\S+) (\S+) (\d+)\n/gm)].map(([, item = '', address = '', time]) => ({
      item,
      address,
      acknowledgedMs: Number(time),
    }));
  }

  /** The longest time between two acknowledgements. */
  get pauseSeconds(): number {
    const times = this.acknowledged.map(({ acknowledgedMs }) => acknowledgedMs);
    return Math.max(...times.map((time, at) => time - (times[at - 1] ?? time))) / 1_000;
  }

  /** Waits until each of these servers has acknowledged three more orders. Fewer could have been on their way. */
  async isServedBy(nodes: readonly SystemdMachine[]): Promise<void> {
    const before = this.acknowledged.length;
    const countOf = (node: SystemdMachine): number =>
      this.acknowledged.slice(before).filter(({ address }) => address === node.address).length;
    for (const node of nodes) await waitFor(`orders through ${node.address}`, () => countOf(node) >= 3, RECOVERY);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#program.kill();
  }
}
