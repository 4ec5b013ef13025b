import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { readFile, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';

import { busyboxTar } from '../images/busybox-image.js';
import { runCommand } from './docker-cli.js';
import { EngineClient } from './engine-client.js';
import { dockerdPath, engineMajor, engineVersion, type EngineKind } from './engine-programs.js';
import { Program, type ProgramOptions } from '../lab/program.js';
import { cgroupParent, runDirectory } from '../runner/scratch.js';
import { waitFor } from '../lab/wait.js';

const BUSYBOX = '/bin/busybox';
/**
 * An engine starts in half the time with these arguments. Its containers reach each other and this machine, and their
 * published ports work, but they have no way out beyond the engine's own addresses.
 */
export const NO_FIREWALL = ['--iptables=false', '--ip6tables=false'];

/** A closed port as the proxy, so that an image's bare name never reaches a public registry. Labs' addresses are spared. */
const CLOSED_PROXY = { HTTPS_PROXY: 'http://127.0.0.1:1', NO_PROXY: '10.0.0.0/8,198.51.100.0/24,.test' };

export interface DockerdOptions {
  readonly name: string;
  readonly directory: string;
  /** The network namespace to run in. */
  readonly netns?: string;
  readonly args?: readonly string[];
  readonly env?: ProgramOptions['env'];
  /** Default: the newest. */
  readonly engine?: EngineKind;
  /** Default: that of the storage drivers. Tests with containerd's require `newestEngine`, and name no driver. */
  readonly imageStore?: 'containerd';
  /** Runs the engine with `--userns-remap`. */
  readonly remapsUsers?: boolean;
}

export type EngineChoice = Pick<DockerdOptions, 'engine' | 'imageStore'>;

/** What a new installation of Docker Engine has, from version 29 on. */
export const CONTAINERD_STORE: EngineChoice = { imageStore: 'containerd' };

/** A separate Docker engine, with its own data, sockets, containerd and control groups. */
export class Dockerd {
  readonly program: Program;
  readonly directory: string;
  readonly socketPath: string;
  readonly engine: EngineClient;
  /** For example 20.10.24. */
  readonly version: string;
  /** The files of the image `busybox:latest`, as engines of this kind keep them. Those of containerd are not copied. */
  readonly #busybox: string | undefined;

  constructor(options: DockerdOptions) {
    const { name, directory, netns, args = [], env: more, engine = 'newest', imageStore, remapsUsers } = options;
    mkdirSync(directory, { recursive: true });
    this.directory = directory;
    this.socketPath = `${directory}/docker.sock`;
    this.engine = new EngineClient(this.socketPath);
    this.version = engineVersion(engine);
    const driver = args.includes('--storage-driver') ? args[args.indexOf('--storage-driver') + 1] : undefined;
    this.#busybox =
      imageStore === undefined && remapsUsers !== true
        ? join(runDirectory(), 'images', engine, driver ?? 'default')
        : undefined;
    const path = dockerdPath(engine);
    const daemon = [
      ...(remapsUsers === true ? remapped(path, directory) : [path]),
      '--data-root',
      `${directory}/data`,
      '--exec-root',
      `${directory}/exec`,
      '--pidfile',
      `${directory}/pid`,
      '--host',
      `unix://${this.socketPath}`,
      '--cgroup-parent',
      cgroupParent(directory),
      '--log-level',
      'info',
      // The default changes with Engine 29.
      ...(engineMajor(engine) >= 28 ? [`--feature=containerd-snapshotter=${imageStore === 'containerd'}`] : []),
      ...args,
    ];
    // Each engine needs its own hostname, so that nodes on this machine can be distinguished.
    const named = ['unshare', '--uts', 'sh', '-c', `${BUSYBOX} hostname ${name} && exec "$@"`, 'sh', ...daemon];
    // Use nsenter, because `ip netns exec` mounts a new /sys without the control groups.
    const [command = '', ...rest] = netns === undefined ? named : ['nsenter', `--net=/run/netns/${netns}`, ...named];
    const env = { PATH: `${dirname(path)}:${process.env['PATH']}`, ...CLOSED_PROXY, ...more };
    this.program = new Program({ name, command, args: rest, env });
  }

  /** Starts the engine and waits until it answers. */
  async start(): Promise<void> {
    await this.#containerdEnded();
    this.program.start();
    const state = await waitFor(
      `${this.program.name} to answer`,
      async () => {
        if (!this.program.isRunning) return 'ended';
        return existsSync(this.socketPath) && (await this.engine.request('GET', '/_ping')).status === 200 && 'answers';
      },
      { timeoutMs: 60_000 },
    );
    if (state === 'ended') throw new Error(`${this.program.name} ended:\n${this.program.output}`);
  }

  /**
   * Starts the engine with the image `busybox:latest` from this machine. The first engine of its kind imports it, the
   * others get copies of its files.
   */
  async startWithBusybox(): Promise<void> {
    const data = `${this.directory}/data`;
    const kept = this.#busybox;
    if (kept !== undefined && existsSync(kept)) {
      mkdirSync(data);
      await copy(kept, readdirSync(kept), data);
      return this.start();
    }
    await this.start();
    await this.#importBusybox();
    if (kept === undefined) return;
    mkdirSync(dirname(kept), { recursive: true });
    const made = mkdtempSync(`${kept}-`);
    await copy(data, ['image', ...readdirSync(`${data}/image`)], made);
    // Another test file may have been faster.
    await rename(made, kept).catch(() => rm(made, { recursive: true }));
  }

  async #importBusybox(): Promise<void> {
    const { status, text } = await this.engine.request('POST', '/images/create?fromSrc=-&repo=busybox&tag=latest', {
      body: await readFile(await busyboxTar()),
    });
    if (status !== 200 || text.includes('errorDetail')) throw new Error(`cannot import an image: ${status} ${text}`);
  }

  /** Waits for the end of a killed engine's containerd. A new engine would otherwise use it. */
  async #containerdEnded(): Promise<void> {
    const path = `${this.directory}/exec/containerd/containerd.pid`;
    if (!existsSync(path)) return;
    const pid = (await readFile(path, 'utf8')).trim();
    await waitFor('containerd to end', () => pid === '' || !existsSync(`/proc/${pid}`));
  }

  stop(): Promise<void> {
    return this.program.stop();
  }

  kill(): Promise<void> {
    return this.program.kill();
  }
}

/** The engine gets its range of ids in a mount namespace, so the machine's files stay as they are. */
function remapped(path: string, directory: string): readonly string[] {
  writeFileSync(`${directory}/subid`, 'daemon:200000:65536\n');
  // The remapped root must be able to pass through to the engine's data.
  for (const own of [dirname(directory), runDirectory()]) chmodSync(own, 0o711);
  const script = 'mount --bind "$0" /etc/subuid && mount --bind "$0" /etc/subgid && exec "$@"';
  return ['unshare', '--mount', 'sh', '-c', script, `${directory}/subid`, path, '--userns-remap=daemon'];
}

async function copy(from: string, names: readonly string[], to: string): Promise<void> {
  const { code, stderr } = await runCommand('cp', ['--archive', ...names.map((name) => join(from, name)), to]);
  if (code !== 0) throw new Error(`cannot copy an image: ${stderr}`);
}
