import { nameOf, NAMESPACE_LABEL, type Annotations, type TaskSpec } from '../../../api/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { CONTAINER_NAME_LABEL } from './labels.js';

/**
 * Whether a service had this `container_name` under Compose, which every release has turned into a network alias. The
 * alias with a service's short name does not count, or `docker inspect redis` would no longer show the image. A preview
 * never has the name, which stays with production.
 */
export function hasContainerName(service: Annotations | undefined, task: TaskSpec | undefined, name: string): boolean {
  if (isPreviewTask(task)) return false;
  const { [CONTAINER_NAME_LABEL]: stated, [NAMESPACE_LABEL]: stack } = service?.labels ?? {};
  if (stated !== undefined) return stated === name;
  if (stack === undefined || service?.name === `${stack}_${name}`) return false;
  return task?.networks.some(({ aliases }) => aliases.includes(name)) === true;
}

/** The names of the services with this `container_name` and at most one replica. A stopped one keeps its name. */
export function servicesWithContainerName(tx: ReadTransaction, name: string): string[] {
  return tx
    .find('service', by.all())
    .filter(({ spec }) => spec?.mode.case === 'replicated' && spec.mode.value.replicas <= 1n)
    .filter(({ spec }) => hasContainerName(spec?.annotations, spec?.task, name) && isDeclared({ spec }))
    .map(nameOf)
    .sort();
}
