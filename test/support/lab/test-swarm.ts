import { expect } from 'vitest';

import type { DockerCli } from '../engines/docker-cli.js';
import { NO_FIREWALL, type EngineChoice } from '../engines/dockerd.js';
import type { EngineClient } from '../engines/engine-client.js';
import { freePort } from './free-port.js';
import type { Lab } from './lab.js';
import type { TestNetwork } from './network.js';
import { installedClis } from '../runner/requirements.js';
import { nodes } from './swarm.js';
import type { SwarmdOptions } from './swarmd.js';
import { waitFor, type WaitOptions } from './wait.js';

const ELECTION: WaitOptions = { timeoutMs: 60_000 };
/** An election among Docker managers takes 10 to 20 s, and sometimes there are two. */
export const STOCK_ELECTION: WaitOptions = { timeoutMs: 90_000 };
/** For commands that wait for an election, for a joining node, or for the API's timeout of 20 s. */
export const SLOW = { timeoutMs: 60_000 };
/** Arguments of Docker engines that start sooner, for labs whose containers all have `--network host`. */
export const HOST_NETWORK_ONLY = ['--bridge=none', ...NO_FIREWALL];

/** A Docker engine or one of our daemons, as a member of a swarm. */
export interface Member {
  readonly name: string;
  readonly kind: 'ours' | 'stock';
  readonly docker: DockerCli;
  readonly engine: EngineClient;
  /** A client with another docker CLI of this machine. */
  readonly cli: (path: string) => DockerCli;
  /** Socket of SwarmKit's own services, while the member is a manager. */
  readonly controlSocket: string;
  /** `host:port` of the remote API, for joining nodes. */
  readonly addr: string;
  /** Directory with the member's certificates, Raft log and other swarm state. */
  readonly swarmDir: string;
  /** The member's own network namespace; undefined for a daemon in that of the test. */
  readonly netns?: string;
  readonly process: {
    readonly program: { readonly isRunning: boolean; readonly output: string };
    start(): Promise<void>;
    stop(): Promise<void>;
    kill(): Promise<void>;
  };
  /** Flags of `docker swarm init` and `join`. */
  readonly flags: readonly string[];
  /** Time limit for electing a leader in the member's swarm. */
  readonly election: WaitOptions;
}

export interface TestSwarmOptions {
  /**
   * Allow Docker engines as members. Then all members are on a bridge, which needs root. Otherwise our daemons use the
   * loopback interface.
   */
  readonly withStock?: boolean;
  /** Path of the docker CLI to use. Default: the first one of this machine. */
  readonly cliPath?: string;
}

/** Starts engines for a common swarm. They may start in parallel. */
export class TestSwarm {
  readonly #lab: Lab;
  readonly #cliPath: string;
  readonly #withStock: boolean;
  #network: Promise<TestNetwork> | undefined;

  constructor(lab: Lab, { withStock = false, cliPath = installedClis()[0]?.path ?? '' }: TestSwarmOptions = {}) {
    this.#lab = lab;
    this.#withStock = withStock;
    this.#cliPath = cliPath;
  }

  /** Starts one of our daemons. If there are Docker engines, our node is drained, so that those run the tasks. */
  async ours(name: string, options: Pick<SwarmdOptions, 'env' | 'args'> = {}): Promise<Member> {
    const host = this.#withStock ? (await this.#net()).address : '127.0.0.1';
    const process = this.#lab.swarmd(name, options);
    await process.start();
    const addr = `${host}:${await freePort(host)}`;
    const availability = this.#withStock ? ['--availability', 'drain'] : [];
    return {
      ...this.#clients(process),
      name,
      kind: 'ours',
      addr,
      flags: ['--listen-addr', addr, '--advertise-addr', addr, ...availability],
      controlSocket: process.controlSocket,
      swarmDir: `${process.stateDir}/swarm`,
      process,
    };
  }

  /** Starts one of our daemons in its own network namespace. It gets the flags that `swarmctl node add` gives. */
  async machine(name: string): Promise<Member> {
    const { name: netns, address } = await (await this.#net()).namespace();
    const process = this.#lab.swarmd(name, { netns });
    await process.start();
    return {
      ...this.#clients(process),
      name,
      kind: 'ours',
      addr: `${address}:2377`,
      flags: ['--advertise-addr', address],
      controlSocket: process.controlSocket,
      swarmDir: `${process.stateDir}/swarm`,
      netns,
      process,
    };
  }

  /** Starts a Docker engine in its own network namespace. */
  async stock(name: string, choice: EngineChoice = {}): Promise<Member> {
    const { name: netns, address } = await (await this.#net()).namespace();
    const process = await this.#lab.dockerd(name, { netns, ...choice });
    return {
      ...this.#clients(process),
      name,
      kind: 'stock',
      addr: `${address}:2377`,
      flags: ['--advertise-addr', address],
      controlSocket: `${process.directory}/exec/swarm/control.sock`,
      swarmDir: `${process.directory}/data/swarm`,
      netns,
      process,
    };
  }

  #clients(
    target: Pick<Member, 'engine'> & { readonly socketPath: string },
  ): Pick<Member, 'docker' | 'cli' | 'engine' | 'election'> {
    const cli = (path: string): DockerCli => this.#lab.cli(path, target);
    return {
      cli,
      docker: cli(this.#cliPath),
      engine: target.engine,
      election: this.#withStock ? STOCK_ELECTION : ELECTION,
    };
  }

  #net(): Promise<TestNetwork> {
    return (this.#network ??= this.#lab.network());
  }
}

/** Creates a swarm on this member. */
export async function init({ docker, flags }: Member, ...more: readonly string[]): Promise<void> {
  await docker.ok(['swarm', 'init', ...flags, ...more]);
}

/** Joins a member to another member's swarm. */
export async function join(member: Member, through: Member, role: 'manager' | 'worker'): Promise<void> {
  const token = await through.docker.ok(['swarm', 'join-token', '--quiet', role]);
  const said = await member.docker.ok(['swarm', 'join', '--token', token, ...member.flags, through.addr], SLOW);
  expect(said).toBe(`This node joined a swarm as a ${role}.`);
}

/** Stops a member gracefully and restarts it. */
export async function restart({ process }: Member): Promise<void> {
  await process.stop();
  await process.start();
}

/** The swarm part of `docker info`. */
export interface SwarmInfo {
  readonly NodeID: string;
  readonly NodeAddr: string;
  readonly LocalNodeState: string;
  readonly ControlAvailable: boolean;
  readonly Error: string;
  readonly RemoteManagers: readonly { readonly NodeID: string; readonly Addr: string }[] | null;
  readonly Nodes?: number;
  readonly Managers?: number;
}

export async function swarmInfo({ engine }: Member): Promise<SwarmInfo> {
  const { Swarm } = await engine.json<{ readonly Swarm: SwarmInfo }>('GET', '/info', SLOW);
  return Swarm;
}

/** The member's local node state as in `docker info`. */
export async function localState(member: Member): Promise<string> {
  return (await swarmInfo(member)).LocalNodeState;
}

/**
 * Manager status by hostname, according to this member. A machine that joined again has an older entry too, which is
 * down.
 */
export async function statuses({ docker }: Member): Promise<Readonly<Record<string, string>>> {
  const known = Object.groupBy(await nodes(docker), ({ Status }) => (Status === 'Ready' ? 'ready' : 'lost'));
  return Object.fromEntries(
    [...(known.lost ?? []), ...(known.ready ?? [])].map(({ Hostname, ManagerStatus }) => [Hostname, ManagerStatus]),
  );
}

/** Names of all configs, according to this member. */
export async function configNames({ engine }: Member): Promise<readonly string[]> {
  const configs = await engine.json<readonly { readonly Spec: { readonly Name: string } }[]>('GET', '/configs');
  return configs.map(({ Spec }) => Spec.Name).sort();
}

/** Waits until a member shows these manager statuses. `Manager` matches both leader and reachable. */
export async function shows(
  member: Member,
  expected: Readonly<Record<string, string>>,
  options: WaitOptions = member.election,
): Promise<void> {
  await waitFor(
    `${member.name} to show ${JSON.stringify(expected)}`,
    async () => {
      const seen = await statuses(member);
      const matches = Object.entries(expected).every(([name, status]) =>
        status === 'Manager' ? ['Leader', 'Reachable'].includes(seen[name] ?? '') : seen[name] === status,
      );
      if (matches) return true;
      throw new Error(JSON.stringify(seen));
    },
    options,
  );
}

/** Waits until one of the candidates is the leader, and returns it. */
export function leaderAmong(asked: Member, candidates: readonly Member[]): Promise<Member> {
  return waitFor(
    `a leader among ${candidates.map(({ name }) => name).join(', ')}`,
    async () => {
      const seen = await statuses(asked);
      const leader = candidates.find(({ name }) => seen[name] === 'Leader');
      if (leader === undefined) throw new Error(JSON.stringify(seen));
      return leader;
    },
    asked.election,
  );
}
