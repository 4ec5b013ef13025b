import { readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

import { stackOf, taskName, type Task } from '../../../api/index.js';
import { hasEndedUnasked, hasRunLongEnough } from '../../../features/data/model/ended-containers.js';
import { oldCopyLabels } from '../../../features/data/model/old-copies.js';
import { asideName, isAsideName } from '../../../features/data/model/restore-volumes.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { makeDirectories } from '../../../platform/storage/make-directory.js';
import { pathExists } from '../../../platform/storage/path-exists.js';
import { containerPath, type Engine } from '../engine/engine.js';
import { hasOwnFiles, setAside, type AsideVolumes } from '../takeovers/own-files.js';

/** Copies the files that ended tasks have outside their volumes into old copies. */
export class TaskAsides {
  /**
   * Has an empty file for each container whose copy is complete. The copy itself does not tell: a power cut may have
   * interrupted it, or the user may have pruned it.
   */
  readonly #doneDir: string;

  constructor(
    private readonly engine: Engine,
    private readonly volumes: AsideVolumes,
    stateDir: string,
  ) {
    this.#doneDir = join(stateDir, 'set-aside');
  }

  /** As `ContainerFiles.setAside` describes. */
  async setAside(task: Task, signal: AbortSignal): Promise<string | undefined> {
    const { engine, volumes } = this;
    const name = taskName(task);
    const container = await engine.find<ContainerInspect>(`${containerPath(name)}/json`, signal);
    if (container?.State.Status !== 'exited') return undefined;
    const { Id: id, State: state } = container;
    const [startedMs, finishedMs] = [Date.parse(state.StartedAt ?? ''), Date.parse(state.FinishedAt ?? '')];
    const ended = { startedMs, finishedMs, exitCode: state.ExitCode };
    if (!hasEndedUnasked(task, ended) || (await pathExists(join(this.#doneDir, id)))) return undefined;
    const volume = asideName(name, finishedMs || engine.clock.nowMs());
    const others = (await this.#copiesOf(task, signal)).filter((other) => other !== volume);
    if (!hasRunLongEnough(ended, others.length) || !(await hasOwnFiles(engine, id, signal))) return undefined;
    const content = `the files that the ended task ${name} had outside its volumes`;
    const labels = oldCopyLabels(content, stackOf({ annotations: task.serviceAnnotations }) ?? '');
    const aside = { id, volume, labels, discardsFiles: false, discardsLog: true };
    if (!(await setAside(aside, { engine, volumes, signal }))) return undefined;
    await this.#noteDone(id, signal);
    return volume;
  }

  async #copiesOf({ serviceAnnotations }: Task, signal: AbortSignal): Promise<readonly string[]> {
    type Listed = { readonly Volumes: readonly { readonly Name: string }[] | null };
    const { Volumes } = await this.engine.call<Listed>({ method: 'GET', path: '/volumes' }, signal);
    const names = (Volumes ?? []).map(({ Name }) => Name);
    return names.filter((name) => isAsideName(name) && name.startsWith(`${serviceAnnotations?.name}.`));
  }

  /** Also forgets the containers that are gone. */
  async #noteDone(id: string, signal: AbortSignal): Promise<void> {
    await makeDirectories(this.#doneDir, 0o700);
    await writeFile(join(this.#doneDir, id), '');
    for (const other of await readdir(this.#doneDir)) {
      const isGone = (await this.engine.find(`${containerPath(other)}/json`, signal)) === undefined;
      if (isGone) await rm(join(this.#doneDir, other), { force: true });
    }
  }
}
