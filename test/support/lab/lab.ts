import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { afterAll, beforeEach } from 'vitest';

import { DockerCli } from '../engines/docker-cli.js';
import { Dockerd, type DockerdOptions } from '../engines/dockerd.js';
import { freePort } from './free-port.js';
import { TestNetwork } from './network.js';
import type { Program } from './program.js';
import { runDirectory, sweep } from '../runner/scratch.js';
import { Swarmd, type SwarmdOptions } from './swarmd.js';

/** Length of each program's output in the report of a failed test. */
const SHOWN_CHARS = 6_000;

/** Creates the programs, directories and networks for a group of tests, and removes them at the end. */
export class Lab {
  readonly directory: string;
  readonly #programs: Program[] = [];
  readonly #killed = new Set<Program>();
  readonly #onExit: () => void;
  readonly #engineArgs: readonly string[];
  #counter = 0;

  /** @param engineArgs arguments of all Docker engines. */
  constructor(engineArgs: readonly string[] = []) {
    this.#engineArgs = engineArgs;
    this.directory = mkdtempSync(join(runDirectory(), 'l'));
    this.#onExit = () => sweep(this.directory);
    process.on('exit', this.#onExit);
  }

  /** Creates a directory. Its path is short enough for sockets. */
  makeDirectory(name = 'd'): string {
    const path = join(this.directory, `${name}${this.#counter++}`);
    mkdirSync(path, { recursive: true });
    return path;
  }

  /** Registers a background program: its output is shown if a test fails, and it is stopped at the end. */
  keep(program: Program): Program {
    this.#programs.push(program);
    return program;
  }

  /** Like {@link keep}, but kills the program at the end instead of stopping it. */
  keepKilled(program: Program): Program {
    this.#killed.add(program);
    return this.keep(program);
  }

  /** Creates one of our daemons without starting it. */
  swarmd(name: string, options: Omit<SwarmdOptions, 'name' | 'directory'> = {}): Swarmd {
    const swarmd = new Swarmd({ ...options, name, directory: this.makeDirectory(name) });
    this.keep(swarmd.program);
    return swarmd;
  }

  /** Starts a Docker engine with the busybox image. */
  async dockerd(name: string, options: Partial<Omit<DockerdOptions, 'name'>> = {}): Promise<Dockerd> {
    const args = [...this.#engineArgs, ...(options.args ?? [])];
    const dockerd = new Dockerd({ ...options, args, name, directory: options.directory ?? this.makeDirectory('e') });
    // A clean stop would wait for every container.
    this.keepKilled(dockerd.program);
    await dockerd.startWithBusybox();
    return dockerd;
  }

  /** Creates a separate bridge. */
  network(): Promise<TestNetwork> {
    return TestNetwork.create(this.directory);
  }

  /** A docker CLI of this machine, connected to a Docker engine or one of our daemons. */
  cli(path: string, target: { readonly socketPath: string }, env: Readonly<Record<string, string>> = {}): DockerCli {
    return new DockerCli(path, target.socketPath, this.makeDirectory('c'), env);
  }

  /** Flags of `docker swarm init` for a manager at this address, with a free port. */
  async initFlags(address = '127.0.0.1'): Promise<readonly string[]> {
    const port = await freePort(address);
    return ['--listen-addr', `${address}:${port}`, '--advertise-addr', `${address}:${port}`];
  }

  /** Prints the end of each program's output. */
  showLogs(): void {
    for (const { name, output } of this.#programs) {
      process.stderr.write(`--- ${name} ---\n${output.slice(-SHOWN_CHARS)}\n`);
    }
  }

  /** Writes each program's output into a file of this directory. */
  saveLogs(directory: string): void {
    mkdirSync(directory, { recursive: true });
    for (const [at, { name, output }] of this.#programs.entries())
      writeFileSync(join(directory, `${name}.${at}.log`), output);
  }

  /** Stops everything in reverse order, then removes by force what is left. */
  async dispose(): Promise<void> {
    const failures: unknown[] = [];
    for (const program of this.#programs.reverse()) {
      const ended = this.#killed.has(program) ? program.kill() : program.stop();
      await ended.catch((error: unknown) => failures.push(error));
    }
    sweep(this.directory);
    process.off('exit', this.#onExit);
    if (failures.length > 0) throw new AggregateError(failures, failures.map(String).join('; '));
  }
}

/**
 * Creates a lab for the tests of the enclosing `describe`. It is disposed after them, and prints its logs if one fails.
 * @param engineArgs arguments of all Docker engines.
 */
export function useLab(engineArgs: readonly string[] = []): Lab {
  const lab = new Lab(engineArgs);
  beforeEach(({ onTestFailed }) => onTestFailed(() => lab.showLogs()));
  afterAll(() => lab.dispose());
  return lab;
}
