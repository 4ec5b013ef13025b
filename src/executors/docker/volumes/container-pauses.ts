import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';

import { errorText, NEVER, OneAtATime, refusal } from '../../../base/index.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import { freeze, isFrozen, thaw } from '../../../platform/system/freezer.js';
import { unlessMissing } from '../../../platform/project-folders/open-folder.js';
import { containerPath, type Engine } from '../engine/engine.js';
import type { PausePlan } from './pause-plan.js';

type Action = 'pause' | 'unpause';

/** Pauses containers briefly. A file lists the paused ones, so that they are resumed after a crash too. */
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

  /** Call it within `turns`. Throws unless the containers were paused during all of `work`. */
  async during<T>(plan: PausePlan, work: () => Promise<T>): Promise<T> {
    await this.#resumeListed(NEVER);
    await mkdir(this.stateDir, { recursive: true, mode: 0o700 });
    await writeFile(this.#path, [...plan.freezers, ...plan.ids].join('\n'));
    try {
      await settle('pause', [
        ...plan.freezers.map((one) => freeze(one, plan.limitMs)),
        ...plan.ids.map((id) => this.#ask(id, 'pause')),
      ]);
      const result = await work();
      const states = await Promise.all(plan.freezers.map(isFrozen));
      if (states.includes(false)) throw refusal('a container was resumed before its files were copied');
      await this.#resume(plan);
      await rm(this.#path);
      return result;
    } catch (error) {
      await this.#resume(plan).catch(() => undefined);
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
    await settle('unpause', listed?.match(/^\/.*/gm)?.map(thaw) ?? []);
    for (const id of listed?.match(/^\w+/gm) ?? []) {
      const container = await this.engine.find<ContainerInspect>(`${containerPath(id)}/json`, signal);
      if (container?.State.Status === 'paused') await this.#ask(id, 'unpause');
    }
    await rm(this.#path, { force: true });
    this.#mayHaveLeftovers = false;
  }

  #resume({ ids, freezers }: PausePlan): Promise<void> {
    return settle('unpause', [...freezers.map(thaw), ...ids.map((id) => this.#ask(id, 'unpause'))]);
  }

  /** Cannot be aborted, because the engine might still carry out an aborted request after the next one. */
  #ask(id: string, action: Action): Promise<void> {
    return this.engine.call({ method: 'POST', path: `${containerPath(id)}/${action}` }, NEVER);
  }
}

async function settle(action: Action, steps: readonly Promise<void>[]): Promise<void> {
  const failed = (await Promise.allSettled(steps)).find((result) => result.status === 'rejected');
  if (failed !== undefined) throw refusal(`cannot ${action} a container: ${errorText(failed.reason)}`);
}
