import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';

import { errorText, NEVER, OneAtATime, refusal } from '../../base/index.js';
import type { ContainerInspect } from '../../platform/docker-client/index.js';
import { unlessMissing } from '../../platform/project-folders/open-folder.js';
import { containerPath, type Engine } from './engine.js';

/** Pauses containers for a moment. A file names them meanwhile, so that they resume after a crash too. */
export class ContainerPauses {
  /** A container may have several volumes, and one backup must not resume it while another copies. */
  readonly turns = new OneAtATime();
  readonly #path: string;
  #mayHaveLeftovers = true;

  constructor(
    private readonly engine: Engine,
    private readonly stateDir: string,
  ) {
    this.#path = `${stateDir}/paused`;
  }

  /** Call it in a turn. It throws unless the containers were paused during all of `work`. */
  async during<T>(ids: readonly string[], work: () => Promise<T>): Promise<T> {
    await this.#resumeListed(NEVER);
    await mkdir(this.stateDir, { recursive: true, mode: 0o700 });
    await writeFile(this.#path, ids.join('\n'));
    try {
      await this.#ask(ids, 'pause');
      const result = await work();
      await this.#ask(ids, 'unpause');
      await rm(this.#path);
      return result;
    } catch (error) {
      await this.#ask(ids, 'unpause').catch(() => undefined);
      this.#mayHaveLeftovers = true;
      throw error;
    }
  }

  /** Resumes the containers that a crash, or an engine that did not answer, has left paused. */
  async resumeLeftovers(signal: AbortSignal): Promise<void> {
    if (this.#mayHaveLeftovers) await this.turns.run(() => this.#resumeListed(signal));
  }

  async #resumeListed(signal: AbortSignal): Promise<void> {
    const listed = await readFile(this.#path, 'utf8').catch(unlessMissing);
    for (const id of listed?.match(/\w+/g) ?? []) {
      const container = await this.engine.find<ContainerInspect>(`${containerPath(id)}/json`, signal);
      if (container?.State.Status === 'paused') await this.#ask([id], 'unpause');
    }
    await rm(this.#path, { force: true });
    this.#mayHaveLeftovers = false;
  }

  /** Runs to its end, because the engine would carry out an aborted request behind the back of the next one. */
  async #ask(ids: readonly string[], action: 'pause' | 'unpause'): Promise<void> {
    const results = await Promise.allSettled(
      ids.map((id) => this.engine.call({ method: 'POST', path: `${containerPath(id)}/${action}` }, NEVER)),
    );
    const failed = results.find((result) => result.status === 'rejected');
    if (failed !== undefined) throw refusal(`cannot ${action} a container: ${errorText(failed.reason)}`);
  }
}
