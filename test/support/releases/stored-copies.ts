import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

import { NEVER } from '../../../src/base/index.js';
import { fingerprintFiles } from '../../../src/executors/docker/volumes/volume-files.js';
import { runCommand, words } from '../engines/docker-cli.js';
import { importRestic, startResticServer, type ResticServer } from '../images/restic-image.js';
import type { Lab } from '../lab/lab.js';
import { SWARMCTL } from '../lab/swarmctl.js';
import { waitFor } from '../lab/wait.js';
import { REPOSITORY } from '../runner/repository.js';
import { NEWEST_CLI, NEWEST_PLUGINS } from '../runner/requirements.js';
import { HEAVY } from '../runner/time-limits.js';
import { Host } from '../traffic/host.js';
import { extendCertificate } from './manager-certificate.js';
import { recordedReleases, RELEASES } from './releases.js';
import { STACKS_IMAGE } from './stored-stacks.js';

/** The addresses are part of the nodes' state. */
export const ADDRESSES = { m1: '10.215.0.2', w2: '10.215.0.3', w3: '10.215.0.4' } as const;
export type HostName = keyof typeof ADDRESSES;
const NAMES = Object.keys(ADDRESSES) as readonly HostName[];

/** The folder of the Compose projects. A volume that is bound to a folder stores this path. */
export const PROJECTS = '/var/tmp/swarmkit-recorded-projects';

const REPOSITORY_ADDRESS = '10.215.0.1';
const REPOSITORY_PORT = 8000;
const COMMAND_MS = 600_000;

export function releasesWithCopies(): readonly string[] {
  return recordedReleases().filter((release) => existsSync(`${RELEASES}${release}/copies.tar.gz`));
}

interface StartOptions {
  /** For a swarm that is neither stored nor opened, so that it can run beside one that is. */
  readonly projects?: string;
}

/** A manager and two workers with real engines, whose state and volumes can be stored. The backups are not stored. */
export class CopiesSwarm implements Disposable {
  private constructor(
    private readonly lab: Lab,
    readonly hosts: Readonly<Record<HostName, Host>>,
    readonly repository: ResticServer,
    private readonly env: Readonly<Record<string, string>>,
    readonly projects: string,
  ) {}

  static async start(lab: Lab, { projects = PROJECTS }: StartOptions = {}): Promise<CopiesSwarm> {
    const lan = await lab.network();
    await lan.addAddress(REPOSITORY_ADDRESS);
    const start = async (name: HostName): Promise<Host> => {
      const host = await Host.start(lab, name, await lan.namespace(), `${REPOSITORY}/bin/swarmd`);
      addAddress(host);
      await host.docker.ok(['tag', 'busybox', STACKS_IMAGE]);
      return host;
    };
    const hosts = { m1: await start('m1'), w2: await start('w2'), w3: await start('w3') };
    await importRestic(
      lab.makeDirectory(),
      NAMES.map((name) => hosts[name].docker),
    );
    const home = lab.makeDirectory();
    symlinkSync(NEWEST_CLI, `${home}/docker`);
    symlinkSync(NEWEST_PLUGINS, `${home}/cli-plugins`);
    const env = {
      PATH: `${home}:${process.env['PATH']}`,
      DOCKER_CONFIG: home,
      DOCKER_HOST: `unix://${hosts.m1.swarmd.socketPath}`,
      SWARM_SOCKET: hosts.m1.swarmd.controlSocket,
    };
    rmSync(projects, { recursive: true, force: true });
    mkdirSync(projects);
    return new CopiesSwarm(lab, hosts, await startResticServer(REPOSITORY_ADDRESS, REPOSITORY_PORT), env, projects);
  }

  [Symbol.dispose](): void {
    this.repository[Symbol.dispose]();
    rmSync(this.projects, { recursive: true, force: true });
  }

  async init(): Promise<void> {
    await this.hosts.m1.docker.ok(words(`swarm init --advertise-addr ${ADDRESSES.m1} --cert-expiry 131400h`), HEAVY);
  }

  async joinWorkers(): Promise<void> {
    const token = await this.hosts.m1.docker.ok(words('swarm join-token --quiet worker'));
    for (const name of ['w2', 'w3'] as const) {
      const join = `swarm join --token ${token} --advertise-addr ${ADDRESSES[name]} ${ADDRESSES.m1}`;
      await this.hosts[name].docker.ok(words(join), HEAVY);
      await this.untilNode(name, 'ready');
    }
  }

  /** Runs swarmctl in a project's folder, and returns all that it has printed. */
  swarmctl(args: string, project = '.'): Promise<string> {
    return this.#run(SWARMCTL, args, project);
  }

  compose(args: string, project: string): Promise<string> {
    return this.#run(NEWEST_CLI, `compose ${args}`, project);
  }

  /** Runs a script in a plain container that has the volume at `/data`, and returns its output. */
  inVolume(name: HostName, volume: string, script: string): Promise<string> {
    const run = words(`run --rm --network none --volume ${volume}:/data ${STACKS_IMAGE} sh -ec`);
    return this.hosts[name].docker.ok([...run, script], HEAVY);
  }

  async boot(name: HostName): Promise<void> {
    const host = this.hosts[name];
    await host.powerOn();
    addAddress(host);
    await host.dockerd.start();
    await host.swarmd.startActive();
  }

  untilNode(name: HostName, state: 'ready' | 'down'): Promise<unknown> {
    const inspect = words(`node inspect --format {{.Status.State}} ${name}`);
    return waitFor(`${name} to be ${state}`, async () => (await this.hosts.m1.docker.ok(inspect)) === state, HEAVY);
  }

  /** Cuts the power, and stores the disks. */
  async store(file: string): Promise<void> {
    const directory = this.lab.makeDirectory('copies');
    for (const name of NAMES) await this.hosts[name].cutPower();
    for (const name of NAMES) {
      const { swarmd, dockerd } = this.hosts[name];
      mkdirSync(`${directory}/${name}`);
      renameSync(swarmd.stateDir, `${directory}/${name}/state`);
      renameSync(`${dockerd.directory}/data/volumes`, `${directory}/${name}/volumes`);
    }
    execFileSync('cp', ['--archive', PROJECTS, `${directory}/projects`]);
    const flags = ['--numeric-owner', '--format=posix', '--warning=no-file-ignored', '--exclude=backingFsBlockDev'];
    execFileSync('tar', ['-czf', file, ...flags, '-C', directory, '.']);
  }

  /**
   * Starts the current programs on the disks of a release. All files then have new inodes and change times, as after
   * the restore of a server's backup.
   */
  async open(release: string): Promise<void> {
    const directory = this.lab.makeDirectory('copies');
    execFileSync('tar', ['-xzpf', `${RELEASES}${release}/copies.tar.gz`, '-C', directory]);
    execFileSync('cp', ['--archive', `${directory}/projects/.`, PROJECTS]);
    await extendCertificate(this.lab, `${directory}/m1/state`);
    for (const name of NAMES) {
      const { swarmd, dockerd } = this.hosts[name];
      await swarmd.stop();
      await dockerd.stop();
      cpSync(`${directory}/${name}/state`, swarmd.stateDir, { recursive: true });
      execFileSync('cp', ['--archive', `${directory}/${name}/volumes`, `${dockerd.directory}/data`]);
      await dockerd.start();
      await swarmd.startActive();
    }
    for (const name of NAMES) await this.untilNode(name, 'ready');
  }

  /** Makes the stamps of these unchanged copies fit the new change times of their files, if they have a fingerprint. */
  async renewFingerprints(name: HostName, volumes: readonly string[]): Promise<void> {
    for (const volume of volumes) {
      type Inspected = { readonly Mountpoint: string; readonly Options: { readonly device?: string } | null };
      const { Mountpoint, Options } = await this.hosts[name].dockerd.engine.json<Inspected>(
        'GET',
        `/volumes/${volume}`,
      );
      const path = `${dirname(Mountpoint)}/swarmkit-stamp.json`;
      const stamp = JSON.parse(readFileSync(path, 'utf8')) as object;
      const fingerprint = await fingerprintFiles(Options?.device ?? Mountpoint, NEVER);
      if ('fingerprint' in stamp) writeFileSync(path, JSON.stringify({ ...stamp, fingerprint }));
    }
  }

  /** The standing and the cause of each old copy, by its name without a time, and its node unless chance chose that. */
  async oldCopies(): Promise<Record<string, string>> {
    const copies = JSON.parse(await this.swarmctl('data ls --old --json')) as readonly Record<string, string>[];
    return Object.fromEntries(
      copies.map(({ name = '', hostname, standing, cause = 'UNKNOWN' }) => [
        name === 'group_spread' ? name : `${name.replace(/(?<=swarmkit-old)-.*/, '')} on ${hostname}`,
        `${standing} ${cause}`.replaceAll(/COPY_(STANDING|CAUSE)_/g, ''),
      ]),
    );
  }

  async #run(program: string, args: string, project: string): Promise<string> {
    const options = { cwd: `${this.projects}/${project}`, env: this.env, timeoutMs: COMMAND_MS };
    const { code, stdout, stderr } = await runCommand(program, words(args), options);
    if (code !== 0) throw new Error(`${args}: exit code ${code}\n${stdout}${stderr}`);
    return stdout + stderr;
  }
}

function addAddress({ name, namespace }: Host): void {
  execFileSync('ip', ['-n', namespace.name, ...words(`address add ${ADDRESSES[name as HostName]}/24 dev eth0`)]);
}
