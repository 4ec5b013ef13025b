// A tag may mean another image on each engine, and in the registry. A container that moves keeps its image.
import { Code, isSwarmError, refusal } from '../../../base/index.js';
import type { ContainerRecord, Engine, ImageRecord } from '../../model/index.js';
import { PullError, type Containers } from '../containers/containers.js';
import type { At } from '../types.js';

type Identity = Pick<ImageRecord, 'Id' | 'RepoDigests'>;

/** Whether the engine has the container's image, or may get it from a registry. */
export function mayGetImage({ view }: Engine, container: At<ContainerRecord>): boolean {
  return digestsOf(container).length > 0 || view.images.some(({ Id }) => Id === container.it.summary.ImageID);
}

/**
 * The name under which the engine runs the container's image: the container's own name for it if possible, or else its
 * digest or id. An engine that lacks the name pulls it.
 * @throws SwarmError FailedPrecondition if the engine cannot get that image.
 */
export async function imageNameAt(
  target: Engine,
  container: At<ContainerRecord>,
  containers: Pick<Containers, 'pull'>,
  signal: AbortSignal,
): Promise<string> {
  const { Image: name } = container.it.details.Config;
  const { ImageID: id } = container.it.summary;
  const digests = digestsOf(container);
  const find = (text: string): Promise<Identity | undefined> => inspect(target, text, signal);
  let named = await find(name);
  if (named === undefined && digests.length > 0) {
    await containers.pull(target, name, {}, signal).catch(unlessPullError);
    named = await find(name);
  }
  // Ids differ between architectures and between image stores.
  if (named?.Id === id || named?.RepoDigests?.some((digest) => digests.includes(digest))) return name;
  const hasIt = (await find(id)) !== undefined;
  const other = hasIt ? id : digests[0];
  if (other === undefined) throw lackOfImage(container);
  return other;
}

export function lackOfImage({ it }: At<ContainerRecord>): Error {
  return refusal(
    `its image ${it.details.Config.Image} is in no registry, and no other engine has the same one: copy it with docker save and docker load`,
  );
}

function digestsOf({ engine, it }: At<ContainerRecord>): readonly string[] {
  const image = engine.view.images.find(({ Id }) => Id === it.summary.ImageID);
  return (image?.RepoDigests ?? []).filter((digest) => !digest.startsWith('<none>'));
}

async function inspect({ api }: Engine, name: string, signal: AbortSignal): Promise<Identity | undefined> {
  try {
    return await api.json<Identity>({ method: 'GET', path: `/images/${encodeURIComponent(name)}/json` }, signal);
  } catch (error) {
    if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
    throw error;
  }
}

/** The tag may be gone from the registry, while the digest is still there. */
function unlessPullError(error: unknown): void {
  if (!(error instanceof PullError)) throw error;
}
