import { Code, isSwarmError, refusal, sleep, within } from '../../../base/index.js';
import type { CopyProcess } from '../../../platform/changed-files/copy-process.js';
import { tooSlow, type Pause } from '../../../platform/changed-files/protocol.js';
import type { Engine } from '../engine/engine.js';
import type { ContainerPauses } from './container-pauses.js';
import type { EngineFiles } from './mounted-files.js';
import { planPause } from './pause-plan.js';

/** The times of files lag behind the clock by up to one tick of the kernel. */
const TICK_MS = 12;

interface PauseRequest {
  readonly volumes: readonly string[];
  /** They resume the containers if swarmd ends. */
  readonly copiers: readonly CopyProcess[];
  readonly neededMs: number;
  readonly limitMs: number;
  /** Called after each pause, also one that has failed. */
  readonly onResumed: (pausedMs: number) => void;
}

/** Pauses the containers that write to some volumes, while copy processes read those. */
export class WriterPauses {
  constructor(
    private readonly engine: Engine,
    private readonly files: EngineFiles,
    private readonly pauses: ContainerPauses,
  ) {}

  during<T>(
    request: PauseRequest,
    work: (pause: Pause, signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    return this.pauses.turns.run(() => this.#during(request, work, signal));
  }

  async #during<T>(
    request: PauseRequest,
    work: (pause: Pause, signal: AbortSignal) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const { clock, client } = this.engine;
    const { volumes, copiers } = request;
    const ids = [...new Set((await Promise.all(volumes.map((volume) => this.#writersOf(volume, signal)))).flat())];
    const plan = await planPause(this.engine, ids, request, signal);
    const { limitMs } = plan;
    const guard = { ...plan, engineAddr: client.text };
    let startMs: number | undefined;
    try {
      await Promise.all(copiers.map((copier) => copier.call('guard', guard, signal)));
      const beganMs = (startMs = clock.monotonicMs());
      return await this.pauses.during(plan, () => {
        // Resuming takes about as long as pausing did.
        const leftMs = Math.max(0, limitMs - 2 * (clock.monotonicMs() - beganMs));
        const sinceMs = Math.floor(clock.nowMs()) + 1;
        return within(clock, leftMs, signal, async (limited) => {
          await sleep(clock, TICK_MS, limited);
          return work({ sinceMs, untilMs: sinceMs + leftMs }, limited);
        });
      });
    } catch (error) {
      throw isSwarmError(error, Code.DEADLINE_EXCEEDED) ? tooSlow(limitMs) : error;
    } finally {
      if (startMs !== undefined) request.onResumed(clock.monotonicMs() - startMs);
      for (const copier of copiers)
        void copier.call('guard', { ...guard, ids: [], freezers: [] }, signal).catch(() => undefined);
    }
  }

  /** A pause ends the start period of a health check, so it could fail a container that is slow to start. */
  async #writersOf(volume: string, signal: AbortSignal): Promise<readonly string[]> {
    const running = (await this.files.containersWriting(volume, signal)).filter(({ State }) => State === 'running');
    const starting = running.find(({ Status }) => Status.includes('health: starting'));
    if (starting !== undefined) throw refusal(`container ${starting.Names[0]?.slice(1)} is still starting`);
    return running.map(({ Id }) => Id);
  }
}
