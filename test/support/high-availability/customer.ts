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
  #faultMs: number | undefined;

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

  /** Notes that a fault happens now. The orders may have paused before it. */
  noteFault(): void {
    this.#faultMs = Date.now();
  }

  /** The longest time between two acknowledgements, and the longest that remains of such a time after the fault. */
  get pauseWords(): string {
    const times = this.acknowledged.map(({ acknowledgedMs }) => acknowledgedMs);
    const longest = (some: readonly number[]): string =>
      (Math.max(...some.map((time, at) => time - (some[at - 1] ?? time))) / 1_000).toFixed(1);
    const faultMs = this.#faultMs;
    const whole = `longest pause ${longest(times)} s`;
    if (faultMs === undefined) return whole;
    return `${whole}, and ${longest([faultMs, ...times.filter((time) => time > faultMs)])} s after the fault`;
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
