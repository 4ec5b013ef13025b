import { chmod } from 'node:fs/promises';
import { join } from 'node:path';

import type { Clock, Logger } from '../../base/index.js';
import { memoryDirectory } from '../memory-directory.js';
import { makeDirectories } from '../../platform/storage/make-directory.js';
import { Cgroups } from './cgroups.js';
import { HostPorts } from './host-ports.js';
import { LiveDirectory } from './live-directory.js';
import type { ProcessExecutorDeps, ProcessExecutorOptions } from './options.js';
import { OutputPump } from './output-pump.js';
import { directoriesOf, type Directories } from './paths.js';
import { PublishedPorts } from './published-ports.js';

const CGROUP_ROOT = '/sys/fs/cgroup';

/** Shared by the controllers of one executor. */
export class ProcessHost {
  readonly directories: Directories;
  readonly live: LiveDirectory;
  readonly pump: OutputPump;
  readonly ports = new HostPorts();
  readonly published: PublishedPorts;
  readonly cgroups: Cgroups;
  readonly clock: Clock;
  readonly log: Logger;
  readonly options: ProcessExecutorOptions;
  #ready: Promise<void> | undefined;

  constructor(options: ProcessExecutorOptions, { clock, log }: ProcessExecutorDeps) {
    this.options = options;
    this.clock = clock;
    this.log = log;
    this.directories = directoriesOf(options.stateDir, options.runtimeDir ?? defaultRuntimeDir(options.stateDir));
    this.live = new LiveDirectory(this.directories.live, clock, log);
    this.pump = new OutputPump(clock, log);
    this.published = new PublishedPorts(log);
    this.cgroups = new Cgroups(options.cgroupRoot ?? CGROUP_ROOT, clock);
  }

  /** Resolves once the directories exist. */
  ready(): Promise<void> {
    this.#ready ??= this.#makeDirectories().catch((error: unknown) => {
      this.#ready = undefined;
      throw error;
    });
    return this.#ready;
  }

  async #makeDirectories(): Promise<void> {
    const { tasks, live, runtime } = this.directories;
    for (const dir of [tasks, live]) await makeDirectories(dir, 0o700);
    await makeDirectories(runtime, 0o711);
    // Tasks of other users need to pass through it to their own files, but must not list it.
    await chmod(runtime, 0o711);
  }
}

function defaultRuntimeDir(stateDir: string): string {
  return memoryDirectory() ?? join(stateDir, 'run');
}
