import { existsSync } from 'node:fs';
import { chmod, rm, writeFile } from 'node:fs/promises';
import { dirname, join, posix } from 'node:path';

import type { Dependencies } from '../../../agent/exec/index.js';
import { containerSpec } from '../../../agent/exec/index.js';
import { taskName, type Task } from '../../../api/index.js';
import { Code, OneAtATime, refusal, SwarmError } from '../../../base/index.js';
import { dependencyFiles, writeDependencyFiles } from '../../dependency-files.js';
import { checkKept } from '../../kept-in-memory.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { makeDirectories } from '../../../platform/storage/make-directory.js';
import { listedPrivateFiles } from '../../../specs/labels.js';
import { imageName, type BoundFile } from './container-config.js';
import { containerOptions } from './container-options.js';
import { userOfContainer } from './container-user.js';
import type { Engine } from '../engine/engine.js';
import { hasSecurityOption, rootOfContainers } from '../engine/engine-traits.js';

/** Directory for secrets with a relative target in a container. Source: Docker Engine. */
const SECRETS_DIR = '/run/secrets';

/**
 * Writes a task's secrets and configs to an in-memory directory of the host. The engine binds each file into the
 * container, as dockerd does with its own. `isTaskFile` recognises their paths.
 * @throws SwarmError FailedPrecondition when the engine does not see the files of this machine.
 */
export async function writeBoundFiles(
  task: Task,
  dependencies: Dependencies,
  engine: Engine,
  signal: AbortSignal,
): Promise<readonly BoundFile[]> {
  const { mountsFile } = containerOptions(task);
  const mounted = dependencyFiles(containerSpec(task), dependencies).filter(({ target }) => mountsFile(target));
  // Numbered, because two targets such as `key` and `/key` would share one path here.
  const files = mounted.map((file, index) => ({ ...file, path: `${index}` }));
  if (files.length === 0) return [];
  if (!engine.sharedFiles) {
    throw new SwarmError(
      Code.FAILED_PRECONDITION,
      'secrets and configs need a Docker Engine on this machine, reached by a unix socket',
    );
  }
  checkKept(files, engine.runtimeDir, engine.runtimeDirChosen);
  // The engine is asked each time, because it may just have restarted with other settings.
  const info = await engine.info(signal);
  const root = rootOfContainers(info);
  const { image, user, labels } = containerSpec(task);
  const given = listedPrivateFiles(labels);
  const query = { image: imageName(image), user, name: `${taskName(task)}.user` };
  const userId = given.length === 0 ? 0 : ((await userOfContainer(engine, query, signal))?.uid ?? 0);
  const owned = files.map((file) => {
    const uid = userId !== 0 && given.includes(file.target) ? userId : file.uid;
    return { ...file, uid: root.uid + uid, gid: root.gid + file.gid };
  });
  await makeDirectories(engine.runtimeDir, 0o700);
  const dir = join(engine.runtimeDir, task.id);
  await writeDependencyFiles(dir, owned, undefined);
  await chmod(dir, 0o700);
  return files.map(({ kind, path, target }) => ({
    source: join(dir, kind, path),
    target: posix.resolve(kind === 'secrets' ? SECRETS_DIR : '/', target),
    needsLabel: hasSecurityOption(info, 'selinux'),
  }));
}

/** Whether the task's files exist. */
export function hasBoundFiles(taskId: string, engine: Engine): boolean {
  return existsSync(join(engine.runtimeDir, taskId));
}

/** Removes the files of {@link writeBoundFiles}. */
export async function removeBoundFiles(taskId: string, engine: Engine): Promise<void> {
  await rm(join(engine.runtimeDir, taskId), { recursive: true, force: true });
}

/**
 * Empty files in the place of the secrets and configs of a task that has ended. The engine mounts everything before it
 * copies files from or to a container, and fails if a source is missing.
 */
export class StandInFiles {
  readonly #turns = new OneAtATime();
  #users = 0;

  constructor(
    private readonly taskId: string,
    private readonly engine: Pick<Engine, 'runtimeDir'>,
  ) {}

  /**
   * The files stay until the last copy has ended.
   * @throws SwarmError FailedPrecondition if the path is one of them.
   */
  async provide({ Mounts }: Pick<ContainerInspect, 'Mounts'>, path: string): Promise<AsyncDisposable> {
    const dir = join(this.engine.runtimeDir, this.taskId);
    const isOwn = (source = ''): boolean => ['secrets', 'configs'].some((kind) => dirname(source) === join(dir, kind));
    const mounts = (Mounts ?? []).filter(({ Source }) => isOwn(Source));
    if (mounts.some(({ Destination }) => Destination === posix.resolve('/', path))) {
      throw refusal(`${path} is a secret or config, which a task has only while it runs: start the service first`);
    }
    await this.#turns.run(async () => {
      for (const { Source: source = '' } of mounts) {
        await makeDirectories(dirname(source), 0o700);
        if (!existsSync(source)) await writeFile(source, '');
      }
      this.#users++;
    });
    const release = async (): Promise<void> => {
      if (--this.#users === 0) await rm(dir, { recursive: true, force: true });
    };
    return { [Symbol.asyncDispose]: () => this.#turns.run(release) };
  }
}
