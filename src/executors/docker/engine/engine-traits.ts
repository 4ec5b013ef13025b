import { Code, SwarmError } from '../../../base/index.js';
import type { EngineInfo } from '../../../platform/docker-client/index.js';

export function hasSecurityOption({ SecurityOptions }: EngineInfo, name: 'userns' | 'selinux' | 'rootless'): boolean {
  return SecurityOptions?.some((option) => option.split(',').includes(`name=${name}`)) === true;
}

export function usesContainerdStore({ DriverStatus }: EngineInfo): boolean {
  return DriverStatus?.some(([, value]) => value?.startsWith('io.containerd.snapshotter')) === true;
}

/** The host's ids of a container's root. With `userns-remap`, the engine names its data directory after them. */
export function rootOfContainers(info: EngineInfo): { readonly uid: number; readonly gid: number } {
  if (!hasSecurityOption(info, 'userns')) return { uid: 0, gid: 0 };
  const [, uid, gid] = /\/(\d+)\.(\d+)$/.exec(info.DockerRootDir ?? '') ?? [];
  if (uid !== undefined) return { uid: Number(uid), gid: Number(gid) };
  throw new SwarmError(
    Code.FAILED_PRECONDITION,
    `the engine remaps users, but its data directory ${info.DockerRootDir} does not end in UID.GID, so secrets and configs cannot get their owners: run this service on another node`,
  );
}
