import { existsSync, readFileSync } from 'node:fs';
import { readFile, rmdir, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

import { Code, SwarmError, errorText, sleep, NEVER } from '../../base/index.js';
import type { Clock } from '../../base/index.js';
import { makeDirectories } from '../../platform/storage/make-directory.js';
import { aboutOwnProcess } from '../../platform/system/proc.js';
import { errorCode, isMissing } from './files.js';

/** The parent of the groups of all tasks with limits. */
const PARENT = 'swarmkit-ts';
/** The group in which systemd starts the agent: `DelegateSubgroup` in the unit that `swarmd setup` writes. */
const AGENT_GROUP = 'swarmd';
/** CPU accounting period in microseconds. Source: the kernel's default. */
const CPU_PERIOD_US = 100_000;
/** Minimum CPU quota that the kernel accepts, in microseconds. */
const CPU_QUOTA_US_MIN = 1_000;
/** Wait between attempts to remove a group whose processes are ending, in milliseconds. */
const ENDING_POLL_MS = 5;
/** Number of attempts before an empty group is left behind. */
const ENDING_POLLS_MAX = 200;

/** Resource limits of a task; 0 means no limit. */
export interface Limits {
  readonly memoryBytes: bigint;
  readonly nanoCpus: bigint;
  readonly pids: bigint;
}

interface Setting {
  /** The field in the spec, for error messages. */
  readonly field: string;
  readonly controller: 'memory' | 'cpu' | 'pids';
  /** File and content for version 2 (one hierarchy), and for version 1 (one hierarchy per controller). */
  readonly unified: readonly [string, string];
  readonly legacy: readonly [string, string];
}

/** Control groups of tasks, in either version of the kernel's interface. */
export class Cgroups {
  constructor(
    readonly root: string,
    readonly clock: Clock,
    /** The agent's own groups, as in /proc/self/cgroup. */
    readonly memberships = aboutOwnProcess('cgroup'),
  ) {}

  /**
   * Creates the groups of a task. Returns the files that a process writes to in order to enter them; none if the task
   * has no limits.
   * @throws SwarmError FailedPrecondition naming the fields, if the machine does not allow it.
   */
  async create(taskId: string, limits: Limits): Promise<readonly string[]> {
    const settings = settingsOf(limits);
    if (settings.length === 0) return [];
    try {
      const files = await (this.#unified()
        ? this.#createUnified(taskId, settings)
        : this.#createLegacy(taskId, settings));
      if (limits.memoryBytes > 0n) await this.#limitSwap(taskId, limits.memoryBytes);
      return files;
    } catch (error) {
      await this.remove(taskId);
      const fields = settings.map(({ field }) => field).join(', ');
      throw new SwarmError(
        Code.FAILED_PRECONDITION,
        `${fields}: not possible on this machine: no cgroup can be created: ${errorText(error)}`,
        { cause: error },
      );
    }
  }

  /** What {@link create} has returned for a task. */
  entrances(taskId: string): readonly string[] {
    return this.#groupsOf(taskId)
      .map((group) => join(group, 'cgroup.procs'))
      .filter((file) => existsSync(file));
  }

  /** Whether the kernel has killed a process in a task's groups for lack of memory. */
  hasKilledForMemory(taskId: string): boolean {
    return this.#groupsOf(taskId)
      .flatMap((group) => [join(group, 'memory.events'), join(group, 'memory.oom_control')])
      .some((file) => existsSync(file) && /^oom_kill [1-9]/m.test(readFileSync(file, 'latin1')));
  }

  /** Kills all processes in a task's groups, even those that have left its session, and removes the groups. */
  async remove(taskId: string): Promise<void> {
    for (const group of this.#groupsOf(taskId)) {
      for (let poll = ENDING_POLLS_MAX; poll > 0 && !(await this.#removeGroup(group)); poll--) {
        await sleep(this.clock, ENDING_POLL_MS, NEVER);
      }
    }
  }

  /** Returns whether the group is gone. Processes that were just killed may still be in it. */
  async #removeGroup(group: string): Promise<boolean> {
    for (const pid of await processesOf(group)) kill(pid);
    try {
      await rmdir(group);
    } catch (error) {
      if (errorCode(error) === 'EBUSY') return false;
      if (!isMissing(error)) throw error;
    }
    return true;
  }

  /** As Docker does, it allows as much swap as memory. A kernel that does not count swap has neither file. */
  async #limitSwap(taskId: string, bytes: bigint): Promise<void> {
    const values = { 'memory.swap.max': bytes, 'memory.memsw.limit_in_bytes': 2n * bytes };
    for (const group of this.#groupsOf(taskId)) {
      for (const [file, value] of Object.entries(values)) {
        if (existsSync(join(group, file))) await writeFile(join(group, file), String(value)).catch(unlessUnsupported);
      }
    }
  }

  #unified(): boolean {
    return existsSync(join(this.root, 'cgroup.controllers'));
  }

  async #createUnified(taskId: string, settings: readonly Setting[]): Promise<readonly string[]> {
    const top = this.#delegated() ?? this.root;
    const parent = join(top, PARENT);
    const group = join(parent, taskId);
    await makeDirectories(parent);
    // A group with processes cannot pass controllers on, and tasks may be left there from before the unit had a subgroup.
    if (top !== this.root) for (const pid of await processesOf(top)) await move(pid, join(top, AGENT_GROUP));
    const controllers = settings.map(({ controller }) => `+${controller}`).join(' ');
    for (const folder of [top, parent]) await writeFile(join(folder, 'cgroup.subtree_control'), controllers);
    await makeDirectories(group);
    for (const {
      unified: [file, value],
    } of settings)
      await writeFile(join(group, file), value);
    return [join(group, 'cgroup.procs')];
  }

  async #createLegacy(taskId: string, settings: readonly Setting[]): Promise<readonly string[]> {
    const files: string[] = [];
    for (const {
      controller,
      legacy: [file, value],
    } of settings) {
      const group = join(this.#legacyParent(controller), taskId);
      await makeDirectories(group);
      await writeFile(join(group, file), value);
      files.push(join(group, 'cgroup.procs'));
    }
    return files;
  }

  #groupsOf(taskId: string): readonly string[] {
    const parents = this.#unified()
      ? [this.#delegated() ?? [], this.root].flat().map((top) => join(top, PARENT))
      : (['memory', 'cpu', 'pids'] as const).map((controller) => this.#legacyParent(controller));
    return parents.map((parent) => join(parent, taskId)).filter((group) => existsSync(group));
  }

  /** The group of the agent's unit, whose limits then apply to all tasks. Before systemd 254 it cannot have subgroups. */
  #delegated(): string | undefined {
    const own = this.#ownGroup('');
    return basename(own) === AGENT_GROUP ? join(this.root, dirname(own)) : undefined;
  }

  /** Below the agent's own group if that is visible, so that the agent's limits apply to its tasks too. */
  #legacyParent(controller: string): string {
    const own = join(this.root, controller, this.#ownGroup(controller));
    return join(existsSync(own) ? own : join(this.root, controller), PARENT);
  }

  /** @param controller empty for version 2. */
  #ownGroup(controller: string): string {
    const lines = this.memberships.split('\n').map((text) => text.split(':'));
    return lines.find(([, names]) => names?.split(',').includes(controller))?.[2] ?? '/';
  }
}

function settingsOf({ memoryBytes, nanoCpus, pids }: Limits): readonly Setting[] {
  const settings: Setting[] = [];
  if (memoryBytes > 0n) {
    const value = String(memoryBytes);
    settings.push({
      field: 'resources.limits.memory_bytes',
      controller: 'memory',
      unified: ['memory.max', value],
      legacy: ['memory.limit_in_bytes', value],
    });
  }
  if (nanoCpus > 0n) {
    const quota = Math.max(CPU_QUOTA_US_MIN, Math.round((Number(nanoCpus) / 1e9) * CPU_PERIOD_US));
    settings.push({
      field: 'resources.limits.nano_cpus',
      controller: 'cpu',
      unified: ['cpu.max', `${quota} ${CPU_PERIOD_US}`],
      legacy: ['cpu.cfs_quota_us', String(quota)],
    });
  }
  if (pids > 0n) {
    const value = String(pids);
    settings.push({
      field: 'pids_limit',
      controller: 'pids',
      unified: ['pids.max', value],
      legacy: ['pids.max', value],
    });
  }
  return settings;
}

async function processesOf(group: string): Promise<readonly number[]> {
  try {
    const text = await readFile(join(group, 'cgroup.procs'), 'latin1');
    return text
      .split('\n')
      .map(Number)
      .filter((pid) => pid > 0);
  } catch (error) {
    if (isMissing(error)) return [];
    throw error;
  }
}

async function move(pid: number, group: string): Promise<void> {
  try {
    await writeFile(join(group, 'cgroup.procs'), `${pid}`);
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
}

function unlessUnsupported(error: unknown): void {
  if (errorCode(error) !== 'ENOTSUP') throw error;
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
}
