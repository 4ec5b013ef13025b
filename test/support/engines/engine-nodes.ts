import { dirname } from 'node:path';

import { words, type DockerCli } from './docker-cli.js';
import type { Dockerd } from './dockerd.js';
import type { Lab } from '../lab/lab.js';
import { installedClis } from '../runner/requirements.js';
import { swarmctlInside } from '../lab/swarmctl.js';
import { Swarmd, type SwarmdOptions } from '../lab/swarmd.js';
import { SLOW } from '../lab/test-swarm.js';

/** A swarmd over an engine in a network namespace, without overlay networks. */
export class EngineNode {
  /** Talks to the engine itself. */
  readonly local: DockerCli;
  readonly docker: DockerCli;
  swarmd: Swarmd;

  constructor(
    private readonly lab: Lab,
    readonly dockerd: Dockerd,
    private readonly host: { readonly name: string; readonly address: string },
    options: Pick<SwarmdOptions, 'args' | 'env'> = {},
  ) {
    const cli = installedClis()[0]?.path ?? '';
    this.swarmd = this.#daemon(lab.makeDirectory(), options);
    this.local = lab.cli(cli, dockerd);
    this.docker = lab.cli(cli, this.swarmd);
  }

  get addr(): string {
    return `${this.host.address}:2377`;
  }

  /** Makes a swarm in which all are managers. */
  static async form(first: EngineNode, ...others: readonly EngineNode[]): Promise<void> {
    await Promise.all([first, ...others].map(({ swarmd }) => swarmd.start()));
    await first.docker.ok(words(`swarm init --advertise-addr ${first.addr}`), SLOW);
    for (const { docker, addr } of others) await first.admit(docker, addr, 'manager');
  }

  async admit(docker: DockerCli, addr: string, role: 'manager' | 'worker'): Promise<void> {
    const token = await this.docker.ok(words(`swarm join-token --quiet ${role}`));
    await docker.ok(words(`swarm join --token ${token} --advertise-addr ${addr} ${this.addr}`), SLOW);
  }

  /** Runs a command of swarmctl, and returns all that it prints. */
  async ctl(command: string): Promise<string> {
    const { stdout, stderr } = await swarmctlInside(['--socket', this.swarmd.controlSocket, ...words(command)]);
    return stdout + stderr;
  }

  async restartWith(...args: readonly string[]): Promise<void> {
    await this.swarmd.stop();
    this.swarmd = this.#daemon(dirname(this.swarmd.stateDir), { args });
    await this.swarmd.start();
  }

  #daemon(directory: string, options: Pick<SwarmdOptions, 'args' | 'env'>): Swarmd {
    const { program, socketPath } = this.dockerd;
    const args = ['--no-overlay-networks', '--engine-addr', `unix://${socketPath}`, ...(options.args ?? [])];
    const swarmd = new Swarmd({
      ...options,
      name: program.name,
      directory,
      executor: 'docker',
      netns: this.host.name,
      args,
    });
    this.lab.keep(swarmd.program);
    return swarmd;
  }
}
