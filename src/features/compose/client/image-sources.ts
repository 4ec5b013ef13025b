import { isSwarmImage } from '../../../api/index.js';
import { isSwarmError, within } from '../../../base/index.js';
import { CONTAINERS_ABILITY, hasAbility, SINCE_0_11 } from '../../../specs/abilities.js';
import { ADVICE_MS, askRegistry } from '../../images/client/registry.js';
import { isImageOf, plainName, referenceIn } from '../../images/model/image-names.js';
import { repositoryOf, withCopied } from '../model/builds.js';
import { hasComposeDefaults, managersHave } from '../model/defaults.js';
import { deployedImage, type DeployTarget } from '../model/placement.js';
import { mapValues, namedServicesOf, type NamedService, type Project } from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import type { Toolchain } from './deps.js';

/** The values of `pull_policy` with which Compose builds an image only if it cannot pull it. */
const PULLING_POLICY = /^(always|missing|if_not_present|daily|weekly|every_)/;

/**
 * Decides for each service with both `image` and `build` whether its image is pulled, built and pushed, or built and
 * copied to the nodes. In the returned project, a pulled service has no `build`, and a copied build has `isCopied`.
 */
export async function withImageSources(
  deps: Toolchain,
  project: Project,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Promise<Project> {
  const builders = namedServicesOf(project).filter(({ service }) => service.build !== undefined && service.image);
  const byImage = [...Map.groupBy(builders, ({ service }) => plainName(service.image ?? ''))];
  const sources = await Promise.all(
    byImage.map(([image, namedServices]) => sourceOf(deps, image, namedServices, deployTarget)),
  );
  const namesWith = (...wanted: readonly Source[]): readonly string[] =>
    byImage.flatMap(([, namedServices], at) =>
      wanted.includes(sources[at]) ? namedServices.map(({ name }) => name) : [],
    );
  for (const name of namesWith('published')) {
    const text = 'its registry has an image of this name, so the build is copied to the nodes and not pushed';
    const remedy = 'set pull_policy: missing to run that image, or pull_policy: build to push';
    remarks.note('published-image', `services.${name}.image`, text, { remedy });
  }
  const pulled = new Set(namesWith('pulled'));
  const services = mapValues(project.services, (service, name) => {
    const { build: _, ...unbuilt } = service;
    return pulled.has(name) ? unbuilt : service;
  });
  return withCopied({ ...project, services }, namesWith('copied', 'published'));
}

/**
 * How a service with `build` and `image` gets its image:
 * - `pulled`: it is not built.
 * - `copied`: it is built and copied to the nodes, because the deployed service already has a copied image.
 * - `published`: a registry already publishes an image of that name. The build is copied to the nodes and not pushed,
 *   because a push could overwrite somebody else's image.
 * - undefined: it is built, and pushed if the name has a registry.
 */
type Source = 'pulled' | 'copied' | 'published' | undefined;

/**
 * Decides the source of one image for the services that build it. `pull_policy` decides first. After that,
 * deployed services keep getting the image as they did in the last deployment, and only otherwise is it `published`.
 */
async function sourceOf(
  deps: Toolchain,
  image: string,
  namedServices: readonly NamedService[],
  deployTarget: DeployTarget,
): Promise<Source> {
  const [first] = namedServices;
  if (first === undefined || referenceIn(image) === undefined) return undefined;
  const policies = namedServices.map(({ service }) => service.pull_policy ?? '');
  if (policies.includes('build')) return undefined;
  // The image's repository in a normal build, and its repository if the build is copied to the nodes.
  const usual = repositoryOf(first);
  const copied = repositoryOf(first, true);
  const having = (repository: string): readonly NamedService[] =>
    namedServices.filter((one) => deployedImage(one, deployTarget).startsWith(`${repository}:`) && !isPulled(one));
  const isPulled = (one: NamedService): boolean => isImageOf(deployedImage(one, deployTarget), image);
  // A service that was deployed with a built image, and lacks the Compose defaults, does not change to a pulled image.
  const staysBuilt = [...having(usual), ...having(copied)].some((one) => !hasComposeDefaults(one, deployTarget));
  const mayPull = policies.some((policy) => PULLING_POLICY.test(policy)) && !staysBuilt;
  if (mayPull && (namedServices.some(isPulled) || (await isInRegistry(deps, image)))) return 'pulled';
  if (isSwarmImage(usual) || having(usual).length > 0) return undefined;
  if (having(copied).length > 0) return 'copied';
  return !mayPull && canCopy(deps, deployTarget) && (await isInRegistry(deps, image)) ? 'published' : undefined;
}

/** Whether all nodes can receive an image directly from this user, without a registry. */
export function canCopy({ isAdmin }: Pick<Toolchain, 'isAdmin'>, deployTarget: DeployTarget): boolean {
  return (
    deployTarget.nodes.every((node) => hasAbility(node, CONTAINERS_ABILITY)) &&
    (isAdmin || managersHave(SINCE_0_11, deployTarget))
  );
}

/** Whether the registry confirms within a short time that it has the image. */
export async function isInRegistry(
  { connection, engine }: Pick<Toolchain, 'connection' | 'engine'>,
  image: string,
): Promise<boolean> {
  try {
    await within(connection.clock, ADVICE_MS, connection.signal, (signal) => askRegistry(engine, image, '', signal));
    return true;
  } catch (error) {
    if (!isSwarmError(error) || connection.signal.aborted) throw error;
    return false;
  }
}
