import { create, PlatformSchema, type Platform } from '../../../api/index.js';
import { Code, errorText, isSwarmError, within } from '../../../base/index.js';
import type { Connection } from '../../connection.js';
import { KEPT_IMAGE_HEADER } from '../model/image-names.js';
import type { ImageSource } from './image-source.js';

/**
 * The timeout for a registry's answer that a deployment can do without, as in a swarm that cannot reach the registry.
 */
const ADVICE_MS = 10_000;

export type RegistryAnswer =
  | { readonly kind: 'found'; readonly digest: string; readonly platforms: readonly Platform[] }
  /** `denied` may also mean that the repository does not exist: many registries do not distinguish the two. */
  | { readonly kind: 'missing' | 'denied' | 'unasked' }
  | { readonly kind: 'failed'; readonly reason: string };

/** The answer to `GET /distribution/NAME/json`. */
interface Distribution {
  readonly Descriptor: { readonly digest: string };
  readonly Platforms?: readonly { readonly architecture?: string; readonly os?: string }[] | null;
}

/**
 * Has an engine ask the image's registry. A manager prefers the swarm's login to `registryAuth`. Only `missing` says
 * that the registry lacks the image.
 * @param isNeeded whether to wait for as long as the answer takes.
 * @param keptImage the image that the caller keeps under this name, if the answer only serves for a note.
 */
export async function registryAnswer(
  { clock, signal }: Pick<Connection, 'clock' | 'signal'>,
  engine: ImageSource,
  name: string,
  { registryAuth = '', isNeeded = false, keptImage = '' } = {},
): Promise<RegistryAnswer> {
  const headers = {
    ...(registryAuth !== '' && { 'X-Registry-Auth': registryAuth }),
    ...(keptImage !== '' && { [KEPT_IMAGE_HEADER]: keptImage }),
  };
  const ask = (limited: AbortSignal): Promise<RegistryAnswer> => askRegistry(engine, name, headers, limited);
  try {
    return await (isNeeded ? ask(signal) : within(clock, ADVICE_MS, signal, ask));
  } catch (error) {
    if (!isSwarmError(error) || signal.aborted) throw error;
    return failedAnswer(error);
  }
}

async function askRegistry(
  engine: ImageSource,
  name: string,
  headers: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<RegistryAnswer> {
  const path = `/distribution/${name}/json`;
  const found = await engine.json<Distribution>({ method: 'GET', path, headers }, signal);
  return { kind: 'found', digest: found.Descriptor.digest, platforms: platformsIn(found) };
}

/** The answer for an engine's error, which carries the registry's status. */
function failedAnswer(error: unknown): RegistryAnswer {
  if (isSwarmError(error, Code.NOT_FOUND)) return { kind: 'missing' };
  if (isSwarmError(error, Code.UNAUTHENTICATED) || isSwarmError(error, Code.PERMISSION_DENIED))
    return { kind: 'denied' };
  return { kind: 'failed', reason: errorText(error) };
}

/**
 * The platforms of an image, without attestations, which are listed as `unknown`. No node reports the architecture
 * `arm`, so that matches any node, as with stock Docker.
 */
function platformsIn({ Platforms }: Distribution): readonly Platform[] {
  const names = (Platforms ?? []).flatMap(({ os = '', architecture = '' }) =>
    os === 'unknown' ? [] : `${os}/${architecture === 'arm' ? '' : architecture}`,
  );
  return [...new Set(names)].map((name) => {
    const [os = '', architecture = ''] = name.split('/');
    return create(PlatformSchema, { os, architecture });
  });
}
