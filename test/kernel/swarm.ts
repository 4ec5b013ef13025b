import { beforeAll, expect } from 'vitest';

import type { Lab } from '../support/lab/lab.js';
import { nodeIs } from '../support/lab/swarm.js';
import { Guest } from './guest.js';
import { Host, SLOW } from './host.js';
import { answersAt, CLEAR_TEXT, REQUESTS, untilAnswered, type Client } from './requests.js';
import { Wire } from './wire.js';

export const NAMES = ['ours-1', 'ours-2', 'stock'] as const;
export type Name = (typeof NAMES)[number];

export const EMULATOR = { root: true, dockerd: true, netns: true, cli: true, emulator: true };

/** What `crossing` returns for encrypted requests. */
export const ENCRYPTED = { esp: true, bareVxlan: false, clearText: false };

/** In the guest's time. Three nodes that share its processor take about 20 s to start their first tasks. */
const START_SECONDS_MAX = 60;

/** Our manager, our worker and a stock worker in a guest. */
export class Swarm {
  readonly addresses: Record<Name, string>;
  readonly hosts: Readonly<Record<Name, Host>>;
  readonly manager: Host;

  private constructor(
    readonly guest: Guest,
    readonly wire: Wire,
    lab: Lab,
  ) {
    this.addresses = { 'ours-1': wire.address(11), 'ours-2': wire.address(12), stock: wire.address(13) };
    const host = (name: Name): Host => new Host(name, name !== 'stock', guest, lab);
    this.hosts = { 'ours-1': host('ours-1'), 'ours-2': host('ours-2'), stock: host('stock') };
    this.manager = this.hosts['ours-1'];
  }

  /** @param subnet the first three numbers of the hosts' addresses. */
  static async start(lab: Lab, subnet = '192.0.2'): Promise<Swarm> {
    const guest = await Guest.boot(lab);
    const swarm = new Swarm(guest, await Wire.create(guest, subnet), lab);
    for (const name of NAMES) {
      await swarm.wire.connect(name, swarm.addresses[name]);
      await swarm.hosts[name].start();
    }
    await swarm.manager.docker(`swarm init --advertise-addr ${swarm.addresses['ours-1']} --dispatcher-heartbeat 30s`);
    await swarm.join('ours-2');
    await swarm.join('stock');
    return swarm;
  }

  async join(name: Name): Promise<void> {
    const { addresses, hosts, manager } = this;
    const token = await manager.docker('swarm join-token --quiet worker');
    await hosts[name].docker(`swarm join --token ${token} --advertise-addr ${addresses[name]} ${addresses['ours-1']}`);
    await nodeIs(manager.member, name, 'Ready', SLOW);
  }

  /** How the requests of an action crossed the wire. Only the client's own connections to `entry` are left out. */
  async crossing(action: () => Promise<void>, entry?: Name): Promise<Record<string, boolean>> {
    const { wire, addresses } = this;
    const filter = entry === undefined ? '' : `not (tcp and host ${wire.address(1)} and host ${addresses[entry]})`;
    const { bytes, count } = await wire.record(action, filter);
    return {
      esp: (await count('esp')) >= REQUESTS,
      bareVxlan: (await count('udp dst port 4789')) > 0,
      clearText: bytes.includes(CLEAR_TEXT),
    };
  }

  /** Waits in the guest's time. Questions at this machine's pace would take the guest's processor from the tasks. */
  async untilRunning(service: string, count: number): Promise<void> {
    for (let seconds = 0; ; seconds++) {
      const states = await this.manager.docker(
        `service ps ${service} --filter desired-state=running --format {{.CurrentState}}`,
      );
      const tasks = states.split('\n');
      if (tasks.length === count && tasks.every((state) => state.startsWith('Running'))) return;
      if (seconds === START_SECONDS_MAX) throw new Error(`${service} should run ${count} tasks, and has:\n${states}`);
      await this.guest.run('sleep 1');
    }
  }
}

/** Like `beforeAll`. The lab shows its logs by itself only when a test fails. */
export function prepare(lab: Lab, steps: () => Promise<void>): void {
  beforeAll(() =>
    steps().catch((error: unknown) => {
      lab.showLogs();
      throw error;
    }),
  );
}

/** After a first answer with each of these last lines, no request may fail. */
export async function expectAnswers(client: Client, target: string, from: readonly string[]): Promise<void> {
  await untilAnswered(client, target, from);
  const answers = await answersAt(client, target);
  expect(answers).toHaveLength(REQUESTS);
  expect([...new Set(answers)].sort(), answers.join(' ')).toEqual(from);
}
