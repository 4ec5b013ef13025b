import { readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

import type { DockerCli } from '../engines/docker-cli.js';
import type { Dockerd, EngineChoice } from '../engines/dockerd.js';
import type { Lab } from '../lab/lab.js';
import type { NetworkNamespace } from '../lab/network.js';
import { installedClis } from '../runner/requirements.js';
import { remainsOf, spacesOf, type Remains } from '../runner/scratch.js';
import type { Swarmd } from '../lab/swarmd.js';
import { HEAVY } from '../runner/time-limits.js';
import { waitFor } from '../lab/wait.js';
import { shell } from './shell.js';

/** A machine with an engine and swarmd, in a network namespace. */
export class Host {
  readonly swarmd: Swarmd;
  /** A client of swarmd. */
  readonly docker: DockerCli;

  private constructor(
    lab: Lab,
    readonly name: string,
    readonly namespace: NetworkNamespace,
    readonly dockerd: Dockerd,
    private readonly directory: string,
    flags: readonly string[],
  ) {
    const args = ['--engine-addr', `unix://${dockerd.socketPath}`, ...flags];
    this.swarmd = lab.swarmd(name, { executor: 'docker', netns: namespace.name, args, path: `${directory}/swarmd` });
    this.docker = lab.cli(installedClis().at(-1)?.path ?? '', this.swarmd);
  }

  /** Starts the engine, with `live-restore`, and the swarmd at this path. */
  static async start(
    lab: Lab,
    name: string,
    namespace: NetworkNamespace,
    swarmd: string,
    flags: readonly string[] = [],
    choice: EngineChoice = {},
  ): Promise<Host> {
    const directory = lab.makeDirectory('h');
    const args = ['--config-file', configureEngine(directory, true)];
    const dockerd = await lab.dockerd(name, { netns: namespace.name, args, ...choice });
    const host = new Host(lab, name, namespace, dockerd, directory, flags);
    host.install(swarmd);
    await host.swarmd.start();
    return host;
  }

  /** From its next start on, the host runs the swarmd at this path. */
  install(swarmd: string): void {
    rmSync(`${this.directory}/swarmd`, { force: true });
    symlinkSync(swarmd, `${this.directory}/swarmd`);
  }

  async setLiveRestore(isOn: boolean): Promise<void> {
    configureEngine(this.directory, isOn);
    await waitFor(`the engine of ${this.name} to read its configuration`, async () => {
      process.kill(this.dockerd.program.pid, 'SIGHUP');
      const info = await this.dockerd.engine.json<{ readonly LiveRestoreEnabled: boolean }>('GET', '/info');
      return info.LiveRestoreEnabled === isOn;
    });
  }

  /** The running containers of tasks: their ids by the id of the task. */
  async containers(stack?: string): Promise<ReadonlyMap<string, string>> {
    type Listed = { readonly Id: string; readonly Labels: Readonly<Record<string, string>> };
    const listed = await this.dockerd.engine.json<readonly Listed[]>('GET', '/containers/json');
    return new Map(
      listed.flatMap(
        ({ Id, Labels: { 'com.docker.swarm.task.id': task, 'com.docker.swarm.service.name': service } }) =>
          task === undefined || (stack !== undefined && !service?.startsWith(`${stack}_`)) ? [] : [[task, Id]],
      ),
    );
  }

  /** swarmd and the programs that use its state directory. */
  ourProcesses(): Remains['processes'] {
    return remainsOf(dirname(this.swarmd.stateDir)).processes;
  }

  networkPids(): readonly number[] {
    return this.ourProcesses().flatMap(({ pid, command }) => (command.includes('swarmd-network') ? pid : []));
  }

  /** Drops all packets from these hosts, and from no others. */
  async ignore(others: readonly Host[]): Promise<void> {
    const drops = others.map(({ namespace }) => `ip saddr ${namespace.address} drop;`).join(' ');
    const chain = `chain in { type filter hook prerouting priority -500; ${drops} }`;
    const rules = `table ip partition\ndelete table ip partition\ntable ip partition { ${chain}; }`;
    await shell('nsenter --net="/run/netns/$name" nft -f - <<<"$rules"', { name: this.namespace.name, rules });
  }

  /**
   * Ends all processes, and removes what a machine has only in memory. The cable goes first, so that the others get no
   * last packet. Returns the time of that.
   */
  async cutPower(): Promise<number> {
    const { name } = this.namespace;
    const atMs = await this.unplug();
    const sockets = await shell('nsenter --net="/run/netns/$name" cat /proc/net/unix', { name });
    await waitFor(`the processes of ${this.name} to end`, () => this.#killAll() === 0, HEAVY);
    await Promise.all([this.swarmd.kill(), this.dockerd.kill()]);
    const { directory } = this.dockerd;
    const files = [
      `${directory}/exec`,
      `${directory}/pid`,
      `/run/swarmkit-ts/network-${statSync(`/run/netns/${name}`).ino}`,
      ...(sockets.match(/\/run\/docker\/plugins\/\S+/g) ?? []),
    ];
    await shell('for mount in $mounts; do umount --lazy "$mount"; done', {
      mounts: remainsOf(directory).mounts.toReversed().join(' '),
    });
    for (const file of files) rmSync(file, { recursive: true, force: true });
    await shell(
      `ip -n "$name" link set eth0 netns $$ name unplugged
       for space in $spaces "$name"; do ip netns delete "$space"; done
       ip netns add "$name"
       ip link set unplugged netns "$name" name eth0`,
      { name, spaces: spacesOf(name).join(' ') },
    );
    return atMs;
  }

  /** To the other hosts, this looks like a power cut. Returns its time. */
  async unplug(): Promise<number> {
    return Number(await shell('ip -n "$name" link set eth0 down; date +%s%3N', { name: this.namespace.name }));
  }

  /** Brings the network up after a power cut, but starts no program. */
  async powerOn(): Promise<void> {
    await shell(
      `ip -n "$name" address add "$address/24" dev eth0
       ip -n "$name" link set eth0 up
       ip -n "$name" link set lo up`,
      { ...this.namespace },
    );
  }

  /** Starts the host after a power cut: the engine, then swarmd. */
  async boot(): Promise<void> {
    await this.powerOn();
    await this.dockerd.start();
    await this.swarmd.start();
  }

  /** Returns the number of processes that were found. */
  #killAll(): number {
    const { processes, cgroups } = remainsOf(this.dockerd.directory);
    const contained = cgroups.flatMap((group) => readFileSync(`${group}/cgroup.procs`, 'utf8').match(/\d+/g) ?? []);
    const pids = new Set([...[...this.ourProcesses(), ...processes].map(({ pid }) => pid), ...contained.map(Number)]);
    for (const pid of pids) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
      }
    }
    return pids.size;
  }
}

/** The first process of each running container. */
export async function containerPids({ engine }: Dockerd): Promise<readonly number[]> {
  type Inspected = { readonly State: { readonly Pid: number } };
  const listed = await engine.json<readonly { readonly Id: string }[]>('GET', '/containers/json');
  const inspected = await Promise.all(listed.map(({ Id }) => engine.json<Inspected>('GET', `/containers/${Id}/json`)));
  return inspected.map(({ State }) => State.Pid).sort((a, b) => a - b);
}

function configureEngine(directory: string, hasLiveRestore: boolean): string {
  const path = `${directory}/daemon.json`;
  writeFileSync(path, JSON.stringify({ 'live-restore': hasLiveRestore }));
  return path;
}
