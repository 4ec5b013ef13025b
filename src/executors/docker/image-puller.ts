import { isSwarmImage, parseImageReference } from '../../api/index.js';
import type { ContainerSpec } from '../../api/index.js';
import { Code, isSwarmError } from '../../base/index.js';
import { imageName, isImageId } from './container-config.js';
import type { Engine } from './engine.js';

/** Pulls a task's image. Skips images given by id, the swarm's own, and those with a digest that the engine already has. */
export async function pullImage(engine: Engine, container: ContainerSpec, signal: AbortSignal): Promise<void> {
  const { image } = container;
  if (isImageId(image) || isSwarmImage(image)) return;
  const { domain, path, tag, digest } = parseImageReference(image);
  if (digest !== undefined && (await isPresent(engine, image, signal))) return;
  const auth = container.pullOptions?.registryAuth ?? '';
  const request = {
    method: 'POST',
    path: '/images/create',
    query: { fromImage: `${domain}/${path}`, tag: digest ?? tag ?? 'latest' },
    ...(auth === '' ? {} : { headers: { 'X-Registry-Auth': auth } }),
  } as const;
  await engine.aroundPull(imageName(image), () => engine.progress(request, signal), signal);
}

async function isPresent(engine: Engine, image: string, signal: AbortSignal): Promise<boolean> {
  try {
    await engine.call({ method: 'GET', path: `/images/${encodeURIComponent(image)}/json` }, signal);
    return true;
  } catch (error) {
    if (isSwarmError(error, Code.NOT_FOUND)) return false;
    throw error;
  }
}
