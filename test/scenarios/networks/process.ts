import {
  canceled,
  Code,
  NEVER,
  orAborted,
  sleep,
  SwarmError,
  type Clock,
  type Logger,
} from '../../../src/base/index.js';
import { NetworkDaemon, type NetworkService, type SavedNetworks } from '../../../src/overlay/index.js';
import { SIM_GOSSIP_CIPHER, type SimGossipNetwork } from '../../../src/sim/gossip-network.js';
import type { SimKernel } from '../../../src/sim/kernel.js';
import { SimNetworkMachine } from '../../../src/sim/network-machine.js';
import { ProcessClock } from '../../../src/sim/process.js';
import { SimThread, type SimProcessors } from '../../../src/sim/processors.js';
import type { SeededRandom } from '../../../src/sim/random.js';
import type { TunnelSockets } from './tunnel-sockets.js';

/** Time of a message between two processes, and the longest time that a process needs to start. */
export const MESSAGE_MS = 0.25;
const START_MS_MAX = 300;

export interface HostDeps {
  readonly clock: Clock;
  readonly random: SeededRandom;
  readonly log: Logger;
  readonly processors: SimProcessors;
  readonly gossip: SimGossipNetwork;
  readonly sockets: TunnelSockets;
  /** Called when something has changed that a request could notice. */
  readonly onChanged: () => void;
  readonly onFailure: (error: unknown) => void;
}

interface Run {
  readonly daemon: NetworkDaemon;
  readonly clock: ProcessClock;
  readonly machine: SimNetworkMachine;
  readonly stop: AbortController;
  readonly connections: AbortController;
}

/** The network processes of a machine, one after the other, until it loses power. */
export class NetworkProcesses {
  saved: SavedNetworks | undefined;
  /** Two during a handover, the newer one last. */
  #runs: readonly Run[] = [];

  constructor(
    private readonly kernel: SimKernel,
    private readonly deps: HostDeps,
  ) {}

  get isRunning(): boolean {
    return this.#runs.length > 0;
  }

  /** For the swarmd with this clock. */
  async connect(clock: Clock, signal: AbortSignal): Promise<NetworkService> {
    await sleep(clock, MESSAGE_MS + (this.isRunning ? 0 : this.deps.random.float() * START_MS_MAX), signal);
    const run = this.#runs.at(-1) ?? this.#start();
    const call = <T>(work: (daemon: NetworkDaemon) => Promise<T>): Promise<T> =>
      orAborted(this.call(clock, work, run), signal);
    return {
      spec: () => call((daemon) => daemon.spec().then(asJson)),
      want: (spec) => call((daemon) => daemon.want(asJson(spec))),
      untilConnected: (id) => call((daemon) => daemon.untilConnected(id)),
      catchUp: (id) => call((daemon) => daemon.catchUp(id)),
      untilAnnounced: (id) => call((daemon) => daemon.untilAnnounced(id)),
      problems: (known) => call((daemon) => daemon.problems(asJson(known))),
      endpoints: (id) => call((daemon) => daemon.endpoints(id)),
      probe: (step, probes) => call((daemon) => daemon.probe(step, asJson(probes))),
      clear: () => call((daemon) => daemon.clear()),
    };
  }

  /** A call from the process with this clock. */
  async call<T>(clock: Clock, work: (daemon: NetworkDaemon) => T | Promise<T>, run = this.#runs.at(-1)): Promise<T> {
    await sleep(clock, MESSAGE_MS, NEVER);
    if (run === undefined || run.connections.signal.aborted) throw gone();
    try {
      return await orAborted(Promise.resolve(work(run.daemon)), run.connections.signal);
    } finally {
      await sleep(clock, MESSAGE_MS, NEVER);
    }
  }

  onSwarmdGone(): void {
    this.#runs.at(-1)?.daemon.onSwarmdGone();
  }

  handOver(): void {
    if (this.#runs.length === 1) this.#runs[0]?.stop.abort(canceled('the network process'));
  }

  kill(): void {
    for (const run of this.#runs) this.#end(run);
  }

  #start(): Run {
    const { kernel, deps } = this;
    const thread = new SimThread(deps.processors);
    const clock = new ProcessClock(thread.clock(deps.clock));
    const own = { clock, random: deps.random.fork(), log: deps.log };
    const machine = new SimNetworkMachine(kernel, own);
    const daemon = new NetworkDaemon(this.saved && asJson(this.saved), {
      ...own,
      machine,
      cipher: SIM_GOSSIP_CIPHER,
      transport: () => thread.transport(deps.gossip.transport(kernel.host, clock), () => clock.isAlive),
      openSocket: deps.sockets.opener(kernel, clock),
      checkWays: async () => ({ obstacle: 'a simulated machine has no firewall' }),
      save: (saved) => {
        if (clock.isAlive) this.saved = saved;
      },
    });
    const run = { daemon, clock, machine, stop: new AbortController(), connections: new AbortController() };
    this.#runs = [...this.#runs, run];
    this.#live(run).catch(deps.onFailure);
    return run;
  }

  async #live(run: Run): Promise<void> {
    this.deps.log.debug({}, 'a network process starts');
    await run.daemon.run(run.stop.signal);
    await sleep(run.clock, MESSAGE_MS + this.deps.random.float() * 50, NEVER);
    run.connections.abort(gone());
    if (run.stop.signal.aborted)
      await this.#start()
        .daemon.untilServing()
        .catch(() => undefined);
    else this.saved = undefined;
    this.#end(run);
  }

  #end(run: Run): void {
    this.#runs = this.#runs.filter((other) => other !== run);
    run.clock.kill();
    run.machine.close();
    run.connections.abort(gone());
  }
}

function gone(): SwarmError {
  return new SwarmError(Code.UNAVAILABLE, 'the network process is gone');
}

function asJson<T>(value: T): T {
  return JSON.parse(JSON.stringify(value)) as T;
}
