import { msFromTimestamp, taskState, TaskState, type StackItem } from '../../../api/index.js';
import { argv, commandLine, isWithin } from '../../../base/index.js';
import { listInventory } from '../../inventory/client/index.js';
import { checkPorts, refusalText } from '../../inventory/model/port-conflicts.js';
import { newPortUses } from '../../inventory/model/port-uses.js';
import { swarmctlFor } from '../../manager-address.js';
import { deployedAs, type DeployTarget } from '../model/placement.js';
import { isJob, namedServicesOf, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';
import type { Toolchain } from './deps.js';

interface Publishing {
  readonly items: readonly StackItem[];
  readonly deployTarget: DeployTarget;
}

/** Refuses to publish a new port that a container or another program on a node already listens on. */
export async function checkHeldPorts(
  deps: Pick<ProjectDeps, 'only' | 'mayBindFolders' | 'compose' | 'connection'>,
  { items, deployTarget }: Publishing,
  remarks: Remarks,
): Promise<void> {
  // A one-off command (`only`) and --print (`mayBindFolders` is false) publish no port, so they need no check.
  if (deps.only !== undefined || deps.mayBindFolders === false) return;
  const { stack } = deps.compose.invocation;
  const specs = items.flatMap(({ object }) => (object.case === 'service' ? object.value : []));
  const verdict = await checkPorts(
    newPortUses(specs, deployTarget),
    (query) => listInventory(deps.connection, query),
    new Set(deployTarget.takeoverContainers?.map(({ id }) => id)),
  );
  const keyOf = (service: string): string => `services.${service.slice(stack.length + 1)}.ports`;
  for (const { service, text } of verdict.warnings) remarks.note('held-port', keyOf(service), text);
  for (const conflict of verdict.conflicts) {
    // A deployment takes over only one project.
    const holders = deployTarget.takeoverContainers === undefined ? conflict.holders : [];
    const takeovers = [...new Set(holders.map(({ project }) => project).filter(Boolean))].map(
      (project) =>
        `if ${project} is this project, adopt it with ${commandLine([...argv`swarmctl stack deploy ${stack}`, `--adopt=${project}`])}`,
    );
    remarks.refuse(keyOf(conflict.service), [refusalText(conflict), ...takeovers].join('; '));
  }
}

/**
 * Notes bind-mounted files that were edited after their tasks started, and advises a restart. Such an edit does not
 * change the spec, so it replaces no task, and most programs read their configuration only at their start.
 */
export async function noteEditedFiles(
  { connection, manager, docker }: Pick<Toolchain, 'connection' | 'manager' | 'docker'>,
  project: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<void> {
  const bound = namedServicesOf(project).flatMap((namedService) => {
    const serviceId = deployedAs(namedService, deployTarget)?.id;
    if (serviceId === undefined || isJob(namedService)) return [];
    return (namedService.service.volumes ?? []).flatMap(({ type, source = '' }, at) => {
      const file =
        type === 'bind' && isWithin(source, deployTarget.directory) ? docker.filesAt(source, 0)?.[0] : undefined;
      return file?.path === '' && file.isPlain ? { name: namedService.name, serviceId, source, at, file } : [];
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
