import { posix } from 'node:path';
import { NodeSpec_Availability, parseSwitch, taskState, TaskState, unlessWrong } from '../../../api/index.js';
import { isSwarmError, within } from '../../../base/index.js';
import { openTask } from '../../../rpc/index.js';
import { hasAbility, SINCE_0_13 } from '../../../specs/abilities.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import type { Connection } from '../../connection.js';
import { IMAGE_VOLUME_LABEL } from '../../data/model/index.js';
import { olderLeaderAmong } from '../../leader-abilities.js';
import { localImagesOf, type BuiltImages } from '../model/builds.js';
import { hasComposeDefaults, managersHave } from '../model/defaults.js';
import { volumeKeyFor } from '../model/mounts.js';
import { deployedAs, deployedContainer, isConstrained, isSpread, type DeployTarget } from '../model/placement.js';
import {
  isGlobal,
  isJob,
  membersOf,
  replicasOf,
  type Declared,
  type NamedService,
  type Project,
} from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { Toolchain } from './deps.js';

/** Time for a node to describe a container. It only yields a note or a label, so a deployment does not wait long. */
const INSPECT_MS = 5_000;

type ImageVolumeDeps = Toolchain & { readonly built?: BuiltImages; readonly services?: readonly string[] | undefined };

/** What the engine says about an image or a container. */
interface Inspected {
  readonly Config?: { readonly Volumes?: object | null } | null;
}

/**
 * Turns each `VOLUME` of a new service's image into a named volume. Compose passes such a volume on to the next
 * container, but each task would get an empty one. For an existing service, or an image that is unknown here, the node
 * reports the anonymous volumes instead, and the leader keeps them.
 */
export async function withImageVolumes(
  deps: ImageVolumeDeps,
  project: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<Project> {
  const volumes: Record<string, Declared> = { ...project.volumes };
  const services = { ...project.services };
  const members = membersOf(project).filter((member) => !isJob(member));
  const localImageOf = localImages(deps, project);
  const declared = await Promise.all(
    members.map(async (member) => declaredFor(deps, member, deployTarget, await localImageOf(member))),
  );
  for (const [at, member] of members.entries()) {
    const { name, service } = member;
    const earlier = namedEarlier(member, deployTarget);
    const mounts = [...(service.volumes ?? [])];
    const targets = [...new Set([...(declared[at] ?? []), ...earlier.keys()])].filter(
      (path) => !isMounted(member, path),
    );
    for (const target of targets.sort()) {
      if (!earlier.has(target) && isLeftToSwarm(member, target, deployTarget)) continue;
      const key = volumeKeyFor(name, target, volumes);
      const volume = earlier.get(target) ?? (getsNamedVolumes(member, deployTarget) ? `${project.name}_${key}` : '');
      if (volume === '' || !isSingle(member)) {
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
    services[name] = { ...service, volumes: mounts, ...(needsLabel(member, deployTarget, hasUnnamed) && { deploy }) };
  }
  return { ...project, services, volumes };
}

/**
 * Pulls the missing images of new services, to learn their volumes. It skips services that may not run on this node,
 * unless a stock or older node would lose their files. Failures are ignored: the nodes may have the image, or a login.
 * @returns whether the project has services whose image volumes get names.
 */
export async function pullNewImages(
  deps: ImageVolumeDeps,
  project: Project,
  deployTarget: DeployTarget,
): Promise<boolean> {
  const newServices = membersOf(project).filter((member) => !isJob(member) && getsNamedVolumes(member, deployTarget));
  const availability = deployTarget.nodes.find(({ id }) => id === deployTarget.nodeId)?.spec?.availability;
  const localImageOf = localImages(deps, project);
  const mayLeaveOut = allNodesReport(deployTarget);
  const pulled = new Set<string>();
  for (const member of mayLeaveOut && availability === NodeSpec_Availability.DRAIN ? [] : newServices) {
    const { image } = member.service;
    if (image === undefined || pulled.has(image) || (mayLeaveOut && isConstrained(member))) continue;
    if (deps.services?.includes(member.name) === false || (await localImageOf(member)) !== undefined) continue;
    pulled.add(image);
    await deps.report({ kind: 'pulling', image });
    await deps.docker.run(['pull', '--quiet', '--', image], {}, deps.connection.signal);
    await deps.report({ kind: 'pulled', image });
  }
  return newServices.length > 0;
}

/** Whether the service is new, and may get named volumes for those of its image. */
function getsNamedVolumes(member: NamedService, deployTarget: DeployTarget): boolean {
  const hasOlderLeader = olderLeaderAmong(deployTarget.nodes) !== undefined;
  return deployedAs(member, deployTarget) === undefined && mayKeep(member) && !hasOlderLeader;
}

/**
 * Whether the leader keeps this anonymous volume, so that it must get no name. A name would hide the files that a
 * removed service has left, and would not pin a spread service to its node.
 */
function isLeftToSwarm(member: NamedService, target: string, deployTarget: DeployTarget): boolean {
  if (!mayKeep(member)) return false;
  const service = `${member.project.name}_${member.name}`;
  if (deployTarget.records.some(({ keptFor }) => keptFor?.service === service && keptFor.target === target))
    return true;
  return allNodesReport(deployTarget) && (!getsNamedVolumes(member, deployTarget) || isSpread(member));
}

/**
 * Whether the service needs the label that keeps anonymous volumes. One with the Compose defaults keeps them anyway.
 */
function needsLabel(member: NamedService, deployTarget: DeployTarget, hasUnnamed: boolean): boolean {
  if (hasComposeDefaults(member, deployTarget) || !isSingle(member)) return false;
  const hasLabel = deployedAs(member, deployTarget)?.spec?.annotations?.labels[DATA_KEEP_LABEL] !== undefined;
  return hasLabel || (hasUnnamed && managersHave(SINCE_0_13, deployTarget));
}

/** Whether all nodes report the anonymous volumes of their tasks. */
function allNodesReport({ nodes }: DeployTarget): boolean {
  return nodes.every((node) => hasAbility(node, SINCE_0_13));
}

/** Whether the service has at most one task, and has not opted out of keeping anonymous volumes. */
function mayKeep(member: NamedService): boolean {
  const value = member.service.deploy?.labels?.[DATA_KEEP_LABEL] ?? 'true';
  return isSingle(member) && unlessWrong(() => parseSwitch(DATA_KEEP_LABEL, value)) !== false;
}

function isSingle({ service }: NamedService): boolean {
  return !isGlobal(service) && replicasOf(service) <= 1;
}

function isMounted({ service }: NamedService, target: string): boolean {
  const tmpfs = (service.tmpfs ?? []).map((text) => text.split(':')[0] ?? '');
  return [...(service.volumes ?? []).map((mount) => mount.target), ...tmpfs].some((path) => cleaned(path) === target);
}

/** The names that an earlier deployment gave to the image's volumes, by mount path. */
function namedEarlier(member: NamedService, deployTarget: DeployTarget): ReadonlyMap<string, string> {
  const mounts = deployedContainer(member, deployTarget)?.mounts ?? [];
  const named = mounts.filter(({ volumeOptions }) => volumeOptions?.labels[IMAGE_VOLUME_LABEL] !== undefined);
  return new Map(named.map(({ target, source }) => [target, source]));
}

/** The paths of the image's volumes. If this machine lacks the image, the container of a task knows them. */
async function declaredFor(
  deps: ImageVolumeDeps,
  member: NamedService,
  deployTarget: DeployTarget,
  local?: Inspected,
): Promise<readonly string[]> {
  const id = deployedAs(member, deployTarget)?.id;
  const found = local ?? (id === undefined ? undefined : await containerOf(deps.connection, id));
  return Object.keys(found?.Config?.Volumes ?? {}).map(cleaned);
}

/** Finds the image of a service on this machine. It asks the engine once for each name. */
function localImages({ engine, connection, built }: ImageVolumeDeps, project: Project) {
  const own = new Map(localImagesOf(project).flatMap(({ name, users }) => users.map((user) => [user.name, name])));
  const answers = new Map<string, Promise<Inspected | undefined>>();
  return ({ name, service }: NamedService): Promise<Inspected | undefined> => {
    const image = built?.get(name)?.equivalentId ?? built?.get(name)?.name ?? own.get(name) ?? service.image ?? '';
    const path = `/images/${encodeURIComponent(image)}/json`;
    const answer =
      answers.get(path) ??
      unlessRefused(connection, engine.json<Inspected>({ method: 'GET', path }, connection.signal));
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

function cleaned(path: string): string {
  return posix.resolve('/', path);
}
