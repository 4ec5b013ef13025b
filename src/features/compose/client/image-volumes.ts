import { posix } from 'node:path';
import { containerOfSpec, taskState, TaskState, type Mount } from '../../../api/index.js';
import { Code, isSwarmError, within } from '../../../base/index.js';
import { openTask } from '../../../rpc/index.js';
import { isKeptMount } from '../../../specs/kept-mounts.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import type { Connection } from '../../connection.js';
import { declinesToKeep, IMAGE_VOLUME_LABEL, isImageMount, isOfOtherImage } from '../../data/model/index.js';
import { isLeaderStock } from '../../leader-abilities.js';
import { localImagesOf, type BuiltImages } from '../model/builds.js';
import { hasComposeDefaults, managersRunSwarmd } from '../model/defaults.js';
import { leaveVolume } from '../model/dropped-volumes.js';
import { volumeKeyFor } from '../model/mounts.js';
import { deployedAs, deployedContainer, deployedImage, isSpread, type DeployTarget } from '../model/placement.js';
import {
  isGlobal,
  isJob,
  namedServicesOf,
  replicasOf,
  type Declared,
  type NamedService,
  type Project,
} from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { Toolchain } from './deps.js';
import { hasBackedUpVolume } from './service-backups.js';

/** The timeout for inspecting a task's container. It is short, because the answer only leads to a note or a label. */
const INSPECT_MS = 5_000;

type ImageVolumeDeps = Toolchain & { readonly built?: BuiltImages; readonly services?: readonly string[] | undefined };

/** What the engine says about an image or a container. */
interface Inspected {
  readonly Config?: { readonly Volumes?: object | null } | null;
}

interface ImageVolumes {
  /** The paths of the image's `VOLUME`s. */
  readonly declared: readonly string[];
  /** The deployed mounts whose paths are not among these any more. */
  readonly dropped: readonly Mount[];
  /** Whether these are the paths of an image that replaces the deployed one. */
  readonly isNew: boolean;
}

/**
 * Mounts the named volumes for the `VOLUME`s of images. Usually there are none: the node reports its task's anonymous
 * volumes, and the leader mounts them in later tasks. A name that a service has got stays.
 *
 * A volume whose path a new image does not declare is no longer mounted. If this machine cannot know that image, the
 * mount stays in the spec, and the node leaves it out.
 */
export async function withImageVolumes(
  deps: ImageVolumeDeps,
  project: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<Project> {
  const volumes: Record<string, Declared> = { ...project.volumes };
  const services = { ...project.services };
  const namedServices = namedServicesOf(project).filter((namedService) => !isJob(namedService));
  const localImageOf = localImages(deps, project);
  const images = await Promise.all(
    namedServices.map(async (namedService) =>
      imageVolumesOf(deps, namedService, deployTarget, await localImageOf(namedService)),
    ),
  );
  for (const [at, namedService] of namedServices.entries()) {
    const { name, service } = namedService;
    const { declared = [], dropped = [], isNew = false } = images[at] ?? {};
    for (const mount of dropped) leaveVolume(namedService, mount, deployTarget, remarks);
    const earlier = new Map([
      ...(isNew ? namedBefore(namedService, declared, deployTarget) : []),
      ...namedEarlier(namedService, deployTarget).filter(([target]) => !dropped.some((one) => one.target === target)),
    ]);
    const mounts = [...(service.volumes ?? [])];
    const targets = [...new Set([...declared, ...earlier.keys()])].filter((path) => !isMounted(namedService, path));
    for (const target of targets.sort()) {
      if (!earlier.has(target) && isLeftToSwarm(namedService, target, deployTarget)) continue;
      const key = volumeKeyFor(name, target, volumes);
      const volume =
        earlier.get(target) ?? (getsNamedVolumes(namedService, deployTarget) ? `${project.name}_${key}` : '');
      if (volume === '' || !isSingle(namedService)) {
        const remedy = 'to keep files there, mount a named volume, and copy the current ones with swarmctl task cp';
        remarks.note('empty-volume', `services.${name}.image`, 'each new task gets an empty', {
          about: target,
          remedy,
        });
        continue;
      }
      volumes[key] = { name: volume, labels: { [IMAGE_VOLUME_LABEL]: 'true' } };
      mounts.push({ type: 'volume', source: key, target });
    }
    const deploy = { ...service.deploy, labels: { [DATA_KEEP_LABEL]: 'true', ...service.deploy?.labels } };
    const hasUnnamed = targets.some((target) => !earlier.has(target));
    services[name] = {
      ...service,
      volumes: mounts,
      ...(needsLabel(namedService, deployTarget, hasUnnamed) && { deploy }),
    };
  }
  return { ...project, services, volumes };
}

/**
 * Pulls images to learn their `VOLUME`s: the missing ones of services that get named volumes, and the new ones of
 * services that have such volumes. A failed pull is ignored, because the nodes may have the image or a login for it.
 * @returns whether the project has such services.
 */
export async function pullNewImages(
  deps: ImageVolumeDeps,
  project: Project,
  deployTarget: DeployTarget,
): Promise<boolean> {
  const newServices = namedServicesOf(project).filter(
    (namedService) => !isJob(namedService) && getsNamedVolumes(namedService, deployTarget),
  );
  const localImageOf = localImages(deps, project);
  // A tag on this machine may be outdated, so these images are pulled even if it has them.
  const changed = namedServicesOf(project).filter(
    (namedService) =>
      deps.built?.has(namedService.name) !== true &&
      hasNewImage(deps, namedService, deployTarget) &&
      hasHadVolumes(namedService, deployTarget),
  );
  const images = new Set(changed.flatMap(({ service }) => service.image ?? []));
  for (const namedService of newServices) {
    const { image } = namedService.service;
    if (image === undefined) continue;
    if (deps.services?.includes(namedService.name) !== false && (await localImageOf(namedService)) === undefined)
      images.add(image);
  }
  for (const image of images) {
    await deps.report({ kind: 'pulling', image });
    await deps.docker.run(['pull', '--quiet', '--', image], {}, deps.connection.signal);
    await deps.report({ kind: 'pulled', image });
  }
  return newServices.length + changed.length > 0;
}

/** Whether this deployment gives an existing service another image. That is not known of an image before its build. */
function hasNewImage(deps: ImageVolumeDeps, namedService: NamedService, deployTarget: DeployTarget): boolean {
  const { name, service, project } = namedService;
  if (deployedAs(namedService, deployTarget) === undefined || deps.services?.includes(name) === false) return false;
  const isLocal = localImagesOf(project).some(({ users }) => users.some((user) => user.name === name));
  const image = isLocal ? deps.built?.get(name)?.name : service.image;
  return image !== undefined && image !== deployedImage(namedService, deployTarget);
}

/** Whether the service mounts a volume for an image's `VOLUME`, or may have left one. */
function hasHadVolumes(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const { name, project } = namedService;
  if (isJob(namedService)) return false;
  if (deployedContainer(namedService, deployTarget)?.mounts.some(isImageMount) === true) return true;
  const declared = Object.values(project.volumes ?? {}).map((volume) => volume.name);
  return deployTarget.records.some(
    ({ volume }) => volume.startsWith(`${project.name}_${name}-`) && !declared.includes(volume),
  );
}

/**
 * Whether the `VOLUME`s of a new service's image need names before its first task: a stock node reports no anonymous
 * volume, and the backup job of a volume must cover one that lies inside it.
 */
function getsNamedVolumes(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const isNew = deployedAs(namedService, deployTarget) === undefined;
  const needsNames = !allNodesReport(deployTarget) || hasBackedUpVolume(namedService);
  return isNew && needsNames && mayKeep(namedService) && !isLeaderStock(deployTarget.nodes);
}

/**
 * Whether the volume at `target` stays anonymous, because the leader passes it on from task to task. A new named volume
 * would hide the files that a removed service has left in the anonymous volume. It would also not keep a spread service
 * on the node with its files.
 */
function isLeftToSwarm(namedService: NamedService, target: string, deployTarget: DeployTarget): boolean {
  if (!mayKeep(namedService)) return false;
  const service = `${namedService.project.name}_${namedService.name}`;
  if (deployTarget.records.some(({ keptFor }) => keptFor?.service === service && keptFor.target === target))
    return true;
  return allNodesReport(deployTarget) && (!getsNamedVolumes(namedService, deployTarget) || isSpread(namedService));
}

/**
 * Whether the service needs `DATA_KEEP_LABEL`, with which the leader passes anonymous volumes on from task to task. A
 * service with the Compose defaults gets that without the label.
 */
function needsLabel(namedService: NamedService, deployTarget: DeployTarget, hasUnnamed: boolean): boolean {
  if (hasComposeDefaults(namedService, deployTarget) || !isSingle(namedService)) return false;
  const hasLabel = deployedAs(namedService, deployTarget)?.spec?.annotations?.labels[DATA_KEEP_LABEL] !== undefined;
  return hasLabel || (hasUnnamed && managersRunSwarmd(deployTarget));
}

/** Whether all nodes report the anonymous volumes of their tasks, so that the leader can pass those on. */
function allNodesReport({ nodes }: DeployTarget): boolean {
  return nodes.every(runsSwarmd);
}

/** Whether the service has at most one task, and has not opted out of keeping anonymous volumes. */
function mayKeep(namedService: NamedService): boolean {
  return isSingle(namedService) && !declinesToKeep(namedService.service.deploy?.labels);
}

function isSingle({ service }: NamedService): boolean {
  return !isGlobal(service) && replicasOf(service) <= 1;
}

function isMounted({ service }: NamedService, target: string): boolean {
  const tmpfs = (service.tmpfs ?? []).map((text) => text.split(':')[0] ?? '');
  return [...(service.volumes ?? []).map((mount) => mount.target), ...tmpfs].some((path) => cleaned(path) === target);
}

/** The paths and names of the image's volumes that the deployed service mounts by name. */
function namedEarlier(namedService: NamedService, deployTarget: DeployTarget): readonly [string, string][] {
  const mounts = deployedContainer(namedService, deployTarget)?.mounts ?? [];
  return mounts.flatMap((mount) => (isImageMount(mount) && !isKeptMount(mount) ? [[mount.target, mount.source]] : []));
}

/** The paths and names of the volumes that the service has left with an earlier image, and that this one declares. */
function namedBefore(
  { name, project }: NamedService,
  declared: readonly string[],
  { records }: DeployTarget,
): readonly [string, string][] {
  const isKept = (target: string): boolean =>
    records.some(({ keptFor }) => keptFor?.service === `${project.name}_${name}` && keptFor.target === target);
  return declared.flatMap((target) => {
    const volume = `${project.name}_${volumeKeyFor(name, target, project.volumes ?? {})}`;
    const isLeft = records.some((record) => record.volume === volume && record.stack === project.name);
    return isLeft && !isKept(target) ? [[target, volume]] : [];
  });
}

/**
 * What is known about the `VOLUME`s of the service's image. If this machine lacks the image, their paths are read from
 * the container of a running task.
 */
async function imageVolumesOf(
  deps: ImageVolumeDeps,
  namedService: NamedService,
  deployTarget: DeployTarget,
  local: Inspected | undefined,
): Promise<ImageVolumes> {
  const { id = '', spec } = deployedAs(namedService, deployTarget) ?? {};
  const running = async () => (id === '' ? undefined : await containerOf(deps.connection, id));
  const declared = pathsOf(local ?? (await running()));
  if (local === undefined || !hasNewImage(deps, namedService, deployTarget))
    return { declared, dropped: [], isNew: false };
  const mounts = containerOfSpec(spec?.task)?.mounts ?? [];
  const lacking = mounts.filter(
    (mount) => isImageMount(mount) && !declared.includes(mount.target) && !isMounted(namedService, mount.target),
  );
  // The leader keeps a mount in the spec after an image has dropped its path, which is no news for the next image.
  const mayBeOld = (mount: Mount): boolean => isKeptMount(mount) && isOfOtherImage(mount);
  const container = lacking.some(mayBeOld) ? await running() : undefined;
  const isOld = (mount: Mount): boolean =>
    mayBeOld(mount) && container !== undefined && !pathsOf(container).includes(mount.target);
  return { declared, dropped: lacking.filter((mount) => !isOld(mount)), isNew: true };
}

function pathsOf(inspected: Inspected | undefined): readonly string[] {
  return Object.keys(inspected?.Config?.Volumes ?? {}).map(cleaned);
}

/** Returns a function that inspects a service's image on the engine that builds. Each image is inspected only once. */
function localImages({ engine, connection, built }: ImageVolumeDeps, project: Project) {
  const own = new Map(localImagesOf(project).flatMap(({ name, users }) => users.map((user) => [user.name, name])));
  const answers = new Map<string, Promise<Inspected | undefined>>();
  return ({ name, service }: NamedService): Promise<Inspected | undefined> => {
    const image = built?.get(name)?.equivalentId ?? built?.get(name)?.name ?? own.get(name) ?? service.image ?? '';
    const path = `/images/${encodeURIComponent(image)}/json`;
    const answer =
      answers.get(path) ?? engine.json<Inspected>({ method: 'GET', path }, connection.signal).catch(unlessLacking);
    answers.set(path, answer);
    return answer;
  };
}

/** Inspects the container of a running task of the service. */
async function containerOf(connection: Connection, serviceId: string): Promise<Inspected | undefined> {
  const { tasks } = await connection.control.listTasks({ filters: { serviceIds: [serviceId] } }, connection.call);
  const task = tasks.find((one) => taskState(one) === TaskState.RUNNING && one.desiredState === TaskState.RUNNING);
  if (task === undefined) return undefined;
  const inspected = within(connection.clock, INSPECT_MS, connection.signal, async (signal) => {
    using tunnel = await openTask(connection.tunnels, task.id, { case: 'inspect', value: '' }, signal);
    return JSON.parse(tunnel.ready.answer) as Inspected;
  });
  return unlessRefused(connection, inspected);
}

function unlessRefused<T>({ signal }: Connection, answer: Promise<T>): Promise<T | undefined> {
  return answer.catch((error: unknown) => {
    if (!isSwarmError(error) || signal.aborted) throw error;
    return undefined;
  });
}

/** Only an answer says that the engine has no such image for this user. A failure would hide the image's volumes. */
function unlessLacking(error: unknown): undefined {
  const answers = [Code.NOT_FOUND, Code.UNIMPLEMENTED, Code.PERMISSION_DENIED, Code.INVALID_ARGUMENT];
  if (!answers.some((code) => isSwarmError(error, code))) throw error;
  return undefined;
}

function cleaned(path: string): string {
  return posix.resolve('/', path);
}
