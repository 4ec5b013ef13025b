import type { MachineSample, TaskSample, UsageSample } from '../../agent/exec/index.js';
import { measureMachine } from '../../platform/machine-usage.js';
import { containerPath, type Engine } from './engine.js';
import type { ImageDisk } from './image-disk.js';

const TASK_LABEL = 'com.docker.swarm.task.id';

/** Maximum number of containers measured in parallel. Engine 20.10 answers all that wait, but only once a second. */
const QUESTIONS_AT_ONCE = 16;

const NS_PER_MS = 1e6;

interface ContainerStats {
  readonly cpu_stats: { readonly cpu_usage: { readonly total_usage: number } };
  readonly memory_stats?: { readonly usage?: number; readonly stats?: Readonly<Record<string, number>> };
}

interface RunningContainer {
  readonly Id: string;
  readonly Labels: Readonly<Record<string, string>>;
}

/** Measures the containers of tasks, and the machine if the engine runs on it. */
export async function measureEngine(engine: Engine, imageDisk: ImageDisk, signal: AbortSignal): Promise<UsageSample> {
  const query = { filters: JSON.stringify({ label: [TASK_LABEL], status: ['running'] }) };
  const containers = await engine.call<readonly RunningContainer[]>(
    { method: 'GET', path: '/containers/json', query },
    signal,
  );
  const tasks = new Map<string, TaskSample>();
  const waiting = [...containers];
  const askInTurn = async (): Promise<void> => {
    for (let container = waiting.pop(); container !== undefined; container = waiting.pop()) {
      const sample = await measureContainer(engine, container.Id, signal);
      if (sample !== undefined) tasks.set(container.Labels[TASK_LABEL] ?? '', sample);
    }
  };
  await Promise.all(Array.from({ length: QUESTIONS_AT_ONCE }, askInTurn));
  return engine.sharedFiles ? { machine: await measureWithFullerDisk(engine, imageDisk), tasks } : { tasks };
}

async function measureWithFullerDisk({ dataDir }: Engine, imageDisk: ImageDisk): Promise<MachineSample> {
  const [machine, images] = await Promise.all([measureMachine(dataDir), imageDisk.measure()]);
  if (images === undefined) return machine;
  const diskBytes = images.totalBytes - images.freeBytes;
  const isFuller = diskBytes / images.totalBytes > machine.diskBytes / machine.diskBytesTotal;
  return isFuller ? { ...machine, diskBytes, diskBytesTotal: images.totalBytes } : machine;
}

async function measureContainer(engine: Engine, id: string, signal: AbortSignal): Promise<TaskSample | undefined> {
  const stats = await engine.find<ContainerStats>(`${containerPath(id)}/stats?stream=false&one-shot=true`, signal);
  // A container that has just ended reports no memory usage. Engine 28 may send an error instead, with status 200.
  if (stats?.memory_stats?.usage === undefined) return undefined;
  const { usage, stats: details = {} } = stats.memory_stats;
  // Cached files do not count, because the kernel frees them when memory is short. Docker's CLI does the same.
  const cached = details['total_inactive_file'] ?? details['inactive_file'] ?? 0;
  return {
    cpuMs: stats.cpu_stats.cpu_usage.total_usage / NS_PER_MS,
    memoryBytes: Math.max(0, usage - (cached < usage ? cached : 0)),
  };
}
