import type { Task } from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { isPerSlot } from '../../data/model/index.js';
import { localVolumesOf } from '../model/mounts.js';
import { deployedAs, type DeployTarget, type TasksOf } from '../model/placement.js';
import { membersOf, type Project } from '../model/project.js';

/** Reads the tasks of the project's deployed services that have a volume for each slot. They tell which slots exist. */
export async function readSlotTasks(
  { control, call }: Connection,
  project: Project,
  deployTarget: DeployTarget,
): Promise<TasksOf> {
  const serviceIds = membersOf(project)
    .filter((member) => localVolumesOf(member).some(({ name }) => isPerSlot(name)))
    .flatMap((member) => deployedAs(member, deployTarget)?.id ?? []);
  const tasks: readonly Task[] =
    serviceIds.length === 0 ? [] : (await control.listTasks({ filters: { serviceIds } }, call)).tasks;
  return (member) => tasks.filter(({ serviceId }) => serviceId === deployedAs(member, deployTarget)?.id);
}
