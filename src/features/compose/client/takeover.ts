import {
  AdoptedFolderSchema,
  containerOfSpec,
  create,
  isSwarmImage,
  plainNotice,
  TakeoverRequestSchema,
  warningNotice,
  type ContainerDifference,
  type Notice,
  type StackItem,
  type StackPlan,
  type TakeoverRequest,
} from '../../../api/index.js';
import { Code, errorText, isSwarmError } from '../../../base/index.js';
import { longCall } from '../../connection.js';
import { isPerSlot } from '../../data/model/index.js';
import type { MatchedContainer } from '../model/adoption.js';
import { discardedOf, type LargeFiles } from '../model/left-behind.js';
import { nodePathOf, pinningVolumesOf, projectNodeIdOf } from '../model/placement.js';
import { namedServicesOf } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import { comparisonRequest, takeoverDifferences } from '../model/takeover-differences.js';
import { checkTroubledContainers } from '../model/troubled-containers.js';
import type { ProjectDeps } from './compose-cli.js';
import type { Prepared } from './prepare.js';

/**
 * The least time that the stack gets to start in a takeover, even if a slow build has used up the user's timeout. By
 * then the takeover has stopped the application, so giving up too early would cause an outage for nothing.
 */
const TAKEOVER_MS_MIN = 60_000;

/**
 * How long the stack may take to start in a takeover: what is left of the user's timeout, but at least a minute if the
 * timeout allows that. Undefined without a timeout, and the leader then decides.
 */
export function takeoverTimeMs(timeoutMs: number | undefined, leftMs: number): number | undefined {
  return timeoutMs && Math.ceil(Math.min(timeoutMs, Math.max(leftMs, TAKEOVER_MS_MIN)));
}

/**
 * Makes the takeover request that is sent to the leader with the stack. Undefined if the deployment takes no project
 * over.
 */
export function takeoverRequest(
  { deployTarget, folders, claims, opened }: Prepared,
  timeoutMs = 0,
  largeFiles?: LargeFiles,
): TakeoverRequest | undefined {
  const { adopted, takeoverContainers } = deployTarget;
  if (adopted === undefined || takeoverContainers === undefined) return undefined;
  return create(TakeoverRequestSchema, {
    project: { ...adopted, folders: folders.bound.map((folder) => create(AdoptedFolderSchema, folder)) },
    containerIds: takeoverContainers.map(({ id }) => id),
    claims: [...claims.keys()],
    timeoutMs,
    variables: opened.variables,
    ...discardedOf(opened.takeover?.matches ?? [], largeFiles),
  });
}

/**
 * Has the project's node compare Compose's containers with the new specs, and returns the differences as lines for the
 * plan. If the node or the leader cannot do that, only the client's own comparison is returned, with a warning.
 * @param remarks takes the obstacles for containers that are unhealthy or keep restarting.
 */
export async function compareWithCompose(
  { connection }: Pick<ProjectDeps, 'connection'>,
  { project, deployTarget }: Prepared,
  matches: readonly MatchedContainer[],
  items: readonly StackItem[],
  remarks: Remarks,
): Promise<readonly Notice[]> {
  const nodeId = projectNodeIdOf(deployTarget);
  const hostname = deployTarget.hostnames.get(nodeId) ?? nodeId;
  const request = comparisonRequest(project, { nodeId, matches }, items);
  const linesOf = (reported: readonly ContainerDifference[]): readonly Notice[] => [
    ...takeoverDifferences(project, matches, reported).map(plainNotice),
    ...checkTroubledContainers(project, { hostname, matches, reported }, remarks),
  ];
  try {
    const { differences } = await connection.adoptions.compareProject(request, longCall(connection));
    return linesOf(differences);
  } catch (error) {
    if (!isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
    const warning = warningNotice(`only images, variables, ports and replicas were compared: ${errorText(error)}`);
    return [...linesOf([]), warning];
  }
}

/**
 * Returns an obstacle for each service of a takeover that has no node in the plan, or would start on a node without its
 * files. An ordinary deployment may wait for a node, but a takeover would wait while the application is down.
 */
export function takeoverObstacles({ project, deployTarget }: Prepared, { steps }: StackPlan): readonly string[] {
  if (deployTarget.takeoverContainers === undefined) return [];
  const projectNodeId = projectNodeIdOf(deployTarget);
  return namedServicesOf(project).flatMap((namedService) => {
    const name = `${project.name}_${namedService.name}`;
    const slots = steps.flatMap((step) => (step.name === name ? (step.plan?.slots ?? []) : []));
    const starts = slots.flatMap(({ start }) => start ?? []);
    const unplaced = starts.find(({ nodeId }) => nodeId === '');
    if (unplaced !== undefined) return `no node can run ${name} (${unplaced.error}): correct that first`;
    // Compose cannot have used the volume of a slot.
    const pinning = pinningVolumesOf(namedService, deployTarget).filter((volume) => !isPerSlot(volume.name));
    const hasFiles =
      deployTarget.adopted?.services.includes(namedService.name) && (pinning.length > 0 || nodePathOf(namedService));
    if (!hasFiles || starts.length === 0 || starts.some(({ nodeId }) => nodeId === projectNodeId)) return [];
    return `${name} would start on ${starts[0]?.hostname}, but its files are on ${deployTarget.hostnames.get(projectNodeId)}: correct its placement`;
  });
}

/**
 * Before a takeover stops the containers, has the nodes pull the images of their planned tasks, to keep the outage
 * short.
 */
export async function fetchImages(
  { connection }: Pick<ProjectDeps, 'connection'>,
  { deployTarget }: Prepared,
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
  await connection.adoptions.prepareTakeover({ nodeId: projectNodeIdOf(deployTarget), images }, connection.stream);
}
