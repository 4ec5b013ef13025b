import { mkdir } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';

import { wallClock } from '../harness/clock.js';
import { Child } from '../harness/child.js';
import { EngineClient } from '../harness/engine-client.js';
import type { NetworkNamespace } from '../harness/network-namespace.js';
import { stockCommand, stockVersion } from '../harness/stock.js';

/** The program under measurement. */
export type ManagerKind = 'ours' | 'stock';

const SWARMD = fileURLToPath(new URL('../../../bin/swarmd', import.meta.url));
const LOOP_DELAY = new URL('../harness/loop-delay.js', import.meta.url).href;

/** Time limit for a manager to answer, in milliseconds. */
const START_MS_MAX = 60_000;

const POLL_MS = 2;

/** Listen address of the managers' remote API. */
const REMOTE_ADDR = '127.0.0.1:22377';

/** Extra Node.js options for the swarmd under measurement, such as `--cpu-prof`. */
const SWARMD_NODE_OPTIONS = process.env['SWARMD_NODE_OPTIONS'] ?? '';

interface SwarmInfo {
  readonly JoinTokens: { readonly Worker: string; readonly Manager: string };
}

interface Versioned<Spec = object> {
  readonly Version: { readonly Index: number };
  readonly Spec: Spec;
}

interface NodeInfo extends Versioned {
  readonly ID: string;
}

export interface ManagerOptions {
  /** Address for agents and other managers. */
  readonly addr?: string;
  /**
   * Measures the event loop. That takes a fifth of the time until the first answer, and wakes the manager a thousand
   * times a second, so other times are measured without it.
   */
  readonly isWatched?: boolean;
  /** More arguments of swarmd. */
  readonly more?: readonly string[];
}

/** Delays of the event loop, see `EventLoopDelay`. */
export interface LoopDelays {
  /** The longest delay in processor time of the thread. */
  readonly heldCpuMs: number;
  /** The longest pause for garbage collection. */
  readonly collectionMs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** Whether this machine can run a Docker engine in its own network namespace. */
export function hasStock(namespace: NetworkNamespace): boolean {
  return namespace.name !== undefined && stockVersion() !== undefined;
}

/** A manager in a separate process, used through its Engine API. */
export class Manager implements AsyncDisposable {
  private constructor(
    readonly kind: ManagerKind,
    readonly child: Child,
    readonly api: EngineClient,
    readonly startedMs: number,
    /** Address for agents and other managers. */
    readonly addr: string,
    readonly isWatched: boolean,
  ) {}

  /** Starts the program. Resolves when its Engine API answers. */
  static async start(
    kind: ManagerKind,
    directory: string,
    namespace: NetworkNamespace,
    { addr = REMOTE_ADDR, isWatched = false, more = [] }: ManagerOptions = {},
  ): Promise<Manager> {
    await mkdir(directory, { recursive: true });
    const socketPath = `${directory}/docker.sock`;
    const imports = isWatched ? [`--import=${LOOP_DELAY}`] : [];
    const startedMs = wallClock.monotonicMs();
    const child = await Child.start(
      kind,
      kind === 'ours' ? [...swarmd(directory, socketPath), ...more] : dockerd(directory, socketPath),
      {
        namespace,
        logPath: `${directory}/log`,
        isSilent: !isWatched,
        environment: { NODE_OPTIONS: [...imports, SWARMD_NODE_OPTIONS].join(' ') },
      },
    );
    const manager = new Manager(kind, child, new EngineClient(socketPath), startedMs, addr, isWatched);
    try {
      await manager.until(async () => (await manager.api.get('/_ping').catch(() => '')) === 'OK', 'answers');
      return manager;
    } catch (error) {
      await manager[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Milliseconds since the start of the process. */
  sinceStartMs(): number {
    return wallClock.monotonicMs() - this.startedMs;
  }

  /** Creates a swarm on this manager. */
  async init(): Promise<void> {
    await this.api.post('/swarm/init', { ListenAddr: this.addr, AdvertiseAddr: this.addr });
    await this.untilActive();
  }

  /** Joins a swarm as a manager. */
  async join(first: Manager): Promise<void> {
    await this.api.post('/swarm/join', {
      ListenAddr: this.addr,
      AdvertiseAddr: this.addr,
      RemoteAddrs: [first.addr],
      JoinToken: (await first.api.get<SwarmInfo>('/swarm')).JoinTokens.Manager,
    });
  }

  /** Kills the process with SIGKILL. Afterwards, it can be restarted with the same directory. */
  async kill(): Promise<void> {
    this.api[Symbol.dispose]();
    await this.child.kill();
  }

  /** Resolves when the manager answers and its node is ready to run tasks. */
  async untilActive(): Promise<void> {
    await this.until(async () => {
      const nodes = await this.api
        .get<readonly { readonly Status: { readonly State: string } }[]>('/nodes')
        .catch(() => []);
      return nodes[0]?.Status.State === 'ready';
    }, 'is active');
  }

  /** Drains the node, so that others run the tasks. */
  async drain(): Promise<void> {
    const [node] = await this.api.get<readonly NodeInfo[]>('/nodes');
    if (node === undefined) throw new Error('the manager has no node');
    await this.api.post(`/nodes/${node.ID}/update?version=${node.Version.Index}`, {
      ...node.Spec,
      Availability: 'drain',
    });
  }

  /** Agents learn the new period with their next heartbeat. */
  setHeartbeatPeriod(periodMs: number): Promise<void> {
    return this.#updateSwarm('Dispatcher', { HeartbeatPeriod: periodMs * 1e6 });
  }

  setSnapshotInterval(entries: number): Promise<void> {
    return this.#updateSwarm('Raft', { SnapshotInterval: entries });
  }

  async #updateSwarm(section: string, fields: object): Promise<void> {
    const { Version, Spec } = await this.api.get<Versioned<Readonly<Record<string, object>>>>('/swarm');
    const changed = { ...Spec, [section]: { ...Spec[section], ...fields } };
    await this.api.post(`/swarm/update?version=${Version.Index}`, changed);
  }

  /** The version of a node grows when it loses or renews its session. */
  async nodeVersions(): Promise<number[]> {
    const nodes = await this.api.get<readonly NodeInfo[]>('/nodes');
    return nodes.map(({ Version }) => Version.Index);
  }

  async workerToken(): Promise<string> {
    return (await this.api.get<SwarmInfo>('/swarm')).JoinTokens.Worker;
  }

  /** Delays of our event loop since the last call; undefined for a Docker engine, and where nothing measures them. */
  async loopDelays(): Promise<LoopDelays | undefined> {
    return this.kind === 'ours' && this.isWatched ? this.child.ask<LoopDelays>({}) : undefined;
  }

  /** Repeats the check until it returns true. */
  async until(condition: () => Promise<boolean>, what: string): Promise<void> {
    const deadlineMs = wallClock.monotonicMs() + START_MS_MAX;
    while (!(await condition())) {
      if (!this.child.running) throw new Error(`${this.kind} ended before it ${what}; see its log`);
      if (wallClock.monotonicMs() > deadlineMs) throw new Error(`${this.kind}: it takes too long until it ${what}`);
      await pause(POLL_MS);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.api[Symbol.dispose]();
    await this.child[Symbol.asyncDispose]();
  }
}

export function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => {
    wallClock.setTimer(delayMs, resolve);
  });
}

function swarmd(directory: string, socketPath: string): [string, ...string[]] {
  return [SWARMD, '--log-level', 'warn', '--state-dir', directory, '--engine-api', `unix://${socketPath}`];
}

/** Without bridge and firewall rules, because no containers run and this machine should not change. */
function dockerd(directory: string, socketPath: string): [string, ...string[]] {
  return [
    ...stockCommand(),
    '--log-level=warn',
    `--data-root=${directory}/data`,
    `--exec-root=${directory}/exec`,
    `--pidfile=${directory}/pid`,
    `--host=unix://${socketPath}`,
    '--bridge=none',
    '--iptables=false',
    '--ip6tables=false',
    '--storage-driver=vfs',
  ];
}
