import { posix } from 'node:path';
import { NodeSpec_Availability, parseSwitch, taskState, TaskState, unlessWrong } from '../../../api/index.js';
import { Code, isSwarmError, within } from '../../../base/index.js';
import { openTask } from '../../../rpc/index.js';
import { hasAbility, SINCE_0_13 } from '../../../specs/abilities.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import type { Connection } from '../../connection.js';
import { IMAGE_VOLUME_LABEL } from '../../data/model/index.js';
import { isLeaderStock } from '../../leader-abilities.js';
import { localImagesOf, type BuiltImages } from '../model/builds.js';
import { hasComposeDefaults, managersRunSwarmd } from '../model/defaults.js';
import { volumeKeyFor } from '../model/mounts.js';
import { deployedAs, deployedContainer, isConstrained, isSpread, type DeployTarget } from '../model/placement.js';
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

/** The timeout for inspecting a task's container. It is short, because the answer only leads to a note or a label. */
const INSPECT_MS = 5_000;

type ImageVolumeDeps = Toolchain & { readonly built?: BuiltImages; readonly services?: readonly string[] | undefined };

/** What the engine says about an image or a container. */
interface Inspected {
  readonly Config?: { readonly Volumes?: object | null } | null;
}

/**
 * Turns each `VOLUME` of a new service's image into a named volume. Compose passes such an anonymous volume on to the
 * next container, but in a swarm each new task would get an empty volume. An existing service, or a service whose image
 * this machine lacks, gets no names. Its node reports the anonymous volumes instead, and the leader mounts them in
 * later tasks.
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
  const declared = await Promise.all(
    namedServices.map(async (namedService) =>
      declaredFor(deps, namedService, deployTarget, await localImageOf(namedService)),
    ),
  );
  for (const [at, namedService] of namedServices.entries()) {
    const { name, service } = namedService;
    const earlier = namedEarlier(namedService, deployTarget);
    const mounts = [...(service.volumes ?? [])];
    const targets = [...new Set([...(declared[at] ?? []), ...earlier.keys()])].filter(
      (path) => !isMounted(namedService, path),
    );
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
 * Pulls the missing images of new services, to learn their `VOLUME`s. It skips services that may not run on the
 * manager, unless the swarm has a node that does not report anonymous volumes, where their files would be lost. A
 * failed pull is ignored, because the nodes may have the image or a login for it.
 * @returns whether the project has new services whose image's volumes get names.
 */
export async function pullNewImages(
  deps: ImageVolumeDeps,
  project: Project,
  deployTarget: DeployTarget,
): Promise<boolean> {
  const newServices = namedServicesOf(project).filter(
    (namedService) => !isJob(namedService) && getsNamedVolumes(namedService, deployTarget),
  );
  const availability = deployTarget.nodes.find(({ id }) => id === deployTarget.nodeId)?.spec?.availability;
  const localImageOf = localImages(deps, project);
  const mayLeaveOut = allNodesReport(deployTarget);
  const pulled = new Set<string>();
  for (const namedService of mayLeaveOut && availability === NodeSpec_Availability.DRAIN ? [] : newServices) {
    const { image } = namedService.service;
    if (image === undefined || pulled.has(image) || (mayLeaveOut && isConstrained(namedService))) continue;
    if (deps.services?.includes(namedService.name) === false || (await localImageOf(namedService)) !== undefined)
      continue;
    pulled.add(image);
    await deps.report({ kind: 'pulling', image });
    await deps.docker.run(['pull', '--quiet', '--', image], {}, deps.connection.signal);
    await deps.report({ kind: 'pulled', image });
  }
  return newServices.length > 0;
}

/**
 * Whether the `VOLUME`s of the service's image may become named volumes. That needs a new service with at most one
 * task.
 */
function getsNamedVolumes(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const hasOlderLeader = isLeaderStock(deployTarget.nodes);
  return deployedAs(namedService, deployTarget) === undefined && mayKeep(namedService) && !hasOlderLeader;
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

/**
 * Whether all nodes are new enough to report the anonymous volumes of their tasks, which lets the leader pass those
 * volumes on to later tasks.
 */
function allNodesReport({ nodes }: DeployTarget): boolean {
  return nodes.every((node) => hasAbility(node, SINCE_0_13));
}

/** Whether the service has at most one task, and has not opted out of keeping anonymous volumes. */
function mayKeep(namedService: NamedService): boolean {
  const value = namedService.service.deploy?.labels?.[DATA_KEEP_LABEL] ?? 'true';
  return isSingle(namedService) && unlessWrong(() => parseSwitch(DATA_KEEP_LABEL, value)) !== false;
}

function isSingle({ service }: NamedService): boolean {
  return !isGlobal(service) && replicasOf(service) <= 1;
}

function isMounted({ service }: NamedService, target: string): boolean {
  const tmpfs = (service.tmpfs ?? []).map((text) => text.split(':')[0] ?? '');
  return [...(service.volumes ?? []).map((mount) => mount.target), ...tmpfs].some((path) => cleaned(path) === target);
}

/** The names that an earlier deployment gave to the image's volumes, by mount path. */
function namedEarlier(namedService: NamedService, deployTarget: DeployTarget): ReadonlyMap<string, string> {
  const mounts = deployedContainer(namedService, deployTarget)?.mounts ?? [];
  const named = mounts.filter(({ volumeOptions }) => volumeOptions?.labels[IMAGE_VOLUME_LABEL] !== undefined);
  return new Map(named.map(({ target, source }) => [target, source]));
}

/**
 * The paths of the `VOLUME`s of the service's image. If this machine lacks the image, they are read from the container
 * of a running task.
 */
async function declaredFor(
  deps: ImageVolumeDeps,
  namedService: NamedService,
  deployTarget: DeployTarget,
  local?: Inspected,
): Promise<readonly string[]> {
  const id = deployedAs(namedService, deployTarget)?.id;
  const found = local ?? (id === undefined ? undefined : await containerOf(deps.connection, id));
  return Object.keys(found?.Config?.Volumes ?? {}).map(cleaned);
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
