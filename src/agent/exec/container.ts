import { PortConfig_PublishMode, taskName, type ContainerSpec, type PortConfig, type Task } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { WAITS_LABEL } from '../../specs/labels.js';

/** Prefix of the labels that mark containers of the swarm. Source: Docker Engine. */
const SYSTEM_LABEL_PREFIX = 'com.docker.swarm';
/** Prefix of the environment variables for a task's generic resources. Source: Docker Engine. */
const RESOURCE_PREFIX = 'DOCKER_RESOURCE';

/**
 * The container spec of a task.
 * @throws SwarmError InvalidArgument when the task has another runtime.
 */
export function containerSpec(task: Task): ContainerSpec {
  const runtime = task.spec?.runtime;
  if (runtime?.case === 'container') return runtime.value;
  throw new SwarmError(
    Code.INVALID_ARGUMENT,
    `task runtime ${JSON.stringify(runtime?.case ?? 'none')} is not supported by this executor, only "container"`,
  );
}

export const TASK_ID_LABEL = `${SYSTEM_LABEL_PREFIX}.task.id`;

/** Whether this path on a node is one of the task's secrets or configs, or its folder with the proxy's routes and keys. */
export function isTaskFile(path: string, taskId: string): boolean {
  return (
    path.includes(`/${taskId}/secrets/`) || path.includes(`/${taskId}/configs/`) || path.endsWith(`/${taskId}/proxy`)
  );
}

/** Labels of a task's container. The task's own replace the spec's, and the system's replace both. */
export function containerLabels(task: Task): Record<string, string> {
  const system = {
    task: '',
    'task.id': task.id,
    'task.name': taskName(task),
    'node.id': task.nodeId,
    'service.id': task.serviceId,
    'service.name': task.serviceAnnotations?.name ?? '',
  };
  const labels: Record<string, string> = { ...containerSpec(task).labels, ...task.annotations?.labels };
  // The container outlasts the wait.
  delete labels[WAITS_LABEL];
  for (const [key, value] of Object.entries(system)) labels[`${SYSTEM_LABEL_PREFIX}.${key}`] = value;
  return labels;
}

/**
 * `DOCKER_RESOURCE_<KIND>=values` for every kind of resource assigned to the task, with named values joined by commas.
 */
export function genericResourceEnv(task: Task): string[] {
  const values = new Map<string, string[]>();
  for (const { resource } of task.assignedGenericResources) {
    if (resource.case === undefined) continue;
    const kind = resource.value.kind.toUpperCase();
    values.set(kind, [...(values.get(kind) ?? []), resource.value.value.toString()]);
  }
  return [...values].map(([kind, list]) => `${RESOURCE_PREFIX}_${kind}=${list.join(',')}`).sort();
}

/** Ports that the task publishes on its own node, without the routing mesh. */
export function hostPorts(task: Task): readonly PortConfig[] {
  return (task.endpoint?.ports ?? []).filter((port) => port.publishMode === PortConfig_PublishMode.HOST);
}
