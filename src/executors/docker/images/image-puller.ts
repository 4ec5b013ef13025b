import { isLoginFor, isSwarmImage, parseImageReference, pullFailure } from '../../../api/index.js';
import type { ContainerSpec } from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { imageName, isImageId } from '../containers/container-config.js';
import type { Engine } from '../engine/engine.js';
import { inspectImage, isUsable } from './image-fitness.js';
import type { WatchedPull } from './stalled-pulls.js';

/**
 * Pulls a task's image. Skips images given by id, the swarm's own, and those with a digest that the engine already has.
 * @param version of the task's service. Within one, a refused login is tried less and less often.
 */
export async function pullImage(
  engine: Engine,
  container: ContainerSpec,
  signal: AbortSignal,
  version?: string,
): Promise<void> {
  const { image } = container;
  if (isImageId(image) || isSwarmImage(image)) return;
  const { domain, path, tag, digest } = parseImageReference(image);
  const known = digest === undefined ? undefined : await inspectImage(engine, image, signal);
  if (known !== undefined && (await isUsable(engine, known, signal))) return;
  const auth = container.pullOptions?.registryAuth ?? '';
  const request = {
    method: 'POST',
    path: '/images/create',
    query: { fromImage: `${domain}/${path}`, tag: digest ?? tag ?? 'latest' },
    headers: loginHeader(auth, image),
  } as const;
  const watched: WatchedPull = {
    run: (onMessage, inner) => engine.progress(request, inner, onMessage),
    hasLocalCopy: async (inner) => (await inspectImage(engine, imageName(image), inner)) !== undefined,
  };
  const pull = (): Promise<void> =>
    engine.aroundPull(imageName(image), () => engine.stalledPulls.watch(watched, signal), signal);
  if (auth === '' || version === undefined) await pull();
  else await engine.refusedLogins.attempt(`${version} ${image} ${auth}`, pull);
}

export async function registryDigest(
  engine: Engine,
  image: string,
  auth: string,
  signal: AbortSignal,
): Promise<string> {
  const headers = loginHeader(auth, image);
  const request = { method: 'GET', path: `/distribution/${image}/json`, headers } as const;
  try {
    return (await engine.call<{ readonly Descriptor: { readonly digest: string } }>(request, signal)).Descriptor.digest;
  } catch (error) {
    throw refusal(pullFailure(error, auth));
  }
}

/** The engine would send the login to whatever registry the image names. */
function loginHeader(auth: string, image: string): Record<string, string> {
  return auth !== '' && isLoginFor(auth, image) ? { 'X-Registry-Auth': auth } : {};
}
