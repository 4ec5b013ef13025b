import { join } from 'node:path';

import type { EngineClient } from '../engines/engine-client.js';
import type { Lab } from '../lab/lab.js';
import type { NetworkNamespace } from '../lab/network.js';
import { Dockerd } from '../engines/dockerd.js';
import type { Program } from '../lab/program.js';
import { Swarmd } from '../lab/swarmd.js';
import { waitFor } from '../lab/wait.js';
import { Links } from './links.js';
import { StateDisk } from './state-disk.js';
import { removeObjects } from './workload.js';

const PORT = 2377;
/** Time limit for an election. A Docker swarm needs 10 to 40 seconds. */
const AGREE_MS = 90_000;
/** Disables features that Docker engines need only for containers. */
const STOCK_ARGS = ['--bridge=none', '--iptables=false', '--storage-driver=vfs'];

/** A manager under test. */
export interface ChaosManager {
  readonly name: string;
  readonly kind: 'ours' | 'stock';
  readonly daemon: Swarmd | Dockerd;
  readonly program: Program;
  readonly engine: EngineClient;
  readonly host: NetworkNamespace;
  readonly disk: StateDisk;
}

/** A node in the list of the Engine API. */
export interface ListedNode {
  readonly ID: string;
  readonly Description: { readonly Hostname: string };
  readonly Status: { readonly State: string };
  readonly ManagerStatus?: { readonly Leader?: boolean; readonly Reachability: string; readonly Addr: string };
}

/** Managers of both kinds (ours and Docker's), each with its own host and disk, and a worker without faults. */
export class ManagerCluster {
  readonly managers: readonly ChaosManager[];
  readonly worker: Swarmd;
  readonly links: Links;
  readonly #workerHost: NetworkNamespace;

  private constructor(managers: readonly ChaosManager[], worker: Swarmd, workerHost: NetworkNamespace) {
    this.managers = managers;
    this.worker = worker;
    this.#workerHost = workerHost;
    this.links = new Links(managers.map(({ host }) => host));
  }

  /** Starts the nodes and creates a swarm from them. Docker's managers come last. */
  static async start(lab: Lab, counts: { readonly managers: number; readonly stock: number }): Promise<ManagerCluster> {
    const network = await lab.network();
    const managers: ChaosManager[] = [];
    for (let at = 0; at < counts.managers; at++) {
      const kind = at < counts.managers - counts.stock ? 'ours' : 'stock';
      managers.push(await startManager(lab, kind, `m${at}`, await network.namespace()));
    }
    const workerHost = await network.namespace();
    const worker = lab.swarmd('worker', { netns: workerHost.name });
    await worker.start();
    const cluster = new ManagerCluster(managers, worker, workerHost);
    await cluster.#form();
    return cluster;
  }

  /** The leader according to any manager; undefined if none knows one. */
  async leader(): Promise<ChaosManager | undefined> {
    for (const { engine } of this.managers) {
      const nodes = await listNodes(engine).catch(() => []);
      const leader = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader === true);
      const found = this.managers.find(({ name }) => name === leader?.Description.Hostname);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** The terms in which a Docker manager led, as far back as its output goes. */
  stockTerms(): readonly string[] {
    const outputs = this.managers.filter(({ kind }) => kind === 'stock').map(({ program }) => program.output);
    return outputs.flatMap((output) => output.match(/became leader at term \d+/g) ?? []);
  }

  /** Waits until every manager sees all managers as reachable, and all see the same leader. */
  async agreed(): Promise<void> {
    await waitFor(
      'all managers to see each other and one leader',
      async () => {
        const leaders = new Set<string>();
        for (const { name, engine } of this.managers) {
          const members = (await listNodes(engine)).filter(({ ManagerStatus }) => ManagerStatus !== undefined);
          const reachable = members.filter(({ ManagerStatus }) => ManagerStatus?.Reachability === 'reachable');
          if (reachable.length !== this.managers.length) throw new Error(`${name} sees ${JSON.stringify(members)}`);
          for (const { ID, ManagerStatus } of members) if (ManagerStatus?.Leader === true) leaders.add(ID);
        }
        if (leaders.size !== 1) throw new Error(`there are ${leaders.size} leaders`);
        return true;
      },
      { timeoutMs: AGREE_MS },
    );
  }

  /** Ends all faults of networks, disks and processes. */
  async heal(): Promise<void> {
    await this.links.heal();
    // Together, because a manager that is alone after a failure of all answers late.
    await Promise.all(
      this.managers.map(async ({ disk, program, daemon }) => {
        disk.free();
        disk.speedUp();
        if (program.isRunning) process.kill(program.pid, 'SIGCONT');
        else await daemon.start();
      }),
    );
  }

  /** Removes the objects of an episode. */
  async forget(prefix: string): Promise<void> {
    const [manager] = this.managers;
    if (manager === undefined) return;
    const remove = async (): Promise<true> => {
      await removeObjects(manager.engine, prefix);
      return true;
    };
    await waitFor(`the removal of ${prefix}*`, remove, { timeoutMs: AGREE_MS });
  }

  async #form(): Promise<void> {
    const [first, ...others] = this.managers;
    if (first === undefined) throw new Error('a swarm has at least one manager');
    const addr = addressOf(first.host);
    await first.engine.json('POST', '/swarm/init', { body: { ListenAddr: addr, AdvertiseAddr: addr, Spec: {} } });
    const { JoinTokens } = await first.engine.json<{ JoinTokens: { Manager: string; Worker: string } }>(
      'GET',
      '/swarm',
    );
    for (const manager of others) await joinSwarm(manager.engine, manager.host, addr, JoinTokens.Manager);
    await joinSwarm(this.worker.engine, this.#workerHost, addr, JoinTokens.Worker);
    await this.agreed();
  }
}

/** The engine's list of nodes. */
export function listNodes(engine: EngineClient): Promise<readonly ListedNode[]> {
  return engine.json('GET', '/nodes', { timeoutMs: 5_000 });
}

function addressOf({ address }: NetworkNamespace): string {
  return `${address}:${PORT}`;
}

async function joinSwarm(engine: EngineClient, host: NetworkNamespace, remote: string, token: string): Promise<void> {
  const body = { ListenAddr: addressOf(host), AdvertiseAddr: addressOf(host), RemoteAddrs: [remote], JoinToken: token };
  await engine.json('POST', '/swarm/join', { body, timeoutMs: 60_000 });
}

async function startManager(
  lab: Lab,
  kind: ChaosManager['kind'],
  name: string,
  host: NetworkNamespace,
): Promise<ChaosManager> {
  const directory = lab.makeDirectory(name);
  const disk = await (kind === 'ours'
    ? StateDisk.mount(lab.directory, name, join(directory, 'state'))
    : StateDisk.mountForEngine(lab.directory, name, join(directory, 'data')));
  const options = { name, directory, netns: host.name };
  const daemon = kind === 'ours' ? new Swarmd(options) : new Dockerd({ ...options, args: STOCK_ARGS });
  // Kill it at the end, because a clean stop may take long after a fault.
  lab.keepKilled(daemon.program);
  await daemon.start();
  return { name, kind, daemon, program: daemon.program, engine: daemon.engine, host, disk };
}
