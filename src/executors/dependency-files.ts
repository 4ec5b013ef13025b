import { chmod, chown, rm, writeFile } from 'node:fs/promises';
import { dirname, join, normalize } from 'node:path';

import type { Dependencies } from '../agent/exec/index.js';
import type { ContainerSpec, FileTarget } from '../api/index.js';
import { Code, SwarmError } from '../base/index.js';
import { makeDirectories } from '../platform/storage/make-directory.js';

/** A secret or config as a file, with its path below the directory of its kind. */
export interface DependencyFile {
  readonly kind: 'secrets' | 'configs';
  readonly path: string;
  /** The target in the task's spec, relative or absolute. */
  readonly target: string;
  readonly data: Uint8Array;
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
  /** Whether it must not be written to a disk. */
  readonly sensitive: boolean;
}

/**
 * The files for a task's secrets and configs. Absolute targets are placed below the directory too.
 * @throws SwarmError NotFound for an unassigned secret or config, InvalidArgument for owners that are not numbers.
 */
export function dependencyFiles(container: ContainerSpec, dependencies: Dependencies): readonly DependencyFile[] {
  const secrets = container.secrets.flatMap(({ secretId, secretName, target }) => {
    const data = dependencies.secret(secretId)?.spec?.data;
    if (data === undefined) throw missing('secret', secretName || secretId);
    return target.case === 'file' ? [fileOf('secrets', target.value, secretName, data, true)] : [];
  });
  const configs = container.configs.flatMap(({ configId, configName, target }) => {
    const config = dependencies.config(configId);
    const data = config?.spec?.data;
    if (data === undefined) throw missing('config', configName || configId);
    const sensitive = config?.sensitive === true;
    return target.case === 'file' ? [fileOf('configs', target.value, configName, data, sensitive)] : [];
  });
  return [...secrets, ...configs];
}

function fileOf(
  kind: DependencyFile['kind'],
  target: FileTarget,
  name: string,
  data: Uint8Array,
  sensitive: boolean,
): DependencyFile {
  const [uid, gid] = [target.uid, target.gid].map((text) => (text === '' ? 0 : Number(text)));
  if (!Number.isInteger(uid) || !Number.isInteger(gid)) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `${kind}: uid and gid of ${JSON.stringify(name)} must be numbers`);
  }
  return {
    kind,
    path: normalize(`/${target.name || name}`).slice(1),
    target: target.name || name,
    data,
    sensitive,
    uid: uid as number,
    gid: gid as number,
    mode: target.mode & 0o777,
  };
}

/**
 * Checks that every target is a separate file below one directory, for tasks that can have files nowhere else.
 * @throws SwarmError InvalidArgument naming the target.
 */
export function checkBelowDirectory(files: readonly DependencyFile[]): void {
  const targets = new Map<string, string>();
  for (const { kind, path, target } of files) {
    if (path === '' || target.split('/').includes('..')) {
      throw new SwarmError(Code.INVALID_ARGUMENT, `${kind}: invalid target ${JSON.stringify(target)}`);
    }
    const other = targets.get(`${kind}/${path}`);
    if (other !== undefined) {
      const both = `${JSON.stringify(other)} and ${JSON.stringify(target)}`;
      throw new SwarmError(Code.INVALID_ARGUMENT, `${kind}: targets ${both} are the same file for a process`);
    }
    targets.set(`${kind}/${path}`, target);
  }
}

/**
 * Writes the files below `dir`, which only the task's user may enter. Only root can set owners; other users own the
 * files themselves.
 */
export async function writeDependencyFiles(
  dir: string,
  files: readonly DependencyFile[],
  owner: { readonly uid: number; readonly gid: number } | undefined,
): Promise<void> {
  const asRoot = process.getuid?.() === 0;
  await rm(dir, { recursive: true, force: true });
  await makeDirectories(dir, 0o700);
  const made = new Set<string>([dir]);
  for (const { kind, path, data, uid, gid, mode } of files) {
    const target = join(dir, kind, path);
    await makeDirectories(dirname(target), 0o700);
    for (let folder = dirname(target); folder.startsWith(`${dir}/`); folder = dirname(folder)) made.add(folder);
    await writeFile(target, data, { mode: 0o600, flag: 'wx' });
    if (asRoot) await chown(target, uid, gid);
    await chmod(target, mode);
  }
  if (asRoot && owner !== undefined) for (const folder of made) await chown(folder, owner.uid, owner.gid);
}

function missing(kind: string, name: string): SwarmError {
  return new SwarmError(
    Code.NOT_FOUND,
    `${kind} ${JSON.stringify(name)} was not assigned to this task: check that it has not been removed`,
  );
}
