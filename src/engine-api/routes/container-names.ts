import { ContainerNames, hasEnded, isRunnable, type Task } from '../../api/index.js';
import { hasContainerName, servicesWithContainerName } from '../../features/tunnels/model/container-names.js';
import { createClient } from '../../rpc/index.js';
import { by } from '../../store/index.js';
import type { RouteContext } from './context.js';
import { askLeader } from './leader-question.js';

/** The services that have a `container_name`, and those of their tasks that this node knows. */
export async function withContainerName(
  context: RouteContext,
  name: string,
  signal: AbortSignal,
): Promise<{ readonly services: readonly string[]; readonly tasks: readonly Task[] }> {
  const stored = context.node.store()?.view((tx) => {
    const services = servicesWithContainerName(tx, name);
    const found = services.flatMap((service) => tx.find('service', by.name(service)));
    return { services, tasks: found.flatMap(({ id }) => tx.find('task', by.service(id))) };
  });
  if (stored !== undefined) return stored;
  const own = context.node.agentView?.()?.tasks ?? [];
  // Only the leader knows the current labels, the number of replicas, and the services on other nodes.
  const answer = await askLeader(context, signal, (channel, options) =>
    createClient(ContainerNames, channel).resolveContainerName({ name }, options),
  );
  const services = answer?.services ?? namedAmong(own, name);
  return { services, tasks: own.filter((task) => services.includes(serviceOf(task))) };
}

function namedAmong(tasks: readonly Task[], name: string): readonly string[] {
  return tasks
    .filter((task) => isRunnable(task) && !hasEnded(task) && task.slot > 0n && task.jobIteration === undefined)
    .filter(({ serviceAnnotations, spec }) => hasContainerName(serviceAnnotations, spec, name))
    .map(serviceOf);
}

function serviceOf({ serviceAnnotations }: Task): string {
  return serviceAnnotations?.name ?? '';
}
