import { copyFile, cp, link, mkdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { words, type DockerCli } from '../engines/docker-cli.js';
import type { Dockerd, EngineChoice } from '../engines/dockerd.js';
import { dockerdPath } from '../engines/engine-programs.js';
import type { Lab } from '../lab/lab.js';
import type { NetworkNamespace, TestNetwork } from '../lab/network.js';
import { site, Viewpoint } from '../networks/probes.js';
import { installedClis } from '../runner/requirements.js';
import { BRISK, containersOf, converged, nodeIs } from '../lab/swarm.js';
import { SWARMD, type Swarmd } from '../lab/swarmd.js';
import { HEAVY } from '../runner/time-limits.js';

/** What tests with machines need. */
export const MACHINES = { root: true, dockerd: true, netns: true, cli: true, newestEngine: true };

/** What a broken `nft` prints. */
export const NFT_ERROR = 'Error: Could not process rule: Cannot allocate memory';

/** A network namespace with a Docker engine. */
export interface Machine extends NetworkNamespace, Pick<MachineOptions, 'legacyFor'> {
  readonly hostname: string;
  readonly view: Viewpoint;
  readonly dockerd: Dockerd;
  /** A client of the engine's own socket. */
  readonly engine: DockerCli;
  /** A client of the socket that takes swarm commands. */
  readonly docker: DockerCli;
}

export interface OurMachine extends Machine {
  readonly swarmd: Swarmd;
  /** The Node.js that only this swarmd uses. */
  readonly nodePath: string;
  /** Makes this swarmd's calls of `nft` fail while a shell condition holds. */
  breakNft(condition: string): Promise<void>;
  repairNft(): Promise<void>;
  /** The next start of swarmd replaces the network process, as after an upgrade. */
  installAnotherBuild(): Promise<void>;
}

export interface MachineOptions extends EngineChoice {
  /** For the files of the engine. */
  readonly directory?: string;
  readonly nameServers?: readonly string[];
  /** For a machine that was prepared before its engine starts. Default: a new one. */
  readonly namespace?: NetworkNamespace;
  /** Further variables and flags of the engine. */
  readonly env?: Readonly<Record<string, string>>;
  readonly args?: readonly string[];
  /** Which program takes iptables-legacy for `iptables`. */
  readonly legacyFor?: 'engine' | 'swarmd' | undefined;
}

export async function startMachine(
  lab: Lab,
  network: TestNetwork,
  hostname: string,
  {
    nameServers = [network.address],
    namespace: prepared,
    legacyFor,
    env = {},
    args = [],
    ...choice
  }: MachineOptions = {},
): Promise<Machine> {
  const namespace = prepared ?? (await network.namespace());
  const legacy = legacyFor === 'engine' ? await linkLegacy(lab.makeDirectory()) : undefined;
  const dockerd = await lab.dockerd(hostname, {
    env:
      legacy === undefined
        ? env
        : { ...env, PATH: `${legacy}:${dirname(dockerdPath(choice.engine ?? 'newest'))}:${process.env['PATH']}` },
    netns: namespace.name,
    args: [...nameServers.flatMap((server) => ['--dns', server]), ...args],
    ...choice,
  });
  const docker = newestCli(lab, dockerd);
  return { ...namespace, hostname, legacyFor, view: viewFrom(namespace.name), dockerd, engine: docker, docker };
}

/** Starts a swarmd with its own Node.js, /usr/local/sbin and resolv.conf. The last names no working server. */
export async function addSwarmd(
  lab: Lab,
  machine: Machine,
  flags: readonly string[] = [],
  program = SWARMD,
): Promise<OurMachine> {
  const home = lab.makeDirectory('m');
  const nodePath = `${home}/node_modules/node-linux-${process.arch}/bin/node`;
  await mkdir(dirname(nodePath), { recursive: true });
  await link(process.execPath, nodePath).catch(() => copyFile(process.execPath, nodePath));
  await cp(dirname(SWARMD), `${home}/bin`, { recursive: true });
  await symlink(join(program, '../../dist'), `${home}/dist`);
  await symlink(join(SWARMD, '../../node_modules/@koromix'), `${home}/node_modules/@koromix`);
  await mkdir(`${home}/sbin`);
  if (machine.legacyFor === 'swarmd') await linkLegacy(`${home}/sbin`);
  await writeFile(`${home}/resolv.conf`, 'nameserver 127.0.0.1\n');
  // Other mounts stay shared, so that the test sees the network namespaces that swarmd makes.
  await writeScript(
    `${home}/swarmd`,
    `exec unshare --mount --propagation unchanged sh -ec '
      for path in /usr/local/sbin /etc/resolv.conf; do
        mount --make-slave "$(findmnt --noheadings --first-only --output TARGET --target $path)"
        mount --bind "$0/\${path##*/}" $path
      done
      exec "$0/bin/swarmd" "$@"' ${home} "$@"`,
  );
  const args = ['--engine-addr', `unix://${machine.dockerd.socketPath}`, ...flags];
  const swarmd = lab.swarmd(machine.hostname, {
    executor: 'docker',
    netns: machine.name,
    args,
    path: `${home}/swarmd`,
  });
  await swarmd.start();
  const nft = `${home}/sbin/nft`;
  return {
    ...machine,
    swarmd,
    nodePath,
    docker: newestCli(lab, swarmd),
    breakNft: (condition) =>
      writeScript(nft, `if ${condition}; then echo '${NFT_ERROR}' >&2; exit 1; fi; exec /usr/sbin/nft "$@"`),
    repairNft: () => rm(nft, { force: true }),
    installAnotherBuild: async () => {
      await rm(`${home}/dist`);
      await cp(join(SWARMD, '../../dist/programs'), `${home}/dist/programs`, { recursive: true });
      await copyFile(join(SWARMD, '../../package.json'), `${home}/package.json`);
    },
  };
}

/** @param flags those of `docker swarm join`, with the manager's address. */
export async function joinWorker(manager: Machine, worker: Machine, flags = manager.address): Promise<void> {
  const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
  await worker.docker.ok(words(`swarm join --token ${token} ${flags}:2377`));
  await nodeIs(manager.docker, worker.hostname, 'Ready');
}

/** Creates a service of one task that serves its name: see {@link site}. */
export async function createSite(
  manager: Machine,
  on: Machine,
  name: string,
  flags: string,
  first?: string,
): Promise<void> {
  const create = `service create --detach --no-resolve-image --name ${name} --constraint node.hostname==${on.hostname}`;
  await manager.docker.ok([...words(`${create} --restart-delay 1s ${flags}`), ...BRISK, ...site(name, first)]);
}

/** Like {@link createSite}, and waits until the task runs. */
export async function startSite(...args: Parameters<typeof createSite>): Promise<Viewpoint> {
  const [manager, on, name] = args;
  await createSite(...args);
  // Tests start many of these at once.
  await converged(manager.docker, name, 1, HEAVY);
  return inside(on, name);
}

/** @param name that of a service with a task on this machine, or of a plain container. */
export async function inside({ engine: cli }: Machine, name: string): Promise<Viewpoint> {
  const id = (await containersOf(cli, name))[0]?.ID ?? name;
  const { State } = await cli.engine.json<{ State: { Pid: number } }>('GET', `/containers/${id}/json`);
  return new Viewpoint(`/proc/${State.Pid}/ns/net`, [`--target=${State.Pid}`, '--mount', '--uts', '--pid']);
}

export function viewFrom(namespace: string): Viewpoint {
  return new Viewpoint(`/run/netns/${namespace}`);
}

let cliPath: string | undefined;

export function newestCli(lab: Lab, target: { readonly socketPath: string }): DockerCli {
  return lab.cli((cliPath ??= installedClis().at(-1)?.path ?? ''), target);
}

async function linkLegacy(directory: string): Promise<string> {
  for (const name of ['iptables', 'iptables-restore']) {
    await symlink('/usr/sbin/xtables-legacy-multi', `${directory}/${name}`);
  }
  return directory;
}

async function writeScript(path: string, text: string): Promise<void> {
  await writeFile(`${path}.new`, `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  await rename(`${path}.new`, path);
}
