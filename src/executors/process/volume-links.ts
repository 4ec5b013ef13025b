import { symlink } from 'node:fs/promises';
import { dirname, join, normalize } from 'node:path';

import type { VolumeMount } from '../../agent/exec/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { makeDirectories } from '../../platform/storage/make-directory.js';

/** A link below a task's volume directory. */
export interface VolumeLink {
  readonly path: string;
  readonly volume: string;
}

/** The directory with a task's volumes. It contains the mount at `/data` as `data`. */
export function volumesDir(runtimeDir: string): string {
  return join(runtimeDir, 'volumes');
}

/**
 * The links for a task's cluster volumes.
 * @throws SwarmError InvalidArgument for targets that are not absolute, or inside each other.
 */
export function volumeLinks(volumes: readonly VolumeMount[]): readonly VolumeLink[] {
  const links = volumes.map(({ mount, path }) => ({ path: linkPath(mount.target), volume: path }));
  for (const link of links) {
    const inside = links.find((other) => other !== link && `${other.path}/`.startsWith(`${link.path}/`));
    if (inside === undefined) continue;
    throw new SwarmError(Code.INVALID_ARGUMENT, `mounts: /${inside.path} lies inside the volume at /${link.path}`);
  }
  return links;
}

/** Creates the links. The runtime directory must be new. */
export async function linkVolumes(runtimeDir: string, links: readonly VolumeLink[]): Promise<void> {
  for (const { path, volume } of links) {
    const link = join(volumesDir(runtimeDir), path);
    await makeDirectories(dirname(link), 0o755);
    await symlink(volume, link);
  }
}

function linkPath(target: string): string {
  const path = normalize(target).replace(/^\/+|\/+$/g, '');
  if (target.startsWith('/') && path !== '' && !target.split('/').includes('..')) return path;
  throw new SwarmError(
    Code.INVALID_ARGUMENT,
    `mounts: target ${JSON.stringify(target)} of a cluster volume must be an absolute path below /`,
  );
}
