import { readFile } from 'node:fs/promises';

import { engineArchitecture, runsArchitecture } from '../../../api/index.js';
import { Code, isSwarmError, NEVER, SwarmError } from '../../../base/index.js';
import { imageInspection, isWholeImage, type ImageInspect } from '../../../platform/docker-client/index.js';
import { containerPath, type Engine } from '../engine/engine.js';

/** Where the kernel lists the emulators that it starts for programs of other processors. */
const EMULATORS = '/proc/sys/fs/binfmt_misc';

/** QEMU's names for processors, where they differ from the kernel's. */
const QEMU_NAMES: Readonly<Record<string, string>> = { armv7l: 'arm', i686: 'i386', mips64: 'mips64el' };

export function inspectImage(engine: Engine, name: string, signal: AbortSignal): Promise<ImageInspect | undefined> {
  return engine.call<ImageInspect>(imageInspection(name), signal).catch((error: unknown) => {
    if (isSwarmError(error, Code.NOT_FOUND)) return undefined;
    throw error;
  });
}

/**
 * Whether the engine can make a container of an image that it lists. One that lacks layers still runs if the engine has
 * unpacked the same files for another image, and only a trial tells that.
 */
export async function isUsable(engine: Engine, image: ImageInspect, signal: AbortSignal): Promise<boolean> {
  if (isWholeImage(image)) return true;
  const body = { Image: image.Id, Cmd: ['true'], HostConfig: { NetworkMode: 'none' } };
  signal.throwIfAborted();
  try {
    const { Id } = await engine.call<{ readonly Id: string }>(
      { method: 'POST', path: '/containers/create', body },
      NEVER,
    );
    await engine.callIfPresent({ method: 'DELETE', path: containerPath(Id), query: { v: true } }, NEVER);
    return true;
  } catch (error) {
    if (isSwarmError(error, Code.UNAVAILABLE)) throw error;
    return false;
  }
}

/**
 * Refuses an image for another architecture, whose container would exit with "exec format error". The image is accepted
 * if the node has an emulator for it. A running container of that architecture counts as proof of one, because this
 * process may not see the emulators.
 */
export async function checkArchitecture(engine: Engine, name: string, signal: AbortSignal): Promise<void> {
  const architectureOf = async (image: string): Promise<string> =>
    (await engine.find<ImageInspect>(`/images/${encodeURIComponent(image)}/json`, signal))?.Architecture ?? '';
  const wanted = await architectureOf(name);
  const own = await engine.architecture(signal);
  if (runsArchitecture(own, wanted) || (await hasEmulator(engine, engineArchitecture(wanted)))) return;
  const running = await engine.call<readonly { readonly ImageID: string }[]>(
    { method: 'GET', path: '/containers/json' },
    signal,
  );
  for (const id of new Set(running.map(({ ImageID }) => ImageID))) if ((await architectureOf(id)) === wanted) return;
  throw new SwarmError(
    Code.FAILED_PRECONDITION,
    `image ${name} is for ${wanted}, but this node is ${own} and has no emulator for it: use an image for ${own}`,
  );
}

async function hasEmulator(engine: Engine, architecture: string): Promise<boolean> {
  for (const name of [
    `qemu-${QEMU_NAMES[architecture] ?? architecture}`,
    ...(architecture === 'x86_64' ? ['rosetta'] : []),
  ]) {
    const path = await engine.localPath(`${EMULATORS}/${name}`);
    if (path !== undefined && (await readFile(path, 'utf8').catch(() => '')).startsWith('enabled')) return true;
  }
  return false;
}
