import {
  imageOfSpec,
  INPUTS_LABEL,
  isSwarmImage,
  nameOf,
  taskState,
  TaskState,
  type Service,
} from '../../../api/index.js';
import { isSwarmError } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { findImage } from '../../images/client/push.js';
import type { BuiltImages, LocalImage } from '../model/builds.js';
import { deployedAs, deployedImage, type DeployTarget } from '../model/placement.js';
import { mapValues, type Project } from '../model/project.js';
import type { StackFile } from '../model/stack-file.js';
import type { ProjectDeps } from './compose-cli.js';
import { isInRegistry } from './image-sources.js';

/**
 * The image that the stack runs already, if it was built from the same inputs and nodes can still get it.
 * `isHere` says whether the engine that builds has it too.
 */
export async function unchangedImage(
  deps: ProjectDeps,
  { repository, users }: LocalImage,
  deployTarget: DeployTarget,
  inputs: string,
): Promise<{ readonly name: string; readonly isHere: boolean } | undefined> {
  const name = users
    .filter((user) => recordedInputs(deployedAs(user, deployTarget)) === inputs)
    .map((user) => deployedImage(user, deployTarget))
    .find((image) => image.startsWith(`${repository}:`));
  if (name === undefined) return undefined;
  const isHere = (await findImage(deps.engine, name, deps.connection.signal)) !== undefined;
  return isHere || (await isSupplied(deps, name, deployTarget)) ? { name, isHere } : undefined;
}

/**
 * Records in a label of each service what its image was built from. The label changes only together with the image, so
 * it never causes an update by itself.
 */
export function withInputLabels(
  {
    file,
    project,
    deployTarget,
  }: { readonly file: StackFile; readonly project: Project; readonly deployTarget: DeployTarget },
  built: BuiltImages,
): StackFile {
  const services = mapValues(file.services, (service, name) => {
    const member = { name, project, service: project.services[name] ?? {} };
    const keepsImage = deployedImage(member, deployTarget) === service.image;
    const inputs = keepsImage ? recordedInputs(deployedAs(member, deployTarget)) : built.get(name)?.inputs;
    if (inputs === undefined) return service;
    return { ...service, deploy: { ...service.deploy, labels: { ...service.deploy.labels, [INPUTS_LABEL]: inputs } } };
  });
  return { ...file, services };
}

function recordedInputs(service: Service | undefined): string | undefined {
  return service?.spec?.annotations?.labels[INPUTS_LABEL];
}

/** Whether a registry or a manager has an image that the engine that builds lacks. */
async function isSupplied(deps: ProjectDeps, name: string, deployTarget: DeployTarget): Promise<boolean> {
  const { connection, docker, isAdmin } = deps;
  if (!isSwarmImage(name)) {
    if (await isInRegistry(deps, name)) return true;
    // The docker command may have a login that the swarm lacks.
    const { code } = await docker.run(['buildx', 'imagetools', 'inspect', '--raw', name], {}, connection.signal);
    return code === 0;
  }
  // An admin builds on the manager. Other users may not look into its engine, and go by what the swarm reports.
  if (isAdmin) return false;
  const services = deployTarget.services.filter(({ spec }) => imageOfSpec(spec?.task) === name);
  try {
    return services.length > 0 && !(await seemsLost(connection, name, services));
  } catch (error) {
    if (!isSwarmError(error) || connection.signal.aborted) throw error;
    return false;
  }
}

/**
 * Whether no manager seems to have the image. It goes by the findings in the history, which every role may read, and by
 * rejected tasks: after a restore of the swarm on new servers, those appear before the finding.
 */
async function seemsLost(connection: Connection, image: string, services: readonly Service[]): Promise<boolean> {
  const { control, history, clock, call } = connection;
  const [{ entries }, { tasks }] = await Promise.all([
    history.readTimeline({ sinceMs: clock.nowMs(), kinds: ['finding'] }, call),
    control.listTasks({ filters: { serviceIds: services.map(({ id }) => id) } }, call),
  ]);
  const names = services.map(nameOf);
  const isReported = entries.some(
    ({ isOngoing, findingCode, service }) => isOngoing && findingCode === 'image-unsupplied' && names.includes(service),
  );
  const states = tasks.filter(({ spec }) => imageOfSpec(spec) === image).map(taskState);
  return isReported || (states.includes(TaskState.REJECTED) && !states.includes(TaskState.RUNNING));
}
