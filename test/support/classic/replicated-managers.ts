import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { SILENT_LOGGER } from '../../../src/base/index.js';
import { openDiscovery, parseDiscoveryUrl, type OpenDiscovery } from '../../../src/classic/discovery/index.js';
import { NodeConnector } from '../../../src/platform/classic/index.js';
import { CryptoRandom, NodeDisk, SystemClock } from '../../../src/platform/index.js';
import { EngineClient } from '../engines/engine-client.js';
import { freePort } from '../lab/free-port.js';
import type { Lab } from '../lab/lab.js';
import { Program } from '../lab/program.js';
import { waitFor } from '../lab/wait.js';

const SWARM = fileURLToPath(new URL('../../../bin/swarm', import.meta.url));
const LONG_WAIT = { timeoutMs: 90_000 };

/** One of several managers, in a separate process. */
export interface ReplicatedManager {
  /** The address by which the other managers know it. */
  readonly address: string;
  readonly socketPath: string;
  readonly program: Program;
}

interface Info {
  readonly SystemStatus: readonly (readonly [string, string])[];
}

/** Three managers of classic Swarm, one of which leads. */
export class ReplicatedManagers implements AsyncDisposable {
  readonly #managers: readonly ReplicatedManager[];
  readonly #discovery: OpenDiscovery;

  private constructor(managers: readonly ReplicatedManager[], discovery: OpenDiscovery) {
    this.#managers = managers;
    this.#discovery = discovery;
  }

  /** Starts the managers, for engines that it registers in a store. */
  static async start(url: string, engines: readonly string[], lab: Lab): Promise<ReplicatedManagers> {
    const discovery = await openDiscovery(
      parseDiscoveryUrl(url),
      { heartbeatMs: 1_000, ttlMs: 600_000, sessionMs: 10_000, settings: new Map() },
      {
        clock: new SystemClock(),
        random: new CryptoRandom(),
        disk: new NodeDisk(),
        connector: new NodeConnector(),
        log: SILENT_LOGGER,
      },
    );
    const { signal } = new AbortController();
    await waitFor('the store', async () => {
      for (const engine of engines) await discovery.discovery.register(engine, signal);
      return true;
    });
    const managers = await Promise.all([1, 2, 3].map((number) => startOne(number, url, lab)));
    const all = new ReplicatedManagers(managers, discovery);
    await all.inOrder();
    return all;
  }

  /** The running managers, leader first. Waits until they agree on the leader and have all engines. */
  async inOrder(): Promise<readonly [ReplicatedManager, ReplicatedManager, ReplicatedManager]> {
    const running = this.#managers.filter(({ program }) => program.isRunning);
    return waitFor(
      'one leader',
      async () => {
        const roles = await Promise.all(running.map(roleOf));
        const leader = running.find((_, at) => roles[at]?.get('Role') === 'primary');
        const agree = roles.every((role) => (role.get('Primary') ?? leader?.address) === leader?.address);
        if (leader === undefined || !agree || roles.some((role) => role.get('healthy') !== '2')) return undefined;
        const [first, second] = running.filter((one) => one !== leader);
        return [leader, first, second] as [ReplicatedManager, ReplicatedManager, ReplicatedManager];
      },
      LONG_WAIT,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#managers.map(({ program }) => program.kill()));
    await this.#discovery.close();
  }
}

async function startOne(number: number, url: string, lab: Lab): Promise<ReplicatedManager> {
  const home = lab.makeDirectory('m');
  const address = `127.0.0.1:${await freePort()}`;
  const socketPath = join(home, 'swarm.sock');
  const hosts = ['-H', `tcp://${address}`, '-H', `unix://${socketPath}`];
  const election = ['--replication', '--replication-ttl', '4s', '--advertise', address];
  const args = ['manage', ...hosts, ...election, url];
  const program = new Program({ name: `manager ${number}`, command: SWARM, args, env: { HOME: home } });
  lab.keepKilled(program).start();
  return { address, socketPath, program };
}

async function roleOf({ socketPath }: ReplicatedManager): Promise<ReadonlyMap<string, string>> {
  const { SystemStatus } = await new EngineClient(socketPath).json<Info>('GET', '/info');
  const healthy = SystemStatus.filter(([key, value]) => key.endsWith('Status') && value !== 'Pending').length;
  return new Map([...SystemStatus, ['healthy', String(healthy)]]);
}
