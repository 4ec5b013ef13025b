import { existsSync, mkdirSync } from 'node:fs';

import { EngineClient } from '../engines/engine-client.js';
import { Program } from './program.js';
import { REPOSITORY } from '../runner/repository.js';
import { HEAVY } from '../runner/time-limits.js';
import { waitFor } from './wait.js';

/** The built program under test. */
export const SWARMD = `${REPOSITORY}/bin/swarmd`;

export interface SwarmdOptions {
  readonly name: string;
  readonly directory: string;
  readonly executor?: 'process' | 'docker' | 'simulated';
  /** Whether to serve the Engine API. Default: true. */
  readonly engineApi?: boolean;
  /** The network namespace to run in. */
  readonly netns?: string;
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Path of another swarmd. Default: the one of this repository. */
  readonly path?: string;
}

/** A swarmd process. It can be killed and restarted with the same state directory. */
export class Swarmd {
  readonly program: Program;
  readonly stateDir: string;
  readonly socketPath: string;
  readonly controlSocket: string;
  readonly engine: EngineClient;
  readonly #servesEngine: boolean;

  constructor(options: SwarmdOptions) {
    const { name, directory, executor = 'process', engineApi = true, netns, args = [], env = {} } = options;
    const { path = SWARMD } = options;
    mkdirSync(directory, { recursive: true });
    this.stateDir = `${directory}/state`;
    this.socketPath = `${directory}/docker.sock`;
    this.controlSocket = `${directory}/control.sock`;
    this.engine = new EngineClient(this.socketPath);
    this.#servesEngine = engineApi;
    this.program = new Program({
      name,
      env,
      command: netns === undefined ? path : 'nsenter',
      args: [
        ...(netns === undefined ? [] : [`--net=/run/netns/${netns}`, path]),
        '--state-dir',
        this.stateDir,
        '--listen-control-api',
        this.controlSocket,
        '--hostname',
        name,
        '--executor',
        executor,
        // Otherwise its network devices would remain on this machine after the tests.
        ...(executor === 'docker' && netns === undefined ? ['--no-overlay-networks'] : []),
        ...(engineApi ? ['--engine-api', `unix://${this.socketPath}`] : []),
        ...args,
      ],
    });
  }

  /** Starts the daemon and waits until it answers. Throws if it ends instead. */
  async start(): Promise<void> {
    const from = this.program.output.length;
    this.program.start();
    await waitFor(
      `${this.program.name} to answer`,
      async () => {
        if (!this.program.isRunning) return 'ended' as const;
        if (!this.#servesEngine) return this.program.output.slice(from).includes('node is ready');
        if (!existsSync(this.socketPath)) return false;
        return (await this.engine.request('GET', '/_ping')).status === 200;
      },
      HEAVY,
    );
    if (!this.program.isRunning) throw new Error(`${this.program.name} ended:\n${this.program.output.slice(from)}`);
  }

  /** Starts the daemon and waits until its node is active in the swarm. */
  async startActive(): Promise<void> {
    await this.start();
    await waitFor(`${this.program.name} to be active`, async () => (await this.swarmState()) === 'active');
  }

  /** The local node state as in `docker info`. */
  async swarmState(): Promise<string> {
    const info = await this.engine.json<{ Swarm: { LocalNodeState: string } }>('GET', '/info');
    return info.Swarm.LocalNodeState;
  }

  /** Parsed log lines that match the pattern. */
  logged(pattern: RegExp): readonly Readonly<Record<string, unknown>>[] {
    return this.program.output
      .split('\n')
      .filter((line) => line.startsWith('{') && pattern.test(line))
      .flatMap((line) => {
        try {
          return [JSON.parse(line) as Record<string, unknown>];
        } catch {
          return [];
        }
      });
  }

  stop(): Promise<void> {
    return this.program.stop();
  }

  kill(): Promise<void> {
    return this.program.kill();
  }
}
