import { create, PlatformSchema, type Platform } from '../../../api/index.js';
import { Code, errorText, isSwarmError } from '../../../base/index.js';
import type { ImageSource } from './image-source.js';

/**
 * Time for an answer without which a deployment can continue. A swarm without a way to the registry waits no longer.
 */
export const ADVICE_MS = 10_000;

export type RegistryAnswer =
  | { readonly kind: 'found'; readonly digest: string; readonly platforms: readonly Platform[] }
  /** `denied`: many registries say so about a repository that does not exist, too. */
  | { readonly kind: 'missing' | 'denied' | 'unasked' }
  | { readonly kind: 'failed'; readonly reason: string };

/** The answer to `GET /distribution/NAME/json`. */
interface Distribution {
  readonly Descriptor: { readonly digest: string };
  readonly Platforms?: readonly { readonly architecture?: string; readonly os?: string }[] | null;
}

/** Has an engine ask the image's registry. A manager prefers the swarm's login to `registryAuth`. */
export async function askRegistry(
  engine: ImageSource,
  name: string,
  registryAuth: string,
  signal: AbortSignal,
): Promise<RegistryAnswer> {
  const headers = registryAuth === '' ? {} : { 'X-Registry-Auth': registryAuth };
  const path = `/distribution/${name}/json`;
  const found = await engine.json<Distribution>({ method: 'GET', path, headers }, signal);
  return { kind: 'found', digest: found.Descriptor.digest, platforms: platformsIn(found) };
}

/** Engines pass the registry's status on. */
export function failedAnswer(error: unknown): RegistryAnswer {
  if (isSwarmError(error, Code.NOT_FOUND)) return { kind: 'missing' };
  if (isSwarmError(error, Code.UNAUTHENTICATED) || isSwarmError(error, Code.PERMISSION_DENIED))
    return { kind: 'denied' };
  return { kind: 'failed', reason: errorText(error) };
}

/** Attestations are listed as `unknown`. No node calls itself `arm`, so such an image may go to any, as with stock. */
function platformsIn({ Platforms }: Distribution): readonly Platform[] {
  const names = (Platforms ?? []).flatMap(({ os = '', architecture = '' }) =>
    os === 'unknown' ? [] : `${os}/${architecture === 'arm' ? '' : architecture}`,
  );
  return [...new Set(names)].map((name) => {
    const [os = '', architecture = ''] = name.split('/');
    return create(PlatformSchema, { os, architecture });
  });
}
