import { cutAt } from '../../../base/index.js';
import type { HostConfig } from '../../model/index.js';

const CONTAINER_MODE = 'container:';
/** Namespaces that a container may share with another one. */
const MODES = ['NetworkMode', 'IpcMode', 'PidMode'] as const;

/**
 * Containers that this one depends on, as its configuration names them: linked ones, and those whose volumes or
 * namespaces it uses.
 */
export function referencesOf(hostConfig: HostConfig): readonly string[] {
  const modes = MODES.map((mode) => hostConfig[mode]).filter(
    (mode): mode is string => typeof mode === 'string' && mode.startsWith(CONTAINER_MODE),
  );
  return [
    ...(hostConfig.Links ?? []).map((link) => targetOf(link)),
    ...(hostConfig.VolumesFrom ?? []).map((from) => cutAt(from, ':')[0]),
    ...modes.map((mode) => mode.slice(CONTAINER_MODE.length)),
  ];
}

/**
 * Renames those containers in the configuration. Links from `docker inspect` become links as `docker run` takes them.
 */
export function renameReferences(hostConfig: HostConfig, rename: (name: string) => string): HostConfig {
  const changed: Record<string, unknown> = { ...hostConfig };
  if (hostConfig.Links) {
    changed['Links'] = hostConfig.Links.map((link) => {
      const alias = cutAt(link, ':')[1] || targetOf(link);
      return `${rename(targetOf(link))}:${alias.slice(alias.lastIndexOf('/') + 1)}`;
    });
  }
  if (hostConfig.VolumesFrom) {
    changed['VolumesFrom'] = hostConfig.VolumesFrom.map((from) => {
      const [name, mode = ''] = cutAt(from, ':');
      return mode === '' ? rename(name) : `${rename(name)}:${mode}`;
    });
  }
  for (const mode of MODES) {
    const value = hostConfig[mode];
    if (typeof value !== 'string' || !value.startsWith(CONTAINER_MODE)) continue;
    changed[mode] = `${CONTAINER_MODE}${rename(value.slice(CONTAINER_MODE.length))}`;
  }
  return changed;
}

/** The linked container: `db` of `db:alias`, and of `/db:/web/alias`. */
function targetOf(link: string): string {
  return cutAt(link, ':')[0].replace(/^\//, '');
}
