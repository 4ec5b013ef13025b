import { readdir } from 'node:fs/promises';

import type {
  CopiedChanges,
  ScratchMount,
  VolumeChanges,
  WatchedVolume,
  WatchRequest,
} from '../../../agent/exec/index.js';
import { Code, isSwarmError, refusal, sleep, within } from '../../../base/index.js';
import { CopyProcess } from '../../../platform/changed-files/copy-process.js';
import { tooSlow } from '../../../platform/changed-files/protocol.js';
import type { ContainerInspect } from '../../../platform/docker-client/index.js';
import type { ContainerPauses } from './container-pauses.js';
import { containerPath, type Engine } from '../engine/engine.js';
import type { EngineVolume } from './local-volumes.js';
import type { EngineFiles } from './mounted-files.js';
import { planPause } from './pause-plan.js';
import { clearFiles } from './transfer-files.js';

/** The times of files lag behind the clock by up to one tick of the kernel. */
const TICK_MS = 12;

interface MountingContainer {
  readonly Mounts: readonly { readonly Type: string; readonly Source: string; readonly Destination: string }[] | null;
}

interface Watch extends WatchRequest {
  readonly copier: CopyProcess;
}

export class EngineVolumeChanges implements VolumeChanges {
  readonly #watches = new WeakMap<WatchedVolume, Watch>();

  /** @param program the program that the copy process runs. */
  constructor(
    private readonly engine: Engine,
    private readonly files: EngineFiles,
    private readonly pauses: ContainerPauses,
    private readonly program: string,
  ) {}

  async watch(request: WatchRequest, signal: AbortSignal): Promise<WatchedVolume> {
    const source = await this.#sourceOf(request.volume, signal);
    const scratch = await this.#directoryOf(request.scratch, signal);
    if (source === undefined || scratch === undefined) throw refusal("swarmd cannot reach its engine's directory");
    const copier = new CopyProcess(this.program);
    try {
      const watched: WatchedVolume = {
        rootInode: await copier.call('start', { ...request, source, scratch }, signal),
        copy: (inner) => copier.call('update', undefined, inner),
        copyPaused: (neededMs, inner, others = []) =>
          this.pauses.turns.run(() => this.#copyPaused([watched, ...others], neededMs, inner)),
        listUnchanged: (name, inner) => copier.call('listUnchanged', name, inner),
        [Symbol.dispose]: () => copier[Symbol.dispose](),
      };
      this.#watches.set(watched, { ...request, copier });
      return watched;
    } catch (error) {
      copier[Symbol.dispose]();
      throw error;
    }
  }

  async clear(scratch: ScratchMount, signal: AbortSignal): Promise<void> {
    const container = await this.engine.find<ContainerInspect>(`${containerPath(scratch.taskName)}/json`, signal);
    const directory = container?.State.Status === 'exited' ? await this.#directoryOf(scratch, signal) : undefined;
    if (directory !== undefined && (await readdir(directory)).length > 0) await clearFiles(directory);
  }

  async #copyPaused(volumes: readonly WatchedVolume[], neededMs: number, signal: AbortSignal): Promise<CopiedChanges> {
    const { clock, client } = this.engine;
    const watches = volumes.flatMap((one) => this.#watches.get(one) ?? []);
    const shortestMs = Math.min(...watches.map((one) => one.limitMs));
    const ids = [...new Set((await Promise.all(watches.map(({ volume }) => this.#writersOf(volume, signal)))).flat())];
    const plan = await planPause(this.engine, ids, { neededMs, limitMs: shortestMs }, signal);
    const { limitMs } = plan;
    const guard = { ...plan, engineAddr: client.text };
    try {
      await Promise.all(watches.map(({ copier }) => copier.call('guard', guard, signal)));
      const startMs = clock.monotonicMs();
      const copied = await this.pauses.during(plan, () => {
        // Resuming takes about as long as pausing did.
        const leftMs = Math.max(0, limitMs - 2 * (clock.monotonicMs() - startMs));
        const sinceMs = Math.floor(clock.nowMs()) + 1;
        return within(clock, leftMs, signal, async (limited) => {
          await sleep(clock, TICK_MS, limited);
          const pause = { sinceMs, untilMs: sinceMs + leftMs };
          return Promise.all(watches.map(({ copier }) => copier.call('update', pause, limited)));
        });
      });
      const total = (key: 'files' | 'bytes'): number => copied.reduce((sum, one) => sum + one[key], 0);
      return { files: total('files'), bytes: total('bytes'), durationMs: clock.monotonicMs() - startMs };
    } catch (error) {
      throw isSwarmError(error, Code.DEADLINE_EXCEEDED) ? tooSlow(limitMs) : error;
    } finally {
      for (const { copier } of watches)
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

  async #sourceOf(name: string, signal: AbortSignal): Promise<string | undefined> {
    const volume = await this.engine.find<EngineVolume>(`/volumes/${encodeURIComponent(name)}`, signal);
    const { o = '', device } = volume?.Options ?? {};
    return volume && this.engine.localPath((/\br?bind\b/.test(o) && device) || volume.Mountpoint);
  }

  async #directoryOf({ taskName, target }: ScratchMount, signal: AbortSignal): Promise<string | undefined> {
    const container = await this.engine.find<MountingContainer>(`${containerPath(taskName)}/json`, signal);
    const mount = container?.Mounts?.find(({ Type, Destination }) => Type === 'volume' && Destination === target);
    return mount?.Source ? this.engine.localPath(mount.Source) : undefined;
  }
}
