import { chmod, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import type { Task } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { PLUGIN_FILES, PLUGIN_FOLDER, PROXY_FOLDER, ROUTES_FILE } from '../../../features/proxy/model/traefik.js';
import { makeDirectories } from '../../../platform/storage/make-directory.js';
import { isProxyTask } from '../../../specs/labels.js';
import { checkKept } from '../../kept-in-memory.js';
import type { BoundFile } from './container-config.js';
import type { ContainerStep, StepDeps } from './container-step.js';
import { hasSecurityOption } from '../engine/engine-traits.js';
import type { Engine } from '../engine/engine.js';

/** The step that gives a task of the swarm's proxy the folder with its routes and its plugin. */
export function proxyFolderStep({ task, engine }: StepDeps): ContainerStep | undefined {
  if (!isProxyTask(task().spec)) return undefined;
  return { writeFiles: (signal) => makeProxyFolder(task(), engine, signal) };
}

/**
 * The folder is beside the task's secrets, and is removed with them. The container's user may read it; the directory
 * above it keeps the machine's users out.
 */
async function makeProxyFolder(task: Task, engine: Engine, signal: AbortSignal): Promise<readonly BoundFile[]> {
  if (!engine.sharedFiles) {
    throw new SwarmError(
      Code.FAILED_PRECONDITION,
      'the proxy needs a Docker Engine on this machine, reached by a unix socket',
    );
  }
  checkKept([{ kind: 'secrets', sensitive: true }], engine.runtimeDir, engine.runtimeDirChosen);
  await makeDirectories(join(engine.runtimeDir, task.id), 0o700);
  const source = folderOf(task.id, engine);
  let path = source;
  for (const part of ['', ...PLUGIN_FOLDER.split('/')]) {
    path = join(path, part);
    await makeDirectories(path, 0o755);
    await chmod(path, 0o755);
  }
  for (const [name, text] of Object.entries(PLUGIN_FILES)) await writeReadable(join(path, name), text);
  return [{ source, target: PROXY_FOLDER, needsLabel: hasSecurityOption(await engine.info(signal), 'selinux') }];
}

/** Replaces the proxy's routes atomically, because Traefik drops all routes when it sees an empty file. */
export async function writeRoutes(taskId: string, engine: Engine, text: string): Promise<void> {
  const path = join(folderOf(taskId, engine), ROUTES_FILE);
  await writeReadable(`${path}.new`, text);
  await rename(`${path}.new`, path);
}

function folderOf(taskId: string, engine: Engine): string {
  return join(engine.runtimeDir, taskId, 'proxy');
}

/** Writes a file that every user may read, regardless of the umask. */
async function writeReadable(path: string, text: string): Promise<void> {
  await writeFile(path, text);
  await chmod(path, 0o644);
}
