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
 * Compose hands the volumes that an image declares on to the next container, but each task would get empty ones. So
 * those of a new service get names, which its spec then remembers. If the service exists or its image is unknown here,
 * the node reports its anonymous volumes, and the leader keeps those.
 */
export async function withImageVolumes(
  tools: ImageVolumeDeps,
  project: Project,
  site: DeployTarget,
  remarks: Remarks,
): Promise<Project> {
  const volumes: Record<string, Declared> = { ...project.volumes };
  const services = { ...project.services };
  const members = membersOf(project).filter((member) => !isJob(member));
  const localImageOf = localImages(tools, project);
  const declared = await Promise.all(
    members.map(async (member) => declaredFor(tools, member, site, await localImageOf(member))),
  );
  for (const [at, member] of members.entries()) {
    const { name, service } = member;
    const earlier = namedEarlier(member, site);
    const mounts = [...(service.volumes ?? [])];
    const targets = [...new Set([...(declared[at] ?? []), ...earlier.keys()])].filter(
      (path) => !isMounted(member, path),
    );
    for (const target of targets.sort()) {
      if (!earlier.has(target) && isLeftToSwarm(member, target, site)) continue;
      const key = volumeKeyFor(name, target, volumes);
      const volume = earlier.get(target) ?? (takesNames(member, site) ? `${project.name}_${key}` : '');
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
    services[name] = { ...service, volumes: mounts, ...(needsLabel(member, site, hasUnnamed) && { deploy }) };
  }
  return { ...project, services, volumes };
}

/**
 * Pulls the images of new services that this machine lacks, to learn their volumes. It leaves out what could not run
 * here, unless a stock or older node would lose its files. It ignores failures: the nodes may have the image, or a login.
 * @returns whether the project has services whose images' volumes get names.
 */
export async function pullNewImages(tools: ImageVolumeDeps, project: Project, site: DeployTarget): Promise<boolean> {
  const takers = membersOf(project).filter((member) => !isJob(member) && takesNames(member, site));
  const availability = site.nodes.find(({ id }) => id === site.nodeId)?.spec?.availability;
  const localImageOf = localImages(tools, project);
  const mayLeaveOut = allNodesReport(site);
  const pulled = new Set<string>();
  for (const member of mayLeaveOut && availability === NodeSpec_Availability.DRAIN ? [] : takers) {
    const { image } = member.service;
    if (image === undefined || pulled.has(image) || (mayLeaveOut && isConstrained(member))) continue;
    if (tools.services?.includes(member.name) === false || (await localImageOf(member)) !== undefined) continue;
    pulled.add(image);
    await tools.report({ kind: 'pulling', image });
    await tools.docker.run(['pull', '--quiet', '--', image], {}, tools.connection.signal);
    await tools.report({ kind: 'pulled', image });
  }
  return takers.length > 0;
}

function takesNames(member: NamedService, site: DeployTarget): boolean {
  const hasOlderLeader = olderLeaderAmong(site.nodes) !== undefined;
  return deployedAs(member, site) === undefined && mayKeep(member) && !hasOlderLeader;
}

/** A name would hide the files that a removed service has left, and would not tie a spread one to its node. */
function isLeftToSwarm(member: NamedService, target: string, site: DeployTarget): boolean {
  if (!mayKeep(member)) return false;
  const service = `${member.project.name}_${member.name}`;
  if (site.records.some(({ keptFor }) => keptFor?.service === service && keptFor.target === target)) return true;
  return allNodesReport(site) && (!takesNames(member, site) || isSpread(member));
}

/** Without the defaults, nothing else tells the leader that a service is from a Compose project. */
function needsLabel(member: NamedService, site: DeployTarget, hasUnnamed: boolean): boolean {
  if (hasComposeDefaults(member, site) || !isSingle(member)) return false;
  const hasLabel = deployedAs(member, site)?.spec?.annotations?.labels[DATA_KEEP_LABEL] !== undefined;
  return hasLabel || (hasUnnamed && managersHave(SINCE_0_13, site));
}

function allNodesReport({ nodes }: DeployTarget): boolean {
  return nodes.every((node) => hasAbility(node, SINCE_0_13));
}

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

/** The names that an earlier deployment gave, by path. */
function namedEarlier(member: NamedService, site: DeployTarget): ReadonlyMap<string, string> {
  const mounts = deployedContainer(member, site)?.mounts ?? [];
  const named = mounts.filter(({ volumeOptions }) => volumeOptions?.labels[IMAGE_VOLUME_LABEL] !== undefined);
  return new Map(named.map(({ target, source }) => [target, source]));
}

/** The paths of the image's volumes. If this machine lacks the image, the container of a task knows them. */
async function declaredFor(
  tools: ImageVolumeDeps,
  member: NamedService,
  site: DeployTarget,
  local?: Inspected,
): Promise<readonly string[]> {
  const id = deployedAs(member, site)?.id;
  const found = local ?? (id === undefined ? undefined : await containerOf(tools.connection, id));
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
