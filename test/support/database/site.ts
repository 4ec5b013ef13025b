import assert from 'node:assert';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { symlink, writeFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';

import { Operator, type Finding } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { acceptingLosses } from '../../../src/cli/swarmctl/losses.test-helper.js';
import { readFindings } from '../../../src/features/findings/manager/index.js';
import { SystemClock } from '../../../src/platform/clock.js';
import { dialControlSocket } from '../../../src/platform/rpc/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { IMAGE, serviceNameOf, volumesOf, type Project } from '../../scenarios/careless/project.js';
import type { Answer, Outcome, Running, Stage } from '../../scenarios/careless/stage.js';
import { words, type DockerCli } from '../engines/docker-cli.js';
import type { Lab } from '../lab/lab.js';
import type { TestNetwork } from '../lab/network.js';
import { importPostgres } from '../images/postgres-image.js';
import { Program } from '../lab/program.js';
import { NEWEST_CLI, NEWEST_PLUGINS } from '../runner/requirements.js';
import { importRestic } from '../images/restic-image.js';
import { throttle } from '../traffic/throttle.js';
import { containersOf, nodeIs } from '../lab/swarm.js';
import { SWARMCTL, swarmctlInside } from '../lab/swarmctl.js';
import { SWARMD } from '../lab/swarmd.js';
import { Host } from '../traffic/host.js';
import { waitFor } from '../lab/wait.js';
import { folderOf, lastSignedMs, SERVER, trespassersOn } from './journal.js';
import { RowWriter } from './writer.js';

const COMMAND_MS = 300_000;
const RECOVERY_MS = 180_000;

/** A manager and two workers with real engines, and a client that writes rows into PostgreSQL. */
export class Site implements Stage {
  readonly nodes: readonly string[];
  readonly writer: RowWriter;
  /** By volume, also while it is gone. */
  readonly #homes = new Map<string, Host>();
  readonly #commands = new Set<Program>();

  private constructor(
    private readonly lab: Lab,
    readonly network: TestNetwork,
    private readonly manager: Host,
    private readonly workers: readonly [Host, Host],
    readonly directory: string,
    port: () => number,
  ) {
    this.nodes = workers.map(({ name }) => name);
    this.writer = new RowWriter(() => ({ address: manager.namespace.address, port: port() }));
  }

  /** @param port where production is published now. */
  static async start(lab: Lab, port: () => number): Promise<Site> {
    const network = await lab.network();
    const start = async (name: string): Promise<Host> => Host.start(lab, name, await network.namespace(), SWARMD);
    const [manager, ...workers] = await Promise.all([start('m1'), start('w1'), start('w2')]);
    const engines = workers.map(({ docker }) => docker);
    await Promise.all([
      importPostgres(IMAGE, lab.makeDirectory(), engines, SERVER),
      importRestic(lab.makeDirectory(), engines),
    ]);
    const { address } = manager.namespace;
    await manager.docker.ok(words(`swarm init --advertise-addr ${address} --availability drain`));
    const token = await manager.docker.ok(words('swarm join-token --quiet worker'));
    for (const { docker, name } of workers) {
      await docker.ok(words(`swarm join --token ${token} ${address}:2377`));
      await nodeIs(manager.docker, name, 'Ready');
    }
    const directory = lab.makeDirectory('p');
    await symlink(NEWEST_CLI, `${directory}/docker`);
    await symlink(NEWEST_PLUGINS, `${directory}/cli-plugins`);
    return new Site(lab, network, manager, workers, directory, port);
  }

  get engines(): readonly DockerCli[] {
    return this.workers.map(({ docker }) => docker);
  }

  get controlSocket(): string {
    return this.manager.swarmd.controlSocket;
  }

  get written(): readonly string[] {
    return this.writer.volumes;
  }

  async save(file: object): Promise<string> {
    const path = `${this.directory}/compose.yaml`;
    await writeFile(path, JSON.stringify(file));
    return path;
  }

  swarmctl(args: readonly string[]): Running {
    const { socketPath, controlSocket } = this.manager.swarmd;
    const PATH = `${this.directory}:${process.env['PATH']}`;
    const env = {
      PATH,
      DOCKER_CONFIG: this.directory,
      DOCKER_HOST: `unix://${socketPath}`,
      SWARM_SOCKET: controlSocket,
    };
    let program: Program;
    let isOver = false;
    const attempt = async (own: readonly string[]): Promise<Outcome> => {
      program = new Program({ name: own.join(' '), command: SWARMCTL, args: own, env });
      program.start();
      this.#commands.add(program);
      const code = await program.end(COMMAND_MS);
      // The last output may arrive after the end.
      await delay(50);
      return { code, text: program.output };
    };
    const ended = acceptingLosses(args, attempt, ({ code, text }) => (code === 0 ? undefined : text));
    void Promise.allSettled([ended]).then(() => (isOver = true));
    return {
      get text() {
        return program.output;
      },
      get isOver() {
        return isOver;
      },
      interrupt: (isKilled) => (isKilled ? program.kill() : program.stop('SIGINT')),
      end: () => ended,
    };
  }

  async docker(args: readonly string[], stdin = ''): Promise<Outcome> {
    const { code, stdout, stderr } = await this.manager.docker.run(args, { stdin, timeoutMs: COMMAND_MS });
    return { code, text: stdout + stderr };
  }

  request(method: string, path: string, body?: object, node?: string): Promise<Answer> {
    const host = node === undefined ? this.manager : this.#host(node);
    return host.docker.engine.request(method, path, { body, timeoutMs: COMMAND_MS });
  }

  async findings(): Promise<readonly Finding[]> {
    const channel = dialControlSocket(this.manager.swarmd.controlSocket, { clock: new SystemClock() });
    try {
      return (await readFindings(createClient(Operator, channel), { signal: NEVER }, true)) ?? [];
    } finally {
      channel.close();
    }
  }

  pass(ms: number): Promise<void> {
    return delay(ms);
  }

  async until(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
    await waitFor(what, holds, { timeoutMs: RECOVERY_MS });
  }

  homeOf(volume: string): string {
    const known = this.#homes.get(volume) ?? this.workers[0];
    const home = this.workers.find((host) => lastSignedMs(host, volume) > lastSignedMs(known, volume)) ?? known;
    this.#homes.set(volume, home);
    return home.name;
  }

  /** Stops swarmd and then the engine, as systemd does. The server must get its time to stop. */
  async shutDown(node: string): Promise<void> {
    const host = this.#host(node);
    const folder = folderOf(host, this.written.at(-1) ?? '');
    if (existsSync(folder)) writeFileSync(`${folder}/slow`, '');
    await host.setLiveRestore(false);
    await host.swarmd.stop();
    await host.dockerd.stop();
    await host.cutPower();
    rmSync(`${folder}/slow`, { force: true });
    assert(!existsSync(`${folder}/stopping`), 'the server was killed within its grace period');
  }

  async cutPower(node: string): Promise<void> {
    await this.#host(node).cutPower();
  }

  slowDown(node: string): Promise<AsyncDisposable> {
    return throttle(this.#host(node).namespace.name);
  }

  boot(node: string): Promise<void> {
    return this.#host(node).boot();
  }

  async wipe(node: string, volume: string, isMadeAnew: boolean): Promise<void> {
    const host = this.#host(node);
    const engine = this.lab.cli(NEWEST_CLI, host.dockerd);
    await this.until('the server to stop', async () => (await host.containers()).size === 0);
    await engine.ok(words('container prune --force'));
    await engine.ok(words(`volume rm ${volume}`));
    if (isMadeAnew) await engine.ok(words(`volume create ${volume}`));
    // These rows are gone by the user's own hand.
    this.writer.acknowledged = this.writer.acknowledged.filter((row) => row.volume !== volume);
  }

  async watchServer(): Promise<() => Promise<void>> {
    const look = async () => ({ tasks: await this.#tasks(), failures: this.writer.failures });
    const before = await look();
    return async () =>
      assert.deepEqual(await look(), before, 'a wrong image has stopped the server, or lost a request');
  }

  async isAtRest(project: Project): Promise<boolean> {
    const own = await Promise.all(this.workers.map(({ docker }) => containersOf(docker, serviceNameOf(project))));
    if (own.flat().length === 0 || (await this.#tasks()).length !== 1) return false;
    const rows = this.writer.acknowledged.length;
    await delay(300);
    if (this.writer.acknowledged.length === rows || this.written.at(-1) !== volumesOf(project)[0]) return false;
    const { stdout } = await swarmctlInside(['--socket', this.manager.swarmd.controlSocket, 'data', 'ls']);
    return !/copying|moving|arriving|clean-up/.test(stdout);
  }

  async checkRows(project: Project): Promise<void> {
    assert.deepEqual(this.workers.flatMap(trespassersOn), [], 'a server was not alone, or had the files of production');
    await this.writer.writesAgain();
    const rows = this.writer.acknowledged.filter(({ volume }) => volume === volumesOf(project)[0]);
    assert.deepEqual(await this.writer.missing(rows), [], 'acknowledged rows are lost');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const command of this.#commands) command.killNow();
    await this.writer[Symbol.asyncDispose]();
  }

  /** The ids of the tasks whose containers run. */
  async #tasks(): Promise<readonly string[]> {
    return (await Promise.all(this.workers.map((host) => host.containers()))).flatMap((tasks) => [...tasks.keys()]);
  }

  #host(node: string): Host {
    return this.workers[this.nodes.indexOf(node)] as Host;
  }
}
