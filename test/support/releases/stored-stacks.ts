import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';

import { runCommand, words } from '../docker-cli.js';
import type { Lab } from '../lab.js';
import { NEWEST_CLI, NEWEST_PLUGINS } from '../requirements.js';
import { SWARMCTL, swarmctlInside } from '../swarmctl.js';
import { SWARMD } from '../swarmd.js';
import { Host } from '../traffic/host.js';
import { recordedReleases, RELEASES } from './releases.js';
import type { StoredObjects } from './stored-objects.js';

/** The manager's address is part of its log. */
export const STACKS_ADDRESS = '10.214.0.2';

/** Its registry is a closed port of the host, so every pull fails at once. */
export const STACKS_IMAGE = '127.0.0.1:1/busybox';

const COMMAND_MS = 180_000;

/** Fields that change at a restart, or with each measurement. */
const CHANGING = new Set(['meta', 'sizeBytes', 'measuredAt', 'sizeNote', 'isUnavailable']);

/** Earlier releases have no record of stacks. */
export function releasesWithStacks(): readonly string[] {
  return recordedReleases().filter((release) => existsSync(`${RELEASES}${release}/stacks.tar.gz`));
}

/** A manager with a real engine and a Compose project. Its state, its volumes and that project can be stored. */
export class StackHost {
  private constructor(
    readonly host: Host,
    /** Holds the project in `shop`, and is what the archive has. */
    readonly directory: string,
    private readonly env: Readonly<Record<string, string>>,
  ) {}

  static async start(lab: Lab): Promise<StackHost> {
    const namespace = await (await lab.network()).namespace();
    execFileSync('ip', ['-n', namespace.name, ...words(`address add ${STACKS_ADDRESS}/24 dev eth0`)]);
    const host = await Host.start(lab, 'm1', namespace, SWARMD);
    await host.docker.ok(['tag', 'busybox', STACKS_IMAGE]);
    const home = lab.makeDirectory();
    symlinkSync(NEWEST_CLI, `${home}/docker`);
    symlinkSync(NEWEST_PLUGINS, `${home}/cli-plugins`);
    return new StackHost(host, lab.makeDirectory('stacks'), {
      PATH: `${home}:${process.env['PATH']}`,
      DOCKER_CONFIG: home,
      DOCKER_HOST: `unix://${host.swarmd.socketPath}`,
      SWARM_SOCKET: host.swarmd.controlSocket,
    });
  }

  /** Runs swarmctl in the project's folder, and returns all that it has printed. */
  async swarmctl(args: string, exitCode = 0): Promise<string> {
    const options = { cwd: `${this.directory}/shop`, env: this.env, timeoutMs: COMMAND_MS };
    const { code, stdout, stderr } = await runCommand(SWARMCTL, words(args), options);
    if (code !== exitCode) throw new Error(`swarmctl ${args}: exit code ${code}\n${stdout}${stderr}`);
    return stdout + stderr;
  }

  /** What swarmctl shows of stacks, deployments, volumes and backups. */
  async objects(): Promise<StoredObjects> {
    const objects: Record<string, unknown> = {};
    for (const command of ['stack follow shop', 'stack follow broken']) objects[command] = await this.#shown(command);
    for (const command of ['stack history shop', 'stack history plain']) {
      const revisions = (await this.#shown(command)) as readonly { readonly present: boolean }[];
      // The state of the present revision follows its tasks.
      objects[command] = revisions.map((revision) => (revision.present ? { ...revision, state: undefined } : revision));
    }
    type Listed = { readonly name?: string; readonly spec?: { readonly annotations: { readonly name: string } } };
    for (const kind of ['data', 'service', 'network', 'secret', 'config']) {
      for (const object of (await this.#shown(`${kind} ls`)) as readonly Listed[]) {
        objects[`${kind} ${object.name ?? object.spec?.annotations.name}`] = object;
      }
    }
    return objects;
  }

  /** Cuts the power, and stores the disk. */
  async store(file: string): Promise<void> {
    writeFileSync(`${this.directory}/expected.json`, JSON.stringify(await this.objects()));
    await this.host.cutPower();
    renameSync(this.host.swarmd.stateDir, `${this.directory}/state`);
    const flags = ['--warning=no-file-ignored', '--exclude=backingFsBlockDev'];
    const parts = ['-C', this.directory, '.', '-C', `${this.host.dockerd.directory}/data`, 'volumes'];
    execFileSync('tar', ['-czf', file, ...flags, ...parts]);
  }

  /** Starts the present programs on the disk of a release. Returns what that release has shown. */
  async open(release: string): Promise<StoredObjects> {
    const { swarmd, dockerd } = this.host;
    execFileSync('tar', ['-xzpf', `${RELEASES}${release}/stacks.tar.gz`, '-C', this.directory]);
    await swarmd.stop();
    await dockerd.stop();
    cpSync(`${this.directory}/state`, swarmd.stateDir, { recursive: true });
    cpSync(`${this.directory}/volumes`, `${dockerd.directory}/data/volumes`, { recursive: true });
    await dockerd.start();
    await swarmd.startActive();
    return JSON.parse(readFileSync(`${this.directory}/expected.json`, 'utf8')) as StoredObjects;
  }

  async #shown(command: string): Promise<unknown> {
    const args = ['--socket', this.host.swarmd.controlSocket, ...words(command), '--json'];
    const { stdout, stderr } = await swarmctlInside(args);
    if (stdout === '') throw new Error(`swarmctl ${command}: ${stderr}`);
    return JSON.parse(stdout, (name, value: unknown) => (CHANGING.has(name) ? undefined : value));
  }
}
