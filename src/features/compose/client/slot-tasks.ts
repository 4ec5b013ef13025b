import type { Task } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { isPerSlot } from '../../data/model/index.js';
import { localVolumesOf } from '../model/mounts.js';
import { deployedAs, type DeployTarget, type TasksOf } from '../model/placement.js';
import { namedServicesOf, type Project } from '../model/project.js';

/** Reads the tasks of the project's deployed services that have a volume for each slot. They tell which slots exist. */
export async function readSlotTasks(
  { control, call }: Connection,
  project: Project,
  deployTarget: DeployTarget,
): Promise<TasksOf> {
  const serviceIds = namedServicesOf(project)
    .filter((namedService) => localVolumesOf(namedService).some(({ name }) => isPerSlot(name)))
    .flatMap((namedService) => deployedAs(namedService, deployTarget)?.id ?? []);
  const tasks: readonly Task[] =
    serviceIds.length === 0 ? [] : (await control.listTasks({ filters: { serviceIds } }, call)).tasks;
  return (namedService) => tasks.filter(({ serviceId }) => serviceId === deployedAs(namedService, deployTarget)?.id);
}
