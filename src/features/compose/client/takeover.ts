import {
  AdoptedFolderSchema,
  containerOfSpec,
  create,
  isSwarmImage,
  TakeoverRequestSchema,
  type StackItem,
  type StackPlan,
  type TakeoverRequest,
} from '../../../api/index.js';
import { discardedOf, type LargeFiles } from '../model/left-behind.js';
import { Code, errorText, isSwarmError } from '../../../base/index.js';
import { longCall } from '../../connection.js';
import type { Twin } from '../model/adoption.js';
import { homeIdOf, nodePathOf } from '../model/placement.js';
import { localVolumesOf } from '../model/mounts.js';
import { membersOf } from '../model/project.js';
import { comparisonRequest, takeoverDifferences } from '../model/takeover-differences.js';
import type { ProjectDeps } from './compose-cli.js';
import type { Prepared } from './prepare.js';

/** A slow build must not doom a takeover, which fails only after it has stopped the application. */
const TAKEOVER_MS_MIN = 60_000;

/** How long the stack may take to start: what is left of the user's timeout. Without one, the leader decides. */
export function takeoverTimeMs(timeoutMs: number | undefined, leftMs: number): number | undefined {
  return timeoutMs && Math.ceil(Math.min(timeoutMs, Math.max(leftMs, TAKEOVER_MS_MIN)));
}

/** Undefined unless the deployment takes a project over. */
export function takeoverRequest(
  { site, folders, claims, opened }: Prepared,
  timeoutMs = 0,
  largeFiles?: LargeFiles,
): TakeoverRequest | undefined {
  const { adopted, leaving } = site;
  if (adopted === undefined || leaving === undefined) return undefined;
  return create(TakeoverRequestSchema, {
    project: { ...adopted, folders: folders.bound.map((folder) => create(AdoptedFolderSchema, folder)) },
    containerIds: leaving.map(({ id }) => id),
    claims: [...claims.keys()],
    timeoutMs,
    variables: opened.variables,
    ...discardedOf(opened.takeover?.twins ?? [], largeFiles),
  });
}

/** Where the stack would differ from the containers that it takes over. */
export async function compareWithCompose(
  { connection }: ProjectDeps,
  { project, site }: Prepared,
  twins: readonly Twin[],
  items: readonly StackItem[],
): Promise<readonly string[]> {
  const request = comparisonRequest(project, { nodeId: homeIdOf(site), twins }, items);
  try {
    const { differences } = await connection.adoptions.compareProject(request, longCall(connection));
    return takeoverDifferences(project, twins, differences);
  } catch (error) {
    const isOlderLeader = isSwarmError(error, Code.UNIMPLEMENTED);
    if (!isOlderLeader && !isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
    const reason = isOlderLeader ? 'upgrade the managers' : errorText(error);
    const warning = `warning: only images, variables, ports and replicas were compared: ${reason}`;
    return [...takeoverDifferences(project, twins, []), warning];
  }
}

/** Another deployment may wait for a node. A takeover would do so with the application down. */
export function takeoverObstacles({ project, site }: Prepared, { steps }: StackPlan): readonly string[] {
  if (site.leaving === undefined) return [];
  const homeId = homeIdOf(site);
  return membersOf(project).flatMap((member) => {
    const name = `${project.name}_${member.name}`;
    const starts = steps.flatMap(
      (step) => (step.name === name && step.plan?.slots.flatMap(({ start }) => start ?? [])) || [],
    );
    const unplaced = starts.find(({ nodeId }) => nodeId === '');
    if (unplaced !== undefined) return `no node can run ${name} (${unplaced.error}): correct that first`;
    const tied = localVolumesOf(member).filter((volume) => site.looseVolumes?.has(volume.name) !== true);
    const hasFiles = site.adopted?.services.includes(member.name) && (tied.length > 0 || nodePathOf(member));
    if (!hasFiles || starts.length === 0 || starts.some(({ nodeId }) => nodeId === homeId)) return [];
    return `${name} would start on ${starts[0]?.hostname}, but its files are on ${site.hostnames.get(homeId)}: correct its placement`;
  });
}

/** Has the nodes fetch the images of their planned tasks, so that no pull falls into the outage. */
export async function fetchImages(
  { connection }: ProjectDeps,
  { site }: Prepared,
  items: readonly StackItem[],
  { steps }: StackPlan,
): Promise<void> {
  const images = items.flatMap(({ object }) => {
    const spec = object.case === 'service' ? object.value : undefined;
    const container = containerOfSpec(spec?.task);
    if (container === undefined || isSwarmImage(container.image)) return [];
    const slots = steps.flatMap(({ name, plan }) => (name === spec?.annotations?.name && plan?.slots) || []);
    const image = { name: container.image, registryAuth: container.pullOptions?.registryAuth ?? '' };
    return [...new Set(slots.flatMap(({ start }) => start?.nodeId ?? []))].map((nodeId) => ({ ...image, nodeId }));
  });
  await connection.adoptions.prepareTakeover({ nodeId: homeIdOf(site), images }, connection.stream);
}
