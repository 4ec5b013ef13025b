import type { MachineSample, TaskSample, UsageSample } from '../../../agent/exec/index.js';
import {
  findUsageCgroup,
  measureCgroup,
  withoutCache,
  type UsageCgroup,
} from '../../../platform/system/cgroup-usage.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { measureMachine } from '../../../platform/system/machine-usage.js';
import { containerPath, type Engine } from '../engine/engine.js';
import { EventCache } from '../engine/event-cache.js';
import type { ImageDisk } from '../images/image-disk.js';
import { PLAIN_RUNTIME } from './status.js';

const TASK_LABEL = 'com.docker.swarm.task.id';

/** Maximum number of containers measured in parallel. Engine 20.10 answers all that wait, but only once a second. */
const QUESTIONS_AT_ONCE = 16;

const NS_PER_MS = 1e6;

interface ContainerStats {
  readonly cpu_stats: { readonly cpu_usage: { readonly total_usage: number } };
  readonly memory_stats?: { readonly usage?: number; readonly stats?: Readonly<Record<string, number>> };
}

interface ListedContainer {
  readonly Id: string;
  readonly Labels: Readonly<Record<string, string>>;
}

/**
 * Measures the containers of tasks, and the machine if the engine runs on it. It reads a container's cgroup where it
 * can, because the engine's statistics cost many times as much.
 */
export class EngineUsage {
  /** The task of each running container, by container id. */
  readonly #running: EventCache<ReadonlyMap<string, string>>;
  /** By container id. Undefined for a container that only the engine can measure. */
  readonly #cgroups = new Map<string, UsageCgroup | undefined>();

  constructor(
    private readonly engine: Engine,
    private readonly imageDisk: ImageDisk,
  ) {
    this.#running = new EventCache(engine.changeEvents, 'container');
  }

  async measure(signal: AbortSignal): Promise<UsageSample> {
    const running = await this.#running.get(() => this.#list(signal));
    for (const id of this.#cgroups.keys()) if (!running.has(id)) this.#cgroups.delete(id);
    const tasks = new Map<string, TaskSample>();
    const waiting = running.entries();
    const measureInTurn = async (): Promise<void> => {
      for (const [id, taskId] of waiting) {
        const cgroup = await this.#cgroupOf(id, signal);
        const sample = (cgroup && measureCgroup(cgroup)) ?? (await this.#askEngine(id, signal));
        if (sample !== undefined) tasks.set(taskId, sample);
      }
    };
    await Promise.all(Array.from({ length: QUESTIONS_AT_ONCE }, measureInTurn));
    return this.engine.sharedFiles ? { machine: await this.#measureWithFullerDisk(), tasks } : { tasks };
  }

  async #list(signal: AbortSignal): Promise<ReadonlyMap<string, string>> {
    const query = { filters: JSON.stringify({ label: [TASK_LABEL], status: ['running'] }) };
    const request = { method: 'GET', path: '/containers/json', query } as const;
    const containers = await this.engine.call<readonly ListedContainer[]>(request, signal);
    return new Map(containers.map(({ Id, Labels }) => [Id, Labels[TASK_LABEL] ?? '']));
  }

  async #cgroupOf(id: string, signal: AbortSignal): Promise<UsageCgroup | undefined> {
    if (this.engine.sharedFiles && !this.#cgroups.has(id)) {
      const container = await this.engine.find<ContainerInspect>(`${containerPath(id)}/json`, signal);
      // The cgroup of a sandbox or a virtual machine counts more than the container in it.
      const isPlain = container !== undefined && PLAIN_RUNTIME.test(container.HostConfig?.Runtime ?? '');
      this.#cgroups.set(id, isPlain ? findUsageCgroup(id, container.State.Pid) : undefined);
    }
    return this.#cgroups.get(id);
  }

  async #askEngine(id: string, signal: AbortSignal): Promise<TaskSample | undefined> {
    const path = `${containerPath(id)}/stats?stream=false&one-shot=true`;
    const stats = await this.engine.find<ContainerStats>(path, signal);
    // A container that has just ended reports no memory usage. Engine 28 may send an error instead, with status 200.
    if (stats?.memory_stats?.usage === undefined) return undefined;
    const { usage, stats: details = {} } = stats.memory_stats;
    return {
      cpuMs: stats.cpu_stats.cpu_usage.total_usage / NS_PER_MS,
      memoryBytes: withoutCache(usage, details['total_inactive_file'] ?? details['inactive_file'] ?? 0),
    };
  }

  async #measureWithFullerDisk(): Promise<MachineSample> {
    const [machine, images] = await Promise.all([measureMachine(this.engine.dataDir), this.imageDisk.measure()]);
    if (images === undefined) return machine;
    const diskBytes = images.totalBytes - images.freeBytes;
    const isFuller = diskBytes / images.totalBytes > machine.diskBytes / machine.diskBytesTotal;
    return isFuller ? { ...machine, diskBytes, diskBytesTotal: images.totalBytes } : machine;
  }
}
