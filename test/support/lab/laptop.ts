import { cp, mkdir, readdir, rm, symlink, writeFile } from 'node:fs/promises';

import { runCommand, words, type CommandResult } from '../engines/docker-cli.js';
import type { Lab } from './lab.js';
import type { Machine, OurMachine } from '../installation/machines.js';
import { Program } from './program.js';
import { NEWEST_CLI, NEWEST_PLUGINS, OPENSSH, REGISTRY } from '../runner/requirements.js';
import { SWARMCTL, swarmctl } from './swarmctl.js';

/** A deployment builds, copies and replaces tasks, beside other test files. */
const TIMEOUT_MS = 360_000;

/** A machine that is no node. It reaches the manager by ssh as the context `prod`, and runs a registry. */
export class Laptop {
  readonly registry: string;
  /** Its copy of the project. */
  readonly checkout: string;
  readonly #lab: Lab;
  readonly #machine: Machine;
  readonly #manager: Machine | OurMachine;
  readonly #home: string;
  #sshd: Program | undefined;

  private constructor(lab: Lab, machine: Machine, manager: Machine) {
    [this.#lab, this.#machine, this.#manager] = [lab, machine, manager];
    this.#home = lab.makeDirectory('laptop');
    this.checkout = `${this.#home}/shop`;
    this.registry = `${machine.address}:5000`;
  }

  static async start(lab: Lab, machine: Machine, manager: Machine, { hasRegistry = true } = {}): Promise<Laptop> {
    const laptop = new Laptop(lab, machine, manager);
    await symlink(NEWEST_CLI, `${laptop.#home}/docker`);
    await symlink(process.env['E2E_DOCKER_PLUGINS'] ?? NEWEST_PLUGINS, `${laptop.#home}/cli-plugins`);
    await mkdir(laptop.#temporary);
    await Promise.all([laptop.#startSsh(), hasRegistry && laptop.#startRegistry()]);
    await laptop.#addContext('prod', `host=ssh://root@${manager.address}`);
    await laptop.#addContext('stranger', `host=ssh://nobody@${manager.address}`);
    return laptop;
  }

  /** The folder with its keys and its `ssh`. It is also root's home on the servers. */
  get home(): string {
    return this.#home;
  }

  /** How often anybody has logged in by ssh. */
  get logins(): number {
    return this.#sshd?.output.match(/Accepted publickey/g)?.length ?? 0;
  }

  /** What swarmctl has left in the folder for temporary files. */
  async leftFiles(): Promise<readonly string[]> {
    return (await readdir(this.#temporary)).filter((name) => name.startsWith('swarmctl-'));
  }

  /** The settings that ssh reads in place of `~/.ssh/config`. */
  configureSsh(text: string): Promise<void> {
    return writeFile(`${this.#home}/ssh_config`, `StrictHostKeyChecking accept-new\n${text}`);
  }

  /** Adds a context that reaches the manager's sshd at another address. */
  addSshContext(name: string, address: string): Promise<void> {
    return this.#addContext(name, `host=ssh://root@${address}`);
  }

  /** Adds a user to the swarm, and a context of the same name. The manager must listen for users on port 2376. */
  async addUser(name: string, flags: string): Promise<void> {
    const keys = `${this.#home}/${name}`;
    if (!('swarmd' in this.#manager)) throw new Error('a plain engine has no users');
    await swarmctl(this.#manager.swarmd, words(`user add ${name} ${flags} --out ${keys}`));
    const files = ['ca', 'cert', 'key'].map((file) => `${file}=${keys}/${file}.pem`);
    await this.#addContext(name, [`host=tcp://${this.#manager.address}:2376`, ...files].join());
  }

  async copy(project: string): Promise<void> {
    await rm(this.checkout, { recursive: true, force: true });
    await cp(project, this.checkout, { recursive: true });
  }

  /** Runs swarmctl, or another program, in the checkout. */
  run(args: string, program = SWARMCTL): Promise<CommandResult> {
    const options = { cwd: this.checkout, env: this.#environment(), timeoutMs: TIMEOUT_MS };
    return runCommand('nsenter', [...this.#enter(), program, ...words(args)], options);
  }

  /** Starts swarmctl, and lets it run. */
  begin(args: string, ...more: readonly string[]): Program {
    return this.#begin('swarmctl', [...this.#enter(), SWARMCTL, ...words(args), ...more]);
  }

  #environment(): Record<string, string> {
    const [home, DOCKER_HOST] = [this.#home, `unix://${this.#machine.dockerd.socketPath}`];
    return { PATH: `${home}:${process.env['PATH']}`, DOCKER_CONFIG: home, DOCKER_HOST, TMPDIR: this.#temporary };
  }

  get #temporary(): string {
    return `${this.#home}/t`;
  }

  #enter({ name }: Machine = this.#machine): readonly string[] {
    return [`--net=/run/netns/${name}`];
  }

  #begin(name: string, args: readonly string[]): Program {
    const program = this.#lab.keepKilled(new Program({ name, command: 'nsenter', args, env: this.#environment() }));
    program.start();
    return program;
  }

  async #addContext(name: string, endpoint: string): Promise<void> {
    await ok(NEWEST_CLI, words(`context create ${name} --docker ${endpoint}`), this.#environment());
  }

  async #startRegistry(): Promise<void> {
    const storage = { filesystem: { rootdirectory: this.#lab.makeDirectory() } };
    const path = `${this.#home}/registry.yml`;
    await writeFile(path, JSON.stringify({ version: 0.1, storage, http: { addr: this.registry } }));
    await this.#begin('registry', [...this.#enter(), REGISTRY, 'serve', path]).waitForOutput(/listening on/);
  }

  async #startSsh(): Promise<void> {
    const home = this.#home;
    for (const key of ['host', 'id']) await ok(`${OPENSSH}/ssh-keygen`, ['-q', '-N', '', '-f', `${home}/${key}`]);
    await writeFile(`${home}/passwd`, `root:*:0:0::${home}:/bin/sh\nsshd:*:99:99::/var/empty:/bin/false\n`);
    await this.configureSsh('');
    const client = `-F ${home}/ssh_config -i ${home}/id -o BatchMode=yes -o LogLevel=ERROR`;
    const ssh = `#!/bin/sh\nexec ${OPENSSH}/ssh ${client} -o UserKnownHostsFile=${home}/known "$@"\n`;
    await writeFile(`${home}/ssh`, ssh, { mode: 0o755 });
    this.#sshd = await this.serveSsh(this.#manager);
  }

  /** The server has keys and accounts of its own, and listens only in that machine's namespace. */
  async serveSsh(machine: Machine | OurMachine): Promise<Program> {
    const [home, { address, dockerd }] = [this.#home, machine];
    const { socketPath } = 'swarmd' in machine ? machine.swarmd : dockerd;
    const server = [
      `ListenAddress ${address}`,
      `HostKey ${home}/host`,
      `AuthorizedKeysFile ${home}/id.pub`,
      'StrictModes no',
      'PidFile none',
      `SetEnv PATH=${home}:/usr/bin:/bin DOCKER_HOST=unix://${socketPath}`,
    ];
    const config = `${home}/sshd_config-${address}`;
    await writeFile(config, server.join('\n'));
    const start = `mkdir -p /var/empty; mount --bind ${home}/passwd /etc/passwd; exec ${OPENSSH}/sshd -De -f ${config}`;
    const sshd = this.#begin('sshd', [...this.#enter(machine), ...words('unshare --mount sh -ec'), start]);
    await sshd.waitForOutput(/Server listening/);
    return sshd;
  }
}

async function ok(command: string, args: readonly string[], env: Record<string, string> = {}): Promise<void> {
  const { code, stderr } = await runCommand(command, args, { env });
  if (code !== 0) throw new Error(`${command} ${args.join(' ')}: ${stderr}`);
}
