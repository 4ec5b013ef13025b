import type { EngineClient } from '../engines/engine-client.js';
import { waitFor } from '../lab/wait.js';
import type { ManagerCluster } from './manager-cluster.js';

const SERVICE = 'undisturbed';

interface ListedTask {
  readonly ID: string;
  readonly Status: { readonly State: string; readonly ContainerStatus?: { readonly PID?: number } };
}

/** A task on the worker that must keep running during all faults of managers. */
export interface SteadyTask {
  readonly id: string;
  readonly pid: number | undefined;
}

export async function startSteadyTask({ managers }: ManagerCluster): Promise<SteadyTask> {
  const [first] = managers;
  if (first === undefined) throw new Error('there is no manager');
  await first.engine.json('POST', '/services/create', {
    body: {
      Name: SERVICE,
      TaskTemplate: {
        ContainerSpec: { Image: 'none', Command: ['sleep', '100000'] },
        Placement: { Constraints: ['node.role==worker'] },
      },
    },
  });
  return waitFor('the steady task to run', () => runningTask(first.engine));
}

/** The running task, if there is exactly one. */
export async function runningTask(engine: EngineClient): Promise<SteadyTask | undefined> {
  const filters = encodeURIComponent(JSON.stringify({ service: [SERVICE], 'desired-state': ['running'] }));
  const tasks = await engine.json<readonly ListedTask[]>('GET', `/tasks?filters=${filters}`);
  const [task] = tasks.filter(({ Status }) => Status.State === 'running');
  if (task === undefined || tasks.length !== 1) return undefined;
  return { id: task.ID, pid: task.Status.ContainerStatus?.PID };
}
