import {
  create,
  imageOfSpec,
  InventoryQuerySchema,
  isDown,
  isDrained,
  isSwarmImage,
  nodeMatches,
  parseConstraints,
  type ProxySettings,
} from '../../../api/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { by, type Store } from '../../../store/index.js';
import { digestOf, isImageOf, plainName, referenceIn } from '../../images/model/image-names.js';
import type { InventoryServer } from '../../inventory/manager/index.js';

/** What `resolveImage` needs to look up the digest of the proxy's image. */
export interface ImageDeps {
  readonly store: Pick<Store, 'view'>;
  /** Sends a question to nodes. Here it has each node ask the image's registry for the digest of a tag. */
  readonly inventory: InventoryServer;
  /** Returns the credentials for the image's registry, if there are any. */
  readonly loginFor: (image: string, signal: AbortSignal) => Promise<string | undefined>;
}

export interface ResolvedImage {
  readonly image: string;
  readonly warnings: readonly string[];
}

/**
 * Returns the proxy's image, pinned to the digest that its tag has now. Each node of the proxy is asked to look that
 * digest up, because a node that cannot reach the registry could not pull it. If any node fails to, the proxy keeps its
 * current image. If the user has asked for another image, that one is returned without a digest.
 * @param isGiven whether the request sets the image, to a name or back to the default.
 */
export async function resolveImage(
  wanted: ProxySettings,
  isGiven: boolean,
  { store, inventory, loginFor }: ImageDeps,
  signal: AbortSignal,
): Promise<ResolvedImage> {
  const { image, serviceId } = wanted;
  if (referenceIn(image) === undefined || digestOf(image) !== undefined || isSwarmImage(image))
    return { image, warnings: [] };
  const constraints = parseConstraints(wanted.constraints);
  const nodeIds = store
    .view((tx) => tx.find('node', by.all()))
    .filter((node) => runsSwarmd(node) && !isDown(node) && !isDrained(node) && nodeMatches(constraints, node))
    .map(({ id }) => id);
  const query = create(InventoryQuerySchema, { nodeIds, image, registryAuth: (await loginFor(image, signal)) ?? '' });
  const answers = nodeIds.length === 0 ? [] : await inventory.list(query, signal);
  const [first] = answers;
  const failed = answers.find(({ imageDigest }) => imageDigest === '');
  if (first !== undefined && failed === undefined) return { image: `${image}@${first.imageDigest}`, warnings: [] };
  const currentImage = store.view((tx) => imageOfSpec(tx.get('service', serviceId)?.spec?.task));
  const isEarlierDefault =
    !isGiven && image === wanted.defaultImage && referenceIn(currentImage)?.path === referenceIn(image)?.path;
  return {
    image: isEarlierDefault || isImageOf(currentImage, plainName(image)) ? currentImage : image,
    warnings: failed?.unanswered
      ? [
          `Traefik may lack updates, because ${failed.hostname} cannot look up ${image} in its registry: ${failed.unanswered}`,
        ]
      : [],
  };
}
