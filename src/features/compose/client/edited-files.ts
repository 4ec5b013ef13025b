import { msFromTimestamp, taskState, TaskState } from '../../../api/index.js';
import { swarmctlFor } from '../../manager-address.js';
import { isWithin } from '../model/mounts.js';
import { deployedAs, type DeployTarget } from '../model/placement.js';
import { isJob, membersOf, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { Toolchain } from './deps.js';

/** A changed file under a bind mount replaces no task, and most programs read their settings only once. */
export async function noteEditedFiles(
  { connection, manager, docker }: Toolchain,
  project: Project,
  site: DeployTarget,
  remarks: Remarks,
): Promise<void> {
  const bound = membersOf(project).flatMap((member) => {
    const serviceId = deployedAs(member, site)?.id;
    if (serviceId === undefined || isJob(member)) return [];
    return (member.service.volumes ?? []).flatMap(({ type, source = '' }, at) => {
      const file = type === 'bind' && isWithin(source, site.directory) ? docker.filesAt(source, 0)?.[0] : undefined;
      return file?.path === '' && file.isPlain ? { name: member.name, serviceId, source, at, file } : [];
    });
  });
  if (bound.length === 0) return;
  const filters = { serviceIds: bound.map(({ serviceId }) => serviceId), desiredStates: [TaskState.RUNNING] };
  const { tasks } = await connection.control.listTasks({ filters }, connection.call);
  for (const { name, serviceId, source, at, file } of bound) {
    const own = tasks.filter((task) => task.serviceId === serviceId && taskState(task) === TaskState.RUNNING);
    if (!own.some(({ meta }) => msFromTimestamp(meta?.createdAt) < file.changedMs)) continue;
    const remedy = `unless the plan replaces them, run ${swarmctlFor(manager)} service restart ${project.name}_${name}`;
    remarks.note('changed-file', `services.${name}.volumes.${at}`, `${source} has changed since the tasks started`, {
      remedy,
    });
  }
}
