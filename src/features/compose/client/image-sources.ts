import {
  engineArchitecture,
  isSwarmImage,
  nodeMatches,
  parseConstraints,
  shownNodeName,
  unlessWrong,
  type Node,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { isStock } from '../../../specs/node-programs.js';
import { architectureOf } from '../../images/client/receivers.js';
import { registryAnswer, type RegistryAnswer } from '../../images/client/registry.js';
import { isImageOf, plainName, referenceIn } from '../../images/model/image-names.js';
import { localImagesOf, repositoryOf, withPushed } from '../model/builds.js';
import { hasComposeDefaults } from '../model/defaults.js';
import { deployedImage, pinnedNodeOf, type DeployTarget } from '../model/placement.js';
import { mapValues, namedServicesOf, type NamedService, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';

/** The values of `pull_policy` with which Compose builds an image only if it cannot pull it. */
const PULLING_POLICY = /^(always|missing|if_not_present|daily|weekly|every_)/;

/**
 * Decides for each service with both `image` and `build` whether its image is pulled or built. A build is copied to the
 * nodes. Only `--push` makes it go to a registry, because a push cannot be taken back, and `docker compose up` never
 * pushes. In the returned project, a pulled service has no `build`, and a pushed build has `isPushed`.
 */
export async function withImageSources(
  deps: ProjectDeps,
  project: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<Project> {
  const builders = namedServicesOf(project).filter(({ service }) => service.build !== undefined && service.image);
  const byImage = [...Map.groupBy(builders, ({ service }) => plainName(service.image ?? ''))];
  const pulled = await Promise.all(
    byImage.map(async ([image, users]) => ((await isPulled(deps, image, users, deployTarget, remarks)) ? users : [])),
  );
  const pulledNames = new Set(pulled.flat().map(({ name }) => name));
  const services = mapValues(project.services, (service, name) => {
    const { build: _, ...unbuilt } = service;
    return pulledNames.has(name) ? unbuilt : service;
  });
  if (deps.wantsPush !== true) return { ...project, services };
  for (const one of builders.filter(({ name }) => !pulledNames.has(name))) {
    if (!isSwarmImage(repositoryOf(one, true)) || one.service.image?.includes('/') !== true) continue;
    const text = "it names no registry's host, so the build is copied to the nodes and not pushed";
    remarks.note('unpushed-image', `services.${one.name}.image`, text, { remedy: 'for Docker Hub, write docker.io/' });
  }
  return withPushed({ ...project, services });
}

/** Whether the services that build this image take it from its registry instead, as their `pull_policy` allows. */
async function isPulled(
  deps: ProjectDeps,
  image: string,
  users: readonly NamedService[],
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<boolean> {
  const policies = users.map(({ service }) => service.pull_policy ?? '');
  const mayPull = !policies.includes('build') && policies.some((policy) => PULLING_POLICY.test(policy));
  if (!mayPull || referenceIn(image) === undefined) return false;
  const runsPulled = (one: NamedService): boolean => isImageOf(deployedImage(one, deployTarget), image);
  const isNamed = (one: NamedService, isPushed: boolean): boolean =>
    deployedImage(one, deployTarget).startsWith(`${repositoryOf(one, isPushed)}:`);
  const runningBuilds = users.filter((one) => !runsPulled(one) && (isNamed(one, true) || isNamed(one, false)));
  // A service that was deployed with a built image, and lacks the Compose defaults, does not change to a pulled image.
  if (runningBuilds.some((one) => !hasComposeDefaults(one, deployTarget))) return false;
  if (users.some(runsPulled)) return true;
  const answer = await registryAnswer(deps.connection, deps.engine, image);
  if (answer.kind === 'denied' && deps.withRegistryAuth === true) return isFoundByDocker(deps, image);
  // Without an answer, services that run a build go on doing so. For others it is unknown which code they should run.
  if (answer.kind === 'failed' && runningBuilds.length === 0) refuseUnanswered(deps, users, answer, remarks);
  return answer.kind === 'found';
}

function refuseUnanswered(
  { services }: ProjectDeps,
  users: readonly NamedService[],
  { reason }: Extract<RegistryAnswer, { kind: 'failed' }>,
  remarks: Remarks,
): void {
  const text = `the registry has not said whether it has the image (${reason}): try again, or set pull_policy: build`;
  for (const { name } of users.filter((one) => services?.includes(one.name) ?? true))
    remarks.refuse(`services.${name}.pull_policy`, text);
}

/** Whether the docker command finds the image in its registry. It may have a login that the swarm lacks. */
export async function isFoundByDocker(
  { connection, docker }: Pick<ProjectDeps, 'connection' | 'docker'>,
  image: string,
): Promise<boolean> {
  return (await docker.run(['buildx', 'imagetools', 'inspect', '--raw', image], {}, connection.signal)).code === 0;
}

/**
 * Refuses to copy a build that names a registry, if the copy would miss nodes that could pull it from there. A service
 * that already runs a copy loses no node.
 * @param names the services that the deployment changes.
 */
export function checkCopies(
  project: Project,
  names: readonly string[],
  deployTarget: DeployTarget,
  remarks: Remarks,
): void {
  for (const { builder, repository, users } of localImagesOf(project)) {
    const source = users.find(({ name }) => name === builder);
    if (source === undefined || repository === repositoryOf(source, true)) continue;
    for (const user of users) {
      if (!names.includes(user.name) || isSwarmImage(deployedImage(user, deployTarget))) continue;
      const gap = gapOfCopy(source, nodesFor(user, deployTarget));
      if (gap === undefined) continue;
      const remedy = `add --push to publish it as ${repositoryOf(source, true)}, or remove the registry from image to do without those nodes`;
      remarks.refuse(`services.${user.name}.image`, `a copy of its build ${gap}: ${remedy}`);
    }
  }
}

/** Why a copied image would not run on all of these nodes. Undefined if it would. */
function gapOfCopy({ service }: NamedService, nodes: readonly Node[]): string | undefined {
  const stock = nodes.filter(isStock).map(shownNodeName);
  if (stock.length > 0) return `cannot reach stock Docker on ${listOf(stock)}`;
  const platforms = service.platform === undefined ? (service.build?.platforms ?? []) : [];
  const built = platforms.map((one) => engineArchitecture(one.split('/')[1] ?? ''));
  const needed = new Set(nodes.map((node) => engineArchitecture(architectureOf(node))));
  const both = [...needed].filter((one) => built.includes(one)).sort();
  return both.length > 1 ? `runs on only one of ${listOf(both)}` : undefined;
}

/** The nodes on which the Compose file lets the service run. */
function nodesFor(user: NamedService, deployTarget: DeployTarget): readonly Node[] {
  const pinned = pinnedNodeOf(user, deployTarget)?.nodeId;
  const constraints = unlessWrong(() => parseConstraints(user.service.deploy?.placement?.constraints ?? [])) ?? [];
  return deployTarget.nodes.filter((node) => (pinned ?? node.id) === node.id && nodeMatches(constraints, node));
}
