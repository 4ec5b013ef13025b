import {
  imageOfSpec,
  INPUT_PARTS_LABEL,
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
import { registryAnswer } from '../../images/client/registry.js';
import type { BuiltImage, BuiltImages, LocalImage } from '../model/builds.js';
import { inputPartsLabel } from '../model/input-parts.js';
import { deployedAs, deployedImage, type DeployTarget } from '../model/placement.js';
import { mapValues, type Named, type NamedService, type Project } from '../model/project.js';
import type { StackFile } from '../model/stack-file.js';
import type { ProjectDeps } from './compose-cli.js';
import { isFoundByDocker } from './image-sources.js';

/**
 * Returns the image that the stack already runs, if it was built from the same inputs, and nodes can still get it.
 * `isHere` says whether the engine that builds has the image too.
 * @param inputs the hash of the inputs of the new build.
 */
export async function unchangedImage(
  deps: ProjectDeps,
  { repository, users }: LocalImage,
  deployTarget: DeployTarget,
  inputs: string | undefined,
): Promise<{ readonly name: string; readonly isHere: boolean } | undefined> {
  const name = users
    .filter((user) => isBuiltFrom(user, deployTarget, inputs))
    .map((user) => deployedImage(user, deployTarget))
    .find((image) => image.startsWith(`${repository}:`));
  if (name === undefined) return undefined;
  const isHere = (await findImage(deps.engine, name, deps.connection.signal)) !== undefined;
  return isHere || (await isSupplied(deps, name, deployTarget)) ? { name, isHere } : undefined;
}

/**
 * Gives each service labels with the hashes of the inputs from which its image was built. The labels change only
 * together with the image, so they alone never cause an update.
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
    const namedService = { name, project, service: project.services[name] ?? {} };
    const keepsImage = deployedImage(namedService, deployTarget) === service.image;
    const labels = keepsImage ? recordedLabels(deployedAs(namedService, deployTarget)) : labelsOf(built.get(name));
    if (Object.keys(labels).length === 0) return service;
    return { ...service, deploy: { ...service.deploy, labels: { ...service.deploy.labels, ...labels } } };
  });
  return { ...file, services };
}

function labelsOf(image: BuiltImage | undefined): Named<string> {
  if (image?.inputs === undefined || image.inputParts === undefined) return {};
  return { [INPUTS_LABEL]: image.inputs, [INPUT_PARTS_LABEL]: inputPartsLabel(image.inputParts) };
}

function recordedLabels(service: Service | undefined): Named<string> {
  const labels = Object.entries(service?.spec?.annotations?.labels ?? {});
  return Object.fromEntries(labels.filter(([key]) => key === INPUTS_LABEL || key === INPUT_PARTS_LABEL));
}

export function isBuiltFrom(user: NamedService, deployTarget: DeployTarget, inputs: string | undefined): boolean {
  return inputs !== undefined && inputs === recordedInputs(deployedAs(user, deployTarget));
}

function recordedInputs(service: Service | undefined): string | undefined {
  return service?.spec?.annotations?.labels[INPUTS_LABEL];
}

/**
 * Whether nodes can certainly still get an image that the engine that builds lacks, from a registry or from a manager.
 * In doubt the new build is deployed, which has the same inputs.
 */
async function isSupplied(deps: ProjectDeps, name: string, deployTarget: DeployTarget): Promise<boolean> {
  const { connection, engine, isAdmin } = deps;
  if (!isSwarmImage(name))
    return (await registryAnswer(connection, engine, name)).kind === 'found' || isFoundByDocker(deps, name);
  // An admin builds on the manager's engine, so it is already known that the manager lacks the image. Other users may
  // not look into that engine, and rely on what the swarm reports.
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
 * Whether no manager seems to have a copied image. One sign is the finding `image-unsupplied`, a problem that the
 * leader records in the history, which users of every role may read. The other sign is that tasks with the image are
 * rejected and none runs: after a restore of the swarm on new machines, that shows earlier than the finding.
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
