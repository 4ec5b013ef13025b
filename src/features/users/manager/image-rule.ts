import {
  imageOfSpec,
  isSwarmImage,
  parseImageReference,
  stackOf,
  SWARM_IMAGE_DOMAIN,
  unlessWrong,
  type ContainerSpec,
} from '../../../api/index.js';
import { REVISION_KIND, servicesIn, sortedRevisions } from '../../stacks/model/index.js';
import { isDeploymentImage, stackOfImage } from '../../images/model/stack-image.js';
import { granted } from '../model/index.js';
import type { Problem } from './field-checks.js';
import { isOwn, type Requester } from './ownership.js';

/** Matches a shortened image id. Engines accept any prefix, so a few guesses would reach every image of a node. */
const START_OF_ID = /^sha256:[0-9a-f]{1,63}$/;

/** Prevents the role deploy from using images that were built for other stacks. */
export function imageProblem({ image }: ContainerSpec, requester: Requester): Problem {
  if (granted(requester.user, 'stacks').includes(stackOfImage(image) ?? '')) return undefined;
  const reference = unlessWrong(() => parseImageReference(image));
  const path = reference?.domain === 'docker.io' ? reference.path.replace(/^library\//, '') : undefined;
  if (START_OF_ID.test(`${path}:${reference?.tag}`)) {
    return hasHad(requester, image) ? undefined : 'a shortened id is only for the role admin; name the image';
  }
  const isBuilt = isSwarmImage(image)
    ? isDeploymentImage(image) || image.includes('@')
    : isComposeNameOfOthers(path, requester);
  return !isBuilt || hasHad(requester, image)
    ? undefined
    : `${image} was built for another stack; build your own, or take one from a registry`;
}

/**
 * Whether this is Compose's name, such as `blog-web`, for an image of somebody else's stack. The manager on which an
 * admin has built the image has it under that name too.
 */
function isComposeNameOfOthers(path: string | undefined, { user, facts }: Requester): boolean {
  if (path?.includes('-') !== true) return false;
  return facts
    .all('service')
    .some(
      ({ spec }) =>
        imageOfSpec(spec?.task).startsWith(`${SWARM_IMAGE_DOMAIN}/${path}:`) &&
        path.startsWith(`${stackOf(spec)}-`) &&
        !isOwn(user, spec?.annotations),
    );
}

/** Whether a stack of the user has or had the image, as after a deployment by an admin. */
function hasHad({ user, facts }: Requester, image: string): boolean {
  const own = facts.all('service').filter(({ spec }) => isOwn(user, spec?.annotations));
  if (own.some(({ spec, previousSpec }) => [spec, previousSpec].some((one) => imageOfSpec(one?.task) === image))) {
    return true;
  }
  const ids = new Set(own.map(({ id }) => id));
  if (facts.all('task').some(({ serviceId, spec }) => ids.has(serviceId) && imageOfSpec(spec) === image)) return true;
  const resources = facts.all('resource').filter(({ kind }) => kind === REVISION_KIND);
  return granted(user, 'stacks')
    .flatMap((stack) => sortedRevisions(resources, stack))
    .some((revision) => servicesIn(revision).some(({ spec }) => imageOfSpec(spec?.task) === image));
}
