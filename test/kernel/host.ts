import { busyboxTar } from '../support/images/busybox-image.js';
import { words, type DockerCli } from '../support/engines/docker-cli.js';
import { dockerdPath } from '../support/engines/engine-programs.js';
import type { Lab } from '../support/lab/lab.js';
import { installedClis } from '../support/runner/requirements.js';
import { containersOf } from '../support/lab/swarm.js';
import { SWARMCTL } from '../support/lab/swarmctl.js';
import { SWARMD } from '../support/lab/swarmd.js';
import { waitFor } from '../support/lab/wait.js';
import type { Guest } from './guest.js';

/** The timeout for one step under emulation, on a busy machine. */
export const SLOW = { timeoutMs: 480_000 };
/** Nodes try to pull a task's image. With this name they ask only their own loopback. */
export const IMAGE = 'localhost/busybox';

/** An engine in the guest's network namespace of this name, with our daemon or in its own swarm mode. */
export class Host {
  /** The client for swarm commands. */
  readonly member: DockerCli;
  readonly #engine: DockerCli;
  readonly #directory: string;
  #swarmdPid = '';

  constructor(
    readonly name: string,
    private readonly isOurs: boolean,
    private readonly guest: Guest,
    lab: Lab,
  ) {
    const cli = installedClis()[0]?.path ?? '';
    this.#directory = `/var/${name}`;
    this.#engine = lab.cli(cli, guest.forward(`${this.#directory}/engine.sock`));
    this.member = isOurs ? lab.cli(cli, guest.forward(`${this.#directory}/swarmd.sock`)) : this.#engine;
  }

  async start(): Promise<void> {
    const at = this.#directory;
    const flags = `--data-root ${at}/data --exec-root ${at}/exec --pidfile ${at}/pid --host unix://${at}/engine.sock`;
    const engine = `busybox hostname ${this.name} && GOGC=400 exec ${dockerdPath('machine')} ${flags}`;
    await this.guest.run(`mkdir ${at}`);
    await this.guest.start(`${this.name}-engine`, this.#entered(`unshare --uts sh -c '${engine}'`));
    await this.#answers(this.#engine);
    await this.#engine.ok(['import', await busyboxTar(), IMAGE], SLOW);
    if (this.isOurs) await this.startSwarmd();
  }

  async startSwarmd(): Promise<void> {
    const at = this.#directory;
    const flags = words(`
      --hostname ${this.name} --state-dir ${at}/state --listen-control-api ${at}/control.sock
      --executor docker --engine-addr unix://${at}/engine.sock --engine-api unix://${at}/swarmd.sock`);
    this.#swarmdPid = await this.guest.start(`${this.name}-swarmd`, this.#entered(`'${SWARMD}' ${flags.join(' ')}`));
    await this.#answers(this.member);
  }

  async killSwarmd(): Promise<void> {
    await this.guest.run(`kill -KILL ${this.#swarmdPid}`);
  }

  /** Runs a docker command that must succeed. The line has no quotes; the arguments after it may hold spaces. */
  docker(line: string, ...args: readonly string[]): Promise<string> {
    return this.member.ok([...words(line), ...args], SLOW);
  }

  /** Runs swarmctl in the guest, where its timeouts hold. The line may end with more of a shell command. */
  swarmctl(line: string): Promise<string> {
    return this.guest.run(`'${SWARMCTL}' --socket ${this.#directory}/control.sock ${line}`);
  }

  /** Runs one command in the host's network namespace. */
  run(command: string): Promise<string> {
    return this.guest.run(this.#entered(command));
  }

  /** Runs one command in this host's container of a service. */
  async runInTask(service: string, command: string): Promise<string> {
    const [container] = await containersOf(this.#engine, service);
    if (container === undefined) throw new Error(`${this.name} has no container of ${service}`);
    const pid = await this.#engine.ok(['inspect', '--format', '{{.State.Pid}}', container.ID], SLOW);
    return this.guest.run(`nsenter --target=${pid} --mount --net --pid ${command}`);
  }

  #entered(command: string): string {
    return `nsenter --net=/run/netns/${this.name} ${command}`;
  }

  async #answers({ engine }: DockerCli): Promise<void> {
    await waitFor(`${this.name} to answer`, async () => (await engine.request('GET', '/_ping')).status === 200, SLOW);
  }
}
