import { isComplete, hasFailed, type DeployedService, type Task } from '../../../api/index.js';

/**
 * The task whose error and log show how a service of a deployment has failed. A crash loop soon deletes the one that
 * the record names. The latest ended task of the same version and replica is then used.
 * @param tasks the service's tasks.
 */
export function failedTaskOf(
  { endedTaskIds, endedSlot, specVersion }: DeployedService,
  tasks: readonly Task[],
): Task | undefined {
  const named = tasks.find(({ id }) => id === endedTaskIds.at(-1));
  if (named !== undefined || endedTaskIds.length === 0) return named;
  const isThere = ({ slot, nodeId }: Task): boolean => `${slot}` === endedSlot || (slot === 0n && nodeId === endedSlot);
  const changeOf = ({ meta }: Task): number => Number(meta?.version?.index ?? 0n);
  return tasks
    .filter(
      (task) =>
        isThere(task) && (hasFailed(task) || isComplete(task)) && (task.specVersion?.index ?? 0n) === specVersion,
    )
    .sort((a, b) => changeOf(a) - changeOf(b))
    .at(-1);
}
