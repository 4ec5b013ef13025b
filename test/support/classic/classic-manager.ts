import { canceled, SILENT_LOGGER } from '../../../src/base/index.js';
import { ClassicCluster } from '../../../src/classic/cluster/index.js';
import { EngineSet } from '../../../src/classic/engines/index.js';
import { FILTERS, type Strategy } from '../../../src/classic/placement/index.js';
import { connectEngine, resolveHost } from '../../../src/platform/classic/classic-engine.js';
import { createClassicServer, type ClassicServer } from '../../../src/platform/classic/classic-server.js';
import { SystemClock } from '../../../src/platform/clock.js';
import { CryptoRandom } from '../../../src/platform/random.js';
import { waitFor } from '../lab/wait.js';

/** A manager of classic Swarm in the test's own process. */
export class ClassicManager {
  readonly engines: EngineSet;
  readonly socketPath: string;
  readonly #server: ClassicServer;
  readonly #stop = new AbortController();
  #runs: readonly Promise<void>[] = [];

  constructor(socketPath: string, strategy: Strategy = 'spread') {
    const [clock, random, log] = [new SystemClock(), new CryptoRandom(), SILENT_LOGGER];
    this.socketPath = socketPath;
    this.engines = new EngineSet(
      { refreshMinMs: 30_000, refreshMaxMs: 60_000, failureRetry: 3 },
      {
        clock,
        random,
        log,
        connect: (addr) => connectEngine(addr),
        resolve: (host) => resolveHost(host),
        withOvercommit: (amount) => amount,
        outOfService: { load: async () => [], save: async () => undefined },
      },
    );
    const cluster = new ClassicCluster({ strategy, filters: FILTERS }, { engines: this.engines, clock, random, log });
    this.#server = createClassicServer(
      { version: '1.2.9', addresses: [{ kind: 'unix', path: socketPath }] },
      { cluster, events: this.engines, clock, log },
    );
  }

  /** Serves the API, and waits until the engines at these addresses are connected. */
  async start(addresses: readonly string[]): Promise<void> {
    const { signal } = this.#stop;
    this.#runs = [this.engines.run(signal), this.#server.run(signal)];
    this.engines.setAddresses(addresses);
    await this.#server.listening;
    await waitFor('all engines', () => this.engines.active.length === addresses.length);
  }

  async stop(): Promise<void> {
    this.#stop.abort(canceled('the test'));
    await Promise.all(this.#runs);
  }
}
